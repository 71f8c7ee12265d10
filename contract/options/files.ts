/** The values of `skep.writable-secrets` and `skep.read-only-directories`. They are JSON, because a path may have commas. */
import { jsonObjects, refuse, type ValueType } from "./values.ts";

export const DIRECTORIES_MAX = 1_000;

/** A directory with its owner and mode. It has the fields of the protobuf message `FileTarget`. */
export interface Directory {
  readonly name: string;
  readonly uid: string;
  readonly gid: string;
  readonly mode: number;
}

const isId = (value: unknown): value is string =>
  typeof value === "string" && /^\d{1,10}$/.test(value) && Number(value) < 2 ** 32 - 1;

function readDirectory({ Name, UID, GID, Mode }: Readonly<Record<string, unknown>>): Directory {
  if (typeof Name !== "string" || !Name.startsWith("/")) refuse("Name must be an absolute path");
  if (!isId(UID) || !isId(GID)) refuse('UID and GID must be numbers in quotes, such as "1000"');
  if (typeof Mode !== "number" || (Mode & 0o777) !== Mode)
    refuse("Mode must be a number from 0 to 511");
  return { name: Name, uid: UID, gid: GID, mode: Mode };
}

export const DIRECTORIES: ValueType<readonly Directory[]> = {
  kind: "string",
  parse: (text) =>
    jsonObjects(text, ["Name", "UID", "GID", "Mode"], DIRECTORIES_MAX).map(readDirectory),
  format: (list) =>
    JSON.stringify(
      list.map(({ name, uid, gid, mode }) => ({ Name: name, UID: uid, GID: gid, Mode: mode })),
    ),
};

export const TARGETS: ValueType<readonly string[]> = {
  kind: "string",
  parse(text) {
    let list: unknown;
    try {
      list = JSON.parse(text);
    } catch {
      refuse("it is not valid JSON");
    }
    if (!Array.isArray(list) || !list.every((one) => typeof one === "string"))
      refuse('it must be a JSON array of targets, such as ["/etc/app.conf"]');
    return list;
  },
  format: (list) => JSON.stringify(list),
};

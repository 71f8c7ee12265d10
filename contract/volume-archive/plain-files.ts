/**
 * A node unpacks archives as root. One from a team's member is therefore written anew, with only what that member's
 * container could create in its volume. The node's tar never reads a header that the member has written.
 */
import { constants } from "node:fs";
import { posix } from "node:path";
import { Readable } from "node:stream";
import { quotedPath } from "../../lib/byte-paths.ts";
import { invalid, messageOf } from "../../lib/errors.ts";
import { repack } from "./repack.ts";
import { damaged } from "./tar-blocks.ts";
import type { TarHeader } from "./tar-entries.ts";

/** Maximum number of directories and symbolic links, whose names are kept in memory, and of their characters. */
const NAMES_MAX = 200_000;
const CHARS_MAX = 32 << 20;

const ID_END = 2 ** 32;

function fits(value: number | undefined, end: number): boolean {
  return value !== undefined && Number.isInteger(value) && value >= 0 && value < end;
}

function refuse(name: string, why: string): never {
  throw invalid(`${quotedPath(name.slice(0, 200))} in the archive ${why}`);
}

/** The owner and the time go into an extended header, where tar-stream neither cuts off nor rounds them. */
function numbersOf({ name, type, pax, ...given }: TarHeader): Omit<TarHeader, "name"> {
  const size = type === "file" ? (given.size ?? 0) : 0;
  const uid = Number(pax?.["uid"] ?? given.uid);
  const gid = Number(pax?.["gid"] ?? given.gid);
  const seconds = Number(pax?.["mtime"] ?? Number(given.mtime) / 1_000) || 0;
  if (!fits(uid, ID_END) || !fits(gid, ID_END)) refuse(name, "has no valid owner");
  if (Object.keys(pax ?? {}).some((key) => key.startsWith("GNU.sparse.")))
    refuse(name, "is stored as a sparse file: ask an admin");
  const records = { uid: String(uid), gid: String(gid), mtime: seconds.toFixed(3) };
  // tar-stream would take the mode 0 for a missing one.
  return { size, mode: (given.mode ?? 0) | constants.S_IFREG, pax: records };
}

/** The archive without extended attributes. Its stream fails for a device, and for a path that may lead out of the volume. */
export function plainFiles(archive: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
  // Invariant: a name keeps its kind, and nothing lies below a link. So no entry is written through a link.
  const kinds = new Map<string, "directory" | "symlink">([[".", "directory"]]);
  let chars = 0;
  const note = (path: string, kind: "directory" | "symlink"): void => {
    if ((kinds.get(path) ?? kind) !== kind) refuse(path, "is both a directory and a link");
    if (!kinds.has(path)) chars += path.length;
    kinds.set(path, kind);
    if (kinds.size > NAMES_MAX || chars > CHARS_MAX)
      refuse(path, `is beyond ${NAMES_MAX} directories and links: ask an admin`);
  };
  const inside = (name: string): string => {
    const path = posix.normalize(name).replace(/(?<=.)\/$/, "");
    if (/^(?:\/|\.\.(?:\/|$))|\0/.test(path)) refuse(name, "is outside the volume");
    for (let up = posix.dirname(path); kinds.get(up) !== "directory"; up = posix.dirname(up))
      note(up, "directory");
    return path;
  };
  const plain = (given: TarHeader): TarHeader => {
    const { type, linkname } = given;
    const name = inside(given.name);
    const header = { name, type, ...numbersOf(given) };
    if (type === "directory" || type === "symlink") note(name, type);
    else if (kinds.has(name)) refuse(name, "occurs twice");
    if (type === "symlink" && linkname) return { ...header, linkname };
    if (type === "file" || type === "directory" || type === "fifo") return header;
    if (type !== "link") return refuse(name, "is a device, or of an unknown kind: ask an admin");
    const target = inside(linkname ?? "");
    if (kinds.has(target)) refuse(name, "is a hard link to something that is not a file");
    return { ...header, linkname: target };
  };
  return repack(Readable.from(archive, { objectMode: false }), {
    headerOf: plain,
    fateOf: () => "keep",
    damaged: (cause) => damaged(messageOf(cause ?? "an entry has the wrong size")),
  });
}

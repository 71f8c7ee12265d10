import { readFileSync } from "node:fs";
import { join } from "node:path";
import { tryOr } from "../../lib/errno.ts";
import { damaged } from "./log/storage-error.ts";

/**
 * Reads the JSON file `name` of the state directory; undefined when it does not exist. The caller knows its type.
 * @throws SwarmError `internal` when it is not JSON
 */
export function readJsonFile(directory: string, name: string): unknown {
  const text = tryOr(() => readFileSync(join(directory, name), "utf8"), undefined, "ENOENT");
  if (text === undefined) return undefined;
  try {
    return JSON.parse(text) as unknown;
  } catch (error) {
    throw damaged(directory, `${name} is malformed`, error);
  }
}

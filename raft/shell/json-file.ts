import { join } from "node:path";
import { isDamagedFile, readJsonSync } from "../../lib/stored-json.ts";
import { damaged } from "./log/storage-error.ts";

/**
 * Reads the JSON file `name` of the state directory; undefined when it does not exist. The caller knows its type.
 * @throws SwarmError `internal` when it is not JSON
 */
export function readJsonFile(directory: string, name: string): unknown {
  try {
    return readJsonSync(join(directory, name));
  } catch (error) {
    throw isDamagedFile(error) ? damaged(directory, `${name} is malformed`, error) : error;
  }
}

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** Whether the keyring in this directory needs an unlock key. */
export function isLocked(directory: string): boolean {
  const path = join(directory, "keyring.json");
  return existsSync(path) && JSON.parse(readFileSync(path, "utf8")).lock != null;
}

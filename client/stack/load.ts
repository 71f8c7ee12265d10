import { loadStack, type Stack } from "../../compose/load.ts";
import { readFilesWith, type ReadFile, type ReadOptions } from "./read-files.ts";

/**
 * Reads a stack from Compose files, with everything that they refer to. Paths in them are relative to the first one.
 * @throws SwarmError `invalid` with every error
 */
export function readStackFiles(
  paths: readonly string[],
  options: ReadOptions,
  readFile: ReadFile,
): Promise<Stack> {
  return readFilesWith(loadStack, paths, options, readFile);
}

/** Looks for the programs with which this node moves and backs up volumes. */
import { existsSync } from "node:fs";
import path from "node:path";
import { runProgram } from "../lib/run-program.ts";

/** How long `tar --version` may take. */
const VERSION_MS = 5_000;

/** Paths known to be GNU tar. Negative results are not cached, so a later installation is noticed. */
const gnuTars = new Set<string>();

function find(program: string, searchPath: string): string | undefined {
  return searchPath
    .split(path.delimiter)
    .map((directory) => path.join(directory, program))
    .find((file) => existsSync(file));
}

async function isGnuTar(file: string): Promise<boolean> {
  if (gnuTars.has(file)) return true;
  const version = await runProgram([file, "--version"], { timeoutMs: VERSION_MS }).catch(() => "");
  if (version.includes("GNU tar")) gnuTars.add(file);
  return gnuTars.has(file);
}

/** Returns which of `rsync` and GNU `tar` are missing from `searchPath`. */
export async function missingDataTools(searchPath: string): Promise<readonly string[]> {
  const tar = find("tar", searchPath);
  return [
    ...(find("rsync", searchPath) ? [] : ["rsync"]),
    ...(tar && (await isGnuTar(tar)) ? [] : ["tar"]),
  ];
}

import { dirname, join, resolve } from "node:path";
import type { LoadOptions } from "../../compose/load.ts";
import type { ComposeFile } from "../../compose/source-files.ts";
import { ifFound } from "../api.ts";

/** Reads a file; `-` is standard input. Throws `not-found` if there is none. */
export type ReadFile = (path: string) => Promise<Uint8Array>;

export type ReadOptions = Omit<LoadOptions, "directory" | "readFile"> & {
  /** What paths in the files are relative to. @default the folder of the first file */
  readonly directory?: string | undefined;
};

/** Gives `load` the Compose files, and every other file that it asks for. */
export async function readFilesWith<T>(
  load: (files: readonly ComposeFile[], options: LoadOptions) => T,
  paths: readonly string[],
  options: ReadOptions,
  readFile: ReadFile,
): Promise<T> {
  const sources = await Promise.all(
    paths.map(async (path): Promise<ComposeFile> => ({
      path: path === "-" ? "standard input" : path,
      bytes: await readFile(path),
    })),
  );
  const [first = "-"] = paths;
  const directory = resolve(options.directory ?? (first === "-" ? "." : dirname(first)));
  const known = new Map<string, Uint8Array | undefined>();
  // The loader is synchronous, so it runs until all files that it asks for have been read.
  for (let asked = new Set([join(directory, ".env"), ...(options.envFiles ?? [])]); ;) {
    for (const path of asked) known.set(path, await ifFound(readFile(path)));
    const missing = new Set<string>();
    const lookUp = (path: string): Uint8Array | undefined => {
      if (!known.has(path)) missing.add(path);
      return known.get(path);
    };
    try {
      const loaded = load(sources, { ...options, directory, readFile: lookUp });
      if (missing.size === 0) return loaded;
    } catch (error) {
      if (missing.size === 0) throw error;
    }
    asked = missing;
  }
}

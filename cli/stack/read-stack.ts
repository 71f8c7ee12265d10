import { dirname, join, resolve } from "node:path";
import { loadStack, type Stack } from "../../compose/load.ts";
import { problemText } from "../../compose/problems.ts";
import type { ComposeFile } from "../../compose/source-files.ts";
import { isSwarmError, SwarmError } from "../../lib/errors.ts";
import type { Context } from "../context.ts";

/** Where a stack comes from. */
export interface StackSource {
  /** Compose files, `-` for standard input; empty = the one in this directory. */
  readonly composeFile?: readonly string[];
  readonly profile?: readonly string[];
}

/** Names that are looked for when none is given, in the order of the Compose specification. */
const FILE_NAMES = ["compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"];

/**
 * Reads a stack from its files and prints its warnings. If `name` is empty, the files contain it, or else it is `unnamed`.
 * @throws SwarmError `invalid` with every error, `not-found` without a Compose file
 */
export async function readStack(
  name: string,
  { composeFile = [], profile = [] }: StackSource,
  context: Context,
  unnamed = "",
): Promise<Stack> {
  const files = composeFile.length > 0 ? composeFile : [await findComposeFile(context)];
  const sources = await Promise.all(
    files.map(async (path): Promise<ComposeFile> => {
      const bytes = await context.readFile(path);
      return { path: path === "-" ? "standard input" : path, bytes };
    }),
  );
  const [first = "-"] = files;
  const options = {
    stack: name,
    unnamed,
    profiles: profile,
    directory: resolve(first === "-" ? "." : dirname(first)),
    variables: context.env,
  };
  const dotEnv = join(options.directory, ".env");
  const stack = await withFiles(context, [dotEnv], (readFile) =>
    loadStack(sources, { ...options, readFile }),
  );
  for (const warning of stack.warnings) context.err.write(`${problemText(warning)}\n`);
  return stack;
}

/** The file, or undefined when there is none; one that cannot be read is an error. */
async function readIfThere({ readFile }: Context, path: string): Promise<Uint8Array | undefined> {
  try {
    return await readFile(path);
  } catch (error) {
    if (isSwarmError(error, "not-found")) return undefined;
    throw error;
  }
}

/** Compose merges this file by itself. It usually holds settings for development, so a stack gets it only on request. */
async function warnOfOverride(name: string, context: Context): Promise<void> {
  for (const ending of ["yaml", "yml"]) {
    const override = name.replace(/ya?ml$/, `override.${ending}`);
    if (await readIfThere(context, override))
      context.err.write(
        `${override} is not read, unlike in Compose. To merge it, name both ${name} and ${override}\n`,
      );
  }
}

async function findComposeFile(context: Context): Promise<string> {
  for (const name of FILE_NAMES) {
    if (!(await readIfThere(context, name))) continue;
    await warnOfOverride(name, context);
    return name;
  }
  throw new SwarmError(
    "not-found",
    `there is no ${FILE_NAMES.join(", ")} here: name the file with --compose-file`,
  );
}

/** Runs `load`, which is synchronous, until all files that it asks for have been read. Reads those in `expected` first. */
async function withFiles<T>(
  context: Context,
  expected: readonly string[],
  load: (readFile: (path: string) => Uint8Array | undefined) => T,
): Promise<T> {
  const known = new Map<string, Uint8Array | undefined>();
  for (const path of expected) known.set(path, await readIfThere(context, path));
  for (;;) {
    const asked = new Set<string>();
    let outcome: () => T;
    try {
      const loaded = load((path) => {
        if (!known.has(path)) asked.add(path);
        return known.get(path);
      });
      outcome = () => loaded;
    } catch (error) {
      outcome = () => {
        throw error;
      };
    }
    if (asked.size === 0) return outcome();
    for (const path of asked) known.set(path, await readIfThere(context, path));
  }
}

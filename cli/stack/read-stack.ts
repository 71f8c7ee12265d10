import { readIfThere, readStackFiles } from "../../client/stack/load.ts";
import type { Stack } from "../../client/compose/load.ts";
import { problemText } from "../../client/compose/problems.ts";
import { SwarmError } from "../../lib/errors.ts";
import type { Context } from "../context.ts";

/** Where a stack comes from. */
export interface StackSource {
  /** Compose files, `-` for standard input; empty = the one in this directory. */
  readonly composeFile?: readonly string[];
  readonly profile?: readonly string[];
  readonly build?: boolean;
  readonly allowPrivileged?: boolean;
}

/** Names that are looked for when none is given, in the order of the Compose specification. */
const FILE_NAMES = ["compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"];

/**
 * Reads a stack from its files and prints its warnings. If `name` is empty, the files contain it, or else it is `unnamed`.
 * @throws SwarmError `invalid` with every error, `not-found` without a Compose file
 */
export async function readStack(
  name: string,
  { composeFile = [], profile = [], build = false, allowPrivileged }: StackSource,
  context: Context,
  unnamed = "",
): Promise<Stack> {
  const files = composeFile.length > 0 ? composeFile : [await findComposeFile(context)];
  const options = {
    stack: name,
    unnamed,
    profiles: profile,
    build,
    allowPrivileged,
    variables: context.env,
  };
  const stack = await readStackFiles(files, options, context.readFile);
  for (const warning of stack.warnings) context.err.write(`${problemText(warning)}\n`);
  return stack;
}

/** Compose merges this file by itself. It usually holds settings for development, so a stack gets it only on request. */
async function warnOfOverride(name: string, context: Context): Promise<void> {
  for (const ending of ["yaml", "yml"]) {
    const override = name.replace(/ya?ml$/, `override.${ending}`);
    if (await readIfThere(context.readFile, override))
      context.err.write(
        `${override} is not read, unlike in Compose. To merge it, name both ${name} and ${override}\n`,
      );
  }
}

async function findComposeFile(context: Context): Promise<string> {
  for (const name of FILE_NAMES) {
    if (!(await readIfThere(context.readFile, name))) continue;
    await warnOfOverride(name, context);
    return name;
  }
  throw new SwarmError(
    "not-found",
    `there is no ${FILE_NAMES.join(", ")} here: name the file with --compose-file`,
  );
}

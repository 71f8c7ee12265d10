import { existsSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { ifFound } from "../../client/api.ts";
import { readFilesWith } from "../../client/stack/read-files.ts";
import type { LoadOptions, Stack } from "../../compose/load.ts";
import type { Outline } from "../../compose/outline.ts";
import { readDotEnv } from "../../compose/dot-env.ts";
import { Problems, problemText } from "../../compose/problems.ts";
import { FILE_NAMES } from "../../contract/compose-file-names.ts";
import type { ComposeFile } from "../../compose/source-files.ts";
import { projectName } from "../../compose/project-name.ts";
import { hasRawBytes } from "../../lib/byte-paths.ts";
import { invalid, SwarmError } from "../../lib/errors.ts";
import { textOf } from "../../lib/text-file.ts";
import type { Context } from "../context.ts";
import { foldersUpFrom } from "./folders-up.ts";
import { PROJECT_FOLDER } from "./project-folder.ts";

export interface StackSource {
  /** Compose files, `-` for standard input; empty = the one in this directory. */
  readonly composeFile?: readonly string[];
  readonly profile?: readonly string[];
  readonly build?: boolean;
  readonly allowPrivileged?: boolean;
  /**
   * Whether to read the files in Compose mode, that is, by the rules of `swarm up`.
   * @default the mode of the deployed stack
   */
  readonly compose?: boolean;
  readonly envFile?: readonly string[];
  /** What paths in the files are relative to. @default the folder of the first file */
  readonly projectDirectory?: string;
  /** The keys of the services that the command line names. */
  readonly named?: readonly string[];
}

const OVERRIDE_NAMES = ["compose", "docker-compose"].flatMap((stem) => [
  `${stem}.override.yml`,
  `${stem}.override.yaml`,
]);

/**
 * Reads a stack from its files and prints its warnings. If `name` is empty, the stack takes the files' top-level
 * `name`, or else `unnamed`. Compose mode prefers `COMPOSE_PROJECT_NAME`, and falls back to the folder's name.
 * @param remembered the stacks that are in Compose mode
 * @throws SwarmError `invalid` with every error, `not-found` without a Compose file
 */
export async function readStack(
  name: string,
  source: StackSource,
  context: Context,
  {
    unnamed = "",
    remembered = new Set(),
  }: { unnamed?: string; remembered?: ReadonlySet<string> } = {},
): Promise<Stack> {
  // The parser is slow to load, and most stack commands read no file.
  const { loadStack } = await import("../../compose/load.ts");
  const load = (compose: boolean): Promise<Stack> =>
    loadFiles(loadStack, name, { ...source, compose }, context, unnamed);
  let isCompose = source.compose ?? remembered.has(name);
  // Without a name, the files must be loaded to learn which stack this is. If they are invalid in Compose mode, the
  // other mode is used and reports its errors.
  if (source.compose === undefined && name === "" && remembered.size > 0)
    isCompose = await load(true).then(
      (stack) => remembered.has(stack.name),
      () => false,
    );
  const stack = await load(isCompose);
  for (const warning of stack.warnings) context.err.write(`${problemText(warning)}\n`);
  return stack;
}

/** Reads only the name and the services of a project. */
export async function readOutline(
  name: string,
  source: StackSource,
  context: Context,
): Promise<Outline> {
  const { loadOutline } = await import("../../compose/outline.ts");
  return loadFiles(loadOutline, name, { ...source, compose: true }, context, "");
}

/** Standard input can be read only once, and a command may read its files several times. */
const inputs = new WeakMap<Context["readFile"], Promise<Buffer>>();

function rereading({ readFile }: Context): Context["readFile"] {
  return (path) => {
    if (path !== "-") return readFile(path);
    const input = inputs.get(readFile) ?? readFile(path);
    inputs.set(readFile, input);
    return input;
  };
}

/**
 * Refuses a folder whose path is not UTF-8. Node.js cannot represent it exactly or pass it to tar or docker, so the
 * project's files would seem to be missing.
 */
function mustBeUtf8(directory: string): void {
  if (hasRawBytes(directory) || (directory.includes("\uFFFD") && !existsSync(directory)))
    throw invalid(`the path of the project's folder is not UTF-8: rename or move ${directory}`);
}

/** Finds the Compose files, and gives them to `load`. */
export async function loadFiles<T>(
  load: (files: readonly ComposeFile[], options: LoadOptions) => T,
  name: string,
  {
    composeFile = [],
    profile = [],
    build = false,
    allowPrivileged,
    compose = false,
    envFile,
    projectDirectory,
    named,
  }: StackSource,
  context: Context,
  unnamed: string,
): Promise<T> {
  const files =
    composeFile.length > 0
      ? composeFile
      : await findComposeFiles(compose, { envFile, projectDirectory }, context);
  const [first = "-"] = files;
  const directory = projectDirectory ?? (first === "-" ? "." : dirname(first));
  mustBeUtf8(resolve(directory));
  const options = {
    stack: name,
    // Compose names a project, and so its volumes, after the folder.
    unnamed: compose ? projectName(basename(resolve(directory))) : unnamed,
    directory,
    named,
    profiles: profile,
    // Compose mode needs to know which images are built, to keep the deployed ones.
    build: build || compose,
    allowPrivileged,
    variables: context.env,
    project: compose ? PROJECT_FOLDER : undefined,
    envFiles: envFile?.map((path) => resolve(path)),
  };
  return readFilesWith(load, files, options, rereading(context));
}

/**
 * The files listed in `COMPOSE_FILE`, from the environment, `--env-file` or the project's `.env`. Unlike in Compose,
 * `.env` still counts if `--env-file` does not set the variable, because deployed projects rely on that.
 */
async function filesOfVariable(
  { envFile = [], projectDirectory = "." }: StackSource,
  { env, readFile }: Context,
): Promise<readonly string[]> {
  const values = new Map<string, string>();
  for (const path of [join(projectDirectory, ".env"), ...envFile]) {
    const text = textOf((await ifFound(readFile(resolve(path)))) ?? new Uint8Array(), path);
    // The loader reports the problems of these files.
    const own = readDotEnv(text, path, (name) => env[name] ?? values.get(name), new Problems());
    for (const [name, value] of own) values.set(name, value);
  }
  const get = (name: string): string | undefined => env[name] ?? values.get(name);
  return (get("COMPOSE_FILE") ?? "").split(get("COMPOSE_PATH_SEPARATOR") || ":").filter(Boolean);
}

async function firstThere(names: readonly string[], context: Context): Promise<string | undefined> {
  for (const name of names) if (await ifFound(context.readFile(name))) return name;
  return undefined;
}

/**
 * Finds the default Compose files. Compose mode merges an override file, as Compose does. Other stacks get it only on
 * request, since it usually holds development settings.
 */
async function findComposeFiles(
  isCompose: boolean,
  source: StackSource,
  context: Context,
): Promise<readonly string[]> {
  const listed = isCompose ? await filesOfVariable(source, context) : [];
  if (listed.length > 0) return listed;
  const folders = isCompose ? foldersUpFrom(source.projectDirectory ?? ".") : ["."];
  const inEach = (folder: string, names: readonly string[]): readonly string[] =>
    names.map((one) => join(folder, one));
  const name = await firstThere(
    folders.flatMap((folder) => inEach(folder, FILE_NAMES)),
    context,
  );
  const override = name && (await firstThere(inEach(dirname(name), OVERRIDE_NAMES), context));
  if (override && isCompose) return [name, override];
  if (override)
    context.err.write(
      `${override} is not read, unlike in Compose. To merge it, name both ${name} and ${override}\n`,
    );
  if (name) return [name];
  throw new SwarmError(
    "not-found",
    `there is no ${FILE_NAMES.join(", ")} here: name the file with --compose-file, or -f`,
    { details: { reason: "no-compose-file" } },
  );
}

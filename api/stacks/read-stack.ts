import { isAbsolute, resolve } from "node:path/posix";
import { readDotEnv } from "../../compose/dot-env.ts";
import { MAIN_SCOPE } from "../../compose/inputs.ts";
import { Problems } from "../../compose/problems.ts";
import type { Fallback } from "../../compose/source-files.ts";
import type { Labels } from "../../contract/api/base-types.ts";
import { loadStack, type Stack } from "../../compose/load.ts";
import type { StackRequest } from "../../contract/api/stack-types.ts";
import type { Decoded } from "../route-input.ts";
import { projectIn } from "./unpack-project.ts";
import { invalid } from "../../lib/errors.ts";

/** Size of the files that one request makes a manager read. */
const FILES_BYTES_MAX = 1 << 20;

/** The name of `DotEnv` in messages. */
const DOT_ENV = "Variables";

/** The variables of a request. Throws the errors of its `DotEnv`, and adds its warnings to `problems`. */
export function variablesOf(
  { DotEnv, Variables }: Decoded<StackRequest>,
  fallback?: Fallback,
  problems: Problems = new Problems(),
): Labels {
  if (DotEnv.length > FILES_BYTES_MAX) throw invalid(`DotEnv exceeds ${FILES_BYTES_MAX >> 20} MiB`);
  const given = new Map(Object.entries(Variables));
  const earlier = (name: string): string | undefined => fallback?.variable(name, MAIN_SCOPE);
  const pasted = readDotEnv(DotEnv, DOT_ENV, (name) => given.get(name), problems, earlier);
  problems.throwErrors();
  return Object.fromEntries([...pasted, ...given]);
}

/** The stack in a request. Its files and variables come from the request and from `fallback`, never from this machine. */
export function readStack(name: string, body: Decoded<StackRequest>, fallback?: Fallback): Stack {
  if (body.Project !== "") return projectIn(name, body);
  for (const field of ["Files", "ComposeFiles"] as const)
    if (body[field].length === 0) throw invalid(`${field} is required and must not be empty`);
  const directory = body.Directory || "/";
  if (!isAbsolute(directory)) throw invalid(`Directory must be an absolute path: "${directory}"`);
  const files = new Map(
    body.Files.map((file) => [resolve(directory, file.Path), Buffer.from(file.Data, "base64")]),
  );
  const read = new Set<string>();
  let bytesLeft = FILES_BYTES_MAX;
  const readFile = (path: string): Uint8Array | undefined => {
    const bytes = files.get(path);
    read.add(path);
    bytesLeft -= bytes?.length ?? 0;
    if (bytesLeft >= 0) return bytes;
    throw invalid(
      `the files of the stack exceed ${FILES_BYTES_MAX >> 20} MiB: deploy it from the command line`,
    );
  };
  const sources = body.ComposeFiles.map((path) => {
    const bytes = readFile(resolve(directory, path));
    if (!bytes) throw invalid(`${path} is in ComposeFiles, but not in Files`);
    return { path, bytes };
  });
  const problems = new Problems();
  const variables = variablesOf(body, fallback, problems);
  const stack = loadStack(sources, {
    stack: name,
    profiles: body.Profiles,
    allowPrivileged: body.AllowPrivileged,
    directory,
    variables,
    readFile,
    fallback,
    project: fallback?.project,
  });
  // In an edit, a misspelt name would silently leave the deployed value in place.
  if (fallback) {
    const scopes = Object.values(stack.inputs?.Variables ?? {});
    const start = { line: 1, column: 1 };
    for (const key of Object.keys(variables))
      if (!scopes.some((used) => Object.hasOwn(used, key)))
        problems.warn({ ...start, file: DOT_ENV }, `no Compose file uses the variable ${key}`);
    for (const { Path } of body.Files)
      if (!read.has(resolve(directory, Path)))
        problems.warn({ ...start, file: Path }, "no Compose file refers to this path");
  }
  return { ...stack, warnings: [...problems.all, ...stack.warnings] };
}

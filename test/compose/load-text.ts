import assert from "node:assert/strict";
import { loadStack, type Stack } from "../../compose/load.ts";
import { ProblemsError, type Problem } from "../../compose/problems.ts";
import { assertError, type ExpectedError } from "../assert-error.ts";

interface LoadTextOptions {
  /** Contents by their absolute paths; the Compose files are in `/project`. */
  readonly files?: Readonly<Record<string, string>>;
  readonly merged?: readonly string[];
  readonly variables?: Readonly<Record<string, string>>;
  readonly stack?: string;
  readonly profiles?: readonly string[];
  readonly build?: boolean;
  readonly allowPrivileged?: boolean;
  /** Compose mode, with no folders to mount. */
  readonly isCompose?: boolean;
}

/** Loads Compose files from memory: the first one, and others that are merged into it or stored next to it. */
export function loadText(
  text: string,
  {
    files = {},
    merged = [],
    variables = {},
    stack = "app",
    profiles = [],
    build = false,
    allowPrivileged = false,
    isCompose = false,
  }: LoadTextOptions = {},
): Stack {
  const sources = [text, ...merged].map((source, index) => ({
    path: index === 0 ? "compose.yml" : `compose.${index}.yml`,
    bytes: Buffer.from(source),
  }));
  const readFile = (path: string): Buffer | undefined => {
    const content = files[path];
    return content === undefined ? undefined : Buffer.from(content);
  };
  return loadStack(sources, {
    stack,
    profiles,
    build,
    allowPrivileged,
    directory: "/project",
    variables,
    readFile,
    project: isCompose ? { kindOf: () => "missing", filesIn: () => [] } : undefined,
  });
}

/** Asserts the reason and the field of an error or warning. Its text begins with `file:line:column: `. */
export function assertProblem(problem: Problem | undefined, expected: ExpectedError): void {
  assert(problem, `there is no problem like ${JSON.stringify(expected)}`);
  assertError(new ProblemsError([problem]), expected);
}

/** For `assert.throws`: the errors of the files begin with these. */
export function problemsWith(...expected: readonly ExpectedError[]): (error: unknown) => true {
  return (error) => {
    assert(error instanceof ProblemsError, String(error));
    for (const [index, one] of expected.entries()) assertProblem(error.problems[index], one);
    return true;
  };
}

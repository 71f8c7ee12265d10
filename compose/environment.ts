import { linesOf } from "../lib/text-file.ts";
import { listOf, type Value } from "./document.ts";
import { readDotEnv } from "./dot-env.ts";
import type { Place } from "./problems.ts";
import { Section } from "./section.ts";
import type { ServiceContext } from "./service-context.ts";

/**
 * A place whose variables are those of the main file. In Compose, the variables of an `include` reach neither an
 * `env_file` nor a mapping's `NAME: null`.
 */
const inMainFile = (at: Place): Place => ({ ...at, file: "" });

type Context = Pick<
  ServiceContext,
  "variable" | "givenVariable" | "problems" | "isCompose" | "readText"
>;

/**
 * The variables of `env_file` and `environment`. One without a value takes the caller's, or is null if that is unset.
 */
export function variablesOf(
  service: Section,
  context: Context,
): ReadonlyMap<string, string | null> {
  const values = new Map<string, string | null>();
  const set = (name: string, value: string | null, at: Place): void => {
    // "docker stack" fills an empty value from the shell, but has no `.env`.
    const lookUp = value === null ? context.variable : context.givenVariable;
    const isFinal = value || (context.isCompose && value !== null);
    values.set(name, isFinal ? value : (lookUp(name, at) ?? value));
    if (!context.isCompose && values.get(name) === "" && context.variable(name, at))
      context.problems.warn(
        at,
        `${name} is empty, although .env has a value: write \${${name}} to use that`,
      );
  };
  for (const item of listOf(service.value("env_file")))
    for (const { name, value } of fileEntries(item, service, context, values)) {
      // A bare name in a file takes the caller's value, or is left out.
      if (value !== null) set(name, value, item.at);
      else if (context.variable(name, item.at) !== undefined) set(name, null, item.at);
    }
  const isMapping = service.value("environment")?.kind === "mapping";
  const place = service.place("environment");
  const at = context.isCompose && isMapping ? inMainFile(place) : place;
  for (const [name, value] of service.pairs("environment")) set(name, value, at);
  return values;
}

/** Sorted `KEY=value` entries, or bare names. */
export function environmentOf(service: Section, context: ServiceContext): readonly string[] {
  const entries = [...variablesOf(service, context)]
    .map(([name, value]) => (value === null ? name : `${name}=${value}`))
    .map((entry) => (context.isCompose ? withoutOtherTemplates(entry) : entry))
    .toSorted();
  context.onEnvironment(entries);
  return entries;
}

/**
 * Escapes `{{` so that the swarm does not expand it as a template, unless the entry refers to a field of `.Service`,
 * `.Task` or `.Node`. Other braces are the application's own.
 */
function withoutOtherTemplates(entry: string): string {
  return /\{\{[^}]*\.(Service|Task|Node)\./.test(entry)
    ? entry
    : entry.replaceAll("{{", '{{"{{"}}');
}

interface FileEntry {
  readonly name: string;
  readonly value: string | null;
}

/** The lines of an `env_file` that have entries, numbered from 1. The value is all after `=`, including quotes. */
function readEnvFile(text: string): readonly { readonly line: number; readonly text: string }[] {
  return linesOf(text)
    .map((line, index) => ({ line: index + 1, text: line.trimStart() }))
    .filter((entry) => entry.text !== "" && !entry.text.startsWith("#"));
}

/** The entries of a file that `env_file` names. */
function fileEntries(
  item: Value,
  service: Section,
  { problems, readText, isCompose, variable }: Context,
  earlier: ReadonlyMap<string, string | null>,
): readonly FileEntry[] {
  const section =
    item.kind === "mapping" ? new Section(item, `${service.path}.env_file`, problems) : undefined;
  const path = item.kind === "scalar" ? item.text : section?.text("path");
  const isRequired = section?.flag("required") ?? true;
  const isRaw = section?.text("format") === "raw";
  section?.finish();
  if (path === undefined) {
    problems.error(item.at, "env_file: each entry must be a path, or have the field path");
    return [];
  }
  const text = readText(path, item.at);
  if (text === undefined) {
    if (isRequired) problems.error(item.at, `there is no file ${path}`);
    return [];
  }
  if (isCompose && !isRaw) {
    const own = service.pairs("environment");
    const given = (name: string): string | undefined =>
      variable(name, inMainFile(item.at)) ?? own.get(name) ?? undefined;
    const fallback = (name: string): string | undefined => earlier.get(name) ?? undefined;
    const values = readDotEnv(text, path, given, problems, fallback);
    return [...values].map(([name, value]) => ({ name, value }));
  }
  return readEnvFile(text).flatMap((entry): readonly FileEntry[] => {
    const at = { file: path, line: entry.line, column: 1 };
    // Accept `export NAME=…` and `NAME = …` as Compose does. "docker stack" refuses blanks in a name, so it has no
    // conflicting reading of these lines.
    const line = entry.text.replace(/^export\s+(?=[^\s=])/, "").replace(/^([^\s=]+)\s+=\s*/, "$1=");
    const [, name = "", value] = /^([^=]*)(?:=(.*))?$/s.exec(line) ?? [];
    if (value === undefined) return [{ name: name.trimEnd(), value: null }];
    if (!/^\S+$/.test(name)) {
      problems.error(
        at,
        `this line has ${name === "" ? "no name" : "blanks in the name"} before the =`,
      );
      return [];
    }
    const kept = isRaw ? undefined : differentInCompose(value);
    if (kept)
      problems.warn(at, `${name}: ${kept}, as with "docker stack"; Compose reads it differently`);
    return [{ name, value }];
  });
}

/**
 * Describes what Docker's stacks keep in an `env_file` value but Compose removes. The text omits the value, which may
 * be a password.
 */
function differentInCompose(value: string): string | undefined {
  if (/^(["']).*\1\s*$/.test(value)) return "the quotes are part of the value";
  if (/\$(?:\{|[A-Za-z_])/.test(value)) return "the variable in the value is not replaced";
  if (/\s$/.test(value)) return "the blanks at the end are part of the value";
  return /\s#/.test(value) ? "the # and what follows it are part of the value" : undefined;
}

import { isSwarmError } from "../lib/errors.ts";
import { templateError } from "../lib/template/error.ts";
import { logicFunctions, type TemplateFunctions } from "../lib/template/functions.ts";
import { compileTemplate } from "../lib/template/template.ts";
import { scalarText } from "../lib/template/value.ts";

export interface TemplateScope {
  readonly [name: string]: string | TemplateScope;
}

/** Additional functions for a template. They take and return text. */
export type TextFunctions = Readonly<Record<string, (...args: readonly string[]) => string>>;

/** A task's template comes from a user: its work and its result are bounded. */
const LIMITS = {
  steps: 100_000,
  // More than any field or file of a task can hold.
  characters: 4 << 20,
};

/** Limits for host and volume names, which the leader expands on every change of a task. Valid names need far less. */
export const NAME_LIMITS = { steps: 1_000, characters: 1_024 };

function index(map: unknown, ...keys: readonly unknown[]): unknown {
  return keys.reduce((found, key) => {
    if (typeof found !== "object" || found === null) throw templateError("index needs a map");
    const name = scalarText(key);
    // As in Go, a missing key gives the empty string.
    return Object.hasOwn(found, name) ? (found as TemplateScope)[name] : "";
  }, map);
}

function printf(format: unknown, ...args: readonly unknown[]): string {
  let next = 0;
  const text = scalarText(format).replace(/%(.)/g, (_, verb: string) => {
    if (verb === "%") return "%";
    const value = args[next++];
    if (value === undefined || !"svdq".includes(verb))
      throw templateError(`printf cannot print %${verb}`);
    return verb === "q" ? JSON.stringify(scalarText(value)) : scalarText(value);
  });
  if (next < args.length) throw templateError("printf has too many arguments");
  return text;
}

function join(separator: unknown, ...words: readonly unknown[]): string {
  const between = scalarText(separator);
  if (between.length * (words.length - 1) > LIMITS.characters)
    throw templateError(`it comes to more than ${LIMITS.characters} characters`);
  return words.map(scalarText).join(between);
}

/** Compares numbers by value and strings by their order. Throws `invalid` for different types. */
function compare(...[a, b, ...others]: readonly unknown[]): number {
  if (typeof a !== typeof b || typeof a === "object" || a === undefined || others.length > 0)
    throw templateError("only two values of the same type can be compared");
  return (a as string) < (b as string) ? -1 : Number((a as string) > (b as string));
}

/** Go's built-in functions that make sense for text, and swarm mode's `join`. */
const FUNCTIONS: TemplateFunctions = {
  ...logicFunctions(compare),
  index,
  printf,
  print: (...args) => args.map(scalarText).join(""),
  join,
  len: (value) =>
    typeof value === "object" && value !== null
      ? Object.keys(value).length
      : Buffer.byteLength(scalarText(value)),
};

/**
 * Expands a template of a task's spec, secret or config. A missing field is an error (`invalid`),
 * as in swarm mode.
 */
export function expand(
  template: string,
  scope: TemplateScope,
  functions: TextFunctions = {},
  limits: typeof LIMITS = LIMITS,
): string {
  if (!template.includes("{{")) return template;
  const own = Object.entries(functions).map(([name, call]) => [
    name,
    (...args: readonly unknown[]) => call(...args.map(scalarText)),
  ]);
  return compileTemplate(template, {
    functions: { ...FUNCTIONS, ...(Object.fromEntries(own) as TemplateFunctions) },
    missing: "error",
    limits,
  })(scope);
}

/** Expands a host or volume name within {@link NAME_LIMITS}. Undefined if that fails: the node then gives the reason. */
export function expandName(template: string, scope: TemplateScope): string | undefined {
  try {
    return expand(template, scope, {}, NAME_LIMITS);
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    return undefined;
  }
}

import { logicFunctions, type TemplateFunctions } from "../../lib/template/functions.ts";
import { compileTemplate, type Template } from "../../lib/template/template.ts";
import { formatValue, readField } from "../../lib/template/value.ts";

function compare(a: unknown, b: unknown): number {
  if (typeof a === "number" && typeof b === "number") return a - b;
  const left = formatValue(a);
  const right = formatValue(b);
  return left < right ? -1 : left > right ? 1 : 0;
}

/** `printf` with the verbs that make sense for JSON values: %s %v %d %q %t %f %x, width, %%. */
function printf(format: unknown, ...args: readonly unknown[]): string {
  let at = 0;
  const verbs = /%(-?\d*)(?:\.(\d+))?([svdqtfx%])/g;
  return formatValue(format).replace(verbs, (_, width, digits, verb) => {
    if (verb === "%") return "%";
    const shown = formatVerb(verb as string, args[at++], digits as string | undefined);
    const columns = Number(width || 0);
    return columns < 0 ? shown.padEnd(-columns) : shown.padStart(columns);
  });
}

function formatVerb(verb: string, value: unknown, digits: string | undefined): string {
  if (verb === "q") return JSON.stringify(formatValue(value));
  if (verb === "f") return Number(value).toFixed(digits === undefined ? 6 : Number(digits));
  if (verb === "x") return Number(value).toString(16);
  return formatValue(value);
}

function lengthOf(value: unknown): number {
  if (typeof value === "string" || Array.isArray(value)) return value.length;
  return value && typeof value === "object" ? Object.keys(value).length : 0;
}

/** Go's built-in template functions and those that docker adds. */
const FUNCTIONS: TemplateFunctions = {
  ...logicFunctions(compare),
  json: (value) => JSON.stringify(value ?? null),
  join: (list, separator) =>
    Array.isArray(list) ? list.map(formatValue).join(formatValue(separator)) : "",
  split: (value, separator) => formatValue(value).split(formatValue(separator)),
  lower: (value) => formatValue(value).toLowerCase(),
  upper: (value) => formatValue(value).toUpperCase(),
  title: (value) => formatValue(value).replace(/\b\w/g, (c) => c.toUpperCase()),
  pad: (value, before, after) =>
    value === "" ? "" : " ".repeat(Number(before)) + formatValue(value) + " ".repeat(Number(after)),
  truncate: (value, length) => formatValue(value).slice(0, Number(length)),
  println: (...args) => `${args.map(formatValue).join(" ")}\n`,
  print: (...args) => args.map(formatValue).join(" "),
  printf,
  len: lengthOf,
  index: (value, ...keys) => keys.reduce(readField, value),
  slice: (value, from, to) =>
    (Array.isArray(value) ? value : formatValue(value)).slice(
      Number(from ?? 0),
      to === undefined ? undefined : Number(to),
    ),
  html: (value) => formatValue(value).replace(/[&<>]/g, (c) => `&#${c.charCodeAt(0)};`),
};

/** For a table's header row: every function returns its first argument unchanged. */
const HEADER_FUNCTIONS: TemplateFunctions = Object.fromEntries(
  Object.keys(FUNCTIONS).map((name) => [name, (value: unknown) => value]),
);

/** Compiles the template of a `--format` flag. Throws `invalid` when it does not parse. */
export function compileFormat(template: string): Template {
  return compileTemplate(template, { functions: FUNCTIONS, missing: "no value" });
}

/** Compiles the template of a table for its header row, whose data are the column titles. */
export function compileHeader(template: string): Template {
  return compileTemplate(template, { functions: HEADER_FUNCTIONS, missing: "no value" });
}

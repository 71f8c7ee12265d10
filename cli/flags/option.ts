import { InvalidArgumentError, Option } from "commander";
import { messageOf } from "../../lib/errors.ts";
import { int64Of, uint64Of } from "../../lib/int64.ts";
import { parseBytes, parseCpus, parseDuration } from "../../lib/units.ts";
import type { Context } from "../context.ts";

/*
 * Kinds of flags. `name` is the long name, or `s,long` with a short one: `flag("q,quiet", …)`. A flag that was not
 * given has no value, so that "not given" and "zero" stay apart.
 */

function spelled(name: string, value: string): string {
  const [first = "", long] = name.split(",");
  const flags = long === undefined ? `--${first}` : `-${first}, --${long}`;
  return value === "" ? flags : `${flags} <${value}>`;
}

/** Converts a parser's error to the one that commander expects. */
function refusing<T>(parse: (text: string) => T): (text: string) => T {
  return (text) => {
    try {
      return parse(text);
    } catch (error) {
      throw new InvalidArgumentError(messageOf(error));
    }
  };
}

/** A flag whose value is parsed by `parse`. `kind` names the value in the help. */
export function valueFlag<T>(
  name: string,
  kind: string,
  description: string,
  parse: (text: string) => T,
): Option {
  return new Option(spelled(name, kind), description).argParser(refusing(parse));
}

/** A flag that may be repeated. Its values are collected in a list. */
export function repeatedFlag<T>(
  name: string,
  kind: string,
  description: string,
  parse: (text: string) => T,
): Option {
  const read = refusing(parse);
  return new Option(spelled(name, kind), description).argParser<readonly T[]>(
    (text, previous: readonly T[] | undefined) => [...(previous ?? []), read(text)],
  );
}

export function boolFlag(name: string, description: string): Option {
  return new Option(spelled(name, ""), description);
}

export function textFlag(name: string, description: string, kind = "string"): Option {
  return valueFlag(name, kind, description, (text) => text);
}

export function listFlag(name: string, description: string, kind = "list"): Option {
  return repeatedFlag(name, kind, description, (text) => text);
}

export function uintFlag(name: string, description: string): Option {
  return valueFlag(name, "uint", description, parseUint);
}

export function intFlag(name: string, description: string): Option {
  return valueFlag(name, "int", description, parseInteger);
}

/** A flag with a duration, in nanoseconds. */
export function durationFlag(name: string, description: string): Option {
  return valueFlag(name, "duration", description, parseDuration);
}

/** A flag with a size such as 512MB, in bytes. */
export function bytesFlag(name: string, description: string): Option {
  return valueFlag(name, "bytes", description, parseBytes);
}

/** A flag with a size, or -1 for no limit. */
export function unlimitedBytesFlag(name: string, description: string): Option {
  return valueFlag(name, "bytes", description, (text) => (text === "-1" ? -1 : parseBytes(text)));
}

/** A flag with a number of CPUs, in nano-CPUs. */
export function cpusFlag(name: string, description: string): Option {
  return valueFlag(name, "decimal", description, parseCpus);
}

export function ratioFlag(name: string, description: string): Option {
  return valueFlag(name, "float", description, (text) => {
    const ratio = Number(text);
    if (text.trim() === "" || !(ratio >= 0 && ratio <= 1))
      throw new Error("use a number from 0 to 1");
    return ratio;
  });
}

/** A flag with one of several fixed values, which completion offers too. */
export function choiceFlag(name: string, description: string, choices: readonly string[]): Option {
  const parse = refusing((text) => {
    if (!choices.includes(text)) throw new Error(`use one of ${choices.join(", ")}`);
    return text;
  });
  return new Option(spelled(name, "string"), description).choices(choices).argParser(parse);
}

export function parseUint(text: string): number {
  const value = /^\d+$/.test(text) ? uint64Of(Number(text)) : undefined;
  if (value === undefined) throw new Error("use a whole number, 0 or more");
  return value;
}

function parseInteger(text: string): number {
  const value = /^[+-]?\d+$/.test(text) ? int64Of(Number(text)) : undefined;
  if (value === undefined) throw new Error("use a whole number");
  return value;
}

/** Gives each bare `KEY` its value in this process's environment, or drops it if it is unset. */
export function fromEnvironment(
  entries: readonly string[],
  { env }: Pick<Context, "env">,
): readonly string[] {
  return entries.flatMap((entry) => {
    if (entry.includes("=")) return [entry];
    const value = env[entry];
    return value === undefined ? [] : [`${entry}=${value}`];
  });
}

/** swarmd's configuration file. Its keys and their checks are those of the flags in options.ts. */
import path from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { Command, Option } from "commander";
import { isMap, isScalar, isSeq, type ParsedNode } from "yaml";
import { Problems, type Place } from "../compose/problems.ts";
import { parseYaml } from "../compose/syntax.ts";
import { invalid, messageOf } from "../lib/errors.ts";
import { nearest } from "../lib/nearest.ts";
import { readInput } from "../lib/read-input.ts";
import { textOf } from "../lib/text-file.ts";

const COMMAND_LINE_ONLY = ["config-file", "validate", "version"];

/** Maximum length of a list: the parsers of the flags copy it for each item. */
const ITEMS_MAX = 1_000;

/** A key of the file, with its value as the flag's parser returns it. */
export interface Setting {
  readonly option: Option;
  readonly value: unknown;
  readonly at: Place;
}

/** The help text is the only place where commander records this. */
const isRepeatable = (option: Option): boolean => option.description.endsWith("(repeatable)");

function optionNamed(name: string, options: readonly Option[]): Option {
  if (COMMAND_LINE_ONLY.includes(name)) throw invalid("only allowed on the command line");
  const option = options.find((one) => one.name() === name);
  if (option) return option;
  const names = options.map((one) => one.name()).filter((one) => !COMMAND_LINE_ONLY.includes(one));
  const meant = nearest(name.toLowerCase(), names) ?? nearest(`no-${name}`, names);
  throw invalid(
    `unknown key. ${meant ? `Did you mean ${meant}?` : "For the names: swarmd --help"}`,
  );
}

function itemsOf(option: Option, node: ParsedNode | null): readonly (ParsedNode | null)[] {
  if (!isSeq(node) || !isRepeatable(option)) return [node];
  if (node.items.length > ITEMS_MAX) throw invalid(`use at most ${ITEMS_MAX} items`);
  return node.items;
}

function parseValue(option: Option, node: ParsedNode | null, before: unknown): unknown {
  const form = /<.+>/.exec(option.flags)?.[0] ?? "true or false";
  if (!isScalar(node) || node.tag !== undefined)
    throw invalid(`expected ${form}${isRepeatable(option) ? ", or a list of these" : ""}`);
  const text = node.source;
  if (text === "" || (node.type === "PLAIN" && /^(~|null)$/i.test(text)))
    throw invalid(`the value is missing: give ${form}, or remove the line`);
  try {
    if (!option.required) {
      if (!/^(true|false)$/i.test(text)) throw invalid("use true or false.");
      return (text.toLowerCase() === "true") !== option.negate;
    }
    if (/^<(dir|file)>$/.test(form) && !path.isAbsolute(text))
      throw invalid("use an absolute path.");
    const value: unknown = option.parseArg ? option.parseArg(text, before) : text;
    const sizeOf = (items: unknown): number => Object.keys(items ?? {}).length;
    if (isRepeatable(option) && sizeOf(value) === sizeOf(before))
      throw invalid("an earlier item has the same key.");
    return value;
  } catch (error) {
    throw invalid(`invalid value ${JSON.stringify(text)}: ${messageOf(error)}`);
  }
}

/** Reads the settings in `file`. Throws `invalid` with every mistake, each as `file:line:column: cause`. */
export async function readSettings(
  file: string,
  options: readonly Option[],
): Promise<readonly Setting[]> {
  const bytes = await readInput(file).catch((cause: unknown) => {
    throw invalid(`cannot read the configuration file ${file}: ${messageOf(cause)}`);
  });
  const problems = new Problems();
  const settings: Setting[] = [];
  const parsed = parseYaml(textOf(bytes, file), file, problems);
  parsed?.documents.forEach(({ contents }) => {
    if (!contents || (isScalar(contents) && contents.source === "")) return;
    if (!isMap(contents))
      return problems.error(parsed.placeAt(contents.range[0]), 'expected lines of "name: value"');
    for (const pair of contents.items) {
      const name = String(pair.key);
      const keyAt = parsed.placeAt(pair.key.range[0]);
      let at = keyAt;
      try {
        const option = optionNamed(name, options);
        const first = settings.find((one) => one.option === option);
        if (first) throw invalid(`duplicate key, first set in line ${first.at.line}`);
        let value: unknown = option.defaultValue ?? (isRepeatable(option) ? [] : undefined);
        for (const item of itemsOf(option, pair.value)) {
          const [start, end] = (item ?? pair.key).range;
          at = parsed.placeAt(start);
          value = parseValue(option, item, value);
          // YAML would join a wrongly indented line to the value above it.
          if (parsed.placeAt(end).line !== at.line) throw invalid("write each value on one line");
        }
        settings.push({ option, value, at: keyAt });
      } catch (error) {
        problems.error(at, `${name}: ${messageOf(error)}`);
      }
    }
  });
  problems.throwErrors();
  return settings;
}

/**
 * Sets the options of `command` that no flag or variable has set. Hosts are added to those of the flags, because the
 * systemd unit names its socket. Returns the reason for each overridden setting, by flag.
 */
export function applySettings(
  settings: readonly Setting[],
  command: Command,
): Readonly<Record<string, string>> {
  const overridden: Record<string, string> = {};
  for (const { option, value, at } of settings) {
    const key = option.attributeName();
    const flag = `--${option.name()}`;
    const source = command.getOptionValueSource(key);
    const given: unknown = command.getOptionValue(key);
    if (key === "host") command.setOptionValue(key, [...new Set([given ?? [], value].flat())]);
    else if (source !== "cli" && source !== "env")
      command.setOptionValueWithSource(key, value, "config");
    else if (!isDeepStrictEqual(given, value))
      overridden[flag] =
        `${at.file}:${at.line} is overridden by ${source === "env" ? option.envVar : "the command line"}`;
  }
  return overridden;
}

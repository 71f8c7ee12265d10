import type { Command, Option } from "commander";
import { examplesOf, FIRST_STEPS } from "./examples.ts";
import { COMMAND_GROUPS, DAILY_COMMANDS, seeAlso } from "./help-index.ts";
import { byName } from "../lib/by-name.ts";

/** Width of the help. The terminal's width is ignored, so that the help is the same everywhere. */
const HELP_COLUMNS = 80;

/** Spaces between a flag and its description. */
const GAP = 3;

/** Longer terms have their description on the next line. */
const TERM_COLUMNS_MAX = 36;

type Row = readonly [term: string, description: string];

/** `isGroup` tells whether a command only groups others, and is known before those are loaded. */
interface HelpedCommand extends Command {
  readonly isGroup: boolean;
}

/** Formats help in docker's layout: usage, description, aliases, options, commands. That of `swarm` itself has only the daily commands. */
export function formatHelp(command: HelpedCommand): string {
  if (!command.parent) return firstPage(command);
  const name = fullName(command);
  const commands = visibleCommands(command).map((sub): Row => [sub.name(), sub.description()]);
  return page([
    `Usage:  ${usageLine(command)}`,
    command.description(),
    section("See also:", seeAlso(name)),
    aliasLine(command),
    section("Options:", optionRows(command)),
    section("Commands:", commands),
    isOnlyGroup(command) ? "" : section("Examples:", examplesOf(name)),
    commands.length > 0 ? moreAbout(name) : "",
  ]);
}

/** Fits a screen of 24 lines. */
function firstPage(root: Command): string {
  const groups = Object.entries(DAILY_COMMANDS);
  const width = Math.max(
    ...groups.flatMap(([, rows]) => Object.keys(rows).map(({ length }) => length)),
  );
  return page([
    `Usage:  ${usageLine(root)}`,
    ...groups.map(([task, rows]) =>
      section(
        `${task}:`,
        Object.entries(rows).map(([name, about]) => [name.padEnd(width), about]),
      ),
    ),
    "Run 'swarm help all' for all commands and options, 'swarm help COMMAND' for one.",
  ]);
}

/** The text of `swarm help all`. */
export function fullHelp(root: Command): string {
  const descriptions = new Map(visibleCommands(root).map((sub) => [sub.name(), sub.description()]));
  const width = Math.max(...[...descriptions.keys()].map(({ length }) => length));
  const row = (name: string): Row => [name.padEnd(width), descriptions.get(name) ?? ""];
  return page([
    `Usage:  ${usageLine(root)}`,
    root.description(),
    section("First steps:", FIRST_STEPS),
    ...Object.entries(COMMAND_GROUPS).map(([task, names]) => section(`${task}:`, names.map(row))),
    section("Options:", optionRows(root)),
    moreAbout(fullName(root)),
  ]);
}

const page = (parts: readonly string[]): string =>
  `${parts.filter((part) => part !== "").join("\n\n")}\n`;

const moreAbout = (name: string): string =>
  `Run '${name} COMMAND --help' for more information on a command.`;

/** The usage line, such as `swarm service create [OPTIONS] IMAGE [COMMAND] [ARG...]`. */
export function usageLine(command: Command): string {
  const words = [fullName(command)];
  if (command.parent && visibleOptions(command).length > 0) words.push("[OPTIONS]");
  if (isOnlyGroup(command)) return [...words, "COMMAND"].join(" ");
  const usage = command.registeredArguments.map((argument) => {
    const name = `${argument.name()}${argument.variadic ? "..." : ""}`;
    return argument.required ? name : `[${name}]`;
  });
  return [...words, ...usage].join(" ");
}

/** A few commands that group others also take arguments themselves. */
function isOnlyGroup(command: Command): boolean {
  if ((command as HelpedCommand).isGroup) return true;
  return command.commands.length > 0 && command.registeredArguments.length === 0;
}

/** The words that run `command`, such as `swarm service create`. */
export function fullName(command: Command): string {
  return command.parent ? `${fullName(command.parent)} ${command.name()}` : command.name();
}

function aliasLine(command: Command): string {
  if (command.aliases().length === 0 || !command.parent) return "";
  const parent = fullName(command.parent);
  const names = [command.name(), ...command.aliases()].map((name) => `${parent} ${name}`);
  return `Aliases:\n  ${names.join(", ")}`;
}

function visibleOptions(command: Command): readonly Option[] {
  return command.options.filter((option) => !option.hidden);
}

export function optionRows(command: Command): readonly Row[] {
  return visibleOptions(command)
    .toSorted((a, b) => byName(a.long ?? "", b.long ?? ""))
    .map((option) => [optionTerm(option), option.description] as const);
}

function optionTerm(option: Option): string {
  const short = option.short ? `${option.short}, ` : "    ";
  const value = /<(.+)>/.exec(option.flags)?.[1];
  return `${short}${option.long ?? ""}${value ? ` ${value}` : ""}`;
}

export function visibleCommands(command: Command): readonly Command[] {
  return command.commands.filter(
    (sub) => !(sub as Command & { readonly _hidden?: boolean })._hidden,
  );
}

function section(title: string, rows: readonly Row[]): string {
  if (rows.length === 0) return "";
  const widths = rows.map(([term]) => term.length).filter((width) => width <= TERM_COLUMNS_MAX);
  const indent = 2 + Math.max(...widths, 0) + GAP;
  const lines = rows.map(([term, description]) => {
    const margin = `\n${" ".repeat(indent)}`;
    const text = wrap(description, HELP_COLUMNS - indent).join(margin);
    return term.length > TERM_COLUMNS_MAX
      ? `  ${term}${margin}${text}`
      : `  ${term.padEnd(indent - 2)}${text}`;
  });
  return [title, ...lines].join("\n");
}

/** Wraps `text` at spaces into lines of at most `columns`, except for longer words. */
function wrap(text: string, columns: number): readonly string[] {
  const lines: string[] = [];
  for (const word of text.split(" ")) {
    const last = lines.at(-1);
    if (last !== undefined && last.length + 1 + word.length <= columns)
      lines[lines.length - 1] = `${last} ${word}`;
    else lines.push(word);
  }
  return lines;
}

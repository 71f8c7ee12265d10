import type { Command, Option } from "commander";
import { isOfCompose } from "../commands/compose/index.ts";
import type { ConnectionFlags } from "../connection.ts";

export interface Candidate {
  readonly word: string;
  readonly about: string;
}

/** Kinds of objects whose names are read from the cluster. */
export type NameKind =
  | "backup"
  | "config"
  | "context"
  | "join-token"
  | "network"
  | "node"
  | "project-service"
  | "team"
  | "receiver"
  | "secret"
  | "service"
  | "stack"
  | "task"
  | "volume";

export interface Target {
  /** The part of the word that the user has typed. */
  readonly prefix: string;
  /** Prefix for each word, such as `--network=` when the value is part of the same word. */
  readonly lead: string;
  readonly candidates: readonly Candidate[];
  readonly names: readonly NameKind[];
  /** Suffix for each name, such as `=` for `NAME=VALUE`. */
  readonly tail: string;
  readonly isFile: boolean;
  /** The server that the command line names. */
  readonly connection: ConnectionFlags;
}

/** Argument names in usage lines → the kind of object they stand for. */
const KINDS_BY_NOUN: Readonly<Record<string, NameKind>> = {
  BACKUP: "backup",
  CONFIG: "config",
  CONTEXT: "context",
  "JOIN-TOKEN": "join-token",
  NETWORK: "network",
  NODE: "node",
  PROJECT: "stack",
  TEAM: "team",
  RECEIVER: "receiver",
  SECRET: "secret",
  SERVICE: "service",
  STACK: "stack",
  TASK: "task",
  VOLUME: "volume",
};

const KINDS_BY_FLAG: Readonly<Record<string, NameKind>> = {
  "--config": "config",
  "--config-add": "config",
  "--config-rm": "config",
  "--context": "context",
  "--depends-on": "service",
  "--network": "network",
  "--network-add": "network",
  "--network-rm": "network",
  "--node": "node",
  "--secret": "secret",
  "--secret-add": "secret",
  "--secret-rm": "secret",
  "--to": "node",
};

/** Attributes of {@link ConnectionFlags}, which completion also uses to connect. */
const CONNECTION_FLAGS = new Set([
  "swarmHost",
  "swarmContext",
  "swarmTeam",
  "tlscacert",
  "tlscert",
  "tlskey",
]);

const FILE_FLAGS = new Set([
  "--compose-file",
  "--env-file",
  "--ca-cert",
  "--ca-key",
  "--passphrase-file",
  "--state-dir",
  "--token-file",
  "--tlscacert",
  "--tlscert",
  "--tlskey",
]);

/** Finds the completions for the last of `words`, by walking the command tree from `root`. */
export function completionTarget(root: Command, words: readonly string[]): Target {
  const typed = words.at(-1) ?? "";
  const walk = walkWords(root, words.slice(0, -1));
  const empty: Target = {
    prefix: typed,
    lead: "",
    candidates: [],
    names: [],
    tail: "",
    isFile: false,
    connection: walk.connection,
  };
  if (walk.pending) return { ...empty, ...valuesOf(walk.pending) };
  if (walk.isProgram) return { ...empty, isFile: true };
  const inline = /^(--[\w-]+)=(.*)$/s.exec(typed);
  const option = inline && walk.command.options.find((o) => o.long === inline[1]);
  if (inline && option)
    return { ...empty, ...valuesOf(option), lead: `${inline[1]}=`, prefix: inline[2] ?? "" };
  if (typed.startsWith("-")) return { ...empty, candidates: flagsOf(walk.command) };
  const isGroup = walk.command.commands.length > 0;
  // A few commands take arguments and have subcommands.
  const values =
    isGroup && walk.command.registeredArguments.length === 0
      ? {}
      : argumentValues(walk.command, walk.operands);
  if (!isGroup || walk.operands > 0) return { ...empty, ...values };
  const candidates = [...(values.candidates ?? []), ...commandsOf(walk.command)];
  return { ...empty, ...values, candidates };
}

interface Walk {
  readonly command: Command;
  readonly operands: number;
  /** The flag whose value is expected next. */
  readonly pending: Option | undefined;
  /** Whether the rest of the line belongs to the program that the service runs. */
  readonly isProgram: boolean;
  readonly connection: ConnectionFlags;
}

function walkWords(root: Command, words: readonly string[]): Walk {
  let walk: Walk = {
    command: root,
    operands: 0,
    pending: undefined,
    isProgram: false,
    connection: {},
  };
  for (const word of words) walk = nextWord(walk, word);
  return walk;
}

function nextWord(walk: Walk, word: string): Walk {
  const { command, pending } = walk;
  if (walk.isProgram) return walk;
  if (pending)
    return {
      ...walk,
      pending: undefined,
      connection: withValue(walk.connection, pending, word),
    };
  if (word === "--") return { ...walk, isProgram: true };
  if (word.startsWith("-")) {
    const [flag = word, value] = word.split("=", 2);
    const option = command.options.find((o) => o.long === flag || o.short === flag);
    if (option?.required && value === undefined) return { ...walk, pending: option };
    return { ...walk, connection: withValue(walk.connection, option, value) };
  }
  const sub = command.commands.find((c) => c.name() === word || c.aliases().includes(word));
  if (sub) return { ...walk, command: sub };
  return { ...walk, operands: walk.operands + 1, isProgram: takesProgram(command) };
}

/** Applies a flag's value to the connection if it names the server or its certificates. */
function withValue(
  connection: ConnectionFlags,
  option: Option | undefined,
  value: string | undefined,
): ConnectionFlags {
  if (option === undefined || value === undefined || !CONNECTION_FLAGS.has(option.attributeName()))
    return connection;
  return { ...connection, [option.attributeName()]: value };
}

/** In `service create IMAGE …`, the words after the image belong to the program. */
function takesProgram(command: Command): boolean {
  return command.registeredArguments.some((argument) => argument.name() === "COMMAND");
}

function flagsOf(command: Command): readonly Candidate[] {
  return command.options
    .filter((option) => !option.hidden && option.long)
    .map((option) => ({ word: option.long ?? "", about: option.description }));
}

function commandsOf(command: Command): readonly Candidate[] {
  return command
    .createHelp()
    .visibleCommands(command)
    .map((sub) => ({ word: sub.name(), about: sub.description() }));
}

function valuesOf(option: Option): Partial<Target> {
  const kind = KINDS_BY_FLAG[option.long ?? ""];
  return {
    candidates: (option.argChoices ?? []).map((word) => ({ word, about: "" })),
    names: kind ? [kind] : [],
    isFile: FILE_FLAGS.has(option.long ?? ""),
  };
}

function argumentValues(command: Command, operands: number): Partial<Target> {
  const all = command.registeredArguments;
  const argument = all[operands] ?? (all.at(-1)?.variadic ? all.at(-1) : undefined);
  const noun = argument?.name() ?? "";
  if (noun.includes("file")) return { isFile: true };
  if (noun.startsWith("(")) {
    const choices = noun.slice(1, -1).split("|");
    return { candidates: choices.map((word) => ({ word, about: "" })) };
  }
  // The name of an object to be created cannot be completed.
  if (command.name() === "create" && !isOfCompose(command) && command.parent?.name() !== "backup")
    return {};
  const [first = noun, value] = noun.split("=");
  const nouns = first.split("|");
  if (isOfCompose(command)) return { names: nouns.includes("SERVICE") ? ["project-service"] : [] };
  return {
    candidates: nouns.includes("self") ? [{ word: "self", about: "this node" }] : [],
    names: nouns.flatMap((word) => KINDS_BY_NOUN[word] ?? []),
    tail: value === undefined ? "" : "=",
  };
}

import { Command, CommanderError, type CommandOptions, type Option } from "commander";
import type { Api } from "../client/api.ts";
import { printable } from "./render/printable.ts";
import { endpointOf, nodeEndpointOf, type ConnectionFlags } from "./connection.ts";
import type { Context } from "./context.ts";
import { DEFAULT_CONTEXT } from "./contexts/saved-context.ts";
import { ContextOption } from "./flags/context-option.ts";
import { HostOption } from "./flags/host-option.ts";
import { RefusedOption } from "./flags/refused.ts";
import { TeamOption } from "./flags/team-option.ts";
import { GUESSES } from "./help-index.ts";
import { formatHelp, fullName } from "./help.ts";

/** Exit status for invalid flags, the same as docker's. */
const EXIT_BAD_FLAG = 125;

const EXIT_FAILURE = 1;

/** Errors about flags. Every other usage error exits with 1. */
const FLAG_FAILURES = new Set([
  "commander.unknownOption",
  "commander.optionMissingArgument",
  "commander.invalidArgument",
  "commander.conflictingOption",
]);

/** An invalid command line. `command` is the command whose usage is shown. */
export class UsageError extends Error {
  override readonly name = "UsageError";
  readonly command: SwarmCommand;
  readonly exit: number;

  constructor(command: SwarmCommand, message: string, exit = EXIT_FAILURE) {
    super(message);
    this.command = command;
    this.exit = exit;
  }
}

/** Completes a command: adds its arguments, flags and action, or the commands of a group. */
export type Load = (command: SwarmCommand) => Promise<void>;

/** A commander command that behaves like docker's: help, boolean flags, exit statuses. */
export class SwarmCommand extends Command {
  /** Whether the command only groups others. Known before those are loaded. */
  isGroup = false;
  /** See {@link readOnly}. */
  isReadOnly = false;
  /** Whether the flags of a group apply to its commands. */
  sharesFlags = false;
  /** Commands of the tool that this group imitates, each with the reason why it lacks them. */
  refusedCommands: ReadonlyMap<string, string> = new Map();
  /** The error for a word that is none of this group's commands. `usual` may suggest a command with a similar spelling. */
  explainUnknown: (word: string, usual: string) => string = (_, usual) => usual;
  #passesThrough = false;
  #load: Load | undefined;
  #takesConnection = false;

  constructor(name?: string) {
    super(name);
    this.enablePositionalOptions();
    this.helpOption("--help", "Print usage");
    this.helpCommand(false);
    this.configureHelp({ formatHelp: (command) => formatHelp(command as SwarmCommand) });
    this.exitOverride();
    this.hook("preSubcommand", (_, command) => {
      // The flags of `swarm` itself apply to every command. Those of `join-token` do not apply to `join-token ls`.
      const [stray] = this.parent && !this.sharesFlags ? givenFlags(this) : [];
      if (stray === undefined) return (command as SwarmCommand).load();
      const text = `${stray} before "${command.name()}" has no effect: the flags of "${fullName(command)}" follow its name`;
      throw new UsageError(this, text, EXIT_BAD_FLAG);
    });
  }

  override createCommand(name?: string): SwarmCommand {
    return new SwarmCommand(name);
  }

  override passThroughOptions(passThrough = true): this {
    this.#passesThrough = passThrough;
    return super.passThroughOptions(passThrough);
  }

  override addOption(option: Option): this {
    if (option instanceof RefusedOption)
      this.on(`option:${option.name()}`, () => {
        throw new UsageError(
          this,
          `${option.long} is not supported: ${option.reason}`,
          EXIT_BAD_FLAG,
        );
      });
    return super.addOption(option);
  }

  /**
   * Declares that the command changes nothing. If a name means both a service of the project in this folder and another
   * service, such a command only warns, while any other refuses the name.
   */
  readOnly(): this {
    this.isReadOnly = true;
    return this;
  }

  addOptions(...options: readonly Option[]): this {
    for (const option of options) this.addOption(option);
    return this;
  }

  /** Takes one or more operands, `NOUN [NOUN...]` in the usage, and runs `action` with all of them. */
  actionOnNames<Flags>(
    noun: string,
    action: (names: readonly string[], flags: Flags) => Promise<void>,
  ): this {
    return this.argument(noun)
      .argument(`[${noun}...]`)
      .action((first: string, rest: readonly string[], flags: Flags) =>
        action([first, ...rest], flags),
      );
  }

  /**
   * Adds a command with only a name and a description. The rest is loaded when the command runs or its help is
   * shown.
   */
  later(name: string, description: string, load: Load, options?: CommandOptions): SwarmCommand {
    const command = this.command(name, options).description(description);
    command.#load = load;
    return command;
  }

  /** Like {@link later}, for a command that only groups others. */
  laterGroup(name: string, description: string, load: Load): void {
    this.later(name, description, load).isGroup = true;
  }

  /** Loads the rest of the command. Further calls have no effect. */
  async load(): Promise<void> {
    const load = this.#load;
    this.#load = undefined;
    await load?.(this);
    // Commander sets the default of each `--no-x` without an `--x` before the hook that loads the flags. So set it
    // here.
    for (const option of load ? this.options.filter(({ negate }) => negate) : []) {
      const key = option.attributeName();
      const isAlone = !this.options.some((one) => !one.negate && one.attributeName() === key);
      if (isAlone && this.getOptionValue(key) === undefined)
        this.setOptionValueWithSource(key, true, "default");
    }
    const takesWords = this.registeredArguments.length > 0;
    const isGroup = this.isGroup || this.commands.length > 0;
    if ((isGroup && !takesWords && !this.sharesFlags) || this.#takesConnection) return;
    this.#takesConnection = true;
    // `-H`, `--context` and `--team` are also accepted after the command's words. `--host` may have another meaning there.
    const isTaken = (long: string): boolean => this.options.some((option) => option.long === long);
    if (this.options.some((option) => option instanceof HostOption)) return;
    const host = isTaken("--host") ? "-H, --swarm-host <url>" : undefined;
    this.addOption(new HostOption(host).hideHelp());
    this.addOption(new ContextOption("--context <name>").hideHelp());
    if (!isTaken("--team")) this.addOption(new TeamOption().hideHelp());
  }

  /** Called for a group without a command. `--help` does not call it. */
  override help(): never {
    throw new UsageError(this, `"${fullName(this)}" needs a command`);
  }

  override error(message: string, options: { readonly code?: string } = {}): never {
    const exit = FLAG_FAILURES.has(options.code ?? "") ? EXIT_BAD_FLAG : EXIT_FAILURE;
    const text =
      options.code === "commander.missingArgument"
        ? `"${fullName(this)}" requires ${this.#arity()}`
        : inDockerWords(message);
    const isUnknown = options.code === "commander.unknownCommand";
    throw new UsageError(
      this,
      isUnknown ? this.explainUnknown(this.args[0] ?? "", text) : text,
      exit,
    );
  }

  #arity(): string {
    const all = this.registeredArguments;
    const least = all.filter((argument) => argument.required).length;
    const isOpen = all.length > least;
    return `${isOpen ? "at least" : "exactly"} ${least} argument${least === 1 ? "" : "s"}`;
  }

  /** Accepts `--flag=true` and `--flag=false` for boolean flags, which commander does not support. */
  override parseOptions(argv: string[]): { operands: string[]; unknown: string[] } {
    return super.parseOptions(this.#rewriteBooleans(argv));
  }

  #rewriteBooleans(argv: readonly string[]): string[] {
    const rewritten: string[] = [];
    let operands = 0;
    for (let at = 0; at < argv.length; at++) {
      const argument = argv[at] ?? "";
      if (argument === "--" || (!argument.startsWith("-") && this.#endsOptions(argument)))
        return [...rewritten, ...argv.slice(at)];
      if (!argument.startsWith("-") && operands++ === 0) this.#refuseGuess(argument);
      const [, flag = argument, value] = /^(--[^=]+|-\w)=(.*)$/s.exec(argument) ?? [];
      const option = this.options.find((o) => o.long === flag || o.short === flag);
      if (option?.isBoolean() && value !== undefined)
        rewritten.push(...this.#booleanFlag(flag, value));
      else rewritten.push(argument);
      if (option?.required && value === undefined && at + 1 < argv.length)
        rewritten.push(argv[++at] ?? "");
    }
    return rewritten;
  }

  /** Names the right command for one that people guess. It runs before any flag is read: `swarm deploy -v` would print the version. */
  #refuseGuess(word: string): void {
    const reason = this.refusedCommands.get(word);
    if (reason)
      throw new UsageError(this, `"${fullName(this)} ${word}" is not supported: ${reason}`);
    if (!this.parent && GUESSES.has(word))
      throw new UsageError(this, `unknown command '${word}'. Use ${GUESSES.get(word)}`);
  }

  /** Whether the rest of the line after the operand `word` belongs to a subcommand or a program. */
  #endsOptions(word: string): boolean {
    if (this.#passesThrough) return true;
    return this.commands.some((c) => c.name() === word || c.aliases().includes(word));
  }

  #booleanFlag(flag: string, value: string): string[] {
    if (/^(1|t|true)$/i.test(value)) return [flag];
    if (!/^(0|f|false)$/i.test(value))
      throw new UsageError(
        this,
        `invalid argument "${value}" for "${flag}" flag: use true or false`,
        EXIT_BAD_FLAG,
      );
    const option = this.options.find((o) => o.long === flag || o.short === flag);
    if (option && !option.negate)
      this.setOptionValueWithSource(option.attributeName(), false, "cli");
    return [];
  }
}

/** The long names of the flags that the command line gives to `command`, except `-H`, `--context` and `--team`. */
export function givenFlags(command: Command): readonly string[] {
  const isGiven = (option: Option): boolean =>
    command.getOptionValueSource(option.attributeName()) === "cli" &&
    !(
      option instanceof HostOption ||
      option instanceof ContextOption ||
      option instanceof TeamOption
    );
  return command.options.filter(isGiven).flatMap(({ long }) => long ?? []);
}

/** Throws if `-H` or `--context` may name another machine, for a command that acts on this one. */
export function refuseOtherHost(command: Command): void {
  const { swarmHost, swarmContext } = connectionFlags(command);
  const isLocal = swarmHost === undefined || swarmHost.startsWith("unix:");
  if (isLocal && (swarmContext ?? DEFAULT_CONTEXT) === DEFAULT_CONTEXT) return;
  const text = `"${fullName(command)}" changes the machine that it runs on: leave out --host and --context, or run it there`;
  throw new UsageError(command as SwarmCommand, text, EXIT_BAD_FLAG);
}

export function isHelpShown(error: unknown): boolean {
  return error instanceof CommanderError && error.exitCode === 0;
}

function inDockerWords(message: string): string {
  return message
    .replace(/^error: /, "")
    .replace(/^unknown option '(.+?)'/, "unknown flag: $1")
    .replace(/\n\(Did you mean (.+)\?\)$/, ". Did you mean $1?")
    .replace(
      /^option '(?:-\w, )?(--[\w-]+).*?' argument '(.*?)' is invalid\. /s,
      'invalid argument "$2" for "$1" flag: ',
    )
    .replace(
      /^option '(?:-\w, )?(--[\w-]+).*?' cannot be used with option '(?:-\w, )?(--[\w-]+).*?'$/,
      "$1 and $2 exclude each other",
    )
    .replace(/^option '(?:-\w, )?(--[\w-]+).*?' argument missing/, "flag needs an argument: $1");
}

/** The connection flags: `-H` and `--context` may come before the noun or after the verb. */
export function connectionFlags(command: Command): ConnectionFlags {
  const all: ConnectionFlags = command.opts();
  const { swarmHost, swarmContext, swarmTeam } = all;
  if (!command.parent) return all;
  const above = connectionFlags(command.parent);
  return {
    ...above,
    swarmHost: swarmHost ?? above.swarmHost,
    swarmContext: swarmContext ?? above.swarmContext,
    swarmTeam: swarmTeam ?? above.swarmTeam,
  };
}

/** The commands whose output is the swarm's state. */
const READING_VERBS: ReadonlySet<string> = new Set(["ls", "ps", "inspect", "services", "why"]);

const NODE_VERBS: ReadonlySet<string> = new Set(["leave", "rejoin", "unlock"]);

/** Whether a command changes the node that it reaches, as `node drain self` does too. */
function changesOwnNode(command: Command): boolean {
  if (NODE_VERBS.has(command.name())) return true;
  const namesSelf = command.parent?.name() === "node" && command.args.includes("self");
  return namesSelf && !READING_VERBS.has(command.name());
}

const LEADERLESS_WARNING =
  'WARNING: this manager has no leader, so what it shows may be outdated. "swarm doctor" tells more\n';

/** Opens a client for the server that the command line names. */
export async function apiOf(command: Command, context: Context): Promise<Api> {
  let isDue = READING_VERBS.has(command.name());
  const warn = (): void => {
    if (isDue) context.err.write(LEADERLESS_WARNING);
    isDue = false;
  };
  const find = changesOwnNode(command) ? nodeEndpointOf : endpointOf;
  const onFallback = (reason: string, url: string): void =>
    context.err.write(`WARNING: using the manager ${url}: ${printable(reason)}\n`);
  return context.connect(find(connectionFlags(command), context), context.signal, warn, onFallback);
}

import { nearest } from "../../../lib/nearest.ts";
import { UsageError, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { visibleCommands } from "../../help.ts";
import { addBackupCommands } from "./family.ts";
import { addSaveState } from "./save-state.ts";

/** Words that people try after `swarm backup`, by the command that does the job. */
const GUESSES: Readonly<Record<string, readonly string[]>> = {
  ls: ["list", "show", "status", "info", "inspect", "ps", "history"],
  create: ["add", "make", "now", "run", "start"],
  rm: ["remove", "delete", "prune"],
  drill: ["check", "test"],
  "--help": ["help"],
};

const STATE_FLAGS: readonly string[] = ["encrypt", "force", "passphrase-file"];

/** These were commands in 0.5.0 too. */
const NEVER_FILES: readonly string[] = ["offsite", "verify"];

export function addBackup(backup: SwarmCommand, context: Context): void {
  addBackupCommands(backup, context);
  backup.laterGroup(
    "offsite",
    "Manage the copies of backups in a restic repository",
    async (offsite) => {
      (await import("./offsite.ts")).addOffsite(offsite, context);
    },
  );
  const addMembers = (group: SwarmCommand): Promise<void> =>
    Promise.resolve(addBackupCommands(group, context));
  backup.laterGroup("volume", "Save one volume to a tar archive, or fill it from one", addMembers);
  backup.laterGroup("state", "Save or restore the swarm itself, without volume data", addMembers);

  // `swarm backup FILE` is the older spelling of `swarm backup state save FILE`.
  addSaveState(backup, context);
  backup.usualSpelling = "swarm backup state save";
  let isRespelled = false;
  backup.respell = (argv) => {
    isRespelled = savesState(backup, argv);
    return isRespelled ? ["state", "save", ...argv] : argv;
  };
  backup.allowExcessArguments().hook("preAction", (_, acting) => {
    if (acting === backup) refuseMistypedCommand(backup);
    const [word = ""] = acting.args;
    const meant = isRespelled ? commandMeant(backup, word) : undefined;
    if (meant !== undefined)
      context.err.write(
        `WARNING: with these flags, "${word}" is the name of a file for the swarm's state, and the command "swarm backup ${meant}" does not run.\n`,
      );
  });
}

/**
 * Whether the line has one word, and a flag that shows it to be a file: no command takes a flag before its name, and none
 * that runs without operands takes one of {@link STATE_FLAGS}.
 */
function savesState({ options }: SwarmCommand, argv: readonly string[]): boolean {
  const rest = argv.flatMap((text) =>
    /^-[fq]+$/.test(text) ? Array.from(text.slice(1), (letter) => `-${letter}`) : text,
  );
  const words: string[] = [];
  let isFile = false;
  for (let text = rest.shift(); text !== undefined; text = rest.shift()) {
    if (!text.startsWith("-")) {
      words.push(text);
      continue;
    }
    const [flag, value] = text.split(/=|(?<=^-H)(?=.)/);
    const option = options.find(({ long, short }) => flag === long || flag === short);
    if (!option) return false;
    if (option.required && value === undefined) rest.shift();
    const name = option.name();
    isFile ||= STATE_FLAGS.includes(name) || (name === "quiet" && words.length === 0);
  }
  return isFile && words.length === 1 && !NEVER_FILES.includes(words[0] ?? "");
}

/** A mistyped command must not write the swarm's secrets to a file of that name. */
function refuseMistypedCommand(backup: SwarmCommand): void {
  const [word = "", ...more] = backup.args;
  const meant = commandMeant(backup, word);
  if (meant === undefined && more.length === 0) return;
  const lines = [
    `unknown command '${word}'${meant ? `. Did you mean "swarm backup ${meant}"?` : ""}`,
    more.length > 0
      ? []
      : `To write the swarm's state to a file of that name: swarm backup state save ${word}`,
  ];
  throw new UsageError(backup, lines.flat().join("\n"));
}

/** Scripts of earlier releases pass file names here, so only a word of letters can be a mistake. */
function commandMeant(backup: SwarmCommand, word: string): string | undefined {
  const names = visibleCommands(backup).map((command) => command.name());
  if (!/^[a-z]{2,}$/.test(word)) return undefined;
  const lettersOf = (text: string): string => text.split("").toSorted().join("");
  const hasSameLetters = (other: string): boolean => lettersOf(other) === lettersOf(word);
  return (
    Object.keys(GUESSES).find((name) => GUESSES[name]?.some(hasSameLetters)) ??
    names.find(hasSameLetters) ??
    nearest(word, names)
  );
}

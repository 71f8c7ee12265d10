import type { Command } from "commander";
import { deadline } from "../../lib/deadline.ts";
import { invalid } from "../../lib/errors.ts";
import type { SwarmCommand } from "../command.ts";
import { readCandidates } from "../complete/names.ts";
import { COMPLETION_SCRIPTS } from "../complete/scripts.ts";
import { completionTarget, type Candidate, type Target } from "../complete/target.ts";
import { endpointOf } from "../connection.ts";
import type { Context } from "../context.ts";
import { everyContext } from "../contexts/every-context.ts";
import { outlineHere } from "../short-names.ts";

/** Time limit for reading names from the cluster. After it, the shell gets no names. */
const NAMES_DEADLINE_MS = 1500;

/** Last line of the output: whether the shell may offer files. The numbers are Cobra's. */
const DIRECTIVE_FILES = ":0";

const DIRECTIVE_NO_FILES = ":4";

export function addCompletion(command: SwarmCommand, context: Context): void {
  command.argument("(bash|zsh|fish)").action((shell: string) => {
    const script = COMPLETION_SCRIPTS[shell];
    if (script === undefined) throw invalid(`no completion for "${shell}": use bash, zsh or fish`);
    context.out.write(script);
  });
}

/** The hidden command that the shell scripts call for each Tab. */
export function addComplete(command: SwarmCommand, root: SwarmCommand, context: Context): void {
  command
    .argument("[WORD...]")
    .allowUnknownOption()
    .passThroughOptions()
    .action(async (words: readonly string[]) => {
      await loadNamed(root, words);
      const target = completionTarget(root, words);
      const found = [...target.candidates, ...(await clusterNames(target, context))];
      context.out.write(answer(target, found));
    });
}

/** Loads the commands that the words may refer to. */
async function loadNamed(command: Command, words: readonly string[]): Promise<void> {
  for (const sub of command.commands) {
    if (![sub.name(), ...sub.aliases()].some((name) => words.includes(name))) continue;
    await (sub as SwarmCommand).load();
    await loadNamed(sub, words);
  }
}

function answer(target: Target, found: readonly Candidate[]): string {
  const lines = found
    .filter(({ word }) => word.startsWith(target.prefix))
    .map(({ word, about }) => `${target.lead}${word}${about === "" ? "" : `\t${about}`}\n`);
  return `${lines.join("")}${target.isFile ? DIRECTIVE_FILES : DIRECTIVE_NO_FILES}\n`;
}

/** Completion never fails, since an error would land in the line being typed. Without the cluster or readable files, it offers no names. */
async function clusterNames(target: Target, context: Context): Promise<readonly Candidate[]> {
  if (target.names.includes("context"))
    return [...everyContext(context).keys()].map((word) => ({ word, about: "" }));
  if (target.names.includes("project-service")) {
    const outline = await outlineHere(context).catch(() => undefined);
    return (outline?.services ?? []).map(({ key }) => ({ word: key, about: "" }));
  }
  const kinds = target.names.filter((kind) => kind !== "context" && kind !== "project-service");
  if (kinds.length === 0) return [];
  using limit = deadline(context.clock, NAMES_DEADLINE_MS, context.signal);
  try {
    const api = await context.connect(endpointOf(target.connection, context), limit.signal);
    const lists = await Promise.all(kinds.map((kind) => readCandidates(api, kind)));
    return lists.flat().map(({ word, about }) => ({ word: `${word}${target.tail}`, about }));
  } catch {
    return [];
  }
}

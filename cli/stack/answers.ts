/** The user's answers to what a deployment cannot know: from flags, or asked on a terminal. */
import { dataWishes } from "../../manager/stacks/planner/answers.ts";
import type { Wishes } from "../../manager/stacks/planner/facts.ts";
import {
  isRetargeted,
  OpenQuestions,
  questionText,
  type DataAnswer,
  type DataQuestion,
} from "../../manager/stacks/planner/questions.ts";
import { type PlanEffect, ALL_VOLUMES } from "../../contract/api/stack-types.ts";
import { cancelled } from "../../lib/abort.ts";
import { invalid } from "../../lib/errors.ts";
import { confirm } from "../confirm.ts";
import type { Context } from "../context.ts";
import { printable } from "../render/printable.ts";

export type Answers = Pick<Wishes, "data" | "shared" | "handOver" | "handsOverRenamed">;

/** Reads the values of `--data`. `--yes` agrees to the removal of renamed services, but never chooses between two sets of data. */
export function answersIn(flags: {
  readonly data?: readonly string[];
  readonly yes?: boolean;
}): Answers {
  const entries = (flags.data ?? []).map((text): readonly [string, string] => {
    const [, volume = ALL_VOLUMES, answer] = /^(?:(.+)=)?(keep|leave|share)$/.exec(text) ?? [];
    if (!answer)
      throw invalid(`invalid --data "${text}": use keep, leave or share, or VOLUME=ANSWER`);
    return [volume, answer];
  });
  return { ...dataWishes(entries), handsOverRenamed: flags.yes };
}

const declined = (): Error => cancelled("nothing was deployed");

async function askAboutData(question: DataQuestion, context: Context): Promise<DataAnswer> {
  const { kept, to, isWithin } = question;
  if (isRetargeted(question)) {
    if (await confirm("Does it look for its data there?", "--data keep", context)) return "keep";
    throw declined();
  }
  if (!kept && !isWithin) {
    if (await confirm("Leave that data behind?", "--data leave", context)) return "leave";
    throw declined();
  }
  const prompt =
    to.isBind || isWithin
      ? "Have you moved that data there to keep it, or do you leave it behind? [keep/leave] "
      : "Keep using that data, or leave it behind? [keep/leave] ";
  const answer = (await context.ask(prompt, context.signal)).trim().toLowerCase();
  const chosen = (["keep", "leave"] as const).find((one) => answer && one.startsWith(answer));
  if (!chosen) throw declined();
  return chosen;
}

async function ask(
  { questions }: OpenQuestions,
  given: Answers,
  context: Context,
): Promise<Answers> {
  const data = { ...given.data };
  // The answers about data decide which services share storage, so they come first.
  const aboutData = questions.filter((one) => one.kind === "data");
  const asked = new Set<string>();
  const removed = [...(given.handOver ?? [])];
  const shared = [...(given.shared ?? [])];
  for (const question of aboutData.length > 0 ? aboutData : questions) {
    if (question.kind === "data" && asked.has(question.from.source)) continue;
    context.err.write(`${printable(questionText(question))}\n`);
    if (question.kind === "data") {
      asked.add(question.from.source);
      data[question.from.source] = await askAboutData(question, context);
    } else if (question.kind === "twin") {
      if (!(await confirm("May they write at once?", "--data share", context))) throw declined();
      shared.push(question.source);
    } else if (await confirm(`Remove ${question.leftOver} first?`, "--prune", context))
      removed.push(question.leftOver);
    else throw declined();
  }
  return { ...given, data, shared, handOver: removed };
}

/**
 * Runs `attempt`, and on a terminal again with the answers to its questions. `attempt` writes nothing while one is open.
 * @returns its result, and the answers that it took
 */
export async function withAnswers<T>(
  given: Answers,
  context: Context,
  attempt: (answers: Answers) => Promise<T>,
): Promise<readonly [T, Answers]> {
  for (let answers = given; ;) {
    try {
      return [await attempt(answers), answers];
    } catch (error) {
      if (!(error instanceof OpenQuestions) || !context.terminal.isInputTTY) throw error;
      answers = await ask(error, answers, context);
    }
  }
}

/**
 * On a terminal, asks before data is left behind or uploaded, and before backups or a site end. A script goes on, and the doctor
 * repeats what it was told. Returns whether a person or `--yes` has agreed.
 */
export async function confirmEffects(
  effects: readonly PlanEffect[],
  { yes = false }: { readonly yes?: boolean },
  context: Context,
): Promise<boolean> {
  if (yes || !context.terminal.isInputTTY || !effects.some(({ Weight }) => Weight === "risky"))
    return yes;
  if (await confirm("Go on?", "--yes", context)) return true;
  throw cancelled("nothing was changed");
}

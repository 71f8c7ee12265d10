/** Collects the user's answers to a deployment's questions, from flags or from prompts on a terminal. */
import type { DeployOptions } from "../../client/stack/deploy.ts";
import { ALL_VOLUMES, type StackQuestion } from "../../contract/api/stack-types.ts";
import { cancelled } from "../../lib/abort.ts";
import { invalid } from "../../lib/errors.ts";
import { confirm } from "../confirm.ts";
import type { Context } from "../context.ts";
import { printable } from "../render/printable.ts";

export type Answers = Pick<DeployOptions, "data" | "shared" | "handOver" | "handsOverRenamed">;

/** `given` with one more answer. `share` answers a different question from `keep` and `leave`, so one volume may have both. */
export function withAnswer(given: Answers, subject: string, answer: string): Answers {
  const { data, shared = [], handOver = [] } = given;
  if (answer === "keep" || answer === "leave")
    return { ...given, data: { ...data, [subject]: answer } };
  if (answer === "share") return { ...given, shared: [...shared, subject] };
  return { ...given, handOver: [...handOver, subject] };
}

/** Reads the values of `--data`. `--yes` agrees to the removal of renamed services, but never chooses between two sets of data. */
export function answersIn(flags: {
  readonly data?: readonly string[];
  readonly yes?: boolean;
}): Answers {
  let answers: Answers = { handsOverRenamed: flags.yes };
  for (const text of flags.data ?? []) {
    const [, volume = ALL_VOLUMES, answer] = /^(?:(.+)=)?(keep|leave|share)$/.exec(text) ?? [];
    if (!answer)
      throw invalid(`invalid --data "${text}": use keep, leave or share, or VOLUME=ANSWER`);
    answers = withAnswer(answers, volume, answer);
  }
  return answers;
}

/** Prompts for one question. Returns the answer, or undefined if the user declines. */
async function askOne(
  { Kind, Subject }: StackQuestion,
  context: Context,
): Promise<string | undefined> {
  if (Kind === "choose" || Kind === "moved") {
    const prompt =
      Kind === "moved"
        ? "Have you moved that data there to keep it, or do you leave it behind? [keep/leave] "
        : "Keep using that data, or leave it behind? [keep/leave] ";
    const answer = (await context.ask(prompt, context.signal)).trim().toLowerCase();
    return ["keep", "leave"].find((one) => answer && one.startsWith(answer));
  }
  const prompts = {
    keep: "Does it look for its data there?",
    leave: "Leave that data behind?",
    share: "May they write at once?",
    remove: `Remove ${Subject} first?`,
  };
  const flag = Kind === "remove" ? "--prune" : `--data ${Kind}`;
  return (await confirm(prompts[Kind], flag, context)) ? Kind : undefined;
}

/** Returns `given` with the answers of the user at the terminal. */
export async function ask(
  questions: readonly StackQuestion[],
  given: Answers,
  context: Context,
): Promise<Answers> {
  // The answers about data decide which services share storage, so they come first.
  const aboutData = questions.filter(({ Kind }) => Kind !== "share" && Kind !== "remove");
  const first = aboutData.filter(
    (one, at) => aboutData.findIndex(({ Subject }) => Subject === one.Subject) === at,
  );
  let answers = given;
  for (const question of first.length > 0 ? first : questions) {
    context.err.write(`${printable(question.Text)}\n`);
    const answer = await askOne(question, context);
    if (!answer) throw cancelled("nothing was deployed");
    answers = withAnswer(answers, question.Subject, answer);
  }
  return answers;
}

/**
 * On a terminal, asks before data is left behind or uploaded, and before backups or a site end. A script continues
 * without asking, and `swarm doctor` reports the effects later. Returns whether a person or `--yes` has agreed.
 */
export async function confirmEffects(
  isRisky: boolean,
  { yes = false }: { readonly yes?: boolean },
  context: Context,
): Promise<boolean> {
  if (yes || !context.terminal.isInputTTY || !isRisky) return yes;
  if (await confirm("Go on?", "--yes", context)) return true;
  throw cancelled("nothing was changed");
}

/**
 * Applies the user's answers (`--data VOLUME=keep` or `=leave`) to the questions about mounts that a deployment would
 * switch to other storage than the one with their data.
 */
import { invalid } from "../../../lib/errors.ts";
import type { ServiceMatch } from "./matching.ts";
import type { Facts, DeployChoices } from "./facts.ts";
import { dataQuestions, isRetargeted, type DataAnswer, type DataQuestion } from "./questions.ts";
import { byName, writesOf } from "../../../contract/views/storage.ts";
import { displacedNames, type Location, type VolumeNames } from "../../../compose/volume-names.ts";
import { isInComposeMode } from "../../../contract/views/mode.ts";
import { ALL_VOLUMES } from "../../../contract/api/stack-types.ts";

interface Answered {
  readonly open: readonly DataQuestion[];
  /** The old volumes that the user chose to reuse, by the name of the new volume that the files would mount. */
  readonly kept: VolumeNames;
  /** Substitute volumes for other mounts, whose names would lead to a volume that is now reused. */
  readonly substitutes: VolumeNames;
  /** The questions about bind-mounted directories whose data the user says to have moved. */
  readonly moved: readonly DataQuestion[];
  /** The services whose data is left behind on purpose. */
  readonly fresh: ReadonlySet<string>;
  /** The volumes that were asked about. */
  readonly asked: ReadonlySet<string>;
}

export function answerFor(source: string, { data = {} }: DeployChoices): DataAnswer | undefined {
  return Object.hasOwn(data, source) ? data[source] : data[ALL_VOLUMES];
}

export function answerData(facts: Facts, match: ServiceMatch, choices: DeployChoices): Answered {
  const { stack, volumes } = facts;
  const { live, namesakes, renames, unpaired } = match;
  const predecessors = new Map([...namesakes, ...renames]);
  const usedBefore = new Set([
    ...facts.recordedVolumes.map(({ Volume }) => Volume),
    ...[...match.earlier.values()].flatMap(writesOf).map(({ source }) => source),
  ]);
  const directories = new Set(stack.compose?.directories.map(({ volume }) => volume));
  const questions = dataQuestions(
    { ...stack, directories },
    { predecessors, unpaired, live, volumes, usedBefore },
  );
  // Only stacks in Compose mode (deployed with `swarm up`) must answer. Others switch volumes as with Docker, including
  // a removed stack that returns outside Compose mode.
  const isCompose = Boolean(stack.compose) || facts.live.some(isInComposeMode);
  // The exception is a new mount that hides a volume declared by the image. The files do not show that loss, so in
  // every mode it needs an answer or the label `skep.volume=start-empty`.
  const wanted = byName(stack.services);
  const mustAnswer = ({ service, from, possiblePredecessor }: DataQuestion): boolean =>
    isCompose ||
    (from.kind === "image" &&
      !possiblePredecessor &&
      wanted.get(service)?.Labels?.["skep.volume"] !== "start-empty");
  const open: DataQuestion[] = [];
  const kept = new Map<string, Location>();
  const moved: DataQuestion[] = [];
  const fresh = new Set<string>();
  for (const question of questions) {
    const answer = answerFor(question.from.source, choices);
    if (answer === "keep" && (isRetargeted(question) || question.isWithin)) continue;
    if (answer === "keep" && question.kept && question.to.isBind) moved.push(question);
    else if (answer === "keep" && question.kept) kept.set(question.to.source, question.kept);
    else if (answer === "leave" || (!answer && !mustAnswer(question))) fresh.add(question.service);
    else open.push(question);
  }
  const substitutes = displacedNames(stack, kept, predecessors, facts.recordedVolumes);
  const asked = new Set(questions.map(({ from }) => from.source));
  return { open, kept, substitutes, moved, fresh, asked };
}

/**
 * Splits the user's `[volume, answer]` pairs into `data` and `shared`. `share` answers a different question from
 * `keep` and `leave`, so one volume may be in both.
 */
export function dataChoices(
  answers: readonly (readonly [string, string])[],
): Pick<DeployChoices, "data" | "shared"> {
  const others = answers.filter(([, answer]) => answer !== "share");
  return {
    // `checkAnswers` refuses answers other than `keep` and `leave`.
    data: Object.fromEntries(others) as DeployChoices["data"],
    shared: answers.flatMap(([volume, answer]) => (answer === "share" ? volume : [])),
  };
}

export function checkAnswers({ data = {} }: DeployChoices): void {
  for (const [volume, answer] of Object.entries<string>(data))
    if (answer !== "keep" && answer !== "leave")
      throw invalid(`"${answer}" is no answer for the data in ${volume}: use keep, leave or share`);
}

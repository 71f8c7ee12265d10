import { invalid } from "../../../lib/errors.ts";
import { splitWords } from "../../../lib/words.ts";
import {
  MetricGateComparison,
  UpdateConfigFailureAction,
  type MetricGate,
  type Release,
  type ReleaseStep,
  type UpdateConfig,
} from "../../../proto/generated.ts";
import { checkEnum } from "./check.ts";
import { checkMetricUrl } from "./metric-url.ts";

const STEPS_MAX = 50;
const COMMAND_CHARS_MAX = 4_096;

/** Checks the steps of an update: the percentages of tasks must grow, and each pause and wait must have a purpose. */
function checkSteps(steps: readonly ReleaseStep[]): void {
  if (steps.length > STEPS_MAX) throw invalid(`a release may have ${STEPS_MAX} steps at most`);
  let share = 0;
  for (const [at, step] of steps.entries()) {
    if (step.action === undefined) throw invalid(`step ${at + 1} of the release is empty`);
    if (step.action === "pauseNs" && !(step.pauseNs > 0))
      throw invalid(`step ${at + 1} of the release: a pause must be longer than 0s`);
    if (step.action === "wait" && steps[at - 1]?.action === "wait")
      throw invalid(`step ${at + 1} of the release waits again: one "wait" is enough`);
    if (step.action !== "perCent") continue;
    if (step.perCent > 100)
      throw invalid(`step ${at + 1} of the release: ${step.perCent}% is more than all tasks`);
    if (step.perCent <= share)
      throw invalid(`step ${at + 1} of the release: ${step.perCent}% is not above ${share}%`);
    share = step.perCent;
  }
}

function checkCommand(command: string): void {
  if (command.length > COMMAND_CHARS_MAX)
    throw invalid(`the command of a gate may have ${COMMAND_CHARS_MAX} characters at most`);
  if (command !== "" && !isCommand(command))
    throw invalid("the command of a gate is empty, or has a quote that is not closed");
}

function isCommand(text: string): boolean {
  try {
    return Boolean(splitWords(text)[0]);
  } catch {
    return false;
  }
}

function checkMetric({ url, comparison, limit }: MetricGate): void {
  checkEnum(comparison, MetricGateComparison, "comparison of a gate");
  if (!Number.isFinite(limit)) throw invalid("the limit of a gate is not a number");
  checkMetricUrl(url, "a gate");
}

export function checkRelease(release: Release, update: UpdateConfig | null): void {
  const { steps, gateCommand, gateMetric, deadlineNs } = release;
  checkSteps(steps);
  checkCommand(gateCommand);
  if (gateMetric) checkMetric(gateMetric);
  if (deadlineNs < 0) throw invalid("the deadline of a release cannot be negative");
  const pausesNs = steps.reduce(
    (sum, step) => sum + (step.action === "pauseNs" ? step.pauseNs : 0),
    0,
  );
  if (deadlineNs > 0 && pausesNs >= deadlineNs)
    throw invalid(
      "the pauses of the release take as long as its deadline: raise --update-deadline",
    );
  const mayFail = gateCommand !== "" || gateMetric !== null || deadlineNs > 0;
  if (mayFail && update?.failureAction === UpdateConfigFailureAction.CONTINUE)
    throw invalid(
      "a release with a gate or a deadline needs the failure action pause or rollback, not continue",
    );
}

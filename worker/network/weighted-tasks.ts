import type { OverlayService, OverlayTask } from "../../proto/generated.ts";

/** Upper limit of the smaller of the two weights. More would be more precise, but make the rules larger. */
const WEIGHT_MAX = 5;

/** Maximum ratio between the weights of two tasks. Reached only when most of the others are not serving. */
const RATIO_MAX = 99;

/** Tolerated deviation of the weights' ratio. */
const RATIO_ERROR_MAX = 0.1;

/** The smallest integer weights whose ratio is about `ratio`, which is larger than 1. */
function weightsOf(ratio: number): readonly [one: number, other: number] {
  for (let one = 1; one < WEIGHT_MAX; one++) {
    const other = Math.round(one * ratio);
    if (Math.abs(other / one / ratio - 1) <= RATIO_ERROR_MAX) return [one, other];
  }
  return [WEIGHT_MAX, Math.round(WEIGHT_MAX * ratio)];
}

/**
 * The serving tasks of a service in the order in which they get new connections. Usually each is listed once. If a
 * release's traffic share is below its share of the tasks, as with 10% and two replicas, the old tasks are listed several times,
 * so that the new ones receive about that share.
 */
export function weightedTasks(
  { release }: OverlayService,
  tasks: readonly OverlayTask[],
): readonly OverlayTask[] {
  if (!release || release.perCent === 0) return tasks;
  const isNew = (task: OverlayTask): boolean => task.specVersion > release.lastGoodVersion;
  const fresh = tasks.filter(isNew).length;
  const others = tasks.length - fresh;
  if (fresh === 0 || others === 0 || fresh * 100 <= release.perCent * tasks.length) return tasks;
  const ratio = ((100 - release.perCent) * fresh) / (release.perCent * others);
  const [one, other] = weightsOf(Math.min(ratio, RATIO_MAX));
  const rounds = Math.max(one, other);
  const rotation: OverlayTask[] = [];
  for (let round = 0; round < rounds; round++)
    for (const task of tasks) {
      const weight = isNew(task) ? one : other;
      // Spreads the entries of a task evenly over the rounds.
      if (Math.floor(((round + 1) * weight) / rounds) > Math.floor((round * weight) / rounds))
        rotation.push(task);
    }
  return rotation;
}

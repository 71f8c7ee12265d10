import type { OverlayService, OverlayTask } from "../../proto/generated.ts";

/** Maximum turns of the task with the smaller weight. More would be more precise, but make the rules larger. */
const TURNS_MAX = 5;

/** Maximum ratio between the turns of two tasks. Reached only when most of the others are not serving. */
const RATIO_MAX = 99;

/** Tolerated deviation of the weights' ratio. */
const RATIO_ERROR_MAX = 0.1;

/** The smallest integer weights whose ratio is about `ratio`, which is larger than 1. */
function weightsOf(ratio: number): readonly [one: number, other: number] {
  for (let one = 1; one < TURNS_MAX; one++) {
    const other = Math.round(one * ratio);
    if (Math.abs(other / one / ratio - 1) <= RATIO_ERROR_MAX) return [one, other];
  }
  return [TURNS_MAX, Math.round(TURNS_MAX * ratio)];
}

/**
 * The serving tasks of a service in the order in which they get new connections. Usually each has one turn. If a
 * release's traffic share is below its share of the tasks, as with 10% and two replicas, the old tasks get more turns,
 * so that the new ones receive about that share.
 */
export function turnsOf(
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
  const turns: OverlayTask[] = [];
  for (let round = 0; round < rounds; round++)
    for (const task of tasks) {
      const weight = isNew(task) ? one : other;
      // Spreads the turns of a task evenly over the rounds.
      if (Math.floor(((round + 1) * weight) / rounds) > Math.floor((round * weight) / rounds))
        turns.push(task);
    }
  return turns;
}

/** Whether a task's anonymous volumes get names and outlast it. Containers and processes follow the same rule. */
import { COMPOSE_LABEL, STACK_LABEL } from "../../contract/api/labels.ts";
import { ImageVolumeUse, type Task } from "../../proto/generated.ts";

/**
 * - `named`: the task gets named volumes.
 * - `named-if-free`: the same, unless its predecessor still runs on them. Outside Compose mode, a leader of 0.6.0 does not know
 *   these volumes, and would wait for a start-first update for ever.
 * - `adopted`: the task has anonymous ones for that reason, whose files the named ones get when it has stopped.
 * - `anonymous`: they end with the task.
 */
export type Keeping = "named" | "named-if-free" | "adopted" | "anonymous";

export function keepingOf({ imageVolumeUse, serviceAnnotations, jobIteration }: Task): Keeping {
  if (imageVolumeUse === ImageVolumeUse.KEPT) return "named";
  if (imageVolumeUse === ImageVolumeUse.ANONYMOUS) return "anonymous";
  const { labels = {} } = serviceAnnotations ?? {};
  if (labels[COMPOSE_LABEL] === "true" && labels[STACK_LABEL]) return "named";
  // A job may be that of an init step, which has a new name for each run.
  return jobIteration ? "anonymous" : "named-if-free";
}

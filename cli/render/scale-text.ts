import type { LoadScaling } from "../../contract/api/skep-types.ts";
import { ago } from "../../lib/ago.ts";
import { counted } from "../../lib/counted.ts";
import { renderTable } from "./table.ts";

function planText({ Setting, Replicas, Planned }: LoadScaling): string {
  if (Planned === Replicas) return `keeps its ${counted(Replicas, "task")}`;
  const isDryRun = Setting.split(",").includes("dry-run");
  return `${isDryRun ? "would go" : "goes"} from ${Replicas} to ${counted(Planned, "task")}`;
}

/** `swarm service autoscale`: what the load of service `name` would change now and why, and the latest steps. */
export function scaleText(name: string, scaling: LoadScaling, now: number): string {
  const { Setting, Reason, Steps } = scaling;
  const plan = `${name} ${planText(scaling)}: ${Reason}\nSetting: ${Setting}\n`;
  if (Steps.length === 0) return plan;
  const rows = Steps.toReversed().map((step) => [
    ago(step.Time, now),
    `${step.Before} → ${step.After}`,
    step.Reason,
  ]);
  return `${plan}\n${renderTable([["TIME", "TASKS", "REASON"], ...rows])}`;
}

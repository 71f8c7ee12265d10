import type { Sample } from "../../contract/api/skep-types.ts";
import { NS_PER_MS } from "../../lib/units.ts";

/** CPUs used between two samples; undefined when it is unknown. */
export function cpus({
  before,
  latest,
}: {
  readonly before?: Sample;
  readonly latest?: Sample;
}): number | undefined {
  if (latest?.CPUNanoseconds === undefined || before?.CPUNanoseconds === undefined)
    return undefined;
  const elapsedMs = Date.parse(latest.Time ?? "") - Date.parse(before.Time ?? "");
  if (!(elapsedMs > 0)) return undefined;
  return Math.max(0, latest.CPUNanoseconds - before.CPUNanoseconds) / (elapsedMs * NS_PER_MS);
}

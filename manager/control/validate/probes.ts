import { parseProbeHeaders, parseProbeTarget } from "../../../contract/options/probe.ts";
import { invalid } from "../../../lib/errors.ts";
import { NS_PER_MS } from "../../../lib/units.ts";
import { isJob } from "../../../model/workload.ts";
import type { ServiceSpec } from "../../../proto/generated.ts";

/** Limits the work that one task can cause on its node. */
const INTERVAL_MIN_MS = 1_000;
const TIMEOUT_MIN_MS = 100;
const DURATION_MAX_HOURS = 24;

function checkDuration(label: string, ns: number, minMs: number): void {
  const ms = ns / NS_PER_MS;
  if (ns !== 0 && (ms < minMs || ms > DURATION_MAX_HOURS * 3_600_000))
    throw invalid(`${label} must be between ${minMs / 1_000}s and ${DURATION_MAX_HOURS}h`);
}

export function checkProbes(spec: ServiceSpec): void {
  const { readiness, liveness, runtime } = spec.task ?? {};
  if (readiness && isJob(spec))
    throw invalid("a job cannot have a readiness probe: remove skep.ready, or use skep.live");
  for (const [label, probe] of Object.entries({ "skep.ready": readiness, "skep.live": liveness })) {
    if (!probe) continue;
    if (runtime !== "container" && runtime !== "process")
      throw invalid(`${label} is only for containers and processes`);
    const { path } = parseProbeTarget(probe.target);
    if (parseProbeHeaders(probe.headers).length > 0 && path === undefined)
      throw invalid(`a TCP probe sends no headers: remove ${label}.headers, or use http:PORT/PATH`);
    checkDuration(`${label}.interval`, probe.intervalNs, INTERVAL_MIN_MS);
    checkDuration(`${label}.timeout`, probe.timeoutNs, TIMEOUT_MIN_MS);
    checkDuration(`${label}.start-period`, probe.startPeriodNs, 0);
  }
}

/**
 * Keeps services bound to their data while a manager of release 0.6.0, which has no default volume policy, can become
 * the leader.
 */
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { isInComposeMode } from "../../../contract/views/mode.ts";
import { localDirectories, localVolumes, STICKY } from "../../../contract/views/volumes.ts";

function reliesOnDefaultPolicy(spec: ServiceSpec): boolean {
  const { Labels, Mode } = spec;
  if (!Mode?.Replicated || !isInComposeMode(spec) || Labels?.[STICKY.key]) return false;
  return localVolumes(spec).length + localDirectories(spec).length > 0;
}

/**
 * Labels a service with data as sticky, because a 0.6.0 leader lets only sticky services wait for their node. Removing
 * the label later restarts nothing.
 */
export function withWaitForOldLeader(spec: ServiceSpec): ServiceSpec {
  if (!reliesOnDefaultPolicy(spec)) return spec;
  return { ...spec, Labels: { ...spec.Labels, [STICKY.key]: STICKY.value } };
}

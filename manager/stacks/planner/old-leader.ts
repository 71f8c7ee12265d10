/** What keeps a project as safe as it was in release 0.6.0, while a manager of that release can lead. */
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { isInComposeMode } from "../../../contract/views/mode.ts";
import { localDirectories, localVolumes, STICKY } from "../../../contract/views/volumes.ts";

function reliesOnDefaultPolicy(spec: ServiceSpec): boolean {
  const { Labels, Mode } = spec;
  if (!Mode?.Replicated || !isInComposeMode(spec) || Labels?.[STICKY.key]) return false;
  return localVolumes(spec).length + localDirectories(spec).length > 0;
}

/** Makes a service with data sticky, because such a leader lets only those wait. Removing the label later restarts nothing. */
export function withWaitForOldLeader(spec: ServiceSpec): ServiceSpec {
  if (!reliesOnDefaultPolicy(spec)) return spec;
  return { ...spec, Labels: { ...spec.Labels, [STICKY.key]: STICKY.value } };
}

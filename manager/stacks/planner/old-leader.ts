/** What keeps a project as safe as it was in release 0.6.0, while a manager of that release can lead. */
import { COMPOSE_LABEL } from "../../../contract/api/labels.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { localDirectories, localVolumes, STICKY } from "../../../contract/views/volumes.ts";

function reliesOnDefaultPolicy(spec: ServiceSpec): boolean {
  const { Labels, Mode } = spec;
  if (!Mode?.Replicated || Labels?.[COMPOSE_LABEL] !== "true" || Labels[STICKY.key]) return false;
  return localVolumes(spec).length + localDirectories(spec).length > 0;
}

/** Makes a service with data sticky, because such a leader lets only those wait. Removing the label later restarts nothing. */
export function withWaitForOldLeader(spec: ServiceSpec): ServiceSpec {
  if (!reliesOnDefaultPolicy(spec)) return spec;
  return { ...spec, Labels: { ...spec.Labels, [STICKY.key]: STICKY.value } };
}

/** What keeps a project as safe as it was in release 0.6.0, while a manager of that release can lead. */
import { COMPOSE_LABEL } from "../../contract/api/labels.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import { send, type Requests } from "../api.ts";
import {
  localDirectories,
  localVolumes,
  mayLackDefaultPolicy,
  STICKY,
} from "../../contract/views/volumes.ts";

function reliesOnDefaultPolicy(spec: ServiceSpec): boolean {
  const { Labels, Mode } = spec;
  if (!Mode?.Replicated || Labels?.[COMPOSE_LABEL] !== "true" || Labels[STICKY.key]) return false;
  return localVolumes(spec).length + localDirectories(spec).length > 0;
}

/** Makes the services with data sticky if the leader may let only those wait. Removing the label later restarts nothing. */
export async function withWaitForOldLeader(
  api: Requests,
  specs: readonly ServiceSpec[],
): Promise<readonly ServiceSpec[]> {
  if (!specs.some(reliesOnDefaultPolicy)) return specs;
  const { Swarm } = await send(api, "GET /info");
  if (!mayLackDefaultPolicy(Swarm)) return specs;
  return specs.map((spec) =>
    reliesOnDefaultPolicy(spec)
      ? { ...spec, Labels: { ...spec.Labels, [STICKY.key]: STICKY.value } }
      : spec,
  );
}

import type { Api } from "../api.ts";
import { readModifyWrite, type Retrying } from "./read-modify-write.ts";
import type { Cluster, SwarmSpec } from "../../lib/docker-api/types.ts";

/** Secrets to rotate together with an update. */
export interface Rotations {
  readonly rotateWorkerToken?: boolean;
  readonly rotateManagerToken?: boolean;
  readonly rotateManagerUnlockKey?: boolean;
}

/** Reads the swarm's spec, changes it and writes it back. */
export async function updateSwarm(
  api: Api,
  change: (spec: SwarmSpec) => SwarmSpec,
  context: Retrying,
  rotate: Rotations = {},
): Promise<void> {
  await readModifyWrite(() => updateOnce(api, change, rotate), context);
}

async function updateOnce(
  api: Api,
  change: (spec: SwarmSpec) => SwarmSpec,
  rotate: Rotations,
): Promise<void> {
  const cluster = await api.request<Cluster>({ method: "GET", path: "/swarm" });
  await api.request({
    method: "POST",
    path: "/swarm/update",
    query: {
      version: cluster.Version.Index,
      rotateWorkerToken: rotate.rotateWorkerToken ?? false,
      rotateManagerToken: rotate.rotateManagerToken ?? false,
      rotateManagerUnlockKey: rotate.rotateManagerUnlockKey ?? false,
    },
    body: change(cluster.Spec),
  });
}

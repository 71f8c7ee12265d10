import { send, type Api } from "../api.ts";
import { readModifyWrite, type Retrying } from "./read-modify-write.ts";
import type { SwarmSpec } from "../../contract/api/types.ts";
import type { QueryOf } from "../../contract/routes/table.ts";

/** Reads the swarm's spec, changes it and writes it back. */
export async function updateSwarm(
  api: Api,
  change: (spec: SwarmSpec) => SwarmSpec,
  context: Retrying,
  rotate: Omit<QueryOf<"POST /swarm/update">, "version"> = {},
): Promise<void> {
  await readModifyWrite(async () => {
    const cluster = await send(api, "GET /swarm");
    await send(api, "POST /swarm/update", {
      query: {
        version: cluster.Version.Index,
        rotateWorkerToken: rotate.rotateWorkerToken ?? false,
        rotateManagerToken: rotate.rotateManagerToken ?? false,
        rotateManagerUnlockKey: rotate.rotateManagerUnlockKey ?? false,
      },
      body: change(cluster.Spec),
    });
  }, context);
}

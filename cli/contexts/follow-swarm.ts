import { send, type Api } from "../../client/api.ts";
import type { Context } from "../context.ts";
import { DEFAULT_CONTEXT, readContext } from "./saved-context.ts";
import { writeContext } from "./write-context.ts";

/** After the user has put the machine of a context into a swarm through that context, it stands for that swarm. */
export async function followSwarm(api: Api, name: string, { configDir }: Context): Promise<void> {
  if (name === DEFAULT_CONTEXT || api.endpoint.kind !== "ssh") return;
  const saved = readContext(configDir, name);
  if (saved.swarmId === undefined) return;
  // A worker does not tell its swarm.
  const swarmId = (await send(api, "GET /info")).Swarm.Cluster?.ID ?? saved.swarmId;
  if (swarmId !== saved.swarmId) writeContext(configDir, name, { ...saved, swarmId }, false);
}

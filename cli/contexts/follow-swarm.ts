import { send, type Api } from "../../client/api.ts";
import type { Context } from "../context.ts";
import { DEFAULT_CONTEXT, readContext } from "./saved-context.ts";
import { writeContext } from "./write-context.ts";

/**
 * Updates the swarm ID of the SSH context `name`, after a command has used that context to put its machine into a
 * swarm.
 */
export async function followSwarm(api: Api, name: string, { configDir }: Context): Promise<void> {
  if (name === DEFAULT_CONTEXT || api.endpoint.kind !== "ssh") return;
  const saved = readContext(configDir, name);
  if (saved.swarmId === undefined) return;
  // A worker does not report its swarm's ID, so the saved one stays.
  const swarmId = (await send(api, "GET /info")).Swarm.Cluster?.ID ?? saved.swarmId;
  if (swarmId !== saved.swarmId) writeContext(configDir, name, { ...saved, swarmId }, false);
}

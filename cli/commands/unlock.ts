import { failedPrecondition } from "../../lib/errors.ts";
import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { send } from "../../client/api.ts";

export function addUnlock(command: SwarmCommand, context: Context): void {
  command.action(async () => {
    const api = await apiOf(command, context);
    const { Swarm } = await send(api, "GET /info");
    if (Swarm.LocalNodeState === "inactive")
      throw failedPrecondition("this node is not part of a swarm");
    if (Swarm.LocalNodeState !== "locked") throw failedPrecondition("swarm is not locked");
    const key = await context.ask("Enter unlock key: ", context.signal);
    await send(api, "POST /swarm/unlock", { body: { UnlockKey: key.trim() } });
  });
}

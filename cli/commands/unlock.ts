import { SwarmError } from "../../lib/errors.ts";
import type { Info } from "../../lib/docker-api/types.ts";
import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";

/** `swarm unlock`: unlocks a locked manager with the key. */
export function addUnlock(command: SwarmCommand, context: Context): void {
  command.action(async () => {
    const api = await apiOf(command, context);
    const { Swarm } = await api.request<Info>({ method: "GET", path: "/info" });
    if (Swarm.LocalNodeState === "inactive")
      throw new SwarmError("failed-precondition", "this node is not part of a swarm");
    if (Swarm.LocalNodeState !== "locked")
      throw new SwarmError("failed-precondition", "swarm is not locked");
    const key = await context.ask("Enter unlock key: ", context.signal);
    await api.request({
      method: "POST",
      path: "/swarm/unlock",
      body: { UnlockKey: key.trim() },
    });
  });
}

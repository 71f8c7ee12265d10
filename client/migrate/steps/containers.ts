/** Moves containers outside services from the networks of the old swarm to those of the new one. They keep running. */
import { send, ifFound } from "../../api.ts";
import { isSwarmError, messageOf } from "../../../lib/errors.ts";
import type { AttachedContainer } from "../core/snapshot.ts";
import type { Migration } from "../move.ts";
import { endpointsOf } from "../read-swarm.ts";

/** Undefined for a container that was removed meanwhile. */
async function isConnected(move: Migration, one: AttachedContainer): Promise<boolean | undefined> {
  const endpoints = await ifFound(endpointsOf(move.host(move.node(one.hostname)).engine, one.id));
  return endpoints && one.network in endpoints;
}

/** Disconnects them from the networks of the old swarm. */
export async function disconnectContainers(move: Migration): Promise<void> {
  for (const one of move.snapshot.containers) {
    if (!(await isConnected(move, one))) continue;
    const body = { Container: one.id, Force: true };
    await send(move.api(move.node(one.hostname), move.source), "POST /networks/:id/disconnect", {
      id: one.network,
      body,
    });
  }
}

/** Connects them to the networks of the new swarm. A failure does not hold up the move. */
export async function connectContainers(move: Migration): Promise<void> {
  for (const one of move.snapshot.containers) {
    if ((await isConnected(move, one)) !== false) continue;
    const body = { Container: one.id, EndpointConfig: one.endpoint };
    try {
      await send(move.api(move.node(one.hostname), move.target), "POST /networks/:id/connect", {
        id: one.network,
        body,
      });
    } catch (error) {
      if (!isSwarmError(error) || move.work.signal.aborted) throw error;
      move.problems.push(
        `container ${one.name} on ${one.hostname} is not connected to ${one.network}: ${messageOf(error)}`,
      );
    }
  }
}

/** Moves containers outside services from the networks of the old swarm to those of the new one. They keep running. */
import { segment } from "../../api.ts";
import { isSwarmError, messageOf } from "../../../lib/errors.ts";
import type { AttachedContainer } from "../core/snapshot.ts";
import type { Move } from "../move.ts";
import { endpointsOf } from "../read-swarm.ts";

/** Undefined for a container that was removed meanwhile. */
async function isConnected(move: Move, one: AttachedContainer): Promise<boolean | undefined> {
  try {
    return one.network in (await endpointsOf(move.host(move.node(one.hostname)).engine, one.id));
  } catch (error) {
    if (isSwarmError(error, "not-found")) return undefined;
    throw error;
  }
}

/** Disconnects them from the networks of the old swarm. */
export async function disconnectContainers(move: Move): Promise<void> {
  for (const one of move.snapshot.containers) {
    if (!(await isConnected(move, one))) continue;
    const path = `/networks/${segment(one.network)}/disconnect`;
    const body = { Container: one.id, Force: true };
    await move.api(move.node(one.hostname), move.source).request({ method: "POST", path, body });
  }
}

/** Connects them to the networks of the new swarm. A failure does not hold up the move. */
export async function connectContainers(move: Move): Promise<void> {
  for (const one of move.snapshot.containers) {
    if ((await isConnected(move, one)) !== false) continue;
    const path = `/networks/${segment(one.network)}/connect`;
    const body = { Container: one.id, EndpointConfig: one.endpoint };
    try {
      await move.api(move.node(one.hostname), move.target).request({ method: "POST", path, body });
    } catch (error) {
      if (!isSwarmError(error) || move.work.signal.aborted) throw error;
      move.problems.push(
        `container ${one.name} on ${one.hostname} is not connected to ${one.network}: ${messageOf(error)}`,
      );
    }
  }
}

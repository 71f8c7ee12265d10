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

/** Returns why the container could not be connected; empty if it is. */
async function connect(
  move: Migration,
  one: AttachedContainer,
  EndpointConfig: object,
): Promise<string> {
  const api = move.api(move.node(one.hostname), move.target);
  const body = { Container: one.id, EndpointConfig };
  try {
    await send(api, "POST /networks/:id/connect", { id: one.network, body });
    return "";
  } catch (error) {
    if (!isSwarmError(error) || move.work.signal.aborted) throw error;
    return messageOf(error);
  }
}

/** Connects the containers to the networks of the new swarm. A failure does not hold up the move. */
export async function connectContainers(move: Migration): Promise<void> {
  for (const one of move.snapshot.containers) {
    if ((await isConnected(move, one)) !== false) continue;
    const failure = await connect(move, one, one.endpoint);
    if (failure === "") continue;
    // A task or a node may have taken the container's old address, so try again with a new one. The user is told, since
    // an address that a user chose cannot be told from one that Skep assigned.
    const isRenumbered = (await connect(move, one, { ...one.endpoint, IPAMConfig: null })) === "";
    const state = isRenumbered ? "has a new address on" : "is not connected to";
    move.problems.push(
      `container ${one.name} on ${one.hostname} ${state} ${one.network}: ${failure}`,
    );
  }
}

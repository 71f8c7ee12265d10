/** Reads the lists that `swarm status` shows beside the findings. One that cannot be read is unknown, and does not hide the rest. */
import type { Health } from "../../contract/api/skep-types.ts";
import { messageOf, SwarmError } from "../../lib/errors.ts";
import { send, type Requests } from "../api.ts";
import type { StatusFacts } from "../views/status.ts";

/** Reads from the manager's own copy of the state, which works without a quorum too. */
const LOCAL = { query: { consistency: "local" } } as const;

/** Why a node in this `LocalNodeState` cannot list projects. For every other state, the health checks report why. */
const NO_MANAGER: Readonly<Record<string, string>> = {
  inactive:
    'this machine is not in a swarm. To use one that exists, run "swarm login" or "swarm context use". To start one here: swarm init',
  active: "this node is a worker. On a manager: swarm status",
};

/** The facts of a node that knows no projects. */
export function onlyHealth(health: Health, failure = "could not be read"): StatusFacts {
  const none = undefined;
  return { health, failure, services: none, nodes: none, sites: none, stacks: none, offsite: none };
}

/**
 * @param health the result of `readHealth` with `isGrouped`
 * @param limited ends a request that takes too long
 */
export async function readStatusFacts(
  api: Requests,
  health: Health,
  limited: <T>(request: Promise<T>) => Promise<T>,
): Promise<StatusFacts> {
  const { Swarm: swarm } = await limited(send(api, "GET /info"));
  if (!swarm.ControlAvailable) return onlyHealth(health, NO_MANAGER[swarm.LocalNodeState]);
  let failure: string | undefined;
  /** What a role may not read is unknown too, but no failure. */
  async function settled<T>(request: Promise<T>, isEssential = false): Promise<T | undefined> {
    try {
      return await limited(request);
    } catch (error) {
      if (!(error instanceof SwarmError) || error.code === "cancelled") throw error;
      if (error.code !== "denied") failure ??= `could not be read: ${messageOf(error)}`;
      else if (isEssential) throw error;
      return undefined;
    }
  }

  const [services, nodes, sites, stacks, offsite] = await Promise.all([
    // Without the services there is nothing to show, and a refusal says what to do.
    settled(send(api, "GET /services", { query: { ...LOCAL.query, status: true } }), true),
    settled(send(api, "GET /nodes", LOCAL)),
    settled(send(api, "GET /skep/v1/sites", LOCAL)),
    settled(send(api, "GET /skep/v1/stacks", LOCAL)),
    settled(send(api, "GET /skep/v1/offsite/contents", LOCAL)),
  ]);
  return { services, nodes, sites, stacks, offsite, health, failure };
}

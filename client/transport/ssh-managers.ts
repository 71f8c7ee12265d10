/** Chooses a manager of a known swarm among machines that SSH reaches. Meanwhile it only reads. */
import { failedPrecondition, isSwarmError, unavailable } from "../../lib/errors.ts";
import { send, type Api } from "../api.ts";
import { parseSshHost, type KnownSwarm, type SshEndpoint } from "./endpoint.ts";

interface Verdict {
  /** A machine that is `idle` manages no swarm now: it is a worker, is locked, has left, or cannot tell its swarm. */
  readonly kind: "manager" | "idle" | "foreign" | "silent";
  readonly reason: string;
}

/** The id of the swarm that a machine manages now. Throws `unavailable` if it does not answer. */
async function managedSwarm(api: Api, { id, nodeIds }: KnownSwarm): Promise<string | undefined> {
  try {
    // Try `GET /swarm` first: this runs before every command, and `GET /info` would wait for the machine's engine.
    return (await send(api, "GET /swarm")).ID;
  } catch (error) {
    const isRefusal = isSwarmError(error) && error.details["endpoint"] === undefined;
    if (!isRefusal) throw error;
  }
  const { ControlAvailable, Cluster, NodeID } = (await send(api, "GET /info")).Swarm;
  if (!ControlAvailable) return undefined;
  // A manager that cannot read its state still knows its own id.
  return Cluster?.ID ?? (nodeIds.includes(NodeID) ? id : undefined);
}

/** An error in one line, without its advice. ssh gives its reason last, after any banner and warnings. */
function reasonIn(message: string, url: string): string {
  const [first = "", ...rest] = message.replace(/\nTo try it by hand.*/s, "").split("\n");
  return rest.length === 0 ? first : `cannot reach ${url}: ${rest.at(-1)}`;
}

async function examine(api: Api, swarm: KnownSwarm): Promise<Verdict> {
  try {
    const swarmId = await managedSwarm(api, swarm);
    if (swarmId === undefined)
      return { kind: "idle", reason: `${api.endpoint.url} is not an active manager` };
    if (swarmId === swarm.id) return { kind: "manager", reason: "" };
    return { kind: "foreign", reason: `${api.endpoint.url} is a manager of another swarm` };
  } catch (error) {
    if (!isSwarmError(error, "unavailable")) throw error;
    return { kind: "silent", reason: reasonIn(error.message, api.endpoint.url) };
  }
}

/**
 * Returns a function that finds a manager of `swarm`, beginning with the last one that it has found. If there is none, an
 * idle `first` is used, whose own answers say best what is wrong. Otherwise it throws with the reason for each machine.
 */
export function sshManagers(
  first: SshEndpoint,
  swarm: KnownSwarm,
  open: (endpoint: SshEndpoint) => Api,
  onFallback?: (reason: string, url: string) => void,
): () => Promise<Api> {
  const own = open(first);
  const others = swarm.destinations.map((at) =>
    open({ ...first, machine: parseSshHost(at), url: `ssh://${at}`, maySudo: true }),
  );
  let last = own;
  return async () => {
    const verdicts = new Map<Api, Verdict>();
    for (const api of new Set([last, own, ...others])) {
      const verdict = await examine(api, swarm);
      verdicts.set(api, verdict);
      if (verdict.kind !== "manager") continue;
      if (api !== last) onFallback?.(verdicts.get(last)?.reason ?? "", api.endpoint.url);
      last = api;
      return api;
    }
    const kind = verdicts.get(own)?.kind;
    if (kind === "idle") return own;
    const reasons = [...verdicts.values()].map(({ reason }) => `  ${reason}\n`).join("");
    const text = `cannot reach a manager of this context's swarm:\n${reasons}`;
    // Callers use these details to tell a missing response from a manager's refusal.
    const details = { errno: "", endpoint: first.url };
    if (kind === "foreign")
      throw failedPrecondition(
        `${text}To use the other swarm: swarm context create NAME -H ${first.url}`,
        { details },
      );
    throw unavailable(
      `${text}To try it by hand: ssh ${first.url} swarm version\nIf the swarm has another manager, name it with -H`,
      { details },
    );
  };
}

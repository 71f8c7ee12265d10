/** Chooses a manager of a known swarm among machines that SSH reaches. Nothing but `GET /info` is sent meanwhile. */
import { failedPrecondition, isSwarmError, unavailable } from "../../lib/errors.ts";
import { send, type Api } from "../api.ts";
import { parseSshHost, type KnownSwarm, type SshEndpoint } from "./endpoint.ts";

interface Verdict {
  /** A machine that is `idle` manages no swarm now: it is a worker, is locked, has left, or cannot tell its swarm. */
  readonly kind: "manager" | "idle" | "foreign" | "silent";
  readonly reason: string;
}

async function examine(api: Api, { id, nodeIds }: KnownSwarm): Promise<Verdict> {
  try {
    const { Swarm } = await send(api, "GET /info");
    // A manager that cannot read its state still knows its own id.
    const swarmId = Swarm.Cluster?.ID ?? (nodeIds.includes(Swarm.NodeID) ? id : undefined);
    if (!Swarm.ControlAvailable || swarmId === undefined)
      return { kind: "idle", reason: `${api.endpoint.url} is not an active manager` };
    if (swarmId === id) return { kind: "manager", reason: "" };
    return { kind: "foreign", reason: `${api.endpoint.url} is a manager of another swarm` };
  } catch (error) {
    if (!isSwarmError(error, "unavailable")) throw error;
    return { kind: "silent", reason: error.message.split("\n")[0] ?? "" };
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
    if (kind === "foreign")
      throw failedPrecondition(
        `${text}To use the other swarm: swarm context create NAME -H ${first.url}`,
      );
    throw unavailable(
      `${text}To try it by hand: ssh ${first.url} swarm version\nIf the swarm has another manager, name it with -H`,
    );
  };
}

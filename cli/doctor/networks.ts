import { isSwarmError, messageOf } from "../../lib/errors.ts";
import { Limit } from "../../lib/limit.ts";
import { send, type Api } from "../../client/api.ts";
import { readNode } from "../../client/calls/nodes.ts";
import type { NetworkReport } from "../../contract/api/skep-types.ts";
import { renderTable } from "../render/table.ts";
import { diagnosisOf, lost, type NodeDiagnosis } from "../../client/views/network-diagnosis.ts";

const AT_ONCE = 8;

export interface Examined {
  /** In the order of their names. */
  readonly nodes: readonly NodeDiagnosis[];
  readonly nameOf: (id: string) => string;
}

/**
 * Examines the networks of a node, or of all nodes: a worker knows only itself. `isRepair` first repairs what the
 * nodes can repair.
 */
export async function examineNetworks(
  api: Api,
  { node, isRepair }: { readonly node: string | undefined; readonly isRepair: boolean },
  signal: AbortSignal,
): Promise<Examined> {
  const { Swarm: swarm, Name: hostname } = await send(api, "GET /info");
  if (!swarm.ControlAvailable) {
    const ref = node ?? "self";
    const report = await ask(api, ref, isRepair);
    const own = { nodeId: swarm.NodeID, name: hostname ?? ref };
    const nameOf = (id: string): string => (id === swarm.NodeID ? own.name : id);
    return { nodes: [diagnosisOf(own, report, nameOf, swarm.NodeID)], nameOf };
  }
  const all = await send(api, "GET /nodes");
  const names = new Map(all.map(({ ID, Description }) => [ID, Description.Hostname || ID]));
  const nameOf = (id: string): string => names.get(id) ?? id;
  const chosen = node === undefined ? all : [await readNode(api, node)];
  const limit = new Limit(AT_ONCE);
  const nodes = await Promise.all(
    chosen.map((one) =>
      limit.run(async () => {
        const who = { nodeId: one.ID, name: nameOf(one.ID) };
        const { State, Message } = one.Status;
        if (State === "down")
          return lost(who, `node ${who.name} is down`, Message || "it does not answer its manager");
        try {
          return diagnosisOf(who, await ask(api, one.ID, isRepair), nameOf, swarm.NodeID);
        } catch (error) {
          if (!isSwarmError(error) || signal.aborted) throw error;
          return lost(who, `node ${who.name} cannot be examined`, messageOf(error));
        }
      }, signal),
    ),
  );
  return { nodes: nodes.toSorted((a, b) => (a.name < b.name ? -1 : 1)), nameOf };
}

function ask(api: Api, ref: string, isRepair: boolean): Promise<NetworkReport> {
  return isRepair
    ? send(api, "POST /skep/v1/nodes/:id/networks/repair", { id: ref })
    : send(api, "GET /skep/v1/nodes/:id/networks", { id: ref });
}

const TITLES = ["FROM", "TO", "NETWORK", "ADDRESS", "LATENCY", "LOSS", "MTU"];

/** Summarises the probes between nodes; empty if none was probed. */
export function peersText({ nodes, nameOf }: Examined): string {
  const rows = nodes.flatMap(({ name, peers }) =>
    peers.map(({ NodeID, Network, Address, Latency, Lost, Sent, MTU, ExpectedMTU }) => [
      name,
      nameOf(NodeID),
      Network,
      Address,
      Lost === Sent ? "" : `${(Latency / 1e6).toFixed(1)} ms`,
      `${Math.round((100 * Lost) / Math.max(1, Sent))}%`,
      MTU === ExpectedMTU ? `${MTU}` : `${MTU === 0 && Lost < Sent ? "?" : MTU} of ${ExpectedMTU}`,
    ]),
  );
  return rows.length === 0 ? "" : renderTable([TITLES, ...rows]);
}

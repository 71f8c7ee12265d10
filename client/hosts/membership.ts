/** Node operations common to Docker and Skep. Each waits for its effect and is idempotent. */
import { isDeepStrictEqual } from "node:util";
import { JOIN_HEADERS, send, type Api } from "../api.ts";
import { readNode, writeNode } from "../calls/nodes.ts";
import type { Labels, Node, NodeSpec, SwarmInfo } from "../../contract/api/types.ts";
import { failedPrecondition, messageOf } from "../../lib/errors.ts";
import { NS_PER_MS } from "../../lib/units.ts";
import { MANAGER_PORT } from "../../contract/defaults.ts";
import { absenceText } from "../../contract/views/state-texts.ts";
import { until, type HostWork } from "./until.ts";

/** Lifetime of the token with which one node joins. */
const TOKEN_MS = 5 * 60_000;

export async function swarmInfo(api: Api): Promise<SwarmInfo> {
  return (await send(api, "GET /info")).Swarm;
}

export function listNodes(manager: Api): Promise<readonly Node[]> {
  return send(manager, "GET /nodes");
}

export function joinAddress(nodes: readonly Node[]): string {
  return nodes.find(({ ManagerStatus }) => ManagerStatus?.Leader)?.ManagerStatus?.Addr ?? "";
}

/** A token with which one node can join a Skep swarm. */
export async function singleUseToken(
  manager: Api,
  Role: "worker" | "manager",
  Labels: Labels,
): Promise<string> {
  const body = { Role, Labels, UsesMax: 1, Lifetime: TOKEN_MS * NS_PER_MS };
  return (await send(manager, "POST /skep/v1/join-tokens", { body })).Token;
}

/** Sends `POST /swarm/init` or `/swarm/join` if the node is in no swarm. Returns its id when it is active. */
export async function enter(
  work: HostWork,
  api: Api,
  verb: "init" | "join",
  body: () => Promise<object>,
): Promise<string> {
  let nodeId = "";
  let isSent = false;
  await until(work, async () => {
    const { LocalNodeState: state, NodeID, Error: error } = await swarmInfo(api);
    nodeId = NodeID;
    if (state === "active") return true;
    // A node that was removed from its swarm stays in this state until it is told to leave.
    if (state === "error" && !isSent) throw failedPrecondition(error || "the node has failed");
    if (state !== "inactive" || isSent) return error || `the node is ${state}`;
    const input = { body: await body(), headers: JOIN_HEADERS };
    await send(api, `POST /swarm/${verb}`, input).catch((cause: unknown) => {
      // Retrying a refused request would not help.
      throw failedPrecondition(messageOf(cause), { cause });
    });
    isSent = true;
    nodeId = (await swarmInfo(api)).NodeID;
    return nodeId !== "" || "the node has no id";
  });
  return nodeId;
}

/** Changes the spec of a node, and waits until the node is ready in its role. */
export async function changeNode(
  work: HostWork,
  manager: Api,
  nodeId: string,
  change: (spec: NodeSpec) => NodeSpec,
): Promise<void> {
  await until(work, async () => {
    const node = await readNode(manager, nodeId);
    const spec = change(node.Spec);
    if (!isDeepStrictEqual(spec, node.Spec)) await writeNode(manager, node, spec);
    return readiness({ ...node, Spec: spec });
  });
}

/** True for a node that is ready in the role of its spec; otherwise what is missing. */
export function readiness({ Spec, Status, ManagerStatus }: Node): true | string {
  if (Status.State !== "ready") return `the node is ${Status.State}: ${absenceText({ Status })}`;
  if (Spec.Role !== "manager") return !ManagerStatus || "the node is still a manager";
  return (
    ManagerStatus?.Reachability === "reachable" ||
    `the other managers do not reach it. Open ports ${MANAGER_PORT} and ${MANAGER_PORT + 1}/tcp between managers`
  );
}

/** The steps that change which swarm a host is in, and its role there. */
import { MANAGER_PORT } from "../../../contract/defaults.ts";
import { send, type Api } from "../../api.ts";
import { readFacts } from "../../hosts/facts.ts";
import {
  changeNode,
  enter,
  joinAddress,
  listNodes,
  singleUseToken,
  swarmInfo,
} from "../../hosts/membership.ts";
import { setUp } from "../../hosts/package.ts";
import type { RemoteHostFacts } from "../../hosts/prerequisites.ts";
import { about, until } from "../../hosts/until.ts";
import type { Network, NodeSpec } from "../../../contract/api/types.ts";
import { unavailable } from "../../../lib/errors.ts";
import { hostPortText, splitHostPort } from "../../../lib/host-port.ts";
import { shellWord } from "../../../lib/words.ts";
import { leavingOrder } from "../core/plan.ts";
import { PRODUCT_NAMES, type MovedNode, type Product } from "../core/snapshot.ts";
import type { Migration } from "../move.ts";

/** Where Skep listens on a single host while Docker's manager has the usual port. */
export const SIDE_PORT = 2477;

const isAlone = ({ snapshot }: Migration): boolean => snapshot.nodes.length === 1;

async function factsOf(move: Migration, node: MovedNode): Promise<RemoteHostFacts> {
  const facts = await readFacts(move.host(node), () => move.work.clock.now());
  if (typeof facts === "string") throw unavailable(facts);
  return facts;
}

function addresses(move: Migration, { address }: MovedNode, port: number): object {
  const all = address.includes(":") ? "[::]" : "0.0.0.0";
  return {
    // Omit the usual port. With `ForceNewCluster`, 0.0.0.0:2377 counts as the client's default, and the manager would
    // keep its current port.
    ListenAddr: port === MANAGER_PORT ? all : `${all}:${port}`,
    AdvertiseAddr: hostPortText({ host: address, port }),
    DataPathAddr: move.record.settings.dataPathAddr,
  };
}

export async function install(move: Migration): Promise<void> {
  await move.onHosts(move.snapshot.nodes, async (node) => {
    const facts = await factsOf(move, node);
    if (facts.installation === "none") move.work.onStep("installing Skep", node.hostname);
    await setUp(move.work, move.host(node), facts, move.work.packages);
  });
}

/** Makes `nodes` workers of the old swarm, one at a time, so that it keeps its quorum when they leave. */
export async function demote(move: Migration, nodes: readonly MovedNode[]): Promise<void> {
  for (const node of nodes.filter((one) => one !== move.last)) {
    const { ControlAvailable, NodeID } = await swarmInfo(move.api(node, move.source));
    if (!ControlAvailable) continue;
    move.work.onStep(`becomes a worker of ${PRODUCT_NAMES[move.source]}`, node.hostname);
    const worker = (spec: NodeSpec): NodeSpec => ({ ...spec, Role: "worker" });
    await about(node.hostname, changeNode(move.work, move.oldManager, NodeID, worker));
  }
}

/** Makes the last manager a Skep manager. After an interrupted move to Skep it may still be a worker there. */
export async function promoteLast(move: Migration): Promise<void> {
  const { NodeID } = await swarmInfo(move.oldManager);
  const manager = (spec: NodeSpec): NodeSpec => ({ ...spec, Role: "manager" });
  const promoted = changeNode(move.work, await move.managerOf("skep"), NodeID, manager);
  await about(move.last.hostname, promoted);
  await until(move.work, async () => (await listNodes(move.oldManager)).length > 0 || "no nodes");
}

/** Moves the only manager of Skep to another port. Its tasks keep running, and no copy of its state is left. */
export async function moveManager(move: Migration, port: number): Promise<void> {
  if (!isAlone(move)) return;
  const api = move.api(move.last, "skep");
  await until(move.work, async () => {
    if (splitHostPort(joinAddress(await listNodes(api))).port === port) return true;
    const body = { ...addresses(move, move.last, port), ForceNewCluster: true };
    await send(api, "POST /swarm/init", { body });
    return `Skep has not moved to port ${port}`;
  });
  await removeReplacedStates(move);
}

/** A change of the port leaves a copy of the state. It has the secrets, and `--autolock` would not protect it. */
async function removeReplacedStates(move: Migration): Promise<void> {
  const { ReplacedStates } = await send(move.api(move.last, "skep"), "GET /skep/v1/host");
  const script = `rm -rf -- ${ReplacedStates.map(shellWord).join(" ")}`;
  await about(move.last.hostname, move.host(move.last).run(script));
}

function initBody(move: Migration, port: number): object {
  const { Spec, ...settings } = move.snapshot.cluster;
  const { Labels, Orchestration, Dispatcher, TaskDefaults, CAConfig } = Spec;
  const { NodeCertExpiry } = CAConfig ?? {};
  return {
    ...addresses(move, move.first, port),
    ...settings,
    Spec: { Labels, Orchestration, Dispatcher, TaskDefaults, CAConfig: { NodeCertExpiry } },
  };
}

async function joinBody(move: Migration, manager: Api, node: MovedNode): Promise<object> {
  const token =
    move.target === "skep"
      ? await singleUseToken(manager, "worker", {})
      : (await send(manager, "GET /swarm")).JoinTokens?.Worker;
  return {
    ...addresses(move, node, MANAGER_PORT),
    RemoteAddrs: [joinAddress(await listNodes(manager))],
    JoinToken: token,
  };
}

/** Creates the new swarm on its first manager, with the settings of the old one. */
export async function createSwarm(move: Migration): Promise<void> {
  const { work, first, target } = move;
  const port = isAlone(move) && target === "skep" ? SIDE_PORT : MANAGER_PORT;
  const body = async (): Promise<object> => {
    work.onStep(`becomes the first manager of ${PRODUCT_NAMES[target]}`, first.hostname);
    await until(work, async () => {
      const { tcpPorts } = await factsOf(move, first);
      return !tcpPorts.includes(port) || `port ${port}/tcp is still in use`;
    });
    return initBody(move, port);
  };
  await about(first.hostname, enter(work, move.api(first, target), "init", body));
}

/** Joins `nodes` to the new swarm as workers, with their labels. Paused nodes stay active until their tasks are back. */
export async function join(move: Migration, nodes: readonly MovedNode[]): Promise<void> {
  const { work, target } = move;
  const manager = await move.newManager();
  await move.onHosts(nodes, async (node) => {
    const nodeId = await enter(work, move.api(node, target), "join", () => {
      work.onStep(`joins ${PRODUCT_NAMES[target]}`, node.hostname);
      return joinBody(move, manager, node);
    });
    const { Name, Labels, Availability } = node.spec;
    await changeNode(work, manager, nodeId, (spec) => ({
      ...spec,
      ...(Name && { Name }),
      Labels: Labels ?? {},
      ...(Availability === "drain" && { Availability }),
    }));
  });
}

/** Waits until the engine of a host has no network of the swarm, whose name and VXLAN id the other swarm needs. */
export async function networksGone(
  move: Migration,
  node: MovedNode,
  product: Product,
): Promise<void> {
  const isOfSwarm = ({ Scope, Driver }: Network): boolean =>
    product === "skep" ? Driver === "skep" : Scope === "swarm";
  await until(move.work, async () => {
    const left = (await send(move.host(node).engine, "GET /networks")).find(isOfSwarm);
    return (
      !left || `the engine still has the network ${left.Name}: docker network inspect ${left.Name}`
    );
  });
}

/** Makes `nodes` leave their swarm of `product`: workers first. With `isOldOnly`, a later membership is kept. */
export async function leave(
  move: Migration,
  nodes: readonly MovedNode[],
  product: Product,
  isOldOnly = false,
): Promise<void> {
  const inOrder = leavingOrder(move.snapshot).filter((node) => nodes.includes(node));
  await move.onHosts(inOrder, async (node) => {
    const api = move.api(node, product);
    if (isOldOnly && (await swarmInfo(api)).NodeID !== node.id) return;
    await until(move.work, async () => {
      if ((await swarmInfo(api)).LocalNodeState === "inactive") return true;
      move.work.onStep(`leaves ${PRODUCT_NAMES[product]}`, node.hostname);
      await send(api, "POST /swarm/leave", { query: { force: 1 } });
      return true;
    });
    await networksGone(move, node, product);
  });
}

/** Makes the hosts that have joined Skep leave it. The move may have ended before Skep was installed on all. */
export async function leaveSkep(move: Migration): Promise<void> {
  const { nodes } = move.snapshot;
  const facts = await move.onHosts(nodes, (node) => factsOf(move, node));
  await leave(
    move,
    nodes.filter((_, at) => facts[at]?.isMember),
    "skep",
  );
}

export async function restoreAvailability(move: Migration): Promise<void> {
  const ids = await move.newNodeIds();
  const manager = await move.newManager();
  await move.onHosts(move.snapshot.nodes, ({ hostname, spec: { Availability } }) =>
    changeNode(move.work, manager, ids.get(hostname) ?? "", (spec) => ({ ...spec, Availability })),
  );
}

/** Restores each node's role, and removes the hosts' stale node entries. */
export async function restoreRoles(move: Migration): Promise<void> {
  const ids = await move.newNodeIds();
  const manager = move.api(move.last, move.target);
  // The old swarm's last manager gets its role first. The other roles are then changed through it, because the new
  // swarm's first manager may become a worker again.
  for (const node of leavingOrder(move.snapshot).toReversed()) {
    const { Role } = node.spec;
    const change = (spec: NodeSpec): NodeSpec => ({ ...spec, Role });
    const through = node === move.last ? await move.newManager() : manager;
    await about(
      node.hostname,
      changeNode(move.work, through, ids.get(node.hostname) ?? "", change),
    );
  }
  const current = new Set(ids.values());
  for (const { ID, Description } of await listNodes(manager))
    if (!current.has(ID) && ids.has(Description.Hostname ?? ""))
      await send(manager, "DELETE /nodes/:id", { id: ID, query: { force: 1 } });
}

/** Puts Skep at Docker's socket, or gives that back to the engine. One host at a time, because swarmd restarts. */
export async function setDockerSocket(move: Migration, isOn: boolean): Promise<void> {
  for (const node of leavingOrder(move.snapshot)) {
    if (!isOn && !(await about(node.hostname, factsOf(move, node))).hasDockerSocket) continue;
    move.work.onStep(`Docker's socket leads to ${isOn ? "Skep" : "the engine"}`, node.hostname);
    await about(node.hostname, move.host(node).run(`swarm install --docker-socket=${isOn}`));
    await until(move.work, async () => {
      const { LocalNodeState: state } = await swarmInfo(move.api(node, "skep"));
      return state !== "pending" || `swarmd on ${node.hostname} has not resumed`;
    });
  }
}

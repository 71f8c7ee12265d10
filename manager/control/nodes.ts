import { sleep } from "../../lib/clock.ts";
import { failedPrecondition, SwarmError } from "../../lib/errors.ts";
import { SerialQueue } from "../../lib/serial-queue.ts";
import {
  NodeAvailability,
  NodeRole,
  type ControlApi,
  type Node,
  type UpdateNodeRequest,
} from "../../proto/generated.ts";
import type { RaftStatus } from "../../raft/index.ts";
import type { StoreView } from "../store/tables.ts";
import { checkVersion, readView, bindCalls, type ControlModules, type Rpc } from "./context.ts";
import { listObjects } from "./list.ts";
import { keepsQuorum, memberOf, withManagerStatus } from "./manager-status.ts";
import { mustSurviveDrain } from "./node-loss.ts";
import { isDrained } from "../../model/task-state.ts";
import { removeNode } from "./node-removal.ts";
import {
  translationText,
  unreachableNodes,
  unreachableText,
} from "../../model/unreachable-nodes.ts";
import { checkNode } from "./validate/node.ts";

/** Demotions that may be queued. A swarm never has more managers than that. */
const WAITING_DEMOTIONS_MAX = 64;
/** How long a demotion waits for a new manager to become a voter, and the polling interval. */
const LEARNER_WAIT_MS = 3_000;
const LEARNER_LOOK_MS = 20;

/** Annotates ready nodes that other nodes cannot reach over overlays. The annotation is never stored. */
function withUnreachableFrom(view: StoreView): (node: Node) => Node {
  const unreachable = unreachableNodes(view.node.all());
  const nameOf = (id: string): string => view.node.get(id)?.description?.hostname || id;
  return (node) => {
    const others = unreachable.get(node.id);
    if (!others || !node.status) return node;
    const message = unreachableText(others, nameOf) + translationText(node);
    return { ...node, status: { ...node.status, message, unreachableFrom: [...others] } };
  };
}

const getNode: Rpc<"getNode"> = async (modules, request, call) => {
  const view = await readView(modules, request.consistency, call);
  const node = withUnreachableFrom(view)(view.node.resolve(request.ref));
  return { node: withManagerStatus(node, modules.raft.status()) };
};

const listNodes: Rpc<"listNodes"> = async (modules, request, call) => {
  const view = await readView(modules, request.consistency, call);
  const status = modules.raft.status();
  const reached = withUnreachableFrom(view);
  const { items, next } = await listObjects(
    modules,
    view,
    "node",
    { ...request, signal: call.signal },
    (node) => withManagerStatus(reached(node), status),
  );
  return { nodes: items, next };
};

/** Ids of the nodes whose desired role is worker. */
function demoted(view: StoreView): Set<string> {
  const ids = new Set<string>();
  for (const node of view.node.all())
    if (node.spec?.desiredRole === NodeRole.WORKER) ids.add(node.id);
  return ids;
}

/** Refuses a demotion that would lose the quorum. */
function checkDemotion({ raft }: ControlModules, view: StoreView, node: Node): void {
  const others = [...view.node.all()].filter(
    (other) => other.id !== node.id && other.spec?.desiredRole === NodeRole.MANAGER,
  );
  if (others.length === 0)
    throw failedPrecondition("attempting to demote the last manager of the swarm");
  const status = raft.status();
  // A manager that was lost before a recovery or restore, or has not joined Raft yet, does not count for the quorum.
  if (!memberOf(status, node.id)) return;
  if (!keepsQuorum(status, demoted(view).add(node.id))) {
    throw failedPrecondition(
      "can't remove member from the raft: this would result in a loss of quorum",
    );
  }
}

const updateNode: Rpc<"updateNode"> = async (modules, request, call) => {
  const spec = checkNode(request.spec);
  const { store, raft } = modules;
  const before = store.view.node.resolve(request.id);
  const drains = spec.availability === NodeAvailability.DRAIN;
  if (drains && !isDrained(before) && !request.force)
    await mustSurviveDrain(modules, before.id, call.signal);
  const written = await store.update((tx) => {
    const stored = tx.view.node.resolve(request.id);
    const demotion =
      stored.spec?.desiredRole === NodeRole.MANAGER && spec.desiredRole === NodeRole.WORKER;
    if (demotion) checkDemotion(modules, tx.view, stored);
    checkVersion(stored, request.version);
    const isDrainForced = drains && (request.force || stored.isDrainForced);
    const node: Node = { ...stored, spec, isDrainForced };
    tx.update("node", node);
    return node;
  }, call);
  return { node: withManagerStatus(store.view.node.get(written.id) ?? written, raft.status()) };
};

/**
 * Demotes a manager. Waits briefly if the quorum depends on a newly promoted one, which is listed as reachable a moment
 * before it becomes a voter.
 */
const demote: Rpc<"updateNode"> = async (modules, request, call) => {
  const { raft, clock } = modules;
  const endMs = clock.monotonic() + LEARNER_WAIT_MS;
  const isEarly = (status: RaftStatus): boolean =>
    status.members.some(({ learner, reachable }) => learner && reachable) &&
    !keepsQuorum(status, new Set([request.id]));
  while (isEarly(raft.status()) && clock.monotonic() < endMs)
    await sleep(clock, LEARNER_LOOK_MS, call.signal);
  return updateNode(modules, request, call);
};

function isDemotion({ store }: ControlModules, { id, spec }: UpdateNodeRequest): boolean {
  const now = store.view.node.get(id)?.spec?.desiredRole ?? NodeRole.MANAGER;
  return now === NodeRole.MANAGER && spec?.desiredRole === NodeRole.WORKER;
}

export function nodeApi(modules: ControlModules) {
  // Demotions run one at a time: each must count the managers that remain after the one before.
  const demotions = new SerialQueue({ what: "demotions", max: WAITING_DEMOTIONS_MAX });
  return {
    ...bindCalls(modules, { getNode, listNodes }),
    updateNode: (request, call) =>
      isDemotion(modules, request)
        ? demotions.run(() => demote(modules, request, call))
        : updateNode(modules, request, call),
    removeNode: async (request, call) => {
      await removeNode(modules, request, call);
      return {};
    },
    evictNodes: async ({ refs }, call) => {
      const evicted = modules.evict?.(
        refs.map((ref) => modules.store.view.node.resolve(ref).id),
        call,
      );
      if (!evicted) throw new SwarmError("not-leader", "this manager is not the leader");
      return { nodeIds: await evicted };
    },
  } satisfies Partial<ControlApi>;
}

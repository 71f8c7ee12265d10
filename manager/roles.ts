import { messageOf } from "../lib/errors.ts";
import { ChangeKind, NodeRole } from "../proto/generated.ts";
import type { RaftNode } from "../raft/index.ts";
import { runController, type Controller, type WithStore } from "./store/controller.ts";
import { isLeadershipLoss } from "./store/store.ts";
import type { StoreEvent, StoreView } from "./store/tables.ts";

const RETRY_MS = 2_000;

export interface RoleModules extends WithStore<"clock" | "log"> {
  readonly raft: Pick<RaftNode, "status" | "removeMember">;
}

/**
 * Makes `node.role` follow `spec.desired_role`; it is the field's only writer. A promoted node gets the role
 * immediately, then renews its certificate and joins Raft by itself. A demoted node leaves Raft first, because it
 * must stay a manager while it counts towards the quorum. Raft members whose node was removed or is a worker are
 * removed as well.
 */
class RoleReconciler implements Controller {
  readonly kinds = ["node"] as const;
  readonly #modules: RoleModules;
  readonly #dirty = new Set<string>();

  constructor(modules: RoleModules) {
    this.#modules = modules;
  }

  init(view: StoreView): void {
    for (const node of view.node.all()) this.#dirty.add(node.id);
    for (const member of this.#modules.raft.status().members) this.#dirty.add(member.nodeId);
  }

  mark(event: StoreEvent): void {
    if (event.kind !== "node") return;
    const { object, change } = event;
    if (change === ChangeKind.REMOVE || object.role !== object.spec?.desiredRole)
      this.#dirty.add(object.id);
  }

  async act(signal: AbortSignal): Promise<number | undefined> {
    const nodeIds = [...this.#dirty];
    this.#dirty.clear();
    for (const nodeId of nodeIds) {
      const work = { loop: "roles", kind: "node", id: nodeId };
      try {
        await this.#reconcile(nodeId, signal);
        this.#modules.faults?.passed(work);
      } catch (error) {
        if (signal.aborted || isLeadershipLoss(error)) throw error;
        this.#modules.log.warn(
          { nodeId, reason: messageOf(error) },
          "role change failed; retrying",
        );
        this.#modules.faults?.caught(work, error);
        this.#dirty.add(nodeId);
      }
    }
    return this.#dirty.size > 0 ? RETRY_MS : undefined;
  }

  async #reconcile(nodeId: string, signal: AbortSignal): Promise<void> {
    const { store, raft, log } = this.#modules;
    const node = store.view.node.get(nodeId);
    const member = raft.status().members.find((known) => known.nodeId === nodeId);
    if (node?.spec?.desiredRole !== NodeRole.MANAGER) {
      if (member) {
        await raft.removeMember(member.id, signal);
        log.info({ nodeId, raftId: member.id }, "manager left the Raft group");
      }
    }
    if (!node || node.role === node.spec?.desiredRole) return;
    await store.update((tx) => {
      const current = tx.view.node.get(nodeId);
      if (!current?.spec || current.role === current.spec.desiredRole) return;
      tx.update("node", { ...current, role: current.spec.desiredRole });
    }, signal);
    log.info({ nodeId, role: node.spec?.desiredRole }, "node has a new role");
  }
}

export function runRoles(modules: RoleModules, signal: AbortSignal): Promise<void> {
  return runController(new RoleReconciler(modules), modules, signal);
}

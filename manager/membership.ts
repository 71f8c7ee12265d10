import { unsupportedRelease } from "../contract/baseline.ts";
import { failedPrecondition, SwarmError } from "../lib/errors.ts";
import type { Call } from "../proto/call.ts";
import { make } from "../proto/codec.ts";
import {
  NodeRole,
  type JoinRaftRequest,
  type JoinRaftResponse,
  type LeaveRaftResponse,
  type MembershipApi,
} from "../proto/generated.ts";
import type { RaftNode } from "../raft/index.ts";
import { storesBaseline, unstorable } from "../proto/storable.ts";
import type { Store } from "./store/store.ts";
import { inUse } from "./store/unstorable.ts";
import { hostPortText, splitHostPort } from "../lib/host-port.ts";

export interface MembershipModules {
  readonly store: Store;
  readonly raft: Pick<RaftNode, "addMember" | "removeMember" | "status">;
}

const UNSPECIFIED = new Set(["0.0.0.0", "::", ""]);

/** `addr`, with an unspecified host replaced by the address that the call came from. */
function reachable(addr: string, callerAddr: string): string {
  const { host, port } = splitHostPort(addr);
  return UNSPECIFIED.has(host) ? hostPortText({ host: callerAddr, port }) : addr;
}

/** Adds managers to the Raft group and removes them. Served by the leader. */
export class Membership implements MembershipApi {
  readonly #modules: MembershipModules;

  constructor(modules: MembershipModules) {
    this.#modules = modules;
  }

  async joinRaft(request: JoinRaftRequest, call: Call): Promise<JoinRaftResponse> {
    const { nodeId, addr } = call.caller;
    const { raft } = this.#modules;
    this.#mustBeManager(nodeId);
    if (!storesBaseline(request.storable, this.#modules.store.baseline))
      throw unsupportedRelease("swarmd on this node");
    this.#mustStoreAll(request.storable);
    await this.#noteStorable(nodeId, request.storable, call.signal);
    const { id, members } = await raft.addMember(
      {
        nodeId,
        addr: reachable(request.addr, addr),
        controlAddr: reachable(request.controlAddr, addr),
      },
      call.signal,
    );
    try {
      this.#mustBeManager(nodeId);
      this.#mustStoreAll(request.storable);
    } catch (error) {
      // The node was demoted in the meantime, before the role reconciler could see it in the Raft group.
      await raft.removeMember(id, call.signal);
      throw error;
    }
    return { raftId: id, members: members.map((member) => make("RaftPeer", member)) };
  }

  /** Refuses a manager of an older version that would lose data already in use. */
  #mustStoreAll(storable: string): void {
    const { view, baseline } = this.#modules.store;
    // Ignore the records of former sites (protected domains that a service has given up): they never expire, so they
    // would keep an older manager out for good. The other managers go on storing them.
    const keys = new Set(unstorable(storable, baseline));
    const [used] = inUse(keys, view, "SiteCertificate.formerSites");
    if (!used) return;
    const [key, where] = used;
    throw failedPrecondition(
      `this node's version of swarmd is older than the swarm's: as a manager it would lose part of ${where} ` +
        `(${key}). Install the other managers' version here, then join again`,
      { details: { reason: "not-storable-yet", field: key } },
    );
  }

  /**
   * Records which fields the new manager's version can store, so that nothing is written that it would lose as a
   * member.
   */
  async #noteStorable(nodeId: string, storable: string, signal: AbortSignal): Promise<void> {
    await this.#modules.store.update((tx) => {
      const node = tx.view.node.get(nodeId);
      if (!node || (node.description?.storable ?? "") === storable) return;
      const description = { ...(node.description ?? make("NodeDescription")), storable };
      tx.update("node", { ...node, description });
    }, signal);
  }

  /** Checks the desired role too: a node that is being demoted leaves Raft before its role changes. */
  #mustBeManager(nodeId: string): void {
    const node = this.#modules.store.view.node.get(nodeId);
    if (!node) throw new SwarmError("not-found", `node ${nodeId} is not a member of this swarm`);
    if (node.role !== NodeRole.MANAGER || node.spec?.desiredRole !== NodeRole.MANAGER)
      throw failedPrecondition(`node ${nodeId} is not supposed to be a manager`);
  }

  async leaveRaft(_request: unknown, call: Call): Promise<LeaveRaftResponse> {
    const { raft } = this.#modules;
    const member = raft.status().members.find((m) => m.nodeId === call.caller.nodeId);
    if (member) await raft.removeMember(member.id, call.signal);
    return make("LeaveRaftResponse");
  }
}

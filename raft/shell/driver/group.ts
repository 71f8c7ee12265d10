import type { Clock } from "../../../lib/clock.ts";
import { hostPortText, splitHostPort } from "../../../lib/host-port.ts";
import { decodeConfChange } from "../../core/conf-change-codec.ts";
import type { RaftCore } from "../../core/raft-core.ts";
import type { Entry, Id } from "../../core/types.ts";
import { applyChange, type MemberRecord, type Membership } from "../membership.ts";
import type { Transport } from "../transport/transport.ts";

export interface GroupModules {
  readonly core: RaftCore;
  readonly transport: Transport;
  readonly clock: Pick<Clock, "monotonic">;
  /** A member counts as unreachable after this long without a message. */
  readonly awayMs: number;
  /** See `RaftOptions.peerHosts`. */
  readonly peerHosts?: Readonly<Record<string, string>> | undefined;
}

/** The members of the group, as far as this node has applied its log, and their addresses. */
export class Group {
  readonly #selfId: Id;
  readonly #modules: GroupModules;
  #membership: Membership;
  /** Members reported to this node when it joined. They are used until the log contains them. */
  readonly #told: readonly MemberRecord[];
  /** Addresses reported by the members themselves; newer than the log's when a member has moved. */
  readonly #heard = new Map<Id, MemberRecord>();
  /** Time of each member's last message, monotonic ms. */
  readonly #contacts = new Map<Id, number>();

  constructor(
    self: MemberRecord,
    told: readonly MemberRecord[],
    membership: Membership,
    modules: GroupModules,
  ) {
    this.#selfId = self.id;
    this.#modules = modules;
    this.#membership = membership;
    this.#told = told;
    this.#heard.set(self.id, self);
  }

  get membership(): Membership {
    return this.#membership;
  }

  isRemoved(id: Id): boolean {
    return this.#membership.removed.includes(id);
  }

  isAlone(): boolean {
    const { voters, votersOutgoing } = this.#membership.confState;
    return votersOutgoing.length === 0 && voters.length === 1 && voters[0] === this.#selfId;
  }

  apply(entry: Entry): void {
    const change = decodeConfChange(entry.data);
    const before = this.#membership;
    const confState = this.#modules.core.applyConfChange(change);
    this.#membership = applyChange(before, change, confState);
    for (const [id, member] of before.members)
      if (id !== this.#selfId && this.isRemoved(id)) this.#modules.transport.tellRemoved(member);
    this.updatePeers();
  }

  /** Adopts the membership of an installed snapshot. */
  replace(membership: Membership): void {
    this.#membership = membership;
    this.updatePeers();
  }

  /** The node that runs a member; undefined while the member is unknown. */
  nodeIdOf(id: Id): string | undefined {
    return this.#membership.members.get(id)?.nodeId;
  }

  contacted(id: Id): void {
    this.#contacts.set(id, this.#modules.clock.monotonic());
  }

  /**
   * Whether a member is reachable and has sent a message recently. A removal relies on that for the quorum, so stalls of this node
   * count too: the member may have failed during one.
   */
  isAlive(id: Id): boolean {
    if (id === this.#selfId) return true;
    const { transport, clock, awayMs } = this.#modules;
    const contact = this.#contacts.get(id) ?? Number.NEGATIVE_INFINITY;
    return transport.isReachable(id) && clock.monotonic() - contact <= awayMs;
  }

  /** Records the addresses that a peer reports for itself. */
  heard(peer: MemberRecord): void {
    const known = this.#heard.get(peer.id);
    if (known && sameAddresses(known, peer)) return;
    this.#heard.set(peer.id, peer);
    this.updatePeers();
  }

  /** A member whose addresses in the log are outdated, with the current ones. */
  moved(): MemberRecord | undefined {
    for (const member of this.#membership.members.values()) {
      const heard = this.#heard.get(member.id);
      if (heard && !sameAddresses(heard, member)) return heard;
    }
    return undefined;
  }

  /** Gives the transport the current list of peers. */
  updatePeers(): void {
    const peers = new Map(this.#told.map((member) => [member.id, member]));
    for (const [id, member] of this.#membership.members) peers.set(id, member);
    for (const [id, member] of peers) {
      const host = this.#modules.peerHosts?.[member.nodeId];
      if (host)
        peers.set(id, { ...member, addr: hostPortText({ ...splitHostPort(member.addr), host }) });
    }
    for (const [id, member] of this.#heard) peers.set(id, member);
    for (const id of this.#membership.removed) peers.delete(id);
    peers.delete(this.#selfId);
    this.#modules.transport.setPeers([...peers.values()]);
  }
}

function sameAddresses(a: MemberRecord, b: MemberRecord): boolean {
  return a.addr === b.addr && a.controlAddr === b.controlAddr;
}

import type { Message } from "../../core/message.ts";
import type { TlsMaterial } from "../../../proto/node-tls.ts";
import type { Mark } from "../driver/peer-progress-record.ts";
import type { MemberRecord } from "../membership.ts";
import type { Snapshot } from "../snapshots/snapshot-store.ts";

/** Events that a transport reports to its node. They are called from the event loop, never re-entrantly. */
export interface TransportEvents {
  /** Messages from a member. Each one names it as its sender. */
  onMessages(from: number, messages: readonly Message[]): void;
  /** The connection to `id` broke: recent messages may be lost. Reported once per break. */
  onUnreachable(id: number): void;
  onReachable(id: number): void;
  /**
   * A member has sent its handshake; its addresses may have changed. `seen` is the term, commit index and boot count
   * that it remembers of this node. If this node's own are lower, its disk was rolled back.
   */
  onHello(peer: MemberRecord, seen: Mark & { readonly boot: number }): void;
  /**
   * Returns the term and commit index that this node remembers of member `id`. The handshake carries them, so that the
   * member can detect a rollback of its disk.
   */
  markOf(id: number): Mark;
  /** A connection of `id` was reset: its process has most likely ended. */
  onReset(id: number): void;
  /** A peer reports that this node is no longer a member. */
  onRemoved(): void;
  /** Returns the node that runs member `id`; undefined while the member is unknown to this node. */
  nodeIdOf(id: number): string | undefined;
  /** Returns the last entry that member `id` has acknowledged to this node as its leader; 0 = none. */
  acknowledgedBy(id: number): number;
  /** Whether `id` was removed from the group, as far as this node has applied its log. */
  isRemoved(id: number): boolean;
  /**
   * A member offers a snapshot. Returns where to resume (the bytes received before) and a function for the rest;
   * `receive` resolves when the snapshot is durable and was passed to the core.
   */
  onSnapshot(message: Message, snapshot: Snapshot): Promise<SnapshotIntake>;
}

export interface SnapshotIntake {
  readonly offset: number;
  receive(chunks: AsyncIterable<Uint8Array>): Promise<void>;
}

export interface SnapshotSource {
  readonly message: Message;
  readonly snapshot: Snapshot;
  /** The content from `offset` on. */
  read(offset: number): AsyncIterable<Uint8Array>;
}

/**
 * Transfers messages between members, with mutual authentication and bounded memory. Once a member's restart is known,
 * messages from its earlier process are dropped. Messages may be lost or reordered, but never changed or forged.
 */
export interface Transport {
  /** The bound address, `host:port`. */
  readonly addr: string;
  start(events: TransportEvents): void;
  /** Sets the peers, excluding this node. Links to all others are closed. */
  setPeers(peers: readonly MemberRecord[]): void;
  /** Queues messages for `to`; never blocks. Without a connection they are lost. */
  send(to: number, messages: readonly Message[]): void;
  /** Resolves when the peer has stored the whole snapshot durably. */
  sendSnapshot(to: number, source: SnapshotSource, signal: AbortSignal): Promise<void>;
  /** Tells a removed member that it was removed, if it is reachable. */
  tellRemoved(peer: MemberRecord): void;
  isReachable(id: number): boolean;
  updateTls(tls: TlsMaterial): void;
  close(): Promise<void>;
}

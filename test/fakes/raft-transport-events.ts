import type { Message } from "../../raft/core/message.ts";
import type { Mark } from "../../raft/shell/driver/peer-progress-record.ts";
import type { MemberRecord } from "../../raft/shell/membership.ts";
import type { Snapshot } from "../../raft/shell/snapshots/snapshot-store.ts";
import type { SnapshotIntake, TransportEvents } from "../../raft/shell/transport/transport.ts";

/** The receiver of a node's transport events, which records them. */
export class RecordedEvents implements TransportEvents {
  readonly messages: Message[] = [];
  readonly reachable = new Set<number>();
  readonly resets: number[] = [];
  readonly hellos: MemberRecord[] = [];
  readonly snapshots: Buffer[] = [];
  removedHere = false;
  /** Members that this node knows to be removed. */
  readonly removedMembers = new Set<number>();
  /** Members that this node knows, with their nodes. */
  readonly nodes = new Map<number, string>();
  /** Acknowledgements of members to this node. */
  readonly acknowledged = new Map<number, number>();
  readonly marks = new Map<number, Mark>();
  /** What the last hello said about this node. */
  seen: Mark | undefined;
  /** Offset at which transfers resume. */
  resumeAt = 0;
  /** Number of bytes after which the next transfer breaks. */
  breakAfter = Number.POSITIVE_INFINITY;

  readonly onMessages = (_from: number, messages: readonly Message[]): void => {
    this.messages.push(...messages);
  };
  readonly onUnreachable = (id: number): void => {
    this.reachable.delete(id);
  };
  readonly onReachable = (id: number): void => {
    this.reachable.add(id);
  };
  readonly onHello: TransportEvents["onHello"] = (peer, seen) => {
    this.hellos.push(peer);
    this.seen = seen;
  };
  readonly markOf = (id: number): Mark => this.marks.get(id) ?? { term: 0, index: 0 };
  readonly onReset = (id: number): void => {
    this.resets.push(id);
  };
  readonly onRemoved = (): void => {
    this.removedHere = true;
  };
  readonly isRemoved = (id: number): boolean => this.removedMembers.has(id);
  readonly nodeIdOf = (id: number): string | undefined => this.nodes.get(id);
  readonly acknowledgedBy = (id: number): number => this.acknowledged.get(id) ?? 0;
  readonly onSnapshot = (_message: Message, _snapshot: Snapshot): Promise<SnapshotIntake> =>
    Promise.resolve({ offset: this.resumeAt, receive: (chunks) => this.#receive(chunks) });

  async #receive(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const parts: Uint8Array[] = [];
    let bytes = 0;
    for await (const chunk of chunks) {
      parts.push(chunk);
      bytes += chunk.length;
      if (bytes > this.breakAfter) throw new Error("broken by the test");
    }
    this.snapshots.push(Buffer.concat(parts));
  }
}

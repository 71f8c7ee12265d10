import { cancelled } from "../../../lib/abort.ts";
import { isSwarmError, messageOf, SwarmError } from "../../../lib/errors.ts";
import type { Logger } from "../../../lib/log.ts";
import type { Message } from "../../core/message.ts";
import type { RaftCore } from "../../core/raft-core.ts";
import type { Id, SnapshotMeta, Status } from "../../core/types.ts";
import { sameBytes } from "../log/binary.ts";
import type { LogStore, SnapshotPoint } from "../log/log-store.ts";
import type { Membership } from "../membership.ts";
import {
  decodeSnapshot,
  encodeSnapshot,
  readVerified,
  type Snapshot,
  type SnapshotContent,
  type SnapshotKey,
  type SnapshotStore,
  type SnapshotWriter,
} from "../snapshots/snapshot-store.ts";
import type { SnapshotIntake, Transport } from "../transport/transport.ts";
import type { FreeSpace } from "./free-space.ts";
import type { Group } from "./group.ts";
import type { FromDriver } from "./port.ts";
import { compactThrough } from "./retention.ts";

/** When snapshots are taken, and how much of the log is kept before them. */
export interface SnapshotSettings {
  /** A snapshot is taken after this many applied entries. @default 50000 */
  readonly intervalEntries: number;
  /** Entries kept before the snapshot, so that slow members do not need it. @default 10000 */
  readonly keepEntries: number;
}

export const SNAPSHOT_SETTINGS: SnapshotSettings = Object.freeze({
  intervalEntries: 50_000,
  keepEntries: 10_000,
});

/** A snapshot is also taken after this much applied data, whatever the number of entries. */
const INTERVAL_BYTES = 64 * 1024 * 1024;

/** Maximum number of concurrent transfers to other members. */
const TRANSFERS_MAX = 2;

/**
 * The stored snapshot is verified this often. Damage must be found while the member runs: after a restart, the snapshot
 * could no longer be replaced from the state in memory.
 */
const VERIFY_MS = 3_600_000;

/** The pause between attempts to replace a damaged snapshot, for a disk that damages or refuses each one. */
const REPLACE_MS = 10_000;

export interface SnapshotModules {
  readonly core: RaftCore;
  readonly store: LogStore;
  readonly snapshots: SnapshotStore;
  readonly transport: Transport;
  readonly log: Logger;
  readonly post: (message: FromDriver) => void;
  readonly group: Group;
  readonly space: Pick<FreeSpace, "low">;
  /** Passes a message to the core and schedules a turn. */
  readonly step: (message: Message) => void;
  readonly wake: () => void;
}

/** An incoming transfer. A later transfer of the same snapshot continues with the same writer. */
interface Arriving {
  readonly snapshot: Snapshot;
  readonly writer: SnapshotWriter;
}

function sameKey(a: SnapshotKey, b: SnapshotKey): boolean {
  return a.index === b.index && a.term === b.term;
}

/** Takes, stores, sends and receives snapshots, and compacts the log behind them. */
export class Snapshotting {
  readonly #opened: SnapshotSettings;
  #settings: SnapshotSettings;
  readonly #modules: SnapshotModules;
  #current: Snapshot | null;
  /** The last snapshot that could not be read. It matters while it is the current one. */
  #damaged: Snapshot | null = null;
  /** When the snapshot is verified next, on the monotonic clock. */
  #verifyAtMs: number | undefined;
  #replaceAtMs = -Infinity;
  /** Bytes applied since the last snapshot was requested. */
  #bytesSince = 0;
  /**
   * The snapshot being taken: "asked" until the host (the side that runs the state machine) has captured its state,
   * then its position.
   */
  #taking: { key: SnapshotKey; membership: Membership } | "asked" | null = null;
  /** Received completely, but not installed yet. */
  #received: readonly Snapshot[] = [];
  /** Kept when a transfer breaks, so that the next one can resume it. */
  #arriving: Arriving | null = null;
  /** Outgoing transfers by receiver. The log from `key` on is kept until the receiver replicates. */
  readonly #sending = new Map<Id, { readonly key: SnapshotKey; done: boolean }>();
  #abort = new AbortController();

  constructor(settings: SnapshotSettings, modules: SnapshotModules) {
    this.#opened = settings;
    this.#settings = settings;
    this.#modules = modules;
    const point = modules.store.snapshot;
    this.#current = point.index === 0 ? null : decodeSnapshot(point.data);
  }

  get current(): Snapshot | null {
    return this.#current;
  }

  get #isDamaged(): boolean {
    return this.#current !== null && this.#current === this.#damaged;
  }

  /** Changes the settings; undefined restores the initial value. */
  use(settings: { readonly [Name in keyof SnapshotSettings]: number | undefined }): void {
    const { intervalEntries, keepEntries } = this.#opened;
    this.#settings = {
      intervalEntries: settings.intervalEntries ?? intervalEntries,
      keepEntries: settings.keepEntries ?? keepEntries,
    };
  }

  /**
   * The newest snapshot if it can be sent. A snapshot older than a member cannot, because a member does not start
   * from a configuration without itself. In that case a new one is requested.
   */
  sendable(): SnapshotMeta | null {
    if (this.#isDamaged) return null;
    const known = this.#current?.membership.members;
    const all = [...this.#modules.group.membership.members.keys()];
    if (known && all.every((id) => known.has(id))) return this.#current?.meta ?? null;
    this.ask();
    return null;
  }

  /** Requests a snapshot if enough was applied since the last one. */
  consider(applied: number, bytes: number): void {
    const since = applied - (this.#current?.meta.index ?? 0);
    this.#bytesSince += bytes;
    // There is no space for a snapshot: attempts to write one would keep failing.
    if (this.#modules.space.low) return;
    if (since >= this.#settings.intervalEntries || this.#bytesSince >= INTERVAL_BYTES) this.ask();
  }

  /** Verifies the snapshot when that is due, and replaces a damaged one by the state in memory. Called on every tick. */
  async look(nowMs: number): Promise<void> {
    if (this.#isDamaged && nowMs >= this.#replaceAtMs && !this.#modules.space.low) {
      this.#replaceAtMs = nowMs + REPLACE_MS;
      this.ask();
    }
    this.#verifyAtMs ??= nowMs + VERIFY_MS;
    if (!this.#current || nowMs < this.#verifyAtMs) return;
    this.#verifyAtMs = nowMs + VERIFY_MS;
    try {
      for await (const _ of this.#read(this.#current, 0));
    } catch {
      // `#read` has noted the damage.
    }
  }

  async *#read(snapshot: Snapshot, offset: number): AsyncIterable<Uint8Array> {
    const { snapshots, log } = this.#modules;
    try {
      yield* readVerified(snapshots, snapshot.meta, snapshot.content, offset);
    } catch (error) {
      // The file of an earlier snapshot may have been removed or replaced meanwhile.
      if (snapshot !== this.#current) throw error;
      this.#damaged = snapshot;
      const reason = (isSwarmError(error) && error.details["finding"]) || messageOf(error);
      log.error(
        { directory: snapshots.directory, reason },
        "the snapshot is damaged, and will be replaced: check the disk",
      );
      throw new SwarmError("aborted", `snapshot ${snapshot.meta.index} is damaged: ${reason}`);
    }
  }

  /**
   * Whether a snapshot at `key` would take the place of the current one. A damaged one may be replaced at the same
   * index, because an idle swarm has no later index.
   */
  #supersedes({ index }: SnapshotKey): boolean {
    const current = this.#current?.meta.index ?? 0;
    return index > current || (index === current && this.#isDamaged);
  }

  /** The host has captured its state after `key.index`. The current membership belongs to the same index. */
  captured(key: SnapshotKey): void {
    this.#taking = { key, membership: this.#modules.group.membership };
  }

  /** The host had no disk space for the snapshot. The previous one stays in force. */
  async notSaved(reason: string): Promise<void> {
    this.#modules.log.error({ reason }, "a snapshot could not be taken");
    this.#taking = null;
    await this.tidy();
  }

  /** The host has written the snapshot. */
  async saved(key: SnapshotKey, content: SnapshotContent): Promise<void> {
    const taken = this.#taking;
    if (taken !== null && taken !== "asked" && this.#supersedes(key))
      await this.#keep(key, taken.membership, content);
    this.#taking = null;
    await this.tidy();
  }

  async #keep(key: SnapshotKey, membership: Membership, content: SnapshotContent): Promise<void> {
    const snapshot = { meta: { ...key, confState: membership.confState }, membership, content };
    const point = { ...key, data: encodeSnapshot(snapshot) };
    await this.#modules.store.write({ entries: [], hardState: null, snapshot: point });
    // A newer one may have been received and installed in the meantime.
    if (!this.#supersedes(key)) return;
    this.#current = snapshot;
    this.#modules.log.info({ index: key.index, size: content.size }, "snapshot taken");
  }

  describe(meta: SnapshotMeta): SnapshotPoint {
    const snapshot = this.#installing(meta);
    return { index: meta.index, term: meta.term, data: encodeSnapshot(snapshot) };
  }

  /** Makes a received snapshot the current one. */
  installed(meta: SnapshotMeta): Snapshot {
    const snapshot = this.#installing(meta);
    this.#current = snapshot;
    this.#received = this.#received.filter((received) => received.meta.index > meta.index);
    return snapshot;
  }

  ask(): void {
    if (this.#taking !== null) return;
    this.#taking = "asked";
    this.#bytesSince = 0;
    this.#modules.post({ kind: "take-snapshot" });
  }

  /** Starts to send the snapshot of a MsgSnap, and reports the outcome to the core. */
  send(message: Message): void {
    const { transport, log } = this.#modules;
    const snapshot = this.#current;
    const under = [...this.#sending.values()].filter(({ done }) => !done).length;
    if (!snapshot || !message.snapshot || !sameKey(snapshot.meta, message.snapshot))
      return this.#report(message.to, false);
    if (under >= TRANSFERS_MAX) return this.#report(message.to, false);
    const transfer = { key: snapshot.meta, done: false };
    this.#sending.set(message.to, transfer);
    const read = (offset: number): AsyncIterable<Uint8Array> => this.#read(snapshot, offset);
    transport.sendSnapshot(message.to, { message, snapshot, read }, this.#abort.signal).then(
      () => {
        transfer.done = true;
        log.info({ to: message.to, index: snapshot.meta.index }, "snapshot sent");
        this.#report(message.to, true);
      },
      (error: unknown) => {
        this.#sending.delete(message.to);
        log.warn({ to: message.to, err: error }, "sending a snapshot failed");
        this.#report(message.to, false);
      },
    );
  }

  async receive(message: Message, snapshot: Snapshot): Promise<SnapshotIntake> {
    const before = this.#exchange(null);
    const resumes =
      before !== null &&
      sameKey(before.snapshot.meta, snapshot.meta) &&
      sameBytes(before.snapshot.content.sha256, snapshot.content.sha256);
    if (before && !resumes) await before.writer.discard();
    const writer =
      before && resumes ? before.writer : await this.#modules.snapshots.create(snapshot.meta);
    const arriving = { snapshot, writer };
    // Another transfer may have begun meanwhile.
    const overtaken = this.#exchange(arriving);
    if (overtaken) await overtaken.writer.discard();
    return {
      offset: writer.size,
      receive: async (chunks) => {
        for await (const chunk of chunks) {
          if (this.#arriving !== arriving)
            throw new SwarmError("aborted", "another transfer took over");
          await writer.write(chunk);
        }
        await this.#complete(arriving);
        this.#modules.step(message);
      },
    };
  }

  /** Stops all outgoing transfers when leadership is lost. */
  abandonSending(): void {
    if (this.#sending.size === 0) return;
    this.#abort.abort(cancelled("leadership was lost"));
    this.#abort = new AbortController();
    this.#sending.clear();
  }

  /** Releases the log entries kept for receivers that have caught up. Called on every tick. */
  async release(status: Status): Promise<void> {
    let released = false;
    for (const [id, { done }] of this.#sending) {
      const view = status.progress.find((peer) => peer.id === id)?.view;
      const waiting = view?.state === "snapshot" && view.recentActive;
      if (!done || waiting) continue;
      this.#sending.delete(id);
      released = true;
    }
    if (released) await this.tidy();
  }

  /** Removes log entries and snapshot files that are no longer needed. */
  async tidy(): Promise<void> {
    const { store } = this.#modules;
    if (!this.#current) return;
    const through = compactThrough({
      snapshotIndex: this.#current.meta.index,
      keepEntries: this.#settings.keepEntries,
      sending: [...this.#sending.values()].map(({ key }) => key.index),
      progress: this.#modules.core.status().progress,
    });
    if (through >= store.firstIndex) await store.compact(through);
    await this.#prune();
  }

  /** Stops outgoing transfers and discards an incomplete incoming one. */
  async close(): Promise<void> {
    this.abandonSending();
    await this.#arriving?.writer.discard();
    this.#arriving = null;
  }

  /** The caller must finish or discard the writer of the result: Node.js ends the process when it collects an open file. */
  #exchange(next: Arriving | null): Arriving | null {
    const before = this.#arriving;
    this.#arriving = next;
    return before;
  }

  #installing(meta: SnapshotMeta): Snapshot {
    const snapshot = this.#received.find((received) => sameKey(received.meta, meta));
    if (!snapshot) throw new SwarmError("internal", `snapshot ${meta.index} was never received`);
    return snapshot;
  }

  async #complete(arriving: Arriving): Promise<void> {
    const { snapshot, writer } = arriving;
    if (this.#arriving === arriving) this.#arriving = null;
    let content: SnapshotContent;
    try {
      content = await writer.finish();
    } catch (error) {
      await writer.discard();
      throw error;
    }
    const { size, sha256 } = content;
    if (size !== snapshot.content.size || !sameBytes(sha256, snapshot.content.sha256)) {
      await this.#prune();
      throw new SwarmError("aborted", `snapshot ${snapshot.meta.index} arrived damaged`);
    }
    const applied = this.#current?.meta.index ?? 0;
    this.#received = [...this.#received.filter(({ meta }) => meta.index > applied), snapshot];
  }

  #report(to: Id, ok: boolean): void {
    this.#modules.core.reportSnapshot(to, ok);
    this.#modules.wake();
  }

  async #prune(): Promise<void> {
    const taking = this.#taking;
    const keep = [
      this.#current?.meta,
      ...this.#received.map((snapshot) => snapshot.meta),
      taking === null || taking === "asked" ? undefined : taking.key,
      ...[...this.#sending.values()].map(({ key }) => key),
    ];
    await this.#modules.snapshots.prune(keep.filter((key) => key !== undefined));
  }
}

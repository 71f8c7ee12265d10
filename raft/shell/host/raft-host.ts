import { every, type Cancel } from "../../../lib/clock.ts";
import { messageOf, SwarmError } from "../../../lib/errors.ts";
import { Histogram, SHORT_SECONDS, type HistogramCounts } from "../../../lib/histogram.ts";
import type { Logger } from "../../../lib/log.ts";
import type {
  LogEnd,
  Proposed,
  RaftLatencies,
  RaftMember,
  RaftNode,
  RaftStatus,
} from "../../index.ts";
import type { TlsMaterial } from "../../../proto/node-tls.ts";
import {
  fromPortError,
  type FromDriver,
  type GroupCall,
  type HostPort,
  type MemberAdded,
} from "../driver/port.ts";
import { Applier, type ApplierModules } from "./applier.ts";
import type { Lock } from "./lock.ts";
import { PendingCalls } from "./pending-calls.ts";
import { StatusBoard } from "./status-board.ts";

export interface HostModules extends Omit<ApplierModules, "confirm"> {
  readonly lock: Pick<Lock, "set">;
  readonly log: Logger;
}

/** Interval at which the host shows the driver that its event loop is alive. */
const PING_MS = 1000;

/**
 * A member as the rest of the process sees it. Runs the state machine, and talks through a port to the driver,
 * which may be in another thread.
 */
export class RaftHost implements RaftNode {
  readonly id: number;
  readonly addr: string;
  readonly #modules: HostModules;
  readonly #applier: Applier;
  readonly #proposals = new PendingCalls<Proposed>();
  readonly #reads = new PendingCalls<number>();
  readonly #logEnds = new PendingCalls<LogEnd>();
  readonly #logWrites = new PendingCalls<HistogramCounts>();
  readonly #calls = new PendingCalls<MemberAdded | null>();
  readonly #board: StatusBoard;
  readonly #cancelPings: Cancel;
  readonly #inbox: FromDriver[] = [];
  readonly #commitTimes = new Histogram(SHORT_SECONDS);
  readonly #snapshotTimes = new Histogram(SHORT_SECONDS);
  #working = false;
  #stopping = false;
  readonly #closed: Promise<void>;
  #settle!: { readonly resolve: () => void; readonly reject: (error: unknown) => void };

  constructor({ id, addr }: { readonly id: number; readonly addr: string }, modules: HostModules) {
    this.id = id;
    this.addr = addr;
    this.#modules = modules;
    this.#board = new StatusBoard(id);
    this.#closed = new Promise((resolve, reject) => {
      this.#settle = { resolve, reject };
    });
    this.#applier = new Applier({
      ...modules,
      confirm: (proposal, at) => this.#proposals.resolve(proposal, at),
    });
    this.#cancelPings = every(modules.clock, PING_MS, () => modules.port.post({ kind: "ping" }));
    modules.port.onMessages((messages) => {
      this.#inbox.push(...messages);
      if (!this.#working) void this.#work();
    });
  }

  /** Resolves when the member takes part and the state machine has loaded the stored snapshot. */
  ready(): Promise<void> {
    return Promise.race([this.#board.first(), this.#closed]);
  }

  propose(bytes: Uint8Array, signal?: AbortSignal, isUrgent = false): Promise<Proposed> {
    const began = this.#modules.clock.monotonic();
    // A small Buffer is a view of Node's pool. All of the pool would be copied to the driver's thread and back, and
    // stay in memory with the entry.
    const data = bytes.length < bytes.buffer.byteLength ? new Uint8Array(bytes) : bytes;
    const proposed = this.#proposals.start(
      (id) => this.#post({ kind: "propose", id, data, isUrgent }),
      signal,
    );
    proposed.then(
      () => this.#observe(this.#commitTimes, began),
      () => {}, // the caller gets the error
    );
    return proposed;
  }

  async readBarrier(signal: AbortSignal): Promise<number> {
    const index = await this.#reads.start((id) => this.#post({ kind: "read", id }), signal);
    await this.#applier.reached(index, signal);
    return this.#applier.applied.index;
  }

  status(): RaftStatus {
    return this.#board.current(this.#applier.applied.index);
  }

  logEnd(signal: AbortSignal): Promise<LogEnd> {
    return this.#logEnds.start((id) => this.#post({ kind: "log-end", id }), signal);
  }

  async latencies(signal: AbortSignal): Promise<RaftLatencies> {
    const logWrite = await this.#logWrites.start(
      (id) => this.#post({ kind: "log-writes", id }),
      signal,
    );
    const commit = this.#commitTimes.read();
    const snapshot = this.#snapshotTimes.read();
    return { commit, logWrite, snapshot };
  }

  async *watchStatus(signal: AbortSignal): AsyncIterable<RaftStatus> {
    for await (const _ of this.#board.changes(signal)) yield this.status();
  }

  async addMember(
    member: Omit<RaftMember, "id" | "learner">,
    signal: AbortSignal,
  ): Promise<{ readonly id: number; readonly members: readonly RaftMember[] }> {
    const added = await this.#call({ method: "add-member", member }, signal);
    if (!added) throw new SwarmError("internal", "the new member was given no id");
    return added;
  }

  async removeMember(id: number, signal: AbortSignal): Promise<void> {
    await this.#call({ method: "remove-member", id }, signal);
  }

  async transferLeadership(signal: AbortSignal, to = 0): Promise<void> {
    await this.#call({ method: "transfer", to }, signal);
  }

  updateTls(tls: TlsMaterial): void {
    this.#tell({ kind: "tls", tls });
  }

  setSnapshots(settings: Parameters<RaftNode["setSnapshots"]>[0]): void {
    this.#tell({ kind: "snapshots", ...settings });
  }

  setLock(kek: Uint8Array | null): void {
    this.#modules.lock.set(kek);
  }

  closed(): Promise<void> {
    return this.#closed;
  }

  async stop(): Promise<void> {
    if (!this.#stopping) {
      this.#stopping = true;
      this.#modules.port.post({ kind: "stop" });
    }
    await this.#closed;
  }

  #call(call: GroupCall, signal: AbortSignal): Promise<MemberAdded | null> {
    return this.#calls.start((id) => this.#post({ kind: "call", id, call }), signal);
  }

  /** Passes on a setting. Does nothing while the member stops, when applied entries may still change settings. */
  #tell(message: Parameters<HostPort["post"]>[0]): void {
    if (!this.#stopping) this.#post(message);
  }

  #post(message: Parameters<HostPort["post"]>[0]): void {
    if (this.#stopping) throw new SwarmError("aborted", "this manager is stopping");
    // Sent together with the other message, so that the driver wakes up only once.
    this.#applier.acknowledge();
    this.#modules.port.post(message);
  }

  /** Handles the driver's messages strictly in order. Some of them take several turns. */
  async #work(): Promise<void> {
    this.#working = true;
    try {
      for (let next = this.#inbox.shift(); next; next = this.#inbox.shift()) {
        const waiting = this.#take(next);
        if (waiting) await waiting;
      }
    } catch (error) {
      this.#fail("the state machine failed", error);
    }
    this.#working = false;
  }

  #take(message: FromDriver): Promise<void> | void {
    switch (message.kind) {
      case "apply":
        return this.#applier.apply(message);
      case "restore":
        return this.#applier.restore(message.key, message.content);
      case "take-snapshot":
        return this.#takeSnapshot();
      case "refused":
        for (const id of message.ids) this.#proposals.reject(id, fromPortError(message.error));
        return undefined;
      case "readable":
        for (const id of message.ids) this.#reads.resolve(id, message.index);
        return undefined;
      case "unreadable":
        for (const id of message.ids) this.#reads.reject(id, fromPortError(message.error));
        return undefined;
      case "status":
        return this.#board.set(message.status);
      case "log-end":
        return this.#logEnds.resolve(message.id, message.end);
      case "log-writes":
        return this.#logWrites.resolve(message.id, message.times);
      case "called":
        if (message.error) this.#calls.reject(message.id, fromPortError(message.error));
        else this.#calls.resolve(message.id, message.result);
        return undefined;
      case "failed":
        return this.#end(fromPortError(message.error));
      case "stopped":
        return this.#end(undefined);
    }
  }

  /** Captures the state now. Writing it continues while later entries are applied. */
  #takeSnapshot(): void {
    const began = this.#modules.clock.monotonic();
    this.#applier.takeSnapshot().then(
      () => this.#observe(this.#snapshotTimes, began),
      (error: unknown) => {
        if (!this.#stopping) this.#fail("taking a snapshot failed", error);
      },
    );
  }

  #observe(times: Histogram, began: number): void {
    times.observe((this.#modules.clock.monotonic() - began) / 1000);
  }

  /** The host has failed: the member must not continue without its state. */
  #fail(what: string, error: unknown): void {
    this.#modules.log.error({ err: error }, what);
    this.#modules.port.post({ kind: "halt" });
    this.#end(error);
  }

  /** Ends everything that waits. `error` is the member's failure, undefined when it was stopped. */
  #end(error: unknown): void {
    this.#stopping = true;
    this.#cancelPings();
    const reason =
      error === undefined
        ? new SwarmError("aborted", "this manager has stopped")
        : new SwarmError("internal", `the Raft member failed: ${messageOf(error)}`, {
            cause: error,
          });
    this.#proposals.abort(reason);
    this.#reads.abort(reason);
    this.#logEnds.abort(reason);
    this.#logWrites.abort(reason);
    this.#calls.abort(reason);
    this.#applier.abort(reason);
    this.#board.end(reason);
    if (error === undefined) this.#settle.resolve();
    else this.#settle.reject(error);
  }
}

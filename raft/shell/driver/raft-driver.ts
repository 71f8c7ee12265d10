import { every, type Cancel } from "../../../lib/clock.ts";
import { APPEND_THREAD, APPLY_THREAD, type Message, type Ready } from "../../core/message.ts";
import type { RaftCore } from "../../core/raft-core.ts";
import type { Entry, Id, SnapshotMeta } from "../../core/types.ts";
import type { AppendWorker } from "./append-worker.ts";
import { Outbox } from "./outbox.ts";
import { assembleParts, type DriverModules, type DriverOptions, type Parts } from "./parts.ts";
import { toPortError, type FromDriver, type ToDriver } from "./port.ts";

/**
 * Connects the core of one member to the outside: feeds it with ticks, messages, proposals and reads, and does the
 * work that its Readies contain. All inputs of one turn of the event loop are handled before one Ready is taken, so
 * that one write and one frame per peer carry them all.
 */
export class RaftDriver {
  readonly #options: DriverOptions;
  readonly #modules: DriverModules;
  readonly #core: RaftCore;
  readonly #append: AppendWorker;
  readonly #parts: Parts;
  readonly #outbox: Outbox;
  /** Called when the host (the side that runs the state machine) has loaded the snapshot of {@link #restore}. */
  #restored: (() => void) | undefined;
  #turnDue = false;
  #term = 0;
  #leaderTerm = 0;
  /** Whether this node may have become the only voter: after the start and after each change of the members. */
  #mayBeAlone = true;
  #cancelTicks: Cancel = () => {};
  readonly #ended = new AbortController();
  #endTold = false;

  constructor(options: DriverOptions, modules: DriverModules) {
    this.#options = options;
    this.#modules = modules;
    this.#parts = assembleParts(options, modules, {
      deliver: (messages) => this.#deliver(messages),
      install: (meta) => this.#install(meta),
      applyConfChange: (entry) => this.#applyConfChange(entry),
      step: (message) => this.#guard(() => this.#receive([message])),
      wake: () => this.#wake(),
      fail: (error) => this.#fail(error),
      later: (task) =>
        this.#guard(() => {
          task();
          this.#wake();
        }),
    });
    this.#core = this.#parts.core;
    this.#append = this.#parts.append;
    this.#outbox = new Outbox({
      clock: modules.clock,
      transport: modules.transport,
      sendSnapshot: (message) => this.#parts.snapshotting.send(message),
    });
  }

  /** Starts the member. Resolves when the host has loaded the stored snapshot and the member takes part. */
  async start(): Promise<void> {
    const { port, transport, clock, store } = this.#modules;
    const { group, status, snapshotting, leaderWatch, peerProgress } = this.#parts;
    port.onMessages((messages) =>
      this.#guard(() => {
        this.#parts.leaderWatch.hostSeen();
        for (const message of messages) this.#take(message);
        this.#wake();
      }),
    );
    await this.#restore();
    transport.start({
      onMessages: (from, messages) =>
        this.#guard(() => {
          group.contacted(from);
          this.#receive(messages);
        }),
      onUnreachable: (id) => this.#guard(() => this.#reachability(id, false)),
      onReachable: (id) => this.#guard(() => this.#reachability(id, true)),
      onHello: (peer, seen) =>
        this.#guard(() => {
          group.heard(peer);
          if (store.boot < seen.boot || peerProgress.isBehind(peer.id, seen)) this.#lost(peer.id);
        }),
      markOf: (id) => peerProgress.markOf(id),
      onReset: (id) => this.#guard(() => status.isWithdrawn || leaderWatch.onReset(id)),
      onRemoved: () => this.#guard(() => status.removed()),
      isRemoved: (id) => group.isRemoved(id),
      nodeIdOf: (id) => group.nodeIdOf(id),
      acknowledgedBy: (id) =>
        this.#core.status().progress.find((peer) => peer.id === id)?.view.match ?? 0,
      onSnapshot: (message, snapshot) => snapshotting.receive(message, snapshot),
    });
    group.updatePeers();
    this.#cancelTicks = every(clock, this.#options.tickMs, () => this.#guard(() => this.#tick()));
    status.publish();
    this.#wake();
  }

  #take(message: ToDriver): void {
    const { proposals, reads, append, apply, snapshotting, status } = this.#parts;
    const { port, transport, cipher } = this.#modules;
    switch (message.kind) {
      case "propose":
        return proposals.add(message.id, message.data, message.isUrgent);
      case "read":
        return reads.add(message.id);
      case "log-end":
        return port.post({ kind: "log-end", id: message.id, end: status.logEnd() });
      case "log-writes":
        return port.post({ kind: "log-writes", id: message.id, times: append.times });
      case "applied":
        return snapshotting.consider(message.through, apply.acknowledge(message.through));
      case "captured":
        return snapshotting.captured(message.key);
      case "saved":
        return this.#run(() => snapshotting.saved(message.key, message.content));
      case "not-saved":
        return this.#run(() => snapshotting.notSaved(message.reason));
      case "restored":
        return this.#restored?.();
      case "call":
        return this.#run(() => this.#call(message));
      case "tls":
        return transport.updateTls(message.tls);
      case "snapshots":
        return snapshotting.use(message);
      case "keys":
        return cipher?.use(message.keys);
      case "snapshot":
        return snapshotting.ask();
      case "ping":
        return undefined;
      case "stop":
        return this.#run(() => this.#stop());
      case "halt":
        return this.#run(() => this.#halt());
    }
  }

  /** Makes the host replace its state by the current snapshot, if there is one. */
  #restore(): Promise<void> {
    const snapshot = this.#parts.snapshotting.current;
    if (!snapshot) return Promise.resolve();
    const { meta, content } = snapshot;
    const key = { index: meta.index, term: meta.term };
    return new Promise((resolve) => {
      this.#restored = resolve;
      this.#modules.port.post({ kind: "restore", key, content });
    });
  }

  async #call({ id, call }: Extract<ToDriver, { kind: "call" }>): Promise<void> {
    const { port } = this.#modules;
    await this.#parts.changes.call(call).then(
      (result) => port.post({ kind: "called", id, result, error: null }),
      (error: unknown) =>
        port.post({ kind: "called", id, result: null, error: toPortError(error) }),
    );
  }

  #tick(): void {
    const { reads, changes, snapshotting, leaderWatch, space, peerProgress, group } = this.#parts;
    const now = this.#modules.clock.monotonic();
    if (this.#parts.status.isWithdrawn) this.#parts.status.publish();
    else this.#core.tick(now);
    reads.tick(this.#core, now);
    const status = this.#core.status();
    changes.tend(status);
    peerProgress.tick(status, group, now);
    if (!this.#parts.status.isWithdrawn) leaderWatch.check(status);
    this.#run(() => snapshotting.release(status));
    this.#run(() => snapshotting.look(now));
    this.#run(() => space.look(now));
    this.#wake();
  }

  #receive(messages: readonly Message[]): void {
    const { status, peerProgress } = this.#parts;
    for (const message of messages) {
      if (this.#showsLoss(message)) this.#lost(message.from);
      if (!status.isWithdrawn && this.#contradictsCommitted(message)) {
        this.#modules.log.error({}, "the leader lacks changes that this manager has committed");
        status.otherEntries(message.from);
        this.#core.stepDown();
      }
      // A withdrawn member (one whose log has lost entries, or contradicts the leader's) ignores all messages: its vote
      // could elect a leader that lacks committed entries.
      if (status.isWithdrawn) return;
      peerProgress.note(message);
      if (this.#acknowledgesTooMuch(message)) continue;
      const result = this.#core.step(message);
      if (result !== "ok")
        this.#modules.log.debug({ from: message.from, type: message.type, result }, "dropped");
    }
    this.#wake();
  }

  #lost(reporter: Id): void {
    const { status } = this.#parts;
    if (status.isWithdrawn) return;
    this.#modules.log.error(
      { witness: reporter },
      "this manager has lost changes that it had acknowledged",
    );
    status.lostEntries(reporter);
    this.#core.stepDown();
  }

  /** Whether a leader has another entry where this member has a committed one. */
  #contradictsCommitted({ type, term, index, logTerm, entries }: Message): boolean {
    const { store } = this.#modules;
    if (type !== "MsgApp" || term < this.#core.term) return false;
    const at = Math.min(store.hardState.commit, index + entries.length);
    const theirs = entries[at - index - 1]?.term ?? logTerm;
    return at >= index && (store.term(at) ?? theirs) !== theirs;
  }

  /**
   * Whether a follower acknowledges entries beyond this leader's log. A follower with another history does, because it
   * answers with its commit index. Such an answer is dropped, so that it cannot crash a healthy leader.
   */
  #acknowledgesTooMuch({ type, term, reject, index }: Message): boolean {
    const core = this.#core;
    if (type !== "MsgAppResp" || reject || term !== core.term) return false;
    return index > this.#modules.store.lastIndex && index > core.status().lastIndex;
  }

  /**
   * Whether a heartbeat shows that this member has lost entries. A heartbeat's commit index never exceeds what this
   * member has acknowledged to its sender.
   */
  #showsLoss({ type, term, commit }: Message): boolean {
    const core = this.#core;
    return type === "MsgHeartbeat" && term >= core.term && commit > core.status().lastIndex;
  }

  #reachability(id: Id, reachable: boolean): void {
    if (!reachable) this.#core.reportUnreachable(id);
    this.#parts.status.publish();
    this.#wake();
  }

  /** Schedules one turn for all inputs that arrive until then. */
  #wake(): void {
    if (this.#turnDue || this.#ended.signal.aborted) return;
    this.#turnDue = true;
    this.#modules.defer(() => {
      this.#turnDue = false;
      this.#guard(() => this.#turn());
    });
  }

  #turn(): void {
    const { proposals, reads, changes, group } = this.#parts;
    // A lone voter need not wait for an election timeout. The core campaigns only once every configuration change
    // is applied.
    if (this.#mayBeAlone && this.#leaderTerm === 0 && group.isAlone()) this.#core.campaign();
    this.#mayBeAlone = false;
    proposals.flush(this.#core);
    reads.flush(this.#core, this.#modules.clock.monotonic());
    while (this.#core.hasReady()) this.#handle(this.#core.ready());
    changes.turned();
  }

  #handle(ready: Ready): void {
    const { apply, reads, status, peerProgress } = this.#parts;
    const outgoing = ready.messages.filter(isForPeer).map((message) => peerProgress.stamp(message));
    const term = ready.hardState?.term ?? this.#term;
    const turned = ready.softState !== null || term !== this.#term;
    this.#term = term;
    if (turned) this.#followLeadership();
    for (const message of ready.messages) {
      if (message.to === APPEND_THREAD) this.#append.push(message, outgoing.length > 0);
      else if (message.to === APPLY_THREAD) apply.push(message);
    }
    // On a leader, proposers wait for committed entries; on a follower, the answer to the leader is sent first.
    if (this.#leaderTerm !== 0) this.#modules.port.flush();
    this.#outbox.send(outgoing);
    reads.settle(ready.reads, ready.failedReads);
    for (const fetch of ready.fetches)
      this.#run(async () => {
        const entries = await this.#modules.store.read(fetch.lo, fetch.hi, fetch.maxBytes);
        this.#core.entriesFetched(fetch, entries ?? []);
        this.#wake();
      });
    if (turned) status.publish();
  }

  #followLeadership(): void {
    const { role, term } = this.#core;
    const leaderTerm = role === "leader" ? term : 0;
    if (leaderTerm === this.#leaderTerm) return;
    if (this.#leaderTerm !== 0) {
      this.#parts.proposals.abort();
      this.#parts.changes.abort();
      this.#parts.snapshotting.abandonSending();
    }
    this.#leaderTerm = leaderTerm;
  }

  /** Delivers the responses of the two storage workers to this node's core or to their peers. */
  #deliver(messages: readonly Message[]): void {
    if (this.#ended.signal.aborted) return;
    const isOwn = ({ to }: Message): boolean => to === this.#options.self.id;
    for (const message of messages) if (isOwn(message)) this.#core.step(message);
    this.#outbox.send(messages.filter((message) => !isOwn(message)));
    const { status } = this.#parts;
    if (this.#leaderTerm !== status.leading) status.publish();
    this.#wake();
  }

  #applyConfChange(entry: Entry): void {
    const { group, changes, status, leaderWatch } = this.#parts;
    group.apply(entry);
    if (group.isRemoved(this.#core.lead)) leaderWatch.onRemoved(this.#core.lead);
    changes.applied(entry);
    this.#mayBeAlone = true;
    status.publish();
  }

  async #install(meta: SnapshotMeta): Promise<void> {
    const { snapshotting, group, status, apply } = this.#parts;
    const { membership } = snapshotting.installed(meta);
    // Earlier committed entries must reach the host and the membership before the snapshot does.
    await apply.handed();
    await this.#restore();
    group.replace(membership);
    status.publish();
    await snapshotting.tidy();
  }

  async #stop(): Promise<void> {
    if (this.#leaderTerm !== 0 && !this.#parts.group.isAlone())
      await this.#parts.changes.transfer(0).catch((error: unknown) => {
        this.#modules.log.info({ err: error }, "stopping without handing leadership over");
      });
    this.#end();
    await this.#parts.snapshotting.close();
    await this.#modules.transport.close();
    await this.#append.flush();
    await this.#modules.store.close();
    this.#tellEnd({ kind: "stopped" });
  }

  async #halt(): Promise<void> {
    this.#end();
    await this.#modules.transport.close();
    await this.#modules.store.close();
    this.#tellEnd({ kind: "stopped" });
  }

  #tellEnd(message: FromDriver): void {
    if (this.#endTold) return;
    this.#endTold = true;
    this.#modules.port.post(message);
  }

  #end(): void {
    this.#cancelTicks();
    this.#outbox.close();
    this.#ended.abort();
  }

  /** Runs asynchronous work. If it fails, the member fails. */
  #run(work: () => Promise<void>): void {
    work().catch((error: unknown) => this.#fail(error));
  }

  #guard(work: () => void): void {
    if (this.#ended.signal.aborted) return;
    try {
      work();
    } catch (error) {
      this.#fail(error);
    }
  }

  /** Ends the member after a disk failure or a broken invariant, because it must not guess. */
  #fail(error: unknown): void {
    if (this.#endTold) return;
    this.#end();
    const { log, transport } = this.#modules;
    log.error({ err: error }, "the Raft member failed");
    this.#tellEnd({ kind: "failed", error: toPortError(error) });
    transport.close().catch((cause: unknown) => {
      log.warn({ err: cause }, "closing the Raft port failed");
    });
  }
}

function isForPeer({ to }: Message): boolean {
  return to !== APPEND_THREAD && to !== APPLY_THREAD;
}

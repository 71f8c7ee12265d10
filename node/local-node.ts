import { parseIdentity } from "../ca/identity.ts";
import { joinCluster } from "../ca/join.ts";
import { certificateTrouble, dateReasonOf } from "../ca/key-store.ts";
import { abortable, linked, type Linked } from "../lib/abort.ts";
import { sleep } from "../lib/clock.ts";
import { deadline } from "../lib/deadline.ts";
import { failedPrecondition, messageOf, SwarmError, unavailable } from "../lib/errors.ts";
import { hostPortText } from "../lib/host-port.ts";
import type { BackupSummary } from "../contract/backup-summary.ts";
import {
  NetworkMapsService,
  LeavingService,
  ReachBrokerService,
  type AttachRequest,
  type AttachResponse,
  type Departure,
  type DiskReport,
  type NeededVolume,
  type NetworkReport,
  type NodeCondition,
  type OverlayNetwork,
  type WhatIfResponse,
} from "../proto/generated.ts";
import type {
  AddressState,
  AwaitedListener,
  HostAddress,
  HostInfo,
  InitRequest,
  JoinRequest,
  ManagerAnswer,
  Moved,
  MoveRequest,
  RecoveryPlan,
  RestoreRequest,
  LocalState,
  SwarmNode,
} from "../api/swarm-node.ts";
import { isDamaged } from "../raft/shell/log/storage-error.ts";
import { replacedStates } from "../raft/shell/offline/replaced-state.ts";
import { forgetManagers } from "../worker/index.ts";
import { AddressReconciler } from "./address-reconciler.ts";
import { missingDataTools } from "./data-tools.ts";
import { hostAddresses, hostFacts, localAddressTowards } from "./host-facts.ts";
import type { Member, MemberModules } from "./member.ts";
import { isLocked, Membership } from "./membership.ts";
import { lostAddresses } from "./own-addresses.ts";
import { mayStepDown, planRecovery } from "./recovery-plan.ts";
import type { SavedMembership } from "./state-dir.ts";
import {
  backUpLastState,
  keptFilesNotice,
  keptStateNotice,
  leaveBackups,
} from "./leave-backups.ts";
import { DOCKER_TEXTS } from "../model/docker-texts.ts";

/**
 * How long nodes have to find the only manager that is left before their tasks are replaced. They keep trying the
 * lost managers too, with growing delays.
 */
const ALONE_GRACE_MS = 60_000;

/** A leader that has lost its quorum steps down within this time. */
const STEP_DOWN_MS = 5_000;
const ASK_AGAIN_MS = 500;
/** Timeout and polling interval while a joining manager becomes a voter. */
const VOTER_WAIT_MS = 10_000;
const VOTER_LOOK_MS = 20;

/** How often a node tries to start while its certificate is not valid by the machine's clock. */
export const DATE_RETRY_MS = 5_000;

/** For this long after a start, requests wait for the membership to resume instead of failing. */
export const RESUME_WAIT_MS = 15_000;

/**
 * Whether the node's own certificate or Raft state is unusable. swarmd keeps running in that case: the node can be
 * told to leave its swarm, or to force a new cluster from what is left.
 */
const isStranded = (error: unknown): boolean =>
  certificateTrouble(error) !== undefined || isDamaged(error);

/** The local node: in no swarm, or a member of one. Its membership survives restarts. */
export class LocalNode implements SwarmNode {
  readonly #modules: MemberModules;
  readonly #membership: Membership;
  readonly #reconciler: AddressReconciler;
  readonly #awaitedListeners: () => readonly AwaitedListener[];
  /** Settles when the membership of an earlier run has been resumed. */
  #resuming: Promise<unknown> = Promise.resolve();
  /** Like {@link #resuming}, but also pending before {@link resume} is called, when the API already answers. */
  readonly #resumeEnded = Promise.withResolvers<unknown>();
  readonly #createdAtMs: number;
  readonly #onFailure: (error: unknown) => void;
  /** Aborts a join that is still contacting the managers and has stored nothing yet. */
  #asking: Linked | undefined;

  /**
   * @param saved the membership to resume; no new swarm may be created in its place
   * @param onFailure called when a running membership ends with an error
   */
  constructor(
    modules: Omit<MemberModules, "beginAnew"> & {
      readonly awaitedListeners?: () => readonly AwaitedListener[];
    },
    saved: SavedMembership | undefined,
    onFailure: (error: unknown) => void,
  ) {
    this.#modules = { ...modules, beginAnew: () => this.#beginAnew() };
    this.#membership = new Membership(this.#modules, saved !== undefined, onFailure);
    this.#awaitedListeners = modules.awaitedListeners ?? (() => []);
    this.#reconciler = new AddressReconciler(this.#membership, this.#modules);
    this.#reconciler.run().catch(onFailure);
    this.#onFailure = onFailure;
    this.#createdAtMs = modules.clock.monotonic();
    if (!saved) this.#resumeEnded.resolve(undefined);
  }

  get member(): Member | undefined {
    return this.#membership.member;
  }

  /** Resumes the membership of an earlier run, if there is one. */
  async resume(signal: AbortSignal): Promise<void> {
    const resumed = this.#resume(null, signal);
    this.#resuming = resumed.catch(() => {}); // later changes only wait for its end
    this.#resumeEnded.resolve(this.#resuming);
    try {
      await resumed;
    } catch (error) {
      // A locked or stranded node keeps running, since it can be repaired through the API. Any other error ends the
      // start.
      if (isStranded(error)) {
        this.#modules.log.error(
          { err: error },
          "the node cannot resume its membership in the swarm",
        );
      } else if (!isLocked(error)) throw error;
    }
  }

  /** Waits until {@link resume} is done, but only in the first {@link RESUME_WAIT_MS} of this process. */
  async resumed(signal: AbortSignal): Promise<void> {
    const { clock } = this.#modules;
    const leftMs = this.#createdAtMs + RESUME_WAIT_MS - clock.monotonic();
    if (this.#membership.state !== "pending" || leftMs <= 0) return;
    using limit = deadline(clock, leftMs, signal);
    await abortable(this.#resumeEnded.promise, limit.signal).catch(() => signal.throwIfAborted());
  }

  async #resume(unlockKey: Uint8Array | null, signal: AbortSignal): Promise<void> {
    const { state, log } = this.#modules;
    const saved = await state.load();
    if (state.isLeaving) {
      log.info(
        { nodeId: saved?.nodeId },
        "the node was leaving its swarm when it stopped: leaving continues",
      );
      await this.#membership.begin(signal, (life) => this.#membership.forget(saved, life));
      return;
    }
    if (!saved) return;
    const start = (asker: AbortSignal): Promise<void> =>
      this.#membership.begin(asker, async (life) => {
        const earlier = await this.#membership.earlierMembership(saved, unlockKey);
        await this.#reconciler.resume(earlier, life);
      });
    try {
      await start(signal);
    } catch (error) {
      if (dateReasonOf(error)) void this.#startOnceValid(start);
      throw error;
    }
  }

  /** Repeats `start` while it fails because of the date, since the clock may be corrected. Ends if the node leaves. */
  async #startOnceValid(start: (asker: AbortSignal) => Promise<void>): Promise<void> {
    const membership = this.#membership;
    const { clock, log, state } = this.#modules;
    for (;;)
      try {
        await sleep(clock, DATE_RETRY_MS, membership.life);
        if (membership.state !== "error" || membership.member) return;
        if (membership.isChanging) continue;
        // A leave has failed midway, and may have deleted a part of the membership.
        if (state.isLeaving) return;
        const started = start(membership.life);
        this.#resuming = started.catch(() => {}); // later changes only wait for its end
        await started;
        return log.info({}, "the node's certificate is valid now, and the node has started");
      } catch (error) {
        if (dateReasonOf(error)) continue;
        if (membership.life.aborted || isLocked(error)) return;
        if (!isStranded(error)) return this.#onFailure(error);
        return log.error({ err: error }, "the node cannot resume its membership in the swarm");
      }
  }

  get #saved(): SavedMembership | undefined {
    return (this.member ?? this.#membership.awaited)?.saved;
  }

  localState(): LocalState {
    const member = this.member;
    const saved = this.#saved;
    const raft = member?.manager?.raft.status();
    const isLeaderless = raft?.leaderId === 0;
    return {
      state: this.#membership.state,
      nodeId: saved?.nodeId ?? "",
      nodeAddr: saved?.advertise.host ?? "",
      controlAvailable: member?.manager !== undefined,
      error:
        this.#membership.error || member?.trouble || (isLeaderless ? DOCKER_TEXTS.noLeader : ""),
      isLeaderless,
      isReplaying: raft?.isReplaying ?? false,
      disconnectedMs: member?.worker?.disconnectedMs ?? 0,
      lacksEncryption: member?.lacksEncryption ?? "",
      remoteManagers: member?.managers ?? [],
      clusterId: saved?.clusterId ?? "",
    };
  }

  hostFacts(): HostInfo {
    const { options, state, version } = this.#modules;
    const { hostname, labels, runtime } = options;
    const runtimes = runtime === "docker" ? ["docker", "process"] : ["process"];
    return hostFacts({ hostname, labels, version, runtimes, stateDir: state.path });
  }

  hostAddresses(): readonly HostAddress[] {
    return hostAddresses();
  }

  addressState(): AddressState {
    const saved = this.#saved;
    return {
      lost: saved ? lostAddresses(saved, hostAddresses()) : [],
      awaited: this.#awaitedListeners(),
      move: saved?.move && { ...saved.move, to: hostPortText(saved.advertise) },
    };
  }

  disk(): Promise<DiskReport> {
    return this.#modules.disk.report();
  }

  async askManagers(signal: AbortSignal): Promise<readonly ManagerAnswer[]> {
    return (await this.member?.askManagers(signal)) ?? [];
  }

  async planRecovery(signal: AbortSignal): Promise<RecoveryPlan> {
    const { clock } = this.#modules;
    const endMs = clock.monotonic() + STEP_DOWN_MS;
    for (;;) {
      const isManager = this.member?.manager !== undefined;
      const managers = isManager ? await this.askManagers(signal) : [];
      const plan = planRecovery(managers, this.member?.saved.nodeId ?? "");
      if (!mayStepDown(plan) || clock.monotonic() > endMs) return plan;
      await sleep(clock, ASK_AGAIN_MS, signal);
    }
  }

  async recover(best: string, signal: AbortSignal): Promise<void> {
    const plan = await this.planRecovery(signal);
    if (plan.refusal !== "") throw failedPrecondition(plan.refusal);
    if (plan.best !== best) {
      const text = `manager ${plan.best} now has a newer state than ${best}: check the plan again`;
      throw failedPrecondition(text);
    }
    const member = this.#membership.requireMember();
    if (best === member.saved.nodeId) await this.#forceNewCluster(signal);
    else {
      const chosen = plan.managers.find(({ nodeId }) => nodeId === best);
      await member.askToBeginAnew(chosen?.addr ?? "", signal);
    }
  }

  /** Called when another manager has found that this one has the most complete log. */
  #beginAnew(): void {
    this.#forceNewCluster(this.#membership.life).catch((error: unknown) => {
      this.#modules.log.error({ err: error }, "the new cluster could not be started");
    });
  }

  missingDataTools(): Promise<readonly string[]> {
    return missingDataTools(process.env["PATH"] ?? "");
  }

  replacedStates(): readonly string[] {
    return replacedStates(this.#modules.state.join("raft"));
  }

  init(request: InitRequest, asker: AbortSignal): Promise<string> {
    if (request.forceNewCluster) return this.#forceNewCluster(asker, request);
    return this.#membership.beginFirst(asker, async (signal) => {
      const { createCluster } = await import("./new-cluster.ts");
      const { saved, material, bootstrap } = await createCluster(request, this.#modules);
      await this.#modules.state.wipe();
      const start = await this.#membership.newMembership(saved, material, null);
      await this.#membership.enterOrClean({ ...start, bootstrap }, signal);
      await this.#firstReady(saved.nodeId, signal);
      return saved.nodeId;
    });
  }

  join(request: JoinRequest, asker: AbortSignal): Promise<void> {
    return this.#membership.beginFirst(asker, async (signal) => {
      const { joinToken: token, remoteAddrs: remotes, availability } = request;
      using asking = linked(signal);
      this.#asking = asking;
      const wanted = { token, remotes, availability };
      const joined = await joinCluster(wanted, this.#modules, asking.signal).finally(() => {
        this.#asking = undefined;
      });
      const { nodeId, clusterId } = parseIdentity(joined.material.certificate);
      const advertise = request.advertise ?? {
        host: await localAddressTowards(joined.remote),
        port: 0,
      };
      const saved: SavedMembership = {
        version: 1,
        nodeId,
        clusterId,
        listen: request.listen,
        advertise,
        dataPathAddr: request.dataPathAddr,
        interfaces: request.interfaces,
        isDetected: !request.advertise,
        raftPort: 0,
        managers: [joined.remote, ...remotes.filter((addr) => addr !== joined.remote)],
      };
      await this.#modules.state.wipe();
      await this.#membership.enterOrClean(
        await this.#membership.newMembership(saved, joined.material, null),
        signal,
      );
      await this.member?.registered();
      await this.#untilVoter(nodeId, signal);
    });
  }

  /** Waits until a new manager has caught up and counts in the quorum, because the user may stop another manager next. */
  async #untilVoter(nodeId: string, signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#modules;
    const endMs = clock.monotonic() + VOTER_WAIT_MS;
    const isLearner = (): boolean => {
      const members = this.member?.manager?.raft.status().members;
      return members?.every((one) => one.nodeId !== nodeId || one.learner) ?? false;
    };
    while (isLearner()) {
      if (clock.monotonic() >= endMs)
        return log.warn("this manager has joined, but has not caught up and does not vote yet");
      await sleep(clock, VOTER_LOOK_MS, signal);
    }
  }

  async leave(force: boolean, asker: AbortSignal): Promise<readonly string[]> {
    if (this.#asking) {
      this.#asking.abort(new SwarmError("aborted", 'the join was ended by "swarm leave"'));
      await abortable(this.#membership.settled(), asker);
    }
    await abortable(Promise.all([this.#resuming, this.#membership.evicting]), asker);
    const member = this.member;
    return this.#membership.begin(asker, async (signal) => {
      const { state, log, options, clock } = this.#modules;
      const own = { stateDir: state.path, chosenDir: options.backups?.dir };
      // A forced leave waits neither for the leader nor for a backup disk.
      const warnings =
        member && !force ? await leaveBackups(member, own, this.#modules, signal) : [];
      if (member) await backUpLastState(member, this.#modules, signal);
      try {
        await state.markLeaving();
      } catch (error) {
        // A full disk must not keep the node from leaving.
        log.warn({ reason: messageOf(error) }, "could not record that the node is leaving");
      }
      await member?.leave({ force }, signal);
      this.#membership.dropMember();
      // A membership that was never resumed, for example a locked one, may have left tasks as well.
      const kept = await this.#membership.forget(member ? undefined : await state.load(), signal);
      return [...warnings, ...keptStateNotice(kept, clock.now()), ...keptFilesNotice(state.path)];
    });
  }

  unlock(key: Uint8Array, signal: AbortSignal): Promise<void> {
    if (this.#membership.state !== "locked") throw new SwarmError("exists", DOCKER_TEXTS.notLocked);
    this.#membership.unlockKey = key;
    return this.#resume(key, signal);
  }

  backup(signal: AbortSignal): Promise<AsyncIterable<Uint8Array>> {
    const { manager } = this.#membership.requireMember();
    if (manager) return manager.backup(signal);
    throw failedPrecondition("this node is not a manager: run the command on one");
  }

  restore(
    { listen, advertise, dataPathAddr, interfaces, nodeGraceMs, offsite }: RestoreRequest,
    backup: AsyncIterable<Uint8Array>,
    asker: AbortSignal,
  ): Promise<BackupSummary> {
    return this.#membership.begin(asker, async (signal) => {
      const { state } = this.#modules;
      const { readBackup, writeRestored } = await import("./restore.ts");
      // The whole backup is verified before anything on the disk changes, so a bad one leaves the node as it was.
      const found = await readBackup(backup, this.#modules);
      await state.wipe();
      // Invariant: the node is in no swarm until node.json exists, and that is written last, when the manager has
      // started. After a crash before then, the next init, join or restore wipes what is left.
      const restored = await writeRestored(found, state.join("raft"), this.#modules, offsite).catch(
        async (error: unknown) => {
          await state.wipe();
          throw error;
        },
      );
      const { material, unlockKey, summary } = restored;
      const { nodeId, clusterId } = summary;
      const at = { listen, advertise, dataPathAddr, interfaces, raftPort: 0, managers: [] };
      const saved: SavedMembership = { version: 1, nodeId, clusterId, ...at };
      const start = await this.#membership.newMembership(saved, material, unlockKey);
      await this.#membership.enterOrClean({ ...start, nodeGraceMs }, signal);
      await this.#firstReady(nodeId, signal);
      return summary;
    });
  }

  rejoin(addrs: readonly string[], signal: AbortSignal): Promise<void> {
    return this.#reconciler.rejoin(addrs, signal);
  }

  move(request: MoveRequest, signal: AbortSignal): Promise<Moved> {
    return this.#reconciler.move(request, signal);
  }

  async examineNetworks(isRepair: boolean, signal: AbortSignal): Promise<NetworkReport> {
    const { worker } = this.#membership.requireMember();
    if (!worker) throw unavailable("the node is starting: try again");
    return worker.examineNetworks(isRepair, signal);
  }

  conditions(): readonly NodeCondition[] | undefined {
    return this.member?.worker?.conditions.list;
  }

  overlays(): readonly OverlayNetwork[] {
    return this.member?.worker?.overlays ?? [];
  }

  attach(request: AttachRequest, signal: AbortSignal): Promise<AttachResponse> {
    const member = this.#membership.requireMember();
    return member.askLeader(NetworkMapsService, (api, call) => api.attach(request, call), signal);
  }

  async detach(taskId: string, signal: AbortSignal): Promise<void> {
    const member = this.#membership.requireMember();
    await member.askLeader(NetworkMapsService, (api, call) => api.detach({ taskId }, call), signal);
  }

  neededImages(signal: AbortSignal): Promise<readonly string[]> {
    return this.#membership.requireMember().neededImages(signal);
  }

  async neededVolumes(name: string, signal: AbortSignal): Promise<readonly NeededVolume[]> {
    const { volumes } = await this.#membership
      .requireMember()
      .askLeader(ReachBrokerService, (api, call) => api.neededVolumes({ name }, call), signal);
    return volumes;
  }

  forecastLeave(signal: AbortSignal): Promise<WhatIfResponse> {
    const member = this.#membership.requireMember();
    return member.askLeader(LeavingService, (api, call) => api.forecastLeave({}, call), signal);
  }

  /** Tells the leader that swarmd is about to stop, unless the node is joining or leaving. See `Worker.depart`. */
  async depart(departure: Departure): Promise<void> {
    if (!this.#membership.isChanging)
      await this.member?.worker?.depart(departure, this.#membership.life);
  }

  /** Stops the node without leaving the swarm. */
  stop(): Promise<void> {
    return this.#membership.stop();
  }

  /**
   * Makes this manager the only one of its cluster, without asking the others, after a quorum was lost for good.
   * Services and tasks stay; nodes that are gone show as Down. The request may name new addresses, because the
   * state may have come from another machine.
   */
  async #forceNewCluster(asker: AbortSignal, request?: InitRequest): Promise<string> {
    await abortable(this.#resuming, asker);
    if (this.#membership.state === "locked")
      throw failedPrecondition(DOCKER_TEXTS.locked, {
        details: { reason: "locked" },
      });
    return this.#membership.begin(asker, async (signal) => {
      const { state, log } = this.#modules;
      const before = await state.load();
      if (!before || before.raftPort === 0)
        throw failedPrecondition(
          "only a manager can force a new cluster, and this node is a worker: run the command where a manager was",
        );
      const listen = request?.listen ?? before.listen;
      const saved: SavedMembership = {
        ...before,
        listen,
        advertise: request?.advertise ?? before.advertise,
        dataPathAddr: request?.dataPathAddr || before.dataPathAddr,
        interfaces: {
          advertise: (request?.advertise ? request : before).interfaces?.advertise,
          dataPath: (request?.dataPathAddr ? request : before).interfaces?.dataPath,
        },
        ...(request?.advertise && { isDetected: false }),
        managers: [],
      };
      // Forcing a new cluster cancels an earlier, interrupted leave: the next start must not continue it.
      await state.unmarkLeaving();
      // Even a manager whose state is too damaged to start may have been unlocked.
      const unlockKey = this.member?.manager ? this.member.unlockKey : this.#membership.unlockKey;
      this.#membership.unlockKey = unlockKey;
      await this.member?.stop();
      this.#membership.dropMember();
      forgetManagers(state.join("worker"));
      const { forceNewCluster } = await import("./raft-state.ts");
      const forced = await forceNewCluster(state.join("raft"), unlockKey, this.#modules.clock);
      log.warn(forced, "forced a new cluster");
      const start = await this.#membership.earlierMembership(saved, unlockKey);
      // The Raft port is derived from the control port.
      const raftPort = listen.port === before.listen.port ? before.raftPort : 0;
      const moved = { ...start, saved: { ...start.saved, raftPort } };
      await this.#membership.enter({ ...moved, nodeGraceMs: ALONE_GRACE_MS }, signal);
      await this.#firstReady(saved.nodeId, signal);
      return saved.nodeId;
    });
  }

  async #firstReady(nodeId: string, signal: AbortSignal): Promise<void> {
    const { waitForFirstNode } = await import("./new-cluster.ts");
    await waitForFirstNode(nodeId, () => this.member?.manager, this.#modules, signal);
  }
}

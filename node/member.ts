import { isDeepStrictEqual } from "node:util";
import { certifySelf } from "../ca/certify-self.ts";
import { invalidityOf, parseIdentity, selfCaller, tlsInfoOf } from "../ca/identity.ts";
import type { KeyStore } from "../ca/key-store.ts";
import { CertificateRenewal } from "../ca/renew.ts";
import { abortable } from "../lib/abort.ts";
import { AutoResetEvent } from "../lib/auto-reset-event.ts";
import { sleep } from "../lib/clock.ts";
import { isRetryable, messageOf, unavailable } from "../lib/errors.ts";
import { Scope } from "../lib/scope.ts";
import type { BootstrapObject } from "../manager/control/bootstrap.ts";
import type { Manager } from "../manager/manager.ts";
import type { Call } from "../proto/call.ts";
import {
  IssuanceState,
  ManagersService,
  NodeRole,
  type MetricsConfig,
  type SessionMessage,
} from "../proto/generated.ts";
import type { RpcService } from "../proto/method.ts";
import { nodeConnector } from "../proto/node-stream/client.ts";
import { NodeTls, type TlsMaterial } from "../proto/node-tls.ts";
import { RpcConnection } from "../proto/rpc-client.ts";
import { STORABLE } from "../proto/storable.ts";
import { setStateAside } from "../raft/shell/offline/replaced-state.ts";
import type { Worker } from "../worker/index.ts";
import { TransferPort } from "../worker/data/direct/transfer-port.ts";
import { askLeader, type ManagerConnection } from "./ask-leader.ts";
import { askManagers, probeManagers } from "./ask-managers.ts";
import { compareState } from "./compare-state.ts";
import type { Disk } from "./disk.ts";
import { reportFaults } from "./fault-conditions.ts";
import { reportHangs } from "./hang-conditions.ts";
import { HANG_NOTES } from "../contract/default-paths.ts";
import { hostAddresses } from "./host-facts.ts";
import { dataPathOf, lostAddresses, transferAddressOf } from "./own-addresses.ts";
import type { ManagerRole, ManagerRoleModules, ManagerRoleStart } from "./manager-role.ts";
import { WorkerHalf, type WorkerHalfModules } from "./worker-half.ts";
import type { SavedMembership } from "./state-dir.ts";
import { MANAGER_ANSWER_MS, type ManagerAnswer, type RemoteManager } from "../api/swarm-node.ts";
import type { Observation } from "../worker/conditions/damper.ts";

/** Delay before a failed change of role is retried, milliseconds. */
const ROLE_RETRY_MS = 1_000;

export interface MemberModules extends WorkerHalfModules {
  readonly disk: Disk;
  /** Starts a new cluster from the local manager's state. Returns immediately. */
  readonly beginAnew: () => void;
  readonly accessPort?: ManagerRoleModules["accessPort"];
  readonly proveBackup?: ManagerRoleModules["proveBackup"];
  readonly watchdog?: ManagerRoleModules["watchdog"];
  /** Called when the node has heard from the leader, or has become a manager. */
  readonly onNews?: () => void;
  readonly stateBackup?: ManagerRoleModules["stateBackup"];
  /** Makes a default backup of the state, if those are on. */
  readonly backUpState?: (signal: AbortSignal) => Promise<void>;
  /** Called when the key that locks this manager's files has changed. */
  readonly onNewUnlockKey?: () => void;
}

export interface MemberStart extends Pick<ManagerRoleStart, "saved" | "unlockKey" | "nodeGraceMs"> {
  readonly material: TlsMaterial;
  readonly keys: KeyStore;
  /** The objects that a new cluster starts with; only for its first manager. */
  readonly bootstrap?: readonly BootstrapObject[];
  /** Where other managers are now, by node id. @default where Raft knows them */
  readonly peerHosts?: Readonly<Record<string, string>> | undefined;
  /** The node was already in the swarm when its process started. */
  readonly isResumed?: boolean;
}

/**
 * This node as a member of a swarm: its certificate, its worker, and its manager while it has that role. The role
 * can change while the node runs: the certificate holds the current role, the node object of the cluster the
 * desired one.
 */
export class Member {
  readonly tls: NodeTls;
  readonly #modules: MemberModules;
  readonly #workerHalf: WorkerHalf;
  readonly #keys: KeyStore;
  readonly #renewal: CertificateRenewal;
  readonly #scope: Scope;
  readonly #wakeup = new AutoResetEvent();
  readonly #registered: Promise<void>;
  /** Called for every session message. */
  readonly #listeners = new Set<(message: SessionMessage) => void>();
  #saved: SavedMembership;
  #session: SessionMessage | undefined;
  /** Whether a manager's Raft state may be left on disk, which a worker must not keep. */
  #mayHaveStates = true;
  /** Set once the membership is ending, so that no change of role starts. */
  #ending = false;
  #role: ManagerRole | undefined;

  /** Starts the worker, and the manager if the node has that role. Leaves nothing running when it throws. */
  static async open(
    start: MemberStart,
    modules: MemberModules,
    signal: AbortSignal,
  ): Promise<Member> {
    const workerHalf = await WorkerHalf.open(start.saved, modules, signal);
    const member = new Member(start, workerHalf, modules);
    try {
      const identity = parseIdentity(start.material.certificate);
      // A manager that has not joined Raft yet needs a valid certificate to do so. Until it has one it runs as a
      // worker.
      const isAbleTo =
        start.saved.raftPort !== 0 || invalidityOf(identity, modules.clock.now()) === null;
      if (identity.role === "manager" && isAbleTo) await member.#beginManager(start, signal);
      await member.#openWorker();
    } catch (error) {
      // This also stops the renewal, which could overwrite the certificate of another membership.
      await member.stop();
      throw error;
    }
    return member;
  }

  private constructor(start: MemberStart, workerHalf: WorkerHalf, modules: MemberModules) {
    this.#saved = start.saved;
    this.#workerHalf = workerHalf;
    this.#modules = modules;
    this.tls = new NodeTls(start.material);
    this.#scope = new Scope(new AbortController().signal);
    this.#registered = this.#nextSession();
    this.#keys = start.keys;
    this.#renewal = new CertificateRenewal({
      ...modules,
      tls: this.tls,
      managers: () => this.managerAddrs,
      keys: this.#keys,
      certifySelf: () => this.#certifySelf(),
    });
    this.#scope.run((inner) => this.#renewal.run(inner));
    this.#scope.run((inner) => this.#followRole(inner));
    const ask = (signal: AbortSignal): Promise<readonly ManagerAnswer[]> =>
      this.askManagers(signal, true);
    this.#scope.run((inner) =>
      compareState(
        { ...modules, nodeId: () => start.saved.nodeId, manager: () => this.manager, ask },
        inner,
      ),
    );
    this.#scope.signal.addEventListener("abort", () => this.#wakeup.set(), { once: true });
    this.tls.onUpdate(() => this.#wakeup.set());
  }

  get saved(): SavedMembership {
    return this.#saved;
  }

  /** The node's manager; undefined on workers and while the manager starts. */
  get manager(): Manager | undefined {
    return this.#role?.manager;
  }

  /** The key that currently locks the state on disk. It may differ from the cluster's while there is no leader. */
  get unlockKey(): Uint8Array | null {
    return this.#keys.unlockKey;
  }

  /** Undefined while the node starts. */
  get worker(): Worker | undefined {
    return this.#workerHalf.worker;
  }

  /** The known managers, in order of preference. */
  get managers(): readonly RemoteManager[] {
    const { manager } = this;
    const members = manager?.raft.status().members ?? [];
    if (manager && members.length > 0)
      return members.map(({ nodeId, controlAddr }) => ({
        nodeId,
        // The group learns of a new address of this node only once it has a leader.
        addr: nodeId === this.#saved.nodeId ? manager.controlAddr : controlAddr,
      }));
    if (this.#session) return this.#session.managers;
    const known = this.worker?.managers ?? this.#saved.managers;
    return known.map((addr) => ({ nodeId: "", addr }));
  }

  /** Why the managers no longer know this node; empty while it is a member. */
  get trouble(): string {
    return this.#renewal.trouble || (this.worker?.refusal ?? "");
  }

  /** Why the node cannot encrypt, although its swarm requires that; otherwise empty. */
  get lacksEncryption(): string {
    return this.#session?.lacksEncryption ?? "";
  }

  /** The swarm's setting for metrics, as the leader has last sent it. */
  get metrics(): MetricsConfig | null {
    return this.#session?.metrics ?? null;
  }

  /** Resolves when the node has registered with the leader for the first time. */
  registered(): Promise<void> {
    return this.#registered;
  }

  /** Reports the addresses that the machine has lost as conditions of the node. */
  observeAddresses(): void {
    const lost = lostAddresses(this.#saved, hostAddresses()).map(
      ({ address, device }) =>
        ({ reason: "address-lost", subject: address, detail: `it was on ${device}` }) as const,
    );
    this.worker?.conditions.observe("addresses", lost);
  }

  /** See `SwarmNode.rejoin`. */
  async rejoin(addrs: readonly string[], signal: AbortSignal): Promise<void> {
    const registered = this.#nextSession();
    this.worker?.findManagers(addrs);
    await abortable(registered, signal);
    // The registration alone proves nothing about `addrs`, because the agent falls back to the managers that it knew
    // before. So probe them.
    const answers = await probeManagers(addrs, this.#modules, signal);
    if (answers.some(({ failure }) => failure === "")) return;
    const failures = answers.map(({ addr, failure }) => `${addr} (${failure})`).join(", ");
    throw unavailable(
      `no manager answers at ${failures}, so this node stays with its present manager: check the address`,
    );
  }

  /** Settles when the membership has ended; rejects with the error that ended it. */
  ended(): Promise<void> {
    return this.#scope.join();
  }

  /** See `SwarmNode.neededImages`. */
  async neededImages(signal: AbortSignal): Promise<readonly string[]> {
    return (await this.#workerHalf.images?.needed(signal)) ?? [];
  }

  /** Calls `service` on the leader. See {@link askLeader}. */
  askLeader<Api, T>(
    service: RpcService<Api>,
    ask: (api: Api, call: Call) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> {
    const modules = {
      clock: this.#modules.clock,
      managers: () => this.#knownAddrs,
      connect: (addr: string) => this.#connect(addr),
    };
    const call = { caller: this.#workerHalf.caller, signal };
    return askLeader((leader) => ask(leader.api(service), call), modules, signal);
  }

  /** See `SwarmNode.askManagers`. */
  askManagers(signal: AbortSignal, onlyState = false): Promise<readonly ManagerAnswer[]> {
    const { manager } = this;
    const {
      clock,
      options: { timeoutFactor },
    } = this.#modules;
    const connect = (addr: string): ManagerConnection => this.#connect(addr);
    const modules = { clock, timeoutFactor, onlyState, connect };
    if (!manager) return probeManagers(this.#knownAddrs, modules, signal);
    return askManagers(
      manager.raft.status().members,
      selfCaller(this.tls.material),
      modules,
      signal,
    );
  }

  /** Asks the manager at `addr` to start a new cluster from its state. Resolves before that is done. */
  async askToBeginAnew(addr: string, signal: AbortSignal): Promise<void> {
    const connection = this.#connect(addr);
    try {
      const call = { caller: selfCaller(this.tls.material), signal };
      await connection.api(ManagersService).beginAnew({}, call);
    } finally {
      connection.close();
    }
  }

  /** Stops the node, handing leadership over first. Its tasks keep running and are found again after a restart. */
  async stop(): Promise<void> {
    await this.#end(() => Promise.resolve());
  }

  /** Ends a membership after the node was removed from the swarm, and stops all tasks. */
  async evict(signal: AbortSignal): Promise<void> {
    await this.#end(() => this.worker?.clear(signal) ?? Promise.resolve());
  }

  /**
   * Leaves the swarm: leaves the Raft group on a manager, and removes all tasks. The caller wipes the state. With
   * `force`, tasks without data get no time to stop. Backups of the state are deleted only if other managers go on with it.
   */
  async leave({ force }: { readonly force: boolean }, signal: AbortSignal): Promise<void> {
    // A clone (a machine with a copy of another node's state directory) must not leave the Raft group: that would
    // remove the original.
    const goesOn = !this.worker?.isClone && (await this.#role?.leaveGroup(signal));
    const removeBackups = (): Promise<void> =>
      this.#modules.state.removeStateBackups(this.#saved.clusterId);
    // Delete the backups right away: a leave that is resumed after a crash cannot tell whether the swarm goes on, and
    // keeps any that it finds.
    if (goesOn) await removeBackups();
    await this.worker?.announceLeave(force, signal);
    const graceNs = force ? 0 : undefined;
    await this.#end(() => this.worker?.clear(signal, graceNs) ?? Promise.resolve());
    // The backup schedule may have made another backup meanwhile.
    if (goesOn) await removeBackups();
  }

  /**
   * All addresses at which a manager may be, `host:port` each. Those of the worker come first: they include the ones
   * named by a user, while the managers of the last session may all be gone.
   */
  get managerAddrs(): readonly string[] {
    return [...new Set([...(this.worker?.managers ?? []), ...this.#knownAddrs])];
  }

  get #knownAddrs(): readonly string[] {
    return this.managers.map(({ addr }) => addr);
  }

  /** A certificate signed with the CA's key from the manager's own state; null on a worker. */
  async #certifySelf(): Promise<TlsMaterial | null> {
    const { node, cluster } = this.manager?.store.view ?? {};
    const [own] = cluster?.all() ?? [];
    const self = node?.get(this.#saved.nodeId);
    return own && self ? certifySelf(own, self, this.#modules) : null;
  }

  #connect(addr: string, dial?: (addr: string) => ManagerConnection): ManagerConnection {
    const { manager } = this;
    if (manager?.controlAddr === addr) return manager.connect();
    const { clock, options } = this.#modules;
    const pingTimeoutMs = MANAGER_ANSWER_MS * options.timeoutFactor;
    return (
      dial?.(addr) ??
      new RpcConnection({
        addr,
        credentials: this.tls.client,
        pingTimeoutMs,
        now: () => clock.now(),
      })
    );
  }

  /** Resolves when the node has registered again, in a session other than the current one. */
  #nextSession(): Promise<void> {
    const before = this.#session?.sessionId;
    return new Promise((resolve) => {
      const listener = ({ sessionId }: SessionMessage): void => {
        if (sessionId === before) return;
        this.#listeners.delete(listener);
        resolve();
      };
      this.#listeners.add(listener);
    });
  }

  async #end(beforeClosing: () => Promise<void>): Promise<void> {
    this.#ending = true;
    await this.#role?.close();
    // The caller of ended() has already received the error.
    await this.#scope.close().catch(() => {});
    // A promotion may have been in progress and have started a manager.
    await this.#role?.close();
    await beforeClosing();
    await this.#workerHalf.close();
  }

  #observe(message: SessionMessage): void {
    // Other managers do not know a certificate that a manager issued itself, and could not reject it after removing
    // the node. So it is replaced.
    const onRecord = message.node?.certificate?.certificate ?? "";
    const isKnown = onRecord === "" || onRecord === this.tls.material.certificate;
    const isNew = message.sessionId !== this.#session?.sessionId;
    if (isNew && !isKnown) this.#renewal.renewNow(null);
    this.#session = message;
    if (message.rootCa !== "") this.#renewal.trust(message.rootCa);
    for (const listener of this.#listeners) listener(message);
    this.#modules.onNews?.();
    this.#wakeup.set();
  }

  async #openWorker(): Promise<void> {
    const address = dataPathOf(this.#saved);
    // Add the local manager's address: Raft may not know its members yet, and the saved managers may have moved.
    const own = this.manager ? [this.manager.controlAddr] : [];
    const managers = [...new Set([...this.#knownAddrs, ...own])];
    const dial = nodeConnector(
      this.tls.client,
      this.#modules.clock,
      this.#modules.options.timeoutFactor,
    );
    const worker = await this.#workerHalf.openWorker(
      { address, managers },
      {
        connect: (addr) => this.#connect(addr, dial),
        transfers: new TransferPort(transferAddressOf(this.#saved), {
          clock: this.#modules.clock,
          tls: this.tls,
        }),
        lostAddresses: () => lostAddresses(this.#saved, hostAddresses()),
        tlsInfo: () => tlsInfoOf(this.tls.material),
        storable: () =>
          parseIdentity(this.tls.material.certificate).role === "manager" ? STORABLE : "",
        onTlsUpdate: (listener) => this.tls.onUpdate(listener),
        onSession: (message) => this.#observe(message),
      },
    );
    this.#scope.run((signal) => worker.run(signal));
    const { faults } = this.#modules;
    const isManager = (): boolean => this.manager !== undefined;
    const observe = (found: readonly Observation[]): void =>
      worker.conditions.observe("faults", found);
    if (faults) this.#scope.run((signal) => reportFaults({ faults, isManager, observe }, signal));
    const { clock, watchdog } = this.#modules;
    const observeHangs = (found: readonly Observation[]): void =>
      worker.conditions.observe("hangs", found);
    if (watchdog) this.#scope.run((signal) => reportHangs(HANG_NOTES, clock, observeHangs, signal));
  }

  /**
   * Opens the manager if the certificate has that role. A node that was stopped during its promotion may find no
   * leader to admit it to the group. It runs as a worker until a leader tells it its role.
   */
  async #beginManager(start: MemberStart, signal: AbortSignal): Promise<void> {
    try {
      await this.#openManager(start, signal);
    } catch (error) {
      const isPromotion = start.isResumed === true && start.saved.raftPort === 0;
      if (!isPromotion || !isRetryable(error)) throw error;
      this.#modules.log.warn(
        { reason: messageOf(error) },
        "no leader admits this manager yet; running as a worker until then",
      );
    }
  }

  async #openManager(
    given: Omit<MemberStart, "saved" | "material" | "keys">,
    signal: AbortSignal,
  ): Promise<void> {
    const { bootstrap, unlockKey, nodeGraceMs, peerHosts } = given;
    const managers = this.#knownAddrs;
    const { timeoutFactor } = this.#modules.options;
    const times = { nodeGraceMs, timeoutFactor };
    const start = { saved: this.#saved, managers, bootstrap, unlockKey, peerHosts, ...times };
    // Loaded on demand, and in a separate turn of the event loop: the manager is more than half of the program.
    await this.#modules.clock.turn();
    const { ManagerRole: Role } = await import("./manager-role.ts");
    const parts = {
      tls: this.tls,
      csiPlugins: this.#workerHalf.csiPlugins,
      lockCertificate: (key: Uint8Array | null) => this.#lockCertificate(key),
    };
    const role = await Role.open(start, { ...this.#modules, ...parts }, signal);
    this.#role = role;
    this.#saved = role.saved;
    await this.#modules.state.save(this.#saved);
    // A manager that fails ends the membership; one that was closed does not.
    this.#scope.run((inner) => role.run(inner));
    this.#scope.run((inner) => role.unfit(inner).then(() => this.#wakeup.set()));
  }

  async #lockCertificate(unlockKey: Uint8Array | null): Promise<void> {
    const before = this.#keys.unlockKey;
    const wasClear = await this.#keys.lock(unlockKey);
    if (!isDeepStrictEqual(before, unlockKey)) this.#modules.onNewUnlockKey?.();
    if (wasClear) this.#renewal.renewNow(null);
  }

  /** Changes the node's role to the one that the cluster wants, one step at a time. */
  async #followRole(signal: AbortSignal): Promise<void> {
    for (;;) {
      await this.#wakeup.wait();
      if (signal.aborted || this.#ending) return;
      try {
        await this.#stepRole(signal);
      } catch (error) {
        signal.throwIfAborted();
        this.#modules.log.warn({ reason: messageOf(error) }, "change of role failed; retrying");
        this.#modules.faults?.caught({ loop: "role" }, error);
        await sleep(this.#modules.clock, ROLE_RETRY_MS, signal);
        this.#wakeup.set();
      }
    }
  }

  async #stepRole(signal: AbortSignal): Promise<void> {
    const certified = parseIdentity(this.tls.material.certificate).role;
    const node = this.#session?.node;
    const running = this.#role?.manager;
    const { removed = false, hasLostEntries = false } = running?.raft.status() ?? {};
    // A manager that has lost log entries leaves the Raft group and joins again as a new member, which votes only once
    // it has caught up. A clone must not do that, since it would remove the original. Requiring a session excludes it,
    // because the leader gives a clone none.
    const isOriginal = node !== undefined && !this.worker?.isClone;
    const resigns = hasLostEntries && !removed && isOriginal;
    if (resigns) await this.#role?.resign(signal);
    if (removed || resigns) {
      await this.#closeManager();
      this.#renewal.renewNow("worker");
      return;
    }
    if (node?.certificate?.state === IssuanceState.ROTATE) this.#renewal.renewNow(null);
    if (node?.role === NodeRole.MANAGER && certified === "worker")
      this.#renewal.renewNow("manager");
    if (node?.role === NodeRole.WORKER && certified === "manager" && !running)
      this.#renewal.renewNow("worker");
    const isWorker = node?.role === NodeRole.WORKER && certified === "worker" && !running;
    if (isWorker) this.#renewal.keepRole("worker");
    if (isWorker && this.#mayHaveStates) {
      await this.#modules.state.removeStateBackups(this.#saved.clusterId);
      await this.#modules.state.removeRaft();
      this.#mayHaveStates = false;
    }
    if (node?.role === NodeRole.MANAGER && certified === "manager" && !running) {
      await this.#openManager({ unlockKey: null }, signal);
      this.#renewal.keepRole("manager");
      this.#modules.onNews?.();
      this.#modules.log.info({}, "this node is now a manager");
    }
  }

  async #closeManager(): Promise<void> {
    const role = this.#role;
    if (!role) return;
    this.#role = undefined;
    const hadOtherState = role.manager.isOutvoted || role.manager.agreement === "differs";
    await role.close();
    // If this manager's state differed from the others', set its log of who changed what aside. Otherwise that log
    // would go on showing the changes that were given up, instead of the swarm's.
    if (hadOtherState) await this.#modules.state.setChangesAside();
    // A worker has no unlock key, so its private key is stored unencrypted.
    await this.#keys.lock(null);
    // The Raft state is kept until the node is known to become a worker: the group may have been started again without
    // this node, from an older state.
    await setStateAside(this.#modules.state.join("raft"), this.#modules.clock);
    this.#mayHaveStates = true;
    this.#saved = { ...this.#saved, raftPort: 0 };
    await this.#modules.state.save(this.#saved);
    this.#modules.log.info({}, "this node is no longer a manager");
  }
}

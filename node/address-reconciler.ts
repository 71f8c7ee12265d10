import { isDeepStrictEqual } from "node:util";
import { isOfHost } from "../api/addresses.ts";
import type { MoveRequest, Moved } from "../api/swarm-node.ts";
import { selfCaller } from "../ca/identity.ts";
import { abortable } from "../lib/abort.ts";
import { sleep } from "../lib/clock.ts";
import { deadline } from "../lib/deadline.ts";
import { failedPrecondition, invalid, messageOf, unavailable } from "../lib/errors.ts";
import { hostPortText, splitHostPort } from "../lib/host-port.ts";
import { DOCKER_TEXTS } from "../model/docker-texts.ts";
import { Departure } from "../proto/generated.ts";
import { NodeTls, type TlsMaterial } from "../proto/node-tls.ts";
import { RpcConnection } from "../proto/rpc-client.ts";
import { loadManagers } from "../worker/index.ts";
import { askManagers } from "./ask-managers.ts";
import { hostAddresses, isAbsent, localAddressTowards } from "./host-facts.ts";
import type { Member, MemberModules, MemberStart } from "./member.ts";
import type { Membership } from "./membership.ts";
import { dataPathOf, followed, movedTo, needsDetection } from "./own-addresses.ts";
import type { SavedMembership } from "./state-dir.ts";

/** Interval for polling the machine's addresses, milliseconds. */
export const ADDRESS_LOOK_MS = 2_000;
/**
 * How long a manager whose address has changed waits for a leader. There is none until most managers have their new
 * addresses.
 */
const LEADER_WAIT_MS = 6_000;
/** How long the other nodes have to find a sole manager that has moved, before their tasks are replaced. */
const MOVED_GRACE_MS = 300_000;

type Restart = Pick<MemberStart, "peerHosts" | "nodeGraceMs">;

/**
 * Keeps the node's addresses in line with the machine's: waits for a late address, follows address changes, and
 * moves the node on request. A move restarts the member, like a restart of swarmd, so its
 * tasks keep running.
 */
export class AddressReconciler {
  readonly #membership: Membership;
  readonly #modules: MemberModules;

  constructor(membership: Membership, modules: MemberModules) {
    this.#membership = membership;
    this.#modules = modules;
  }

  /** Starts a saved membership at its current addresses, or leaves it pending until {@link run} finds them. */
  async resume(start: MemberStart, signal: AbortSignal): Promise<void> {
    const saved = await this.#followed(
      start.saved,
      [...start.saved.managers, ...this.#lastManagers()],
      signal,
    );
    await this.#enter({ ...start, saved }, signal);
  }

  /** Watches the machine's addresses until swarmd stops. Rejects if the node cannot start again. */
  async run(): Promise<void> {
    const { life } = this.#membership;
    try {
      for (;;) {
        await sleep(this.#modules.clock, ADDRESS_LOOK_MS, life);
        await this.#look([]);
      }
    } catch (error) {
      if (!life.aborted) throw error;
    }
  }

  /** See `SwarmNode.rejoin`. */
  async rejoin(addrs: readonly string[], signal: AbortSignal): Promise<void> {
    const member = this.#membership.requireMember();
    const status = member.manager?.raft.status();
    if (status?.leaderId === 0) {
      const peerHosts = await this.#locate(addrs, member.tls.material, signal);
      const hasMoved = status.members.some(({ nodeId, addr }) => {
        const { host } = splitHostPort(addr);
        return nodeId !== member.saved.nodeId && (peerHosts[nodeId] ?? host) !== host;
      });
      if (hasMoved)
        await this.#change((life) => this.#restart((same) => same, { peerHosts }, life));
    } else await abortable(this.#look(addrs), signal);
    await this.#membership.requireMember().rejoin(addrs, signal);
  }

  /** See `SwarmNode.move`. */
  async move(request: MoveRequest, signal: AbortSignal): Promise<Moved> {
    const before = await this.#membership.begin(signal, (life) => this.#move(request, life));
    const member = this.#membership.requireMember();
    // Name a manager's own new address first, or its agent would also try the former one.
    const managers = member.manager
      ? [member.manager.controlAddr, ...request.managers]
      : request.managers;
    if (managers.length > 0) member.worker?.findManagers(managers);
    const { advertise, raftPort } = member.saved;
    const isConnected = await this.#isConnected(member, signal);
    const isElsewhere = raftPort !== 0 && !isDeepStrictEqual(before.advertise, advertise);
    const isAlone = member.managers.length === 1;
    const named = [request.advertise?.host, request.dataPathAddr].flatMap((one) => one || []);
    return {
      isConnected,
      soleManagerAddr: isElsewhere && isAlone ? hostPortText(advertise) : "",
      foreign: named.filter((address) => !isOfHost(address, hostAddresses())),
    };
  }

  /** Returns the previous membership. */
  async #move(request: MoveRequest, signal: AbortSignal): Promise<SavedMembership> {
    const { member, awaited, state } = this.#membership;
    if (state === "locked")
      throw failedPrecondition(DOCKER_TEXTS.locked, {
        details: { reason: "locked" },
      });
    const { saved: before } = awaited ?? this.#membership.requireMember();
    const { listen, advertise } = movedTo(before, request);
    const isManager = before.raftPort !== 0;
    if ((isManager || request.listen) && (await isAbsent(listen.host)))
      throw invalid(
        `this node would listen on ${listen.host}, which is not an address of this machine: ` +
          "name one with --listen-addr, or 0.0.0.0 for all",
      );
    // Save the unchanged membership first, so that on a full disk the move fails before the node is stopped.
    await this.#modules.state.save(before);
    const material = member?.tls.material ?? awaited?.material;
    const [peerHosts] = await Promise.all([
      isManager && material ? this.#locate(request.managers, material, signal) : {},
      member?.worker?.depart(Departure.RESTART, signal),
    ]);
    const isElsewhere = isManager && !isDeepStrictEqual(before.advertise, advertise);
    const isAlone = (member?.managers ?? this.#lastManagers()).length <= 1;
    const move = { from: hostPortText(before.advertise), atMs: this.#modules.clock.now() };
    const change = (saved: SavedMembership): SavedMembership => ({
      ...movedTo(saved, request),
      ...(isElsewhere && { move }),
    });
    const nodeGraceMs = isElsewhere && isAlone ? MOVED_GRACE_MS : undefined;
    try {
      await this.#restart(change, { peerHosts, nodeGraceMs }, signal);
    } catch (error) {
      signal.throwIfAborted();
      await this.#restart(() => before, {}, signal);
      const text = `the node keeps its former addresses: ${messageOf(error)}`;
      throw unavailable(text, { cause: error });
    }
    this.#modules.log.info(
      { advertise: advertise.host, listen: listen.host },
      "the node has moved",
    );
    return before;
  }

  /** The managers that the agent knew when it last ran. */
  #lastManagers(): readonly string[] {
    return loadManagers(this.#modules.state.join("worker"), this.#modules.log);
  }

  async #isConnected(member: Member, signal: AbortSignal): Promise<boolean> {
    const { manager } = member;
    if (!manager) return abortable(member.registered(), signal).then(() => true);
    using limit = deadline(this.#modules.clock, LEADER_WAIT_MS, signal);
    try {
      for await (const { leaderId } of manager.raft.watchStatus(limit.signal))
        if (leaderId !== 0) return true;
    } catch (error) {
      if (!limit.signal.aborted) throw error;
    }
    signal.throwIfAborted();
    return false;
  }

  /** Starts the member again if an address has appeared or changed. `addrs` are managers that a user has named. */
  async #look(addrs: readonly string[]): Promise<void> {
    const membership = this.#membership;
    const { member, awaited, life } = membership;
    const isUndisturbed = (): boolean =>
      !membership.isChanging && membership.member === member && membership.awaited === awaited;
    if (awaited) {
      if ((await isAbsent(awaited.saved.listen.host)) || !isUndisturbed()) return;
      this.#modules.log.info({ address: awaited.saved.listen.host }, "the address has appeared");
      return this.#change((signal) => this.#restart((same) => same, {}, signal));
    }
    if (!member || membership.state !== "active" || !isUndisturbed()) return;
    member.observeAddresses();
    const before = member.saved;
    const saved = await this.#followed(before, [...addrs, ...member.managerAddrs], life);
    if (saved === before || member.saved !== before || !isUndisturbed()) return;
    const { advertise, listen, dataPathAddr = "" } = saved;
    const change = (now: SavedMembership): SavedMembership => ({
      ...now,
      advertise,
      listen,
      dataPathAddr,
    });
    await this.#change(async (signal) => {
      // An announced restart gets a longer grace period from the leader.
      if (member.manager) await member.worker?.depart(Departure.RESTART, signal);
      await this.#restart(change, {}, signal);
    });
  }

  async #followed(
    saved: SavedMembership,
    managers: readonly string[],
    signal: AbortSignal,
  ): Promise<SavedMembership> {
    const host = hostAddresses();
    // Only a manager that answers counts: while a tunnel is down, its addresses are routed through another interface.
    const detect = (): Promise<string> =>
      Promise.any([...new Set(managers)].map(localAddressTowards)).catch(() => "");
    const detected = needsDetection(saved, host) ? await abortable(detect(), signal) : "";
    signal.throwIfAborted();
    const now = followed(saved, host, detected);
    if (now !== saved)
      this.#modules.log.info(
        { from: dataPathOf(saved), to: dataPathOf(now) },
        "the node follows a new address of its machine",
      );
    return now;
  }

  #change<T>(change: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return this.#membership.begin(this.#membership.life, change);
  }

  async #restart(
    change: (saved: SavedMembership) => SavedMembership,
    restart: Restart,
    signal: AbortSignal,
  ): Promise<void> {
    const membership = this.#membership;
    const { member, awaited } = membership;
    const { state } = this.#modules;
    if (member) membership.unlockKey = member.unlockKey;
    await member?.stop();
    membership.suspend("");
    const before = member?.saved ?? awaited?.saved ?? (await state.load());
    if (!before) throw failedPrecondition("this node is not part of a swarm");
    const saved = change(before);
    const start = await membership.earlierMembership(saved, membership.unlockKey);
    await this.#enter({ ...start, ...restart }, signal);
  }

  async #enter(start: MemberStart, signal: AbortSignal): Promise<void> {
    const { log, state } = this.#modules;
    const { listen, raftPort } = start.saved;
    if (raftPort !== 0 && (await isAbsent(listen.host))) {
      log.warn(
        { address: listen.host },
        "waiting for the listen address to appear on this machine",
      );
      const reason =
        `This manager waits for its listen address ${listen.host}, which the machine does not have. ` +
        'If the machine has another address now, "swarm doctor" names the command that moves it.';
      this.#membership.suspend(reason, start);
    } else await this.#membership.enter({ ...start, isResumed: true }, signal);
    const saved = this.#membership.member?.saved ?? start.saved;
    try {
      if (JSON.stringify(saved) !== JSON.stringify(await state.load())) await state.save(saved);
    } catch (error) {
      // Only warn: the next start finds the same addresses again.
      log.warn({ reason: messageOf(error) }, "the node's addresses could not be saved");
    }
  }

  /** Probes `addrs`, and returns the host of each manager of this swarm that answers, by node id. */
  async #locate(
    addrs: readonly string[],
    material: TlsMaterial,
    signal: AbortSignal,
  ): Promise<Record<string, string>> {
    const { clock } = this.#modules;
    const { client: credentials } = new NodeTls(material);
    const connect = (addr: string): RpcConnection =>
      new RpcConnection({ addr, credentials, now: () => clock.now() });
    const unknown = { nodeId: "", addr: "", reachable: false, learner: false };
    const peers = addrs.map((controlAddr) => ({ ...unknown, controlAddr }));
    const answers = await askManagers(peers, selfCaller(material), { clock, connect }, signal);
    return Object.fromEntries(
      answers.flatMap(({ addr, told }) =>
        told ? [[told.report.nodeId, splitHostPort(addr).host]] : [],
      ),
    );
  }
}

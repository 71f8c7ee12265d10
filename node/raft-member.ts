import { selfCaller } from "../ca/identity.ts";
import type { BaseModules } from "../lib/base-modules.ts";
import { sleep } from "../lib/clock.ts";
import { deadline } from "../lib/deadline.ts";
import { messageOf, unavailable } from "../lib/errors.ts";
import { hostPortText, splitHostPort, PORT_MAX } from "../lib/host-port.ts";
import type { SystemdWatchdog } from "../lib/systemd-watchdog.ts";
import type { Manager } from "../manager/manager.ts";
import { make } from "../proto/codec.ts";
import { MembershipService } from "../proto/generated.ts";
import type { NodeTls } from "../proto/node-tls.ts";
import { RpcConnection } from "../proto/rpc-client.ts";
import { STORABLE } from "../proto/storable.ts";
import type { RaftNode, StateMachine } from "../raft/index.ts";
import { openRaft, type JoinTicket } from "../raft/shell/open-raft.ts";
import { RAFT_TIMES } from "../raft/shell/raft-options.ts";
import { listenError } from "./host-facts.ts";

/** Number of ports after the control port that are tried for Raft before any free port is used. */
const PORTS_TRIED = 8;
/** How long to wait for the group's consent before the node leaves without it, milliseconds. */
const LEAVE_LIMIT_MS = 5_000;
/** Pause before the group is asked again, milliseconds. */
const LEAVE_RETRY_MS = 100;

export interface RaftMemberOptions {
  readonly dir: string;
  /** See `RaftOptions`. */
  readonly reserveFile: string;
  readonly nodeId: string;
  readonly clusterId: string;
  readonly listenHost: string;
  readonly advertiseHost: string;
  /** Port of earlier runs; 0 = the first free one after the control port. */
  readonly port: number;
  readonly controlAddr: string;
  /** Unlocks the directory; null when it is not locked. */
  readonly unlockKey: Uint8Array | null;
  /**
   * Managers to ask for admission if the directory holds no member yet, `host:port` each; null when this node
   * starts the group. A node that merely knows no manager must not start one: it would lead a second, empty swarm.
   */
  readonly joinThrough: readonly string[] | null;
  /** See `RaftOptions.peerHosts`. */
  readonly peerHosts?: Readonly<Record<string, string>> | undefined;
  /** Multiplies the election timeout and the timeout of pings. */
  readonly timeoutFactor: number;
}

export interface RaftMemberModules extends BaseModules {
  readonly tls: NodeTls;
  /** @default a thread that hangs is not noticed */
  readonly watchdog?: Pick<SystemdWatchdog, "watchThread"> | undefined;
}

type ConnectModules = Pick<RaftMemberModules, "tls" | "clock">;

function connectTo(addr: string, { tls, clock }: ConnectModules): RpcConnection {
  return new RpcConnection({ addr, credentials: tls.client, now: () => clock.now() });
}

/** Asks the known managers in turn to admit `addr`; each forwards the request to the leader. */
async function askForAdmission(
  addr: string,
  { joinThrough, controlAddr }: RaftMemberOptions,
  modules: RaftMemberModules,
  signal: AbortSignal,
): Promise<JoinTicket> {
  let failure: unknown = unavailable(
    "no other manager is known that could admit this one to the Raft group",
  );
  for (const manager of joinThrough ?? []) {
    using connection = connectTo(manager, modules);
    try {
      const api = connection.api(MembershipService);
      const request = { addr, controlAddr, storable: STORABLE };
      const call = { signal, caller: selfCaller(modules.tls.material) };
      const { raftId, members } = await api.joinRaft(request, call);
      return { id: raftId, members };
    } catch (error) {
      failure = error;
    }
  }
  throw failure;
}

/** The port of earlier runs, else the first free one after the control port, else 0 for any. */
async function choosePort({ port, controlAddr, listenHost }: RaftMemberOptions): Promise<number> {
  if (port !== 0) return port;
  const control = splitHostPort(controlAddr).port;
  for (let next = control + 1; next <= Math.min(control + PORTS_TRIED, PORT_MAX); next++)
    if (!(await listenError(listenHost, next))) return next;
  return 0;
}

export async function openRaftMember(
  options: RaftMemberOptions,
  modules: RaftMemberModules,
  stateMachine: StateMachine,
  signal: AbortSignal,
): Promise<RaftNode> {
  const { tls } = modules;
  const begins = options.joinThrough === null;
  const port = await choosePort(options);
  const first = tls.material;
  const raft = await openRaft(
    {
      stateDir: options.dir,
      reserveFile: options.reserveFile,
      clusterId: options.clusterId,
      self: { nodeId: options.nodeId },
      listenAddr: hostPortText({ host: options.listenHost, port }),
      advertiseAddr: hostPortText({ host: options.advertiseHost, port }),
      controlAddr: options.controlAddr,
      tls: first,
      peerHosts: options.peerHosts,
      kek: options.unlockKey,
      electionTicks: RAFT_TIMES.electionTicks * options.timeoutFactor,
      pingTimeoutMs: RAFT_TIMES.pingTimeoutMs * options.timeoutFactor,
      ...(begins ? {} : { join: (addr, inner) => askForAdmission(addr, options, modules, inner) }),
    },
    { ...modules, stateMachine },
    signal,
  );
  // The watchdog probes Raft's thread with a request for its latencies, which the thread answers from memory, even
  // without a quorum. The watchdog does not count the thread's waits for the disk.
  const unwatch = modules.watchdog?.watchThread(() => raft.latencies(new AbortController().signal));
  if (unwatch) raft.closed().then(unwatch, unwatch);
  // The certificate may have changed meanwhile: admission can take long, and a root rotation does not wait for it.
  if (tls.material !== first) raft.updateTls(tls.material);
  const release = tls.onUpdate((material) => raft.updateTls(material));
  void raft.closed().then(release, release);
  return raft;
}

/**
 * Asks the leader to remove this manager from the Raft group, so that the others keep their quorum. Best effort: a
 * swarm without a leader cannot agree to it, and the node leaves all the same.
 * Returns whether the other managers have removed it, and so go on with the state.
 */
export async function leaveRaft(
  manager: Manager,
  modules: Omit<RaftMemberModules, "random">,
  signal: AbortSignal,
): Promise<boolean> {
  const { clock, log } = modules;
  using limit = deadline(clock, LEAVE_LIMIT_MS, signal);
  // Around a change of leader any step may fail for a moment: the successor does not take over, a follower does not
  // know it yet, or it has not heard from the others yet.
  for (;;) {
    try {
      return await askToLeave(manager, modules, limit.signal);
    } catch (error) {
      // The timeout has interrupted the pause.
      await sleep(clock, LEAVE_RETRY_MS, limit.signal).catch(() => {});
      if (!limit.signal.aborted) continue;
      log.warn({ reason: messageOf(error) }, "left the Raft group without its consent");
      return false;
    }
  }
}

/** Hands leadership over, and asks another manager, which passes the request on to the leader. */
async function askToLeave(
  manager: Manager,
  modules: ConnectModules,
  signal: AbortSignal,
): Promise<boolean> {
  const { id, members, removed } = manager.raft.status();
  const other = members.find((member) => member.id !== id && member.reachable);
  if (removed || !other) return removed;
  if (manager.isLeading) await manager.raft.transferLeadership(signal);
  await askForRemoval(other.controlAddr, modules, signal);
  return true;
}

/**
 * Asks the other managers in turn to remove this member. All are tried, even those that Raft reports as unreachable,
 * because their Raft ports may be refusing this member.
 */
export async function resignFromRaft(
  manager: Manager,
  modules: ConnectModules,
  signal: AbortSignal,
): Promise<void> {
  const { id, members } = manager.raft.status();
  let failure: unknown = unavailable("no other manager is known");
  for (const { controlAddr } of members.filter((member) => member.id !== id))
    try {
      using limit = deadline(modules.clock, LEAVE_LIMIT_MS, signal);
      return await askForRemoval(controlAddr, modules, limit.signal);
    } catch (error) {
      failure = error;
    }
  throw failure;
}

async function askForRemoval(
  addr: string,
  modules: ConnectModules,
  signal: AbortSignal,
): Promise<void> {
  using connection = connectTo(addr, modules);
  const call = { signal, caller: selfCaller(modules.tls.material) };
  await connection.api(MembershipService).leaveRaft(make("LeaveRaftRequest"), call);
}

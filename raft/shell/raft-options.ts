import type { BaseModules } from "../../lib/base-modules.ts";
import type { Random } from "../../lib/random.ts";
import type { RaftMember, StateMachine } from "../index.ts";
import { snapshotDirectory, type MemberOptions } from "./bound-member.ts";
import type { Defer, HostPort } from "./driver/port.ts";
import { SNAPSHOT_SETTINGS, type SnapshotSettings } from "./driver/snapshotting.ts";
import { Lock } from "./host/lock.ts";
import { RaftHost } from "./host/raft-host.ts";
import type { MemberIdentity } from "./member-file.ts";
import { recordOf } from "./membership.ts";
import { FileSnapshotStore } from "./snapshots/file-snapshot-store.ts";
import type { GrpcTransportOptions } from "./transport/grpc-transport.ts";

/** The leader's answer to a node that joins the group; see `RaftNode.addMember`. */
export interface JoinTicket {
  readonly id: number;
  readonly members: readonly Pick<RaftMember, "id" | "nodeId" | "addr" | "controlAddr">[];
}

export const RAFT_TIMES = { tickMs: 100, electionTicks: 10, pingTimeoutMs: 3_000 } as const;

export interface RaftOptions extends Omit<GrpcTransportOptions, "pingTimeoutMs"> {
  /** The directory of Raft's state; created with mode 0700. */
  readonly stateDir: string;
  /** A file on the same disk that reserves space for when the disk is full. @default none */
  readonly reserveFile?: string;
  /** Without `id`, the member that starts a group picks a random one. */
  readonly self: { readonly nodeId: string; readonly id?: number };
  /** `host:port` of this node's control API, advertised to clients while this node leads. */
  readonly controlAddr: string;
  /**
   * How a new member joins an existing group: the leader's answer, or a function that requests it, given the
   * address of the open peer port. Undefined starts a new group. Ignored when the state directory already belongs
   * to a member.
   */
  readonly join?: JoinTicket | ((addr: string, signal: AbortSignal) => Promise<JoinTicket>);
  /**
   * The hosts at which other members are now, by node id; used until they report their own addresses. Members that
   * have all moved cannot find each other without it.
   */
  readonly peerHosts?: Readonly<Record<string, string>> | undefined;
  /** The key-encryption key of a locked directory, 32 bytes. @default null */
  readonly kek?: Uint8Array | null;
  /** @default RAFT_TIMES.tickMs */
  readonly tickMs?: number;
  /**
   * The election timeout, in ticks.
   * @default RAFT_TIMES.electionTicks
   */
  readonly electionTicks?: number;
  /** How long a peer may take to answer an HTTP/2 ping. @default RAFT_TIMES.pingTimeoutMs */
  readonly pingTimeoutMs?: number;
  /** @default SNAPSHOT_SETTINGS */
  readonly snapshots?: Partial<SnapshotSettings>;
}

export interface RaftModules extends BaseModules {
  readonly stateMachine: StateMachine;
}

/** Runs a task after the pending events of the event loop. */
export const deferToNextTurn: Defer = (task) => {
  setImmediate(task);
};

export function memberOptions(options: RaftOptions): MemberOptions {
  const { self, join: _join, tickMs, electionTicks, snapshots, ...rest } = options;
  return {
    ...rest,
    nodeId: self.nodeId,
    kek: options.kek ?? null,
    tickMs: tickMs ?? RAFT_TIMES.tickMs,
    electionTicks: electionTicks ?? RAFT_TIMES.electionTicks,
    pingTimeoutMs: options.pingTimeoutMs ?? RAFT_TIMES.pingTimeoutMs,
    snapshots: { ...SNAPSHOT_SETTINGS, ...snapshots },
  };
}

export async function newIdentity(
  options: RaftOptions,
  addr: string,
  random: Random,
  signal: AbortSignal,
): Promise<MemberIdentity> {
  const { clusterId, self, join } = options;
  const { nodeId } = self;
  const ticket = typeof join === "function" ? await join(addr, signal) : join;
  if (!ticket) {
    const id = self.id ?? 1 + random.int(Number.MAX_SAFE_INTEGER - 1);
    return { clusterId, nodeId, id, peers: [] };
  }
  const peers = ticket.members.filter(({ id }) => id !== ticket.id).map(recordOf);
  return { clusterId, nodeId, id: ticket.id, peers };
}

export async function openHost(
  identity: { readonly id: number; readonly addr: string },
  options: RaftOptions,
  modules: RaftModules,
  port: HostPort,
): Promise<RaftHost> {
  const { stateDir, kek = null } = options;
  const lock = new Lock({ stateDir, kek }, { random: modules.random, port });
  const snapshots = await FileSnapshotStore.open(snapshotDirectory(stateDir), lock.cipher);
  return new RaftHost(identity, { ...modules, snapshots, lock, port, defer: deferToNextTurn });
}

import { once } from "node:events";
import net from "node:net";
import { abortable } from "../lib/abort.ts";
import type { Clock } from "../lib/clock.ts";
import { messageOf } from "../lib/errors.ts";
import type { Caller } from "../proto/call.ts";
import { ManagersService } from "../proto/generated.ts";
import type { RaftMemberStatus } from "../raft/index.ts";
import type { ManagerConnection } from "./ask-leader.ts";
import { deadline } from "../lib/deadline.ts";
import { splitHostPort } from "../lib/host-port.ts";
import { MANAGER_ANSWER_MS, type ManagerAnswer } from "../api/swarm-node.ts";

export interface AskModules {
  readonly clock: Clock;
  /** Opens a connection to the manager at `addr` with the node's current credentials. */
  readonly connect: (addr: string) => ManagerConnection;
  /**
   * Whether to leave out the parts of the report that need a probe of the disk or of a port.
   * @default false
   */
  readonly onlyState?: boolean;
  /** Multiplies the time limit of a manager that Raft reaches, and that is therefore slow at worst. @default 1 */
  readonly timeoutFactor?: number;
}

type Peer = Pick<RaftMemberStatus, "nodeId" | "addr" | "controlAddr" | "reachable" | "learner">;

/**
 * Asks all managers for their status, in parallel. A manager that does not answer in time is reported with the
 * failure.
 */
export async function askManagers(
  peers: readonly Peer[],
  caller: Caller,
  modules: AskModules,
  signal: AbortSignal,
): Promise<readonly ManagerAnswer[]> {
  const answers = await Promise.all(
    peers.map(async ({ nodeId, addr, controlAddr, reachable, learner }) => {
      const at = { addr: controlAddr, raftAddr: addr, isRaftOpen: reachable };
      const peer = { nodeId, ...at, isLearner: learner };
      const ask = (inner: AbortSignal): Promise<Timed> =>
        timed(controlAddr, caller, modules, inner);
      const limitMs = MANAGER_ANSWER_MS * (reachable ? (modules.timeoutFactor ?? 1) : 1);
      return { ...peer, ...(await answerOf(ask, limitMs, modules, signal)) };
    }),
  );
  return answers.map((answer) => ownAnswer(answer, answers));
}

/**
 * A report counts for the manager that has sent it. Managers may have swapped their addresses, or a new one may have
 * that of a dead one. A peer without a node ID stands for whichever manager has its address.
 */
function ownAnswer(asked: ManagerAnswer, all: readonly ManagerAnswer[]): ManagerAnswer {
  const isOwn = ({ told }: ManagerAnswer): boolean => told?.report.nodeId === asked.nodeId;
  if (asked.nodeId === "" || isOwn(asked)) return asked;
  const elsewhere = all.find(isOwn);
  if (elsewhere) return { ...asked, addr: elsewhere.addr, failure: "", told: elsewhere.told };
  if (!asked.told) return asked;
  const { report } = asked.told;
  const failure = `another manager, ${report.nodeId}, has its address now`;
  return { ...asked, failure, told: null, otherReport: report };
}

/** Tests whether the managers that this worker knows accept connections. Only managers get a full report. */
export function probeManagers(
  addrs: readonly string[],
  modules: Pick<AskModules, "clock">,
  signal: AbortSignal,
): Promise<readonly ManagerAnswer[]> {
  return Promise.all(
    addrs.map(async (addr) => {
      const probe = async (inner: AbortSignal): Promise<null> => {
        const socket = net.connect({ ...splitHostPort(addr), signal: inner });
        await abortable(once(socket, "connect"), inner);
        socket.destroy();
        return null;
      };
      const answer = await answerOf(probe, MANAGER_ANSWER_MS, modules, signal);
      return { nodeId: "", addr, raftAddr: "", isRaftOpen: true, isLearner: false, ...answer };
    }),
  );
}

type Timed = NonNullable<ManagerAnswer["told"]>;

/** Asks one manager. The offset of its clock follows from the times of sending and receiving on both sides. */
async function timed(
  addr: string,
  caller: Caller,
  { clock, connect, onlyState = false }: AskModules,
  signal: AbortSignal,
): Promise<Timed> {
  const connection = connect(addr);
  try {
    const leftMs = clock.now();
    const request = { onlyState, absentNodeIds: [] };
    const report = await connection.api(ManagersService).report(request, { caller, signal });
    const backMs = clock.now();
    const { askedAtMs, answeredAtMs } = report;
    const clockAheadMs = (askedAtMs - leftMs + (answeredAtMs - backMs)) / 2;
    const onTheWayMs = backMs - leftMs - (answeredAtMs - askedAtMs);
    return { report, clockAheadMs, clockErrorMs: Math.max(onTheWayMs, 0) / 2 };
  } finally {
    connection.close();
  }
}

async function answerOf(
  ask: (signal: AbortSignal) => Promise<Timed | null>,
  limitMs: number,
  { clock }: Pick<AskModules, "clock">,
  signal: AbortSignal,
): Promise<Pick<ManagerAnswer, "failure" | "told">> {
  using limit = deadline(clock, limitMs, signal);
  try {
    return { failure: "", told: await ask(limit.signal) };
  } catch (error) {
    signal.throwIfAborted();
    return { failure: messageOf(error), told: null };
  }
}

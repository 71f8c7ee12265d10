/**
 * The leader asks the followers whether they reach the nodes that it has lost contact with, and hands over the
 * leadership if many nodes reach only a follower.
 */
import { sleep } from "../lib/clock.ts";
import { deadline } from "../lib/deadline.ts";
import { isSwarmError } from "../lib/errors.ts";
import { Scope } from "../lib/scope.ts";
import { CUT_OFF_MESSAGE } from "../contract/node-conditions.ts";
import { NodeState, type ReportResponse } from "../proto/generated.ts";
import type { RaftMember, RaftNode } from "../raft/index.ts";
import type { NodeHealth } from "./dispatcher/node-health.ts";
import type { DispatcherModules } from "./dispatcher/options.ts";

/**
 * The interval of rounds, and the timeout of one. Rounds overlap, so that a follower that does not answer delays
 * nothing.
 */
const ROUND_MS = { pause: 1_000, limit: 10_000 };
/**
 * Nodes that are down, or that the eviction rate limit keeps from being marked down, are asked about only once in this
 * many rounds.
 */
const ROUNDS_PER_FULL_ROUND = 30;
/** A manager hands over at most once in this time, in case the followers only seem to be better connected. */
const HANDOVER_PAUSE_MS = 600_000;

export interface FollowerLink {
  ask(nodeIds: readonly string[], signal: AbortSignal): Promise<ReportResponse>;
  close(): void;
}

export interface ReachabilityCheckModules extends Pick<
  DispatcherModules,
  "clock" | "log" | "store"
> {
  readonly raft: Pick<RaftNode, "status" | "transferLeadership">;
  /** Undefined while this manager does not lead. */
  readonly health: () => Pick<NodeHealth, "suspects" | "heard"> | undefined;
  readonly connect: (addr: string) => FollowerLink;
}

/**
 * Whether more than a third of the nodes reach only that follower. The follower must also reach more nodes in all than
 * this leader, so that leadership does not keep moving.
 */
function isBetter(
  { heardNodeIds, nodeCount }: ReportResponse,
  { store }: ReachabilityCheckModules,
): boolean {
  const { node } = store.view;
  const cutOff = heardNodeIds.filter((id) => node.get(id)?.status?.message === CUT_OFF_MESSAGE);
  if (cutOff.length === 0) return false;
  const ready = [...node.all()].filter(({ status }) => status?.state === NodeState.READY);
  return 2 * cutOff.length > ready.length && nodeCount > ready.length;
}

export async function runReachabilityChecks(
  modules: ReachabilityCheckModules,
  signal: AbortSignal,
): Promise<void> {
  const { clock, log, raft, health, connect } = modules;
  const scope = new Scope(signal);
  let handedOverAtMs = -Infinity;
  // The connections to the followers are kept from round to round: a new one would queue behind the connections of the
  // missing nodes.
  const links = new Map<string, FollowerLink>();
  let openCalls = 0;
  const closeLinks = (): void => {
    for (const link of links.values()) link.close();
    links.clear();
  };
  const call = async (follower: RaftMember, nodeIds: readonly string[]): Promise<void> => {
    using limit = deadline(clock, ROUND_MS.limit, scope.signal);
    const link = links.get(follower.controlAddr) ?? connect(follower.controlAddr);
    links.set(follower.controlAddr, link);
    openCalls++;
    try {
      const answer = await link.ask(nodeIds, limit.signal);
      health()?.heard(answer.heardNodeIds);
      if (clock.monotonic() - handedOverAtMs < HANDOVER_PAUSE_MS) return;
      if (!health() || !isBetter(answer, modules)) return;
      handedOverAtMs = clock.monotonic();
      log.warn({ to: follower.nodeId }, "many nodes cannot reach this leader; handing over");
      await raft.transferLeadership(limit.signal, follower.id);
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      // The link may be stuck, or have a certificate that has expired since.
      if (links.get(follower.controlAddr) === link) links.delete(follower.controlAddr);
      link.close();
    } finally {
      openCalls--;
    }
  };
  scope.run(async (inner) => {
    for (let round = 1; ; round++) {
      await sleep(clock, ROUND_MS.pause, inner);
      const nodeIds = health()?.suspects(round % ROUNDS_PER_FULL_ROUND === 0) ?? [];
      if (nodeIds.length === 0) {
        if (openCalls === 0) closeLinks();
        continue;
      }
      const { id, members } = raft.status();
      for (const one of members)
        if (one.id !== id && one.reachable && !one.learner) scope.run(() => call(one, nodeIds));
    }
  });
  await scope.join().finally(closeLinks);
}

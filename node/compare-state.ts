/** Each manager regularly compares its state with that of the others, as etcd's corruption check does. */
import type { ManagerAnswer } from "../api/swarm-node.ts";
import type { BaseModules } from "../lib/base-modules.ts";
import { sleep } from "../lib/clock.ts";
import { messageOf } from "../lib/errors.ts";
import type { Manager } from "../manager/manager.ts";
import { agreementAmong } from "../model/state-comparison.ts";

/**
 * The pauses between comparisons. The first is short, because a disk can be rolled back while its machine is off, and a
 * restart forgets the last result. Until there is a result, the pause doubles. A manager whose state differs from the
 * majority's ("outvoted") only checks whether it has been elected, to hand leadership over.
 */
const PAUSE_MS = { first: 1_000, later: 60_000, outvoted: 500 };

export interface CompareModules extends Pick<BaseModules, "clock" | "log" | "faults"> {
  readonly nodeId: () => string;
  readonly manager: () => Manager | undefined;
  /** Asks all managers for the digests of their state. */
  readonly ask: (signal: AbortSignal) => Promise<readonly ManagerAnswer[]>;
}

async function compare(
  manager: Manager,
  { ask, log, nodeId }: CompareModules,
  signal: AbortSignal,
): Promise<void> {
  if (manager.isOutvoted) {
    if (manager.raft.status().leading !== 0) await manager.raft.transferLeadership(signal);
    return;
  }
  const answers = await ask(signal);
  const own = answers.find((answer) => answer.nodeId === nodeId());
  const agreement = own ? agreementAmong(own, answers) : "unknown";
  if (agreement !== "unknown") manager.agreement = agreement;
  if (agreement === "outvoted")
    log.error({}, "this manager's state differs from that of the others, so it answers no reads");
}

/** Marks the node's manager once a majority has another state, and keeps it from leading, until `signal` aborts. */
export async function compareState(modules: CompareModules, signal: AbortSignal): Promise<never> {
  const { clock, log } = modules;
  for (let earlyMs = PAUSE_MS.first; ; earlyMs = Math.min(2 * earlyMs, PAUSE_MS.later)) {
    const { isOutvoted = false, agreement = "unknown" } = modules.manager() ?? {};
    const pauseMs = agreement === "unknown" ? earlyMs : PAUSE_MS.later;
    await sleep(clock, isOutvoted ? PAUSE_MS.outvoted : pauseMs, signal);
    const manager = modules.manager();
    if (!manager || manager.raft.status().members.length < 2) continue;
    await compare(manager, modules, signal).catch((error: unknown) => {
      signal.throwIfAborted();
      log.warn({ reason: messageOf(error) }, "the comparison of the managers' states failed");
      modules.faults?.caught({ loop: "stateComparison" }, error);
    });
  }
}

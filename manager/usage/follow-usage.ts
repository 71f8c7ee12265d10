import type { BaseModules } from "../../lib/base-modules.ts";
import { sleep } from "../../lib/clock.ts";
import { deadline } from "../../lib/deadline.ts";
import { isSwarmError } from "../../lib/errors.ts";
import type { Caller } from "../../proto/call.ts";
import type { ControlApi } from "../../proto/generated.ts";
import type { UsageHistory } from "./usage-history.ts";

/**
 * Interval between requests for the leader's usage history, and their timeout: half of the shortest interval between
 * two points of the history.
 */
const COPY_MS = 15_000;

interface FollowModules extends Pick<BaseModules, "clock" | "log"> {
  /** This manager. */
  readonly caller: Caller;
  /** Undefined unless another manager leads. */
  readonly leader: () => Pick<ControlApi, "copyUsage"> | undefined;
}

/** Copies the leader's history until `signal` aborts, so that it survives a change of leader without Raft writes. */
export async function followUsage(
  history: UsageHistory,
  { clock, log, caller, leader }: FollowModules,
  signal: AbortSignal,
): Promise<void> {
  for (;;) {
    await sleep(clock, COPY_MS, signal);
    using limit = deadline(clock, COPY_MS, signal);
    try {
      const copy = await leader()?.copyUsage(
        { afterMs: history.lastMs },
        { caller, signal: limit.signal },
      );
      if (copy && leader()) history.append(copy);
    } catch (error) {
      // The leader may be gone, or of a version without this call.
      if (!isSwarmError(error)) throw error;
      log.debug({ err: error }, "the usage history was not copied");
    }
  }
}

import { SwarmError } from "../../../lib/errors.ts";
import type { SeededRandom } from "../../../lib/random.ts";
import type { RaftHost } from "../../../raft/shell/host/raft-host.ts";

type Proposer = Pick<RaftHost, "status" | "propose">;

const MESSAGE = "the disk is nearly full, as the simulator says";

/** Whether an error is one that {@link refusing} has caused. */
export function isPlannedRefusal(error: unknown): boolean {
  return error instanceof Error && error.message === MESSAGE;
}

/** Wraps a manager's Raft member so that it refuses one in `oneIn` proposals, until the run is calm. */
export function refusing(
  oneIn: number,
  random: SeededRandom,
  isCalm: () => boolean,
): (host: Proposer) => Proposer {
  const isRefused = (): boolean => oneIn > 0 && !isCalm() && random.int(oneIn) === 0;
  return (host) => ({
    status: () => host.status(),
    propose: (...args) =>
      isRefused() ? Promise.reject(new SwarmError("exhausted", MESSAGE)) : host.propose(...args),
  });
}

import { SwarmError } from "../../../lib/errors.ts";
import type { SeededRandom } from "../../../lib/random.ts";
import type { RaftHost } from "../../../raft/shell/host/raft-host.ts";

type Proposer = Pick<RaftHost, "status" | "propose">;

const MESSAGE = "the disk is nearly full, as the simulator says";

/** Whether an error is one that {@link refusing} has caused. */
export function isPlannedRefusal(error: unknown): boolean {
  return error instanceof Error && error.message === MESSAGE;
}

/**
 * Wraps a manager's Raft member so that it refuses one in `oneIn` proposals, until the run is calm. The write that creates the
 * cluster is spared: without it, `swarm init` fails and there is nothing to simulate.
 */
export function refusing(
  oneIn: number,
  random: SeededRandom,
  isCalm: () => boolean,
): (host: Proposer) => Proposer {
  let isCreated = false;
  const isRefused = (): boolean => oneIn > 0 && isCreated && !isCalm() && random.int(oneIn) === 0;
  return (host) => ({
    status: () => host.status(),
    propose: (...args) => {
      if (isRefused()) return Promise.reject(new SwarmError("exhausted", MESSAGE));
      const proposed = host.propose(...args);
      if (!isCreated && oneIn > 0)
        proposed.then(
          () => (isCreated = true),
          () => {}, // the proposer gets the error
        );
      return proposed;
    },
  });
}

import { linked } from "../../../lib/abort.ts";
import { isSwarmError } from "../../../lib/errors.ts";
import type { SeededRandom } from "../../../lib/random.ts";
import type { Call } from "../../../proto/call.ts";
import type { ControlApi } from "../../../proto/generated.ts";
import type { Scheduler } from "../scheduler.ts";
import { asManager } from "../cluster/world.ts";
import type { SimManager } from "./manager.ts";

/** A request is given up after this time, µs. */
const TIMEOUT_US = 10_000_000;

/** A user's request to a manager. */
export type UserRequest = (api: ControlApi, call: Call) => Promise<unknown>;

export interface RequestModules {
  readonly scheduler: Scheduler;
  /** Managers whose API is available. */
  readonly managers: () => readonly SimManager[];
  readonly onViolation: (error: unknown) => void;
}

/** Sends a request to any manager. Returns whether it succeeded. Waits for its end, but not if the manager dies. */
export function attempt(
  random: SeededRandom,
  { scheduler, managers, onViolation }: RequestModules,
  request: UserRequest,
): Promise<boolean> {
  const all = managers();
  const manager = all[random.int(Math.max(1, all.length))];
  if (!manager?.control) return Promise.resolve(false);
  const { control, name: nodeId } = manager;
  const link = linked(new AbortController().signal);
  const caller = asManager(nodeId);
  return new Promise((resolve) => {
    scheduler.after(TIMEOUT_US, ["user", "gives up"], () => {
      link.abort();
      resolve(false);
    });
    request(control, { caller, signal: link.signal }).then(
      () => resolve(true),
      (error: unknown) => {
        if (!isSwarmError(error) || error.code === "internal") onViolation(error);
        resolve(false);
      },
    );
  });
}

/** A random pause between two requests, µs. */
export function pause({ scheduler }: Pick<RequestModules, "scheduler">, us: number): Promise<void> {
  return scheduler.sleep(us, ["user", "goes on"]);
}

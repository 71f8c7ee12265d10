import type { Unary } from "./forward.ts";
import { isSwarmError } from "../../lib/errors.ts";
import type { ControlApi } from "../../proto/generated.ts";
import type { ControlModules } from "./context.ts";

const isChange = (name: string): boolean =>
  /^(?:create|update|deploy|record|steer|remove)[A-Z]/.test(name);

/** Errors that depend on the state and not only on the request. */
const STATE_ERRORS = ["not-found", "exists", "out-of-sequence", "failed-precondition"] as const;

/**
 * Confirms refusals that depend on the state. This manager may have lost leadership, or may not have applied
 * entries that other managers already show, so its answer may be out of date. Before such an error is returned, the
 * call waits for everything committed, and is retried if that changed the local state.
 */
export function confirmingRefusals(
  api: ControlApi,
  { store, raft }: Pick<ControlModules, "store" | "raft">,
): ControlApi {
  const confirmed = (change: Unary): Unary => {
    return async (request, call) => {
      const known = store.version;
      try {
        return await change(request, call);
      } catch (error) {
        if (!isSwarmError(error, ...STATE_ERRORS)) throw error;
        await raft.readBarrier(call.signal);
        if (store.version === known) throw error;
        return change(request, call);
      }
    };
  };
  const calls = Object.entries(api).map(([name, method]) => [
    name,
    isChange(name) ? confirmed(method as Unary) : method,
  ]);
  return Object.fromEntries(calls) as ControlApi;
}

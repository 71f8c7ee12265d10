/** What a simulated manager is made of, whether its Raft is real or a stand-in. It follows manager/manager.ts. */
import { removedNodeError } from "../../../ca/removed-node.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { openControl } from "../../../manager/control/control.ts";
import { Leader, type LeaderModules, type LeaderOptions } from "../../../manager/leader.ts";
import type { Store } from "../../../manager/store/store.ts";
import { recordsOn } from "../../../manager/volumes/records/removal.ts";
import type { Caller } from "../../../proto/call.ts";
import type { ControlApi } from "../../../proto/generated.ts";
import { NO_OFFSITE } from "../../fakes/repository.ts";
import { NO_WEB } from "../../fakes/web.ts";

type PartsModules = Omit<Parameters<typeof openControl>[0], "recordsOn"> &
  Pick<LeaderModules, "log" | "raft" | "readMetric">;

export interface ManagerParts {
  /** On this manager's own store. */
  readonly control: ControlApi;
  readonly leader: Leader;
}

/** The real control API and leader, without a world outside the cluster. The caller runs the leader. */
export function openManagerParts(options: LeaderOptions, modules: PartsModules): ManagerParts {
  const control = openControl({
    ...modules,
    evict: (nodeIds, call) => leader.serving?.dispatcher.evict(nodeIds, call),
    recordsOn: (nodeId) => recordsOn(modules.store.view, nodeId),
  });
  const leader: Leader = new Leader(options, {
    ...modules,
    ...NO_OFFSITE,
    web: NO_WEB,
    audit: { record: () => Promise.resolve() },
    csi: new Map(),
  });
  return { control, leader };
}

/** The same check as in the authorizer of a real manager. */
export function refuseIfRemoved(store: Store, { nodeId }: Caller): void {
  const [cluster] = store.view.cluster.all();
  if (cluster?.blacklistedCertificates[nodeId]) throw removedNodeError(nodeId);
}

/** @param leaderAddr the leader's control address, if this manager knows it */
export function notLeaderError(leaderAddr?: string): SwarmError {
  const details: Record<string, string> = leaderAddr === undefined ? {} : { leader: leaderAddr };
  return new SwarmError("not-leader", "this manager is not the leader", { details });
}

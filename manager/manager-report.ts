import type { Clock } from "../lib/clock.ts";
import { failedPrecondition } from "../lib/errors.ts";
import type { WithFaults } from "../lib/faults.ts";
import type { Call } from "../proto/call.ts";
import { make } from "../proto/codec.ts";
import type {
  AccessPortReport,
  BeginAnewResponse,
  DiskReport,
  ManagersApi,
  ReportRequest,
  ReportResponse,
  StateBackupReport,
} from "../proto/generated.ts";
import type { RaftNode } from "../raft/index.ts";
import type { NodeStreams } from "./node-streams.ts";
import { KINDS } from "./store/schema.ts";
import type { Store } from "./store/store.ts";

export interface OwnNode {
  readonly version: string;
  readonly disk: () => Promise<DiskReport>;
  /** Starts a new cluster from the local manager's state. Returns immediately. */
  readonly beginAnew: () => void;
  /**
   * Applies the setting of the access port (the API's TLS port for users), and tells the result.
   * @default there is none
   */
  readonly accessPort?: () => Promise<AccessPortReport | null>;
  /** @default it makes no scheduled backups of the state */
  readonly stateBackup?: () => StateBackupReport | null;
}

export interface ManagerReportModules extends OwnNode, WithFaults {
  readonly clock: Clock;
  readonly raft: Pick<RaftNode, "status" | "logEnd">;
  readonly store: Pick<Store, "view" | "version" | "digests">;
  readonly streams: Pick<NodeStreams, "checkReachability" | "missing">;
  readonly isOutvoted: () => boolean;
}

/** Answers questions about this manager itself. Every manager serves it, with or without a leader. */
export class ManagerReport implements ManagersApi {
  readonly #nodeId: string;
  readonly #modules: ManagerReportModules;

  constructor(nodeId: string, modules: ManagerReportModules) {
    this.#nodeId = nodeId;
    this.#modules = modules;
  }

  async report(
    { onlyState, absentNodeIds }: ReportRequest,
    { signal }: Pick<Call, "signal">,
  ): Promise<ReportResponse> {
    const { clock, raft, store, streams, version } = this.#modules;
    if (absentNodeIds.length > 0)
      return make("ReportResponse", await streams.checkReachability(absentNodeIds, signal));
    const stateNow = (): Pick<ReportResponse, "nodeId" | "applied" | "digests"> => ({
      nodeId: this.#nodeId,
      applied: store.version,
      digests: store.digests(),
    });
    if (onlyState) return make("ReportResponse", stateNow());
    const askedAtMs = clock.now();
    const disk = await this.#modules.disk();
    const { index, term, firstIndex, commit } = await raft.logEnd(signal);
    const status = raft.status();
    const leader = status.members.find(({ id }) => id === status.leaderId);
    return make("ReportResponse", {
      ...stateNow(),
      unreachableNodeIds: status.members.filter((one) => !one.reachable).map((one) => one.nodeId),
      unconnectedNodeIds: streams.missing(store.view),
      hasLostEntries: status.hasLostEntries ?? status.hasOtherEntries ?? false,
      isOutvoted: this.#modules.isOutvoted(),
      version,
      askedAtMs,
      term: status.term,
      lastTerm: term,
      firstIndex,
      lastIndex: index,
      commit,
      leaderId: leader?.nodeId ?? "",
      disk,
      accessPort: (await this.#modules.accessPort?.()) ?? null,
      faults: this.#modules.faults?.list ?? [],
      stateBackup: this.#modules.stateBackup?.() ?? null,
      changedAtMs: this.#changedAtMs(),
      answeredAtMs: clock.now(),
    });
  }

  beginAnew(): Promise<BeginAnewResponse> {
    const { raft, beginAnew } = this.#modules;
    if (raft.status().leaderId !== 0) {
      const text = "this manager knows a leader, so there is a quorum: there is nothing to recover";
      return Promise.reject(failedPrecondition(text));
    }
    beginAnew();
    return Promise.resolve(make("BeginAnewResponse"));
  }

  #changedAtMs(): number {
    const { view } = this.#modules.store;
    let newest = 0;
    for (const kind of KINDS)
      for (const { meta } of view[kind].all()) newest = Math.max(newest, meta?.updatedAtMs ?? 0);
    return newest;
  }
}

import type { BaseModules } from "../../lib/base-modules.ts";
import { SwarmError, invalid } from "../../lib/errors.ts";
import type { Call } from "../../proto/call.ts";
import {
  ReadConsistency,
  type ChangeProof,
  type ControlApi,
  type ListChangesRequest,
  type NodeVolume,
  type RecordedChange,
  type Version,
  type CopyUsageRequest,
  type CopyUsageResponse,
  type ReportUsageRequest,
  type ReportUsageResponse,
} from "../../proto/generated.ts";
import type { RaftNode } from "../../raft/index.ts";
import type { OpenAuthority } from "../sites/authority.ts";
import type { Store } from "../store/store.ts";
import { versionOf, type Identified } from "../store/table.ts";
import type { StoreView } from "../store/tables.ts";
import { DOCKER_TEXTS } from "../../model/docker-texts.ts";

export type ControlStore = Pick<
  Store,
  "view" | "scan" | "version" | "watch" | "update" | "updateInSteps" | "check"
>;

/** `store` for users' requests: it refuses an update that some manager could not store completely. */
export function storeForUsers(store: Store): ControlStore {
  return {
    get view() {
      return store.view;
    },
    scan: (kind) => store.scan(kind),
    get version() {
      return store.version;
    },
    watch: (signal, after) => store.watch(signal, after),
    update: (build, occasion) => store.update(build, occasion, true),
    updateInSteps: (build, occasion) => store.updateInSteps(build, occasion),
    check: (build, occasion) => store.check(build, occasion),
  };
}

export interface ChangeReader {
  /** The newest matching changes, oldest first. */
  list(request: ListChangesRequest): Promise<readonly RecordedChange[]>;
  /** Checks that each line contains the hash of the previous one. */
  verify(): Promise<ChangeProof>;
}

export interface ControlModules extends Pick<BaseModules, "clock" | "random"> {
  readonly store: ControlStore;
  readonly raft: Pick<RaftNode, "status" | "readBarrier">;
  /** Undefined when changes are not recorded. */
  readonly changes?: ChangeReader | undefined;
  /**
   * The replica count that a service's load requires, and why; undefined if not observed yet. Known only to the leader.
   * @default nothing is observed
   */
  readonly scalePlan?: (
    serviceId: string,
  ) => { readonly replicas: number; readonly reason: string } | undefined;
  /** The history of resource usage. @default nothing is measured */
  readonly usage?: {
    report(request: ReportUsageRequest, team?: string): ReportUsageResponse;
    copy(request: CopyUsageRequest): CopyUsageResponse;
  };
  /** Connects to the ACME server that issues the certificates of the proxy's domains. @default it is not asked */
  readonly openAuthority?: OpenAuthority;
  /** The leader's `Dispatcher.evict`; undefined on other managers. @default this manager is not leader */
  readonly evict?: (
    nodeIds: readonly string[],
    call: Call,
  ) => Promise<readonly string[]> | undefined;
  /**
   * Deletes from a leaving node the backups that other nodes have too (`DataWork.releaseBackups`). Returns undefined on
   * other managers.
   * @default this manager is not leader
   */
  readonly releaseBackups?: (nodeId: string, signal: AbortSignal) => Promise<void> | undefined;
  /** The volumes of a node according to the store's records, in the form in which a volume listing returns them. */
  readonly recordsOn: (nodeId: string) => readonly NodeVolume[];
}

/** A method of the control API, as a function of the modules. */
export type Rpc<K extends keyof ControlApi> = (
  modules: ControlModules,
  request: Parameters<ControlApi[K]>[0],
  call: Call,
) => ReturnType<ControlApi[K]>;

/** The part of the control API that `calls` implement. */
export function bindCalls<K extends keyof ControlApi>(
  modules: ControlModules,
  calls: { readonly [Name in K]: Rpc<Name> },
): Pick<ControlApi, K> {
  const bound = Object.entries<Rpc<K>>(calls).map(([name, rpc]) => [name, rpc.bind(null, modules)]);
  return Object.fromEntries(bound) as Pick<ControlApi, K>;
}

/** The local state, as recent as `consistency` demands. Valid until the caller next awaits. */
export async function readView(
  { store, raft }: ControlModules,
  consistency: ReadConsistency,
  call: Call,
): Promise<StoreView> {
  if (consistency === ReadConsistency.LINEARIZABLE) await raft.readBarrier(call.signal);
  return store.view;
}

/**
 * Refuses an update based on another version than the stored one. Every client must name the version it read;
 * otherwise two users could undo each other's changes.
 * @throws SwarmError `invalid` without a version, `out-of-sequence` with a stale one
 */
export function checkVersion(stored: Identified, version: Version | null): void {
  if (!version) throw invalid("invalid argument: the version of the object is required");
  if (versionOf(stored) !== version.index)
    throw new SwarmError("out-of-sequence", DOCKER_TEXTS.outOfSequence);
}

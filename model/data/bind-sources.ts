/** The paths on nodes that tasks mount, and what the nodes have reported about them. */
import { isDeepStrictEqual } from "node:util";
import {
  BindSourceState,
  MountType,
  type BindSource,
  type Mount,
  type Node,
  type Service,
  type Task,
  type TaskSpec,
} from "../../proto/generated.ts";
import { serverFilesIn } from "./database-servers.ts";
import { hostPathOf, isSharedCopy, storageOf, type Site, type Storage } from "./task-storage.ts";
import type { VolumeLookup } from "./volume-copies.ts";
import { nodeScopeOf, volumeAt } from "./volume-mounts.ts";
import { taskMounts } from "../workload.ts";

/**
 * Nodes report on at most this many paths, those of the oldest services. Further ones do not affect placement, except
 * that a database gets only one server on such a path ({@link unreportedSources}).
 */
const BIND_SOURCES_MAX = 1_000;

/** The path that nodes report on for a bind source. For a template, that is the directory before its first `{{`. */
export function askedPath(source: string): string {
  const action = source.indexOf("{{");
  return action < 0 ? source : source.slice(0, source.lastIndexOf("/", action) + 1);
}

function pathsOf(mounts: readonly Mount[]): readonly string[] {
  return [...new Set(mounts.map((mount) => askedPath(hostPathOf(mount))))].filter(Boolean);
}

/** The paths that decide where the tasks of the service go. A global service has none, since its tasks have their nodes. */
export function bindSourcesOf({ spec }: Pick<Service, "spec">): readonly string[] {
  const isPlaced = spec?.mode === "replicated" || spec?.mode === "replicatedJob";
  return isPlaced ? pathsOf(taskMounts(spec.task)) : [];
}

/**
 * The paths that nodes report on for the service. For a global service, only a database's paths count: the reports tell
 * whether its servers would use the same files on a network share.
 */
export function reportedPathsOf(service: Pick<Service, "spec">): readonly string[] {
  const { spec } = service;
  if (spec?.mode !== "global") return bindSourcesOf(service);
  return serverFilesIn(spec.task).length > 0 ? pathsOf(taskMounts(spec.task)) : [];
}

/** The directories above a path, without the root. */
export function parentsOf(path: string): readonly string[] {
  const names = path.split("/").filter(Boolean);
  return names.slice(1).map((_, at) => `/${names.slice(0, at + 1).join("/")}`);
}

/** Index keys for what a task writes to: its volumes and paths, and their parent directories with a trailing slash. */
export function writtenKeys(spec: TaskSpec | null): readonly string[] {
  const { written, writtenPaths } = storageOf(spec);
  if (writtenPaths.length === 0) return written;
  const above = writtenPaths.flatMap(parentsOf).map((parent) => `${parent}/`);
  return [...new Set([...written, ...writtenPaths, ...above])];
}

/**
 * The {@link writtenKeys} that other tasks have if their writes overlap those of `spec`: the same path, a path below
 * it, or one above it.
 */
export function overlappingKeys(spec: TaskSpec | null): readonly string[] {
  const { written, writtenPaths } = storageOf(spec);
  if (writtenPaths.length === 0) return written;
  const ofPaths = writtenPaths.flatMap((path) => [path, `${path}/`, ...parentsOf(path)]);
  return [...new Set([...written, ...ofPaths])];
}

export function askedPaths(services: Iterable<Service>): readonly string[] {
  const byAge = [...services].sort(
    (a, b) => (a.meta?.createdAtMs ?? 0) - (b.meta?.createdAtMs ?? 0) || (a.id < b.id ? -1 : 1),
  );
  return [...new Set(byAge.flatMap(reportedPathsOf))].slice(0, BIND_SOURCES_MAX);
}

const reports = new WeakMap<object, ReadonlyMap<string, BindSource>>();

/** What the node has reported about a path; undefined if it has not, or not yet. */
export function reportOn(node: Node | undefined, path: string): BindSource | undefined {
  const binds = node?.description?.binds;
  if (!binds) return undefined;
  const byPath = reports.get(binds) ?? new Map(binds.sources.map((one) => [one.path, one]));
  reports.set(binds, byPath);
  return byPath.get(path);
}

/** Whether the node's reports on paths differ from those in its `old` state. */
export function hasOtherReports(node: Node, old: Node | undefined): boolean {
  return !isDeepStrictEqual(node.description?.binds, old?.description?.binds);
}

/** Whether the node's report on one of the paths is still outstanding. A node without `description.binds` never reports. */
export function owesReport(node: Node, paths: readonly string[]): boolean {
  return Boolean(node.description?.binds) && paths.some((path) => !reportOn(node, path));
}

export function presentPaths({ description }: Node): readonly string[] {
  const { sources = [] } = description?.binds ?? {};
  return sources.filter(({ state }) => state !== BindSourceState.MISSING).map(({ path }) => path);
}

/** What is known about a path on all nodes. */
export type PathLookup = Pick<VolumeLookup, "nodesWith" | "directory">;

/**
 * A report for the path if it is a network share: by any node's report, or by its record, since after a power cut no
 * node may have mounted it.
 */
function onNetwork(path: string, { nodesWith, directory }: PathLookup): BindSource | undefined {
  const share = { path, state: BindSourceState.FILLED, isNetwork: true };
  if (directory(path)?.isShared) return share;
  for (const node of nodesWith(path)) if (reportOn(node, path)?.isNetwork) return share;
  return undefined;
}

/**
 * Whether the node lacks the share's data at the path: it has not reported, or has an empty directory or an unmounted
 * mount point. A file server has the data on its own disk, and does not count.
 */
function isBare(node: Node | undefined, path: string, { directory }: PathLookup): boolean {
  const report = reportOn(node, path);
  if (!node || !report) return true;
  const isMountPoint = directory(path)?.shareNodeIds.includes(node.id) ?? false;
  return !report.isNetwork && (isMountPoint || report.state <= BindSourceState.EMPTY);
}

/** The storage that a task with `spec` has, or would have, in the slot and on the node of `task`. */
export function storageAt(task: Task, lookup: VolumeLookup, spec = task.spec): Storage {
  const node = lookup.node(task.nodeId);
  const site: Site = {
    // A node may have been removed or restarted, or have lost its mount. Then other nodes' reports tell whether the path
    // is shared.
    bindSource: (source) => {
      const path = askedPath(source);
      return (isBare(node, path, lookup) && onNetwork(path, lookup)) || reportOn(node, path);
    },
    copy: (source) =>
      lookup
        .copies(volumeAt(source, task, nodeScopeOf(node)))
        .find(({ nodeId }) => nodeId === task.nodeId),
  };
  return storageOf(spec, site);
}

/** The sources that {@link storageAt} may call shared on one of `nodes`. It costs one pass over the nodes, not one for each. */
export function possibleShares(
  task: Task,
  nodes: readonly Node[],
  lookup: VolumeLookup,
): readonly string[] {
  const site: Site = {
    bindSource: (source) => {
      const path = askedPath(source);
      const reported = nodes.values().map((node) => reportOn(node, path));
      return onNetwork(path, lookup) ?? reported.find((report) => report?.isNetwork);
    },
    copy: (source) =>
      lookup
        .copies(volumeAt(source, task, nodeScopeOf(undefined)))
        .find((copy) => isSharedCopy(copy, task.spec)),
  };
  return storageOf(task.spec, site).shared;
}

/** The sources of the task's mounts that may yet turn out to be shares, because `node` is asked about them and has not answered. */
export function unreportedSources(
  task: Task,
  spec: Service["spec"],
  node: Node,
): readonly string[] {
  const asked = reportedPathsOf({ spec });
  return taskMounts(task.spec).flatMap((mount) => {
    const paths = pathsOf([mount]).filter((path) => asked.includes(path));
    if (!owesReport(node, paths)) return [];
    return mount.type === MountType.BIND ? hostPathOf(mount) : mount.source;
  });
}

export interface MissingSource {
  readonly path: string;
  /** Whether the node has the path, but not the network file system that other nodes have there. */
  readonly isUnmounted: boolean;
}

/**
 * The bind sources that `node` lacks for a task, although another node has them. A path that no node has is left to the
 * runtime, which creates it or rejects the task as Docker does. A node that does not report on binds lacks nothing.
 * @param paths its `nodesWith` must return only nodes that could run the task
 */
export function missingSources(
  spec: TaskSpec | null | undefined,
  node: Node,
  paths: PathLookup,
): readonly MissingSource[] {
  if (!node.description?.binds) return [];
  const mounts = taskMounts(spec);
  const needed = pathsOf(mounts.filter(({ bind }) => !bind?.createMountpoint));
  return pathsOf(mounts).flatMap((path) => {
    const report = reportOn(node, path);
    // The path is a share elsewhere, so its mount has failed on this node. A database would start here without its data.
    if (isBare(node, path, paths) && onNetwork(path, paths)) return { path, isUnmounted: true };
    const isMissing = (report?.state ?? BindSourceState.MISSING) === BindSourceState.MISSING;
    const [other] = isMissing && needed.includes(path) ? paths.nodesWith(path) : [];
    return other ? { path, isUnmounted: false } : [];
  });
}

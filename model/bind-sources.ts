/** The paths on nodes that tasks mount, and what the nodes have reported about them. */
import {
  BindSourceState,
  type BindSource,
  type Mount,
  type Node,
  type Service,
  type Task,
  type TaskSpec,
} from "../proto/generated.ts";
import { hostPathOf, storageOf, type Site, type Storage } from "./task-storage.ts";
import { volumeKey, type VolumeLookup } from "./volume-copies.ts";
import { nodeScopeOf, volumeAt } from "./volume-mounts.ts";
import { taskMounts } from "./workload.ts";

/** Nodes report on at most this many paths, those of the oldest services. Further ones do not affect placement. */
const BIND_SOURCES_MAX = 1_000;

/** The path that nodes are asked about. For a template, that is the directory before its first action. */
export function askedPath(source: string): string {
  const action = source.indexOf("{{");
  return action < 0 ? source : source.slice(0, source.lastIndexOf("/", action) + 1);
}

/** The paths that nodes are asked about for these mounts. */
function pathsOf(mounts: readonly Mount[]): readonly string[] {
  return [...new Set(mounts.map((mount) => askedPath(hostPathOf(mount))))].filter(Boolean);
}

/** The paths that nodes report on for the service. The tasks of a global service have their nodes whatever these report. */
export function bindSourcesOf({ spec }: Service): readonly string[] {
  const isPlaced = spec?.mode === "replicated" || spec?.mode === "replicatedJob";
  return isPlaced ? pathsOf(taskMounts(spec.task)) : [];
}

/** The directories above a path, without the root. */
export function parentsOf(path: string): readonly string[] {
  const names = path.split("/").filter(Boolean);
  return names.slice(1).map((_, at) => `/${names.slice(0, at + 1).join("/")}`);
}

/** The paths that nodes report on. */
export function askedPaths(services: Iterable<Service>): readonly string[] {
  const byAge = [...services].sort(
    (a, b) => (a.meta?.createdAtMs ?? 0) - (b.meta?.createdAtMs ?? 0) || (a.id < b.id ? -1 : 1),
  );
  return [...new Set(byAge.flatMap(bindSourcesOf))].slice(0, BIND_SOURCES_MAX);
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

/** The paths that the node has. */
export function presentPaths({ description }: Node): readonly string[] {
  const { sources = [] } = description?.binds ?? {};
  return sources.filter(({ state }) => state !== BindSourceState.MISSING).map(({ path }) => path);
}

/** What is known about a path on all nodes. */
export type PathLookup = Pick<VolumeLookup, "nodesWith" | "directory">;

/** The path as a share, if some node has it on a network file system. After a power cut, only its record may say so. */
function onNetwork(path: string, { nodesWith, directory }: PathLookup): BindSource | undefined {
  const share = { path, state: BindSourceState.FILLED, isNetwork: true };
  if (directory(path)?.isShared) return share;
  for (const node of nodesWith(path)) if (reportOn(node, path)?.isNetwork) return share;
  return undefined;
}

/** Whether the node has no files at the path, as far as it has said. */
function isBare(report: BindSource | undefined): boolean {
  return !report || (!report.isNetwork && report.state <= BindSourceState.EMPTY);
}

/** The storage that a task with `spec` has, or would have, in the slot and on the node of `task`. */
export function storageAt(task: Task, lookup: VolumeLookup, spec = task.spec): Storage {
  const node = lookup.node(task.nodeId);
  const site: Site = {
    // A node may have been removed or restarted, or have lost its mount. The others then tell whether the path is shared.
    bindSource: (source) => {
      const own = reportOn(node, askedPath(source));
      return (isBare(own) && onNetwork(askedPath(source), lookup)) || own;
    },
    copy: (source) =>
      [...lookup.copies(volumeKey(volumeAt(source, task, nodeScopeOf(node))))].find(
        ({ nodeId }) => nodeId === task.nodeId,
      ),
  };
  return storageOf(spec, site);
}

/** A bind source that a node lacks. */
export interface MissingSource {
  readonly path: string;
  /** Whether the node has the path, but not the network file system that other nodes have there. */
  readonly isUnmounted: boolean;
}

/**
 * The bind sources that `node` lacks for a task, although another node has them. A path that no node has is left to the
 * runtime, which creates it or rejects the task as Docker does. So is a node that is too old to report.
 * @param paths its `nodesWith` gives only candidates for the task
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
    // An empty directory in place of a share is a mount point whose mount has failed. A database would start empty there.
    if (isBare(report) && onNetwork(path, paths)) return { path, isUnmounted: true };
    const isMissing = (report?.state ?? BindSourceState.MISSING) === BindSourceState.MISSING;
    const [other] = isMissing && needed.includes(path) ? paths.nodesWith(path) : [];
    return other ? { path, isUnmounted: false } : [];
  });
}

/**
 * The rule that only one database server may run on a database's files. The leader refuses each write that breaks it,
 * and the planner of deployments asks the user first. The rule judges only what a change adds, so an existing pair of
 * servers can still be updated, stopped and removed.
 */
import { groupBy } from "../lib/group-by.ts";
import { DEPENDS_LABEL, SCHEDULE_LABEL, SHARES_DATA_LABEL } from "./api/labels.ts";
import type { ServiceSpec } from "./api/service-types.ts";
import { containersIn } from "./api/extra-containers.ts";
import { commonSource, rivalKeysOf, serverFilesOf, serverKeysOf } from "./database-files.ts";
import { areKeptApart, commonFilesOf, keepsRunning, mostReplicas } from "./database.ts";
import { isOnDisk } from "./local-volume.ts";
import { isInComposeMode } from "./views/mode.ts";
import { wantsNoTasks } from "./views/stopped.ts";

/** A service after a change. */
export interface ServiceState {
  readonly spec: ServiceSpec;
  /** The deployed spec of that name: undefined for a new service, and `spec` itself for one that does not change. */
  readonly before: ServiceSpec | undefined;
  /** Whether it is the service of a one-off run. @default false */
  readonly isRun?: boolean;
  /** Whether the change is a rollback, which does not restore a consent to share that has since been withdrawn. @default false */
  readonly isRollback?: boolean;
}

export interface SecondServer {
  /** The service that changes. */
  readonly service: string;
  /** The other server: the same as `service` if its own replicas are the servers. */
  readonly other: string;
  readonly source: string;
  /** Whether a user has allowed it, with {@link SHARES_DATA_LABEL}. */
  readonly isAgreed: boolean;
  /**
   * Whether the change is refused. False outside Compose mode (the rules of `swarm up`), where services with one volume
   * name may have a copy each, on different nodes. The scheduler keeps such servers apart.
   */
  readonly isRefused: boolean;
}

/** The storage on which both would run a database server; undefined if there is none. */
function commonStorage(spec: ServiceSpec, other: ServiceSpec): string | undefined {
  const source = commonSource(spec, other);
  return source && (isShare(spec, source) || !areKeptApart(spec, other)) ? source : undefined;
}

/** Whether `service` does not run yet, and starts only once `job` has completed, as after an upgrade of its files. */
function startsAfter({ spec, before }: ServiceState, { spec: job }: ServiceState): boolean {
  if (keepsRunning(job) || job.Labels?.[SCHEDULE_LABEL] || (before && !wantsNoTasks(before)))
    return false;
  const awaited = (spec.Labels?.[DEPENDS_LABEL] ?? "").split(",");
  return awaited.some((one) => one.trim() === `${job.Name}:completed`);
}

/** The storage on which both do run a database server, in these specs. */
function activeStorage(a: ServiceState, b: ServiceState): string | undefined {
  if (wantsNoTasks(a.spec) || wantsNoTasks(b.spec)) return undefined;
  const isInTurn = !a.isRun && !b.isRun && (startsAfter(a, b) || startsAfter(b, a));
  return isInTurn ? undefined : commonStorage(a.spec, b.spec);
}

/** Whether the options of the volume `source` mount a file server, so that all nodes see the same files. */
export function isShare(spec: ServiceSpec, source: string): boolean {
  const mounts = [...containersIn(spec)].flatMap(
    ([, { TaskTemplate }]) => TaskTemplate.ContainerSpec?.Mounts ?? [],
  );
  return mounts.some(({ Source, VolumeOptions }) => {
    const fileSystem = VolumeOptions?.DriverConfig?.Options?.["type"] ?? "";
    // Judge only by the `type` option and ignore the driver, because a plugin may keep a separate volume on each node.
    return Source === source && fileSystem !== "tmpfs" && !isOnDisk({ driver: "", fileSystem });
  });
}

function replicatedFiles(spec: ServiceSpec): ReturnType<typeof commonFilesOf> {
  const isSeveral = mostReplicas(spec) > 1;
  if (!isSeveral && !spec.Mode?.Global) return [];
  const mayMeet = isSeveral && spec.TaskTemplate.Placement?.MaxReplicas !== 1;
  return commonFilesOf(spec).filter(({ source }) => mayMeet || isShare(spec, source));
}

/**
 * The storage on which several replicas would each run a server, if they are more than before. Stopped replicas count,
 * so starting a service adds none.
 */
function replicatedStorage({ spec, before }: ServiceState): string | undefined {
  const countOf = ({ Mode }: ServiceSpec): number => Math.max(Mode?.Replicated?.Replicas ?? 1, 1);
  // The autoscaler never adds a database server, so the earlier maximum does not show how many ran. The replica count
  // is compared too.
  const had =
    before && mostReplicas(spec) <= mostReplicas(before) && countOf(spec) <= countOf(before)
      ? replicatedFiles(before).map(({ key }) => key)
      : [];
  const added = replicatedFiles(spec).filter(({ key }) => !had.includes(key));
  return added.find(({ source }) => isInComposeMode(spec) || isShare(spec, source))?.source;
}

type Labelled = Pick<ServiceSpec, "Labels"> | undefined;

const sharersOf = (spec: Labelled): readonly string[] =>
  (spec?.Labels?.[SHARES_DATA_LABEL] ?? "").split(",").filter(Boolean);

/** Whether a user has allowed the service `name` to run servers on the files of `spec`. */
export function sharesWith(spec: Labelled, name: string | undefined): boolean {
  return sharersOf(spec).some((one) => one === "*" || one === name);
}

function allows({ spec, before, isRollback }: ServiceState, other: ServiceState): boolean {
  return sharesWith(isRollback ? before : spec, other.spec.Name);
}

function secondServerOf(one: ServiceState, other: ServiceState, source: string): SecondServer {
  const isAgreed = allows(one, other) || allows(other, one);
  const isGuarded = [one, other].some(
    ({ spec, isRun }) => isRun || isInComposeMode(spec) || (one === other && isShare(spec, source)),
  );
  const names = { service: one.spec.Name ?? "", other: other.spec.Name ?? "" };
  return { ...names, source, isAgreed, isRefused: isGuarded && !isAgreed };
}

const earlier = (one: ServiceState): ServiceState | undefined =>
  one.before && { ...one, spec: one.before };

/** The second servers that the changes among `services` add. */
export function secondServers(services: readonly ServiceState[]): readonly SecondServer[] {
  const entries = services.flatMap((one, at) =>
    serverKeysOf(serverFilesOf(one.spec)).map((key) => ({ key, at })),
  );
  const index = groupBy(entries, ({ key }) => key);
  const isChanged = ({ spec, before }: ServiceState): boolean => spec !== before;
  // Decides which of two services is the second server: the one that was not already a server on these files ranks higher.
  const rankOf = (one: ServiceState, other: ServiceState): number => {
    if (!isChanged(one)) return 0;
    return one.before && !wantsNoTasks(one.before) && commonSource(one.before, other.spec) ? 1 : 2;
  };
  const pairs = services.flatMap((one, at) => {
    if (!isChanged(one)) return [];
    const near = rivalKeysOf(serverFilesOf(one.spec)).flatMap((key) => index.get(key) ?? []);
    return [...new Set(near.map((entry) => entry.at))].flatMap((otherAt) => {
      const other = services[otherAt]!;
      if ((rankOf(one, other) - rankOf(other, one) || at - otherAt) <= 0) return [];
      const source = activeStorage(one, other);
      const [a, b] = [earlier(one), earlier(other)];
      return !source || (a && b && activeStorage(a, b) === source)
        ? []
        : secondServerOf(one, other, source);
    });
  });
  const replicas = services.flatMap((one) => {
    const source = isChanged(one) && replicatedStorage(one);
    return source ? secondServerOf(one, one, source) : [];
  });
  return [...pairs, ...replicas];
}

/** `spec` with the agreement that the services `names` may run servers on its files. */
export function sharingWith(spec: ServiceSpec, names: readonly string[]): ServiceSpec {
  if (names.length === 0) return spec;
  const all = [...new Set([...sharersOf(spec), ...names])].toSorted();
  return { ...spec, Labels: { ...spec.Labels, [SHARES_DATA_LABEL]: all.join(",") } };
}

/**
 * The services that `before` was allowed to share storage with, and for which `spec` still needs that consent. It
 * lasts while both have a server on that storage, running or not.
 */
export function lastingSharers(
  spec: ServiceSpec | undefined,
  before: ServiceSpec | undefined,
  services: ReadonlyMap<string, ServiceSpec>,
): readonly string[] {
  if (!spec || !before || !commonStorage(spec, before)) return [];
  return sharersOf(before).filter((name) => {
    const other = services.get(name);
    if (name === spec.Name) return replicatedFiles(spec).length > 0;
    return other && commonStorage(spec, other);
  });
}

/** Pairs each mount that holds data with the mount that takes its place in the new specs. */
import type { NodeVolume } from "../../../contract/api/data-types.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { cleanPath } from "../../../contract/bind-mount.ts";
import { areSameDirectory, databaseFilesOf, databasesIn } from "../../../contract/database.ts";
import { groupBy } from "../../../lib/group-by.ts";
import { repositoryOf } from "./renames.ts";
import {
  imageUsesOf,
  nameOf,
  sourcesOf,
  usesOf,
  writesOf,
  type Use,
} from "../../../contract/views/storage.ts";

export interface MountPair {
  readonly service: string;
  /** The spec that had `from`. */
  readonly before: ServiceSpec;
  readonly from: Use;
  /** The new mount. Its source is empty if the files mount nothing in place of `from`. */
  readonly to: Use;
  /** False if another mount, or none, may be the one that is meant. */
  readonly isCertain: boolean;
  /**
   * Whether the subpaths of `from` and `to` are the old and new data directory of a known database. @default they are
   * the mounts' own subpaths
   */
  readonly isDatabase?: boolean;
}

export interface Predecessors {
  /** The spec that each service continues, by its name. */
  readonly predecessors: ReadonlyMap<string, ServiceSpec>;
  /** The services that have left the files or whose name now runs another image, and that have no apparent successor. */
  readonly unpaired: readonly ServiceSpec[];
  readonly volumes: readonly NodeVolume[] | undefined;
}

const nothingAt = (use: Use): Use => ({ ...use, source: "", subpath: "" });

const areNested = (a: Use, b: Use): boolean =>
  a.target.startsWith(`${b.target}/`) || b.target.startsWith(`${a.target}/`);

/** The paths in `directory` that the service's command or variables name, relative to it. */
function mentionsIn(spec: ServiceSpec, directory: string): readonly string[] {
  const { Command = [], Args = [], Env = [] } = spec.TaskTemplate.ContainerSpec ?? {};
  const words = [...Command, ...Args, ...Env].flatMap((text) => text.split(/[\s=:,;"']+/));
  return words
    .map((word) => `${cleanPath(word)}/`)
    .flatMap((path) => (path.startsWith(`${directory}/`) ? path.slice(directory.length + 1) : []));
}

const databaseKeysOf = (spec: ServiceSpec, source: string): readonly string[] =>
  databaseFilesOf(spec).flatMap((one) => (one.source === source ? one.key : []));

/** Whether the service is told to look for its data at the new target of its mount. */
function followsTarget(spec: ServiceSpec, before: ServiceSpec, from: Use, to: Use): boolean {
  const [key] = databaseKeysOf(before, from.source);
  if (key) return databaseKeysOf(spec, to.source).includes(key);
  const isOld = mentionsIn(before, to.target).length + mentionsIn(spec, from.target).length > 0;
  const had = ["", ...mentionsIn(before, from.target)];
  return (
    !isOld && !areNested(from, to) && mentionsIn(spec, to.target).some((one) => had.includes(one))
  );
}

/** Whether another service goes on using the data of the mount `from`. */
type IsTakenOver = (before: ServiceSpec, from: Use) => boolean;

/** Only a database takes over a database's files: a service that mounts them for backups does not count. */
function takenOverBy(wanted: readonly ServiceSpec[], sources: ReadonlySet<string>): IsTakenOver {
  const served = new Set(
    wanted.flatMap((spec) => databaseFilesOf(spec)).map(({ source }) => source),
  );
  const places = new Set(wanted.flatMap(writesOf).map((use) => `${use.target} ${use.source}`));
  return (before, { source, target }) =>
    databaseKeysOf(before, source).length > 0
      ? served.has(source) || places.has(`${target} ${source}`)
      : sources.has(source);
}

const variablesOf = (spec: ServiceSpec): readonly string[] =>
  (spec.TaskTemplate.ContainerSpec?.Env ?? []).map((one) => one.replace(/=.*/s, ""));

/** Variables that say nothing about the program. */
const COMMON_VARIABLE = /^(TZ|LANG|LC_.*|P[UG]ID|UMASK|PORT|DEBUG|LOG_LEVEL|.*_PROXY)$/i;

/** Whether a mount target identifies a program. Short paths such as `/data`, and web roots, are used by too many programs. */
const isTelling = (target: string): boolean =>
  /^(\/[^/]+){3}/.test(target) && !/\/(html|app)$/.test(target);

/** Keys for the service's kind of program. Two services that share a key run the same kind, even with different images. */
function kindsOf(spec: ServiceSpec): readonly string[] {
  const repository = repositoryOf(spec);
  const variables = variablesOf(spec).filter((name) => !COMMON_VARIABLE.test(name));
  return [
    ...(repository ? [`image ${repository}`] : []),
    ...databasesIn(spec).map(({ name }) => `database ${name}`),
    ...writesOf(spec).flatMap(({ target }) =>
      isTelling(target) ? `target ${target}` : variables.map((name) => `target ${target} ${name}`),
    ),
  ];
}

/** The mounts of known databases that keep their target, while the database's data directory changes. */
function redirectedDatabases(spec: ServiceSpec, before: ServiceSpec): readonly MountPair[] {
  const olds = new Map(databasesIn(before).map((one) => [one.container, one]));
  return databasesIn(spec).flatMap(({ name, container, data }) => {
    const old = olds.get(container);
    const had = old?.name === name ? old.data : undefined;
    const at = (one: ServiceSpec): Use | undefined =>
      writesOf(one).find(({ place }) => place === `${container} ${had?.target}`);
    const [from, to] = [at(before), at(spec)];
    if (!had || !from || !to) return [];
    const pair = { service: nameOf(spec), before, isCertain: false, isDatabase: true };
    // The data directory has moved out of this mount, to another mount or to none.
    if (data?.target !== had.target) {
      const other = writesOf(spec).find(({ place }) => place === `${container} ${data?.target}`);
      if (data?.key === had.key) return [];
      return {
        ...pair,
        from: { ...from, subpath: had.path },
        to: other ? { ...other, subpath: data?.path ?? "" } : nothingAt(to),
      };
    }
    const part = from.source === to.source ? "path" : "inner";
    if (areSameDirectory(data[part], had[part])) return [];
    return { ...pair, from: { ...from, subpath: had.path }, to: { ...to, subpath: data.path } };
  });
}

/** Whether a known database would look for its files in another directory of the mount than before. */
function looksElsewhere(spec: ServiceSpec, before: ServiceSpec, from: Use, to: Use): boolean {
  const innerAt = (one: ServiceSpec, { target }: Use): string | undefined =>
    databasesIn(one).find(({ data }) => data?.target === target)?.data?.inner;
  const [had, has] = [innerAt(before, from), innerAt(spec, to)];
  return had !== undefined && has !== undefined && !areSameDirectory(had, has);
}

/**
 * The mounts at whose target the next spec has nothing. If the image declares a volume there, the service starts empty
 * without any error.
 */
function vacatedMounts(
  spec: ServiceSpec,
  before: ServiceSpec,
  isTakenOver: IsTakenOver,
): readonly MountPair[] {
  const onlyIn = (one: ServiceSpec, other: ServiceSpec): readonly Use[] =>
    writesOf(one).filter(({ place }) => !usesOf(other).some((use) => use.place === place));
  const gained = onlyIn(spec, before);
  const isOnlyMount = writesOf(before).length === 1 && writesOf(spec).length === 1;
  return onlyIn(before, spec).flatMap((from) => {
    const pair = { service: nameOf(spec), before, from };
    const moved = gained.find(({ source }) => source === from.source);
    if (moved && followsTarget(spec, before, from, moved)) return [];
    if (moved) return moved.target === from.target ? [] : { ...pair, to: moved, isCertain: true };
    if (isTakenOver(before, from)) return [];
    const [to, rival] = gained.filter((use) => isOnlyMount || areNested(from, use));
    const isCertain = to !== undefined && !rival && !looksElsewhere(spec, before, from, to);
    return { ...pair, to: to ?? nothingAt(from), isCertain };
  });
}

function continuedMounts(
  spec: ServiceSpec,
  before: ServiceSpec,
  volumes: Predecessors["volumes"],
): readonly MountPair[] {
  const byPlace = new Map(usesOf(spec).map((use) => [use.place, use]));
  const pair = (from: Use, to: Use | undefined): MountPair | readonly [] =>
    to ? { service: nameOf(spec), before, from, to, isCertain: true } : [];
  return [
    ...writesOf(before).flatMap((from) => pair(from, byPlace.get(from.place))),
    ...imageUsesOf(before, volumes).flatMap((from) =>
      pair(
        from,
        usesOf(spec).find(({ target }) => target === from.target),
      ),
    ),
  ];
}

/** The mounts of a new service that may be meant to have the data of `before`, which had the same kind of program. */
function possibleMounts(
  spec: ServiceSpec,
  before: ServiceSpec,
  isTakenOver: IsTakenOver,
  volumes: Predecessors["volumes"],
): readonly MountPair[] {
  return [...writesOf(before), ...imageUsesOf(before, volumes)].flatMap((from) => {
    const mount =
      writesOf(spec).find(({ target }) => target === from.target) ??
      writesOf(spec).find((use) => areNested(from, use));
    const to = mount ?? (from.kind === "image" ? nothingAt(from) : undefined);
    if (!to || isTakenOver(before, from)) return [];
    return { service: nameOf(spec), before, from, to, isCertain: false };
  });
}

export function mountPairs(
  wanted: readonly ServiceSpec[],
  { predecessors, unpaired, volumes }: Predecessors,
): readonly MountPair[] {
  const mounted = takenOverBy(wanted, sourcesOf(wanted));
  const written = takenOverBy(
    wanted,
    new Set(wanted.flatMap(writesOf).map(({ source }) => source)),
  );
  const entries = unpaired.flatMap((spec) => kindsOf(spec).map((kind) => ({ kind, spec })));
  const alike = groupBy(entries, ({ kind }) => kind);
  return wanted.flatMap((spec) => {
    const before = predecessors.get(nameOf(spec));
    if (before)
      return [
        ...redirectedDatabases(spec, before),
        ...continuedMounts(spec, before, volumes),
        ...vacatedMounts(spec, before, written),
      ];
    const others = kindsOf(spec).flatMap((kind) => alike.get(kind) ?? []);
    return [...new Set(others.map((one) => one.spec))].flatMap((other) =>
      possibleMounts(spec, other, mounted, volumes),
    );
  });
}

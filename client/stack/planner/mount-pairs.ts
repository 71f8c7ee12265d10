/** Finds the mount of the next release that stands where an earlier one had its data. */
import type { NodeVolume } from "../../../contract/api/data-types.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { cleanPath } from "../../../contract/bind-mount.ts";
import { databaseIn } from "../../../contract/database.ts";
import { groupBy } from "../../../lib/group-by.ts";
import { repositoryOf } from "./renames.ts";
import { imageUsesOf, nameOf, sourcesOf, usesOf, writesOf, type Use } from "./storage.ts";

export interface MountPair {
  readonly service: string;
  /** The spec that had `from`. */
  readonly before: ServiceSpec;
  readonly from: Use;
  /** Its source is empty if the files mount nothing there. */
  readonly to: Use;
  /** False if another mount, or none, may be the one that is meant. */
  readonly isCertain: boolean;
}

export interface Predecessors {
  /** The spec that each service continues, by its name. */
  readonly predecessors: ReadonlyMap<string, ServiceSpec>;
  /** The services that have left the files or given their name to another image, and that none seems to continue. */
  readonly unpaired: readonly ServiceSpec[];
  readonly volumes: readonly NodeVolume[] | undefined;
}

const nothingAt = (use: Use): Use => ({ ...use, source: "", subpath: "" });

const areNested = (a: Use, b: Use): boolean =>
  a.target.startsWith(`${b.target}/`) || b.target.startsWith(`${a.target}/`);

/** Whether the service's command or one of its variables has the path, or one inside it. */
function mentions(spec: ServiceSpec, path: string): boolean {
  const { Command = [], Args = [], Env = [] } = spec.TaskTemplate.ContainerSpec ?? {};
  const words = [...Command, ...Args, ...Env].flatMap((text) => text.split(/[\s=:,;"']+/));
  return words.some((word) => `${cleanPath(word)}/`.startsWith(`${path}/`));
}

const variablesOf = (spec: ServiceSpec): readonly string[] =>
  (spec.TaskTemplate.ContainerSpec?.Env ?? []).map((one) => one.replace(/=.*/s, ""));

/** Variables that say nothing about the program. */
const COMMON_VARIABLE = /^(TZ|LANG|LC_.*|P[UG]ID|UMASK|PORT|DEBUG|LOG_LEVEL|.*_PROXY)$/i;

/** Signs that two services run the same kind of program, although their images may differ, as `postgres` and `postgis` do. */
function kindsOf(spec: ServiceSpec): readonly string[] {
  const [repository, database] = [repositoryOf(spec), databaseIn(spec)?.name];
  const variables = variablesOf(spec).filter((name) => !COMMON_VARIABLE.test(name));
  return [
    ...(repository ? [`image ${repository}`] : []),
    ...(database ? [`database ${database}`] : []),
    // Many programs have their data in /data, so only a longer path is a sign by itself.
    ...writesOf(spec).flatMap(({ target }) =>
      target.split("/").length > 3
        ? `target ${target}`
        : variables.map((name) => `target ${target} ${name}`),
    ),
  ];
}

/**
 * The mounts at whose target the next spec has nothing. If the image declares a volume there, the service starts empty
 * without any error.
 * @param written the storage that some service of the next release writes to
 */
function vacatedMounts(
  spec: ServiceSpec,
  before: ServiceSpec,
  written: ReadonlySet<string>,
): readonly MountPair[] {
  const onlyIn = (one: ServiceSpec, other: ServiceSpec): readonly Use[] =>
    writesOf(one).filter(({ place }) => !usesOf(other).some((use) => use.place === place));
  const gained = onlyIn(spec, before);
  const isOnlyMount = writesOf(before).length === 1 && writesOf(spec).length === 1;
  return onlyIn(before, spec).flatMap((from) => {
    const pair = { service: nameOf(spec), before, from };
    const moved = gained.find(({ source }) => source === from.source);
    // The service is told to look at the new target instead of the old one.
    const isTold = moved && !areNested(from, moved) && mentions(spec, moved.target);
    if (isTold && !mentions(before, moved.target) && !mentions(spec, from.target)) return [];
    if (moved) return moved.target === from.target ? [] : { ...pair, to: moved, isCertain: true };
    if (written.has(from.source)) return [];
    const [to, rival] = gained.filter((use) => isOnlyMount || areNested(from, use));
    return { ...pair, to: to ?? nothingAt(from), isCertain: to !== undefined && !rival };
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
        writesOf(spec).find(({ target }) => target === from.target),
      ),
    ),
  ];
}

/** The mounts of a new service that may be meant to have the data of `before`, which had the same kind of program. */
function possibleMounts(
  spec: ServiceSpec,
  before: ServiceSpec,
  mounted: ReadonlySet<string>,
  volumes: Predecessors["volumes"],
): readonly MountPair[] {
  return [...writesOf(before), ...imageUsesOf(before, volumes)].flatMap((from) => {
    const mount =
      writesOf(spec).find(({ target }) => target === from.target) ??
      writesOf(spec).find((use) => areNested(from, use));
    const to = mount ?? (from.kind === "image" ? nothingAt(from) : undefined);
    if (!to || mounted.has(from.source)) return [];
    return { service: nameOf(spec), before, from, to, isCertain: false };
  });
}

export function mountPairs(
  wanted: readonly ServiceSpec[],
  { predecessors, unpaired, volumes }: Predecessors,
): readonly MountPair[] {
  const mounted = sourcesOf(wanted);
  const written = new Set(wanted.flatMap(writesOf).map(({ source }) => source));
  const entries = unpaired.flatMap((spec) => kindsOf(spec).map((kind) => ({ kind, spec })));
  const alike = groupBy(entries, ({ kind }) => kind);
  return wanted.flatMap((spec) => {
    const before = predecessors.get(nameOf(spec));
    if (before)
      return [...continuedMounts(spec, before, volumes), ...vacatedMounts(spec, before, written)];
    const others = kindsOf(spec).flatMap((kind) => alike.get(kind) ?? []);
    return [...new Set(others.map((one) => one.spec))].flatMap((other) =>
      possibleMounts(spec, other, mounted, volumes),
    );
  });
}

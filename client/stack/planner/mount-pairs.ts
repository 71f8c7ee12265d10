/** Finds the mount of the next release that stands where an earlier one had its data. */
import type { NodeVolume } from "../../../contract/api/data-types.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { groupBy } from "../../../lib/group-by.ts";
import { repositoryOf } from "./renames.ts";
import { imageUsesOf, nameOf, sourcesOf, usesOf, writesOf, type Use } from "./storage.ts";

export interface MountPair {
  readonly service: string;
  /** The spec that had `from`. */
  readonly before: ServiceSpec;
  readonly from: Use;
  /** Its source is empty if it is a new volume of the service's image. */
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

const isInside = (path: string, other: string): boolean => path.startsWith(`${other}/`);

/** The mounts whose source and target change together, as when an image moves its data directory. */
function movedMounts(
  spec: ServiceSpec,
  before: ServiceSpec,
  mounted: ReadonlySet<string>,
): readonly MountPair[] {
  const onlyIn = (one: ServiceSpec, other: ServiceSpec): readonly Use[] =>
    writesOf(one).filter(({ place }) => !usesOf(other).some((use) => use.place === place));
  const gained = onlyIn(spec, before);
  const isOnlyMount = writesOf(before).length === 1 && writesOf(spec).length === 1;
  return onlyIn(before, spec).flatMap((from) => {
    const [to, rival] = gained.filter(
      ({ target }) => isOnlyMount || isInside(target, from.target) || isInside(from.target, target),
    );
    if (!to || mounted.has(from.source)) return [];
    return { service: nameOf(spec), before, from, to, isCertain: !rival };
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

/** The mounts of a new service that may be meant to have the data of `before`, which had the same image. */
function possibleMounts(
  spec: ServiceSpec,
  before: ServiceSpec,
  mounted: ReadonlySet<string>,
  volumes: Predecessors["volumes"],
): readonly MountPair[] {
  return [...writesOf(before), ...imageUsesOf(before, volumes)].flatMap((from) => {
    const mount = writesOf(spec).find(({ target }) => target === from.target);
    const to = mount ?? (from.kind === "image" ? { ...from, source: "" } : undefined);
    if (!to || mounted.has(from.source)) return [];
    return { service: nameOf(spec), before, from, to, isCertain: false };
  });
}

export function mountPairs(
  wanted: readonly ServiceSpec[],
  { predecessors, unpaired, volumes }: Predecessors,
): readonly MountPair[] {
  const mounted = sourcesOf(wanted);
  const alike = groupBy(unpaired.filter(repositoryOf), repositoryOf);
  return wanted.flatMap((spec) => {
    const before = predecessors.get(nameOf(spec));
    if (before)
      return [...continuedMounts(spec, before, volumes), ...movedMounts(spec, before, mounted)];
    const others = alike.get(repositoryOf(spec)) ?? [];
    return others.flatMap((other) => possibleMounts(spec, other, mounted, volumes));
  });
}

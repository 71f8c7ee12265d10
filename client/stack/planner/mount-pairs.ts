/** Finds the mount of the next release that stands where an earlier one had its data. */
import type { NodeVolume } from "../../../contract/api/data-types.ts";
import { IMAGE_LABEL } from "../../../contract/api/labels.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { groupBy } from "../../../lib/group-by.ts";
import { programOf, repositoryOf } from "./renames.ts";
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

/** What decides where a service looks for its data, as far as its spec shows. */
function setupOf(spec: ServiceSpec): string {
  const { Env } = spec.TaskTemplate.ContainerSpec ?? {};
  return JSON.stringify([spec.Labels?.[IMAGE_LABEL], programOf(spec), Env?.toSorted()]);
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
    // An unrelated target that comes with another image, command or variable is taken as part of that change.
    if (moved && !areNested(from, moved) && setupOf(spec) !== setupOf(before)) return [];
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

/** The mounts of a new service that may be meant to have the data of `before`, which had the same image. */
function possibleMounts(
  spec: ServiceSpec,
  before: ServiceSpec,
  mounted: ReadonlySet<string>,
  volumes: Predecessors["volumes"],
): readonly MountPair[] {
  return [...writesOf(before), ...imageUsesOf(before, volumes)].flatMap((from) => {
    const mount = writesOf(spec).find(({ target }) => target === from.target);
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
  const alike = groupBy(unpaired.filter(repositoryOf), repositoryOf);
  return wanted.flatMap((spec) => {
    const before = predecessors.get(nameOf(spec));
    if (before)
      return [...continuedMounts(spec, before, volumes), ...vacatedMounts(spec, before, written)];
    const others = alike.get(repositoryOf(spec)) ?? [];
    return others.flatMap((other) => possibleMounts(spec, other, mounted, volumes));
  });
}

/** Relates the services of the files to those that the stack has or had. */
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { findSidecarConversions } from "./sidecar-conversions.ts";
import type { Facts } from "./facts.ts";
import {
  findSuccession,
  programOf,
  repositoryOf,
  sameProgramAndData,
  sameServerAndData,
  type Succession,
} from "./renames.ts";
import {
  byName,
  contentOf,
  mayHaveData,
  nameOf,
  sourcesOf,
  writesOf,
  type Use,
} from "../../../contract/views/storage.ts";

/** Matches the deployed and removed services to those in the files. */
export interface ServiceMatch extends Succession {
  readonly live: ReadonlyMap<string, ServiceSpec>;
  /** The deployed services, and the removed ones whose names are free. */
  readonly earlier: ReadonlyMap<string, ServiceSpec>;
  /** The deployed services that the files do not name, except those that become sidecars. */
  readonly leftOver: readonly ServiceSpec[];
  /** The deployed services that the files have, but that are not part of this deployment. */
  readonly unselected: readonly ServiceSpec[];
  /** Whether the files have the service, but not in an active profile. */
  readonly isInactive: (spec: ServiceSpec) => boolean;
  /** The earlier services by name, except those whose names now belong to different services. */
  readonly namesakes: ReadonlyMap<string, ServiceSpec>;
  /** The services that have left the files or whose name now runs another image, and that have no apparent successor. */
  readonly unpaired: readonly ServiceSpec[];
}

const placeIn = (spec: ServiceSpec, { place }: Use): string => `${repositoryOf(spec)} ${place}`;

export function matchServices({ loaded, stack, live, removed, volumes }: Facts): ServiceMatch {
  const wanted = byName(stack.services);
  const earlier = byName([...removed, ...live]);
  const skipped = byName(stack.unselected ?? []);
  const others = [...earlier.values()].filter(
    (spec) => !wanted.has(nameOf(spec)) && !skipped.has(nameOf(spec)),
  );
  const convertedToSidecar = new Set(
    findSidecarConversions(
      others.map((Spec) => ({ Spec })),
      loaded.services,
    ).map(({ service }) => service.Spec),
  );
  const added = stack.services.filter((spec) => !earlier.has(nameOf(spec)));
  // A service that moves to an inactive profile, while a new service gets its program and data, counts as renamed.
  const copied = new Set(added.flatMap(sameServerAndData));
  const isInactive = (spec: ServiceSpec): boolean =>
    Boolean(loaded.profiles?.has(nameOf(spec))) &&
    !sameServerAndData(spec).some((key) => copied.has(key));
  const unnamed = others.filter((spec) => !convertedToSidecar.has(spec));
  const deployed = byName(live);
  // A service that was removed from a running stack is a candidate for a rename only if its storage is mounted again,
  // or if a service that newly runs its image has a mount at the target where its data was. In the second case, the
  // user is asked about the data.
  const mounted = sourcesOf(stack.services);
  const newcomers = stack.services.filter((spec) => {
    const namesake = earlier.get(nameOf(spec));
    return !namesake || repositoryOf(namesake) !== repositoryOf(spec);
  });
  const newPlaces = new Set(
    newcomers.flatMap((spec) => writesOf(spec).map((use) => placeIn(spec, use))),
  );
  const mayGoOn = (spec: ServiceSpec): boolean =>
    live.length === 0 ||
    deployed.has(nameOf(spec)) ||
    writesOf(spec).some(
      (use) =>
        mounted.has(use.source) ||
        (newPlaces.has(placeIn(spec, use)) && mayHaveData(contentOf(use.source, volumes), false)),
    );
  const gone = unnamed.filter((spec) => !isInactive(spec) && mayGoOn(spec));
  // If a deployed and a removed service have the same program and data, the deployed one is the candidate: its
  // settings are current.
  const isDeployed = (spec: ServiceSpec): boolean => deployed.has(nameOf(spec));
  const present = new Set(gone.filter(isDeployed).flatMap(sameProgramAndData));
  const isOutdated = (spec: ServiceSpec): boolean => {
    const keys = sameProgramAndData(spec);
    return !isDeployed(spec) && keys.length > 0 && keys.every((key) => present.has(key));
  };
  const candidates = gone.filter((spec) => !isOutdated(spec));
  const succession = findSuccession(stack.services, earlier, candidates);
  const continued = new Set(succession.renames.values());
  const converted = live.filter((spec) => {
    const next = wanted.get(nameOf(spec));
    return next && repositoryOf(next) !== repositoryOf(spec);
  });
  return {
    live: deployed,
    earlier,
    leftOver: unnamed.filter((spec) => deployed.has(nameOf(spec))),
    unselected: live.filter((spec) => skipped.has(nameOf(spec))),
    isInactive,
    unpaired: [...gone, ...converted].filter((spec) => !continued.has(spec)),
    ...succession,
    namesakes: byName([...earlier.values()].filter((spec) => !succession.nameTaken.has(spec))),
  };
}

/** The final renames, given the services that start without their earlier data (`fresh`). */
export function settledRenames(
  { live, renames, namesakes, leftOver }: ServiceMatch,
  wanted: readonly ServiceSpec[],
  fresh: ReadonlySet<string>,
  prune: boolean,
): ServiceMatch["renames"] {
  const added = wanted.filter((spec) => !namesakes.has(nameOf(spec)) && !renames.has(nameOf(spec)));
  return new Map(
    [...renames].flatMap(([name, former]) => {
      if (!fresh.has(name)) return [[name, former] as const];
      // If exactly one other new service writes to the data, that service is the successor and gets the backups and sites.
      const data = new Set(writesOf(former).map(({ source }) => source));
      const newWriters = added.filter((spec) =>
        writesOf(spec).some(({ source }) => data.has(source)),
      );
      if (newWriters.length === 1)
        return newWriters.map((writer) => [nameOf(writer), former] as const);
      // With fresh data, it is no rename if the former service stays deployed, or had been removed earlier.
      const hasEnded = live.size > 0 && !live.has(nameOf(former));
      return hasEnded || (!prune && leftOver.includes(former)) ? [] : [[name, former] as const];
    }),
  );
}

/**
 * The renames of earlier deployments that left the former service running. The program must match, because another
 * service may have taken the name since.
 */
export function unfinishedRenames(
  { services, stack }: Facts,
  { earlier, namesakes, renames }: ServiceMatch,
): ServiceMatch["renames"] {
  const wanted = byName(stack.services);
  const continued = new Set(renames.values());
  return new Map(
    services.flatMap(({ Name, FormerNames = [] }) => {
      const name = FormerNames.at(-1) ?? "";
      const own = wanted.has(Name) && namesakes.get(Name);
      const former = !wanted.has(name) && earlier.get(name);
      if (!own || !former || continued.has(former)) return [];
      return programOf(former) === programOf(own) ? [[Name, former] as const] : [];
    }),
  );
}

/**
 * The name of a volume follows from the files: from its key, its directory, or its service. When those are renamed, the
 * data stays where it is, and the record that the managers keep of the stack says which volume the new name stands for.
 */
import { join } from "node:path/posix";
import { mapContainers, withContainer } from "../contract/api/extra-containers.ts";
import type { Mount, ServiceSpec } from "../contract/api/service-types.ts";
import type { RecordedVolume } from "../contract/api/stack-record-types.ts";
import type { Stack } from "./load.ts";
import { nameOf, sourceOf, sourcesOf, usesOf } from "../contract/views/storage.ts";
import { mountsIn } from "../contract/views/containers.ts";
import { isLocalVolumeMount } from "../contract/local-volume.ts";

export type Location = Pick<RecordedVolume, "Volume" | "Subpath">;

/** The volumes that names stand for. Other names stand for themselves. */
export type VolumeNames = ReadonlyMap<string, Location>;

/** Any operator can write a record, so it must not lead an admin's deployment to the volume of another stack. */
export function isOwnVolume(stack: string, volume: string): boolean {
  return volume.startsWith(`${stack}_`);
}

function freeName(name: string, taken: ReadonlySet<string>): string {
  for (let number = 2; ; number++) {
    // The number goes before a template, whose expansions it would otherwise overlap.
    const next = name.replace(/(\.\{\{.*)?$/, `-${number}$1`);
    if (!taken.has(next)) return next;
  }
}

/** What the names in the files of `stack` stand for, given the services that it has or had. */
export function volumeNamesOf(
  stack: Stack,
  recorded: readonly RecordedVolume[],
  earlier: readonly ServiceSpec[],
): VolumeNames {
  const own = recorded.filter(({ Volume }) => isOwnVolume(stack.name, Volume));
  const byName = new Map(own.map((one) => [one.Name, one]));
  const byPath = new Map(own.flatMap((one) => (one.Path ? [[one.Path, one] as const] : [])));
  const paths = new Map(stack.compose?.directories.map(({ volume, path }) => [volume, path]));
  const mountsOf = (spec: ServiceSpec): readonly (readonly [string, string])[] =>
    usesOf(spec).map(({ place, source }) => [`${nameOf(spec)} ${place} ${source}`, source]);
  const had = new Set(earlier.flatMap(mountsOf).map(([mount]) => mount));
  const wanted = stack.services.flatMap(mountsOf);
  const unchanged = new Set(wanted.flatMap(([mount, source]) => (had.has(mount) ? source : [])));
  const inUse = new Set(own.map(({ Volume }) => Volume));
  const taken = new Set([...inUse, ...wanted.map(([, source]) => source)]);
  const sources = new Set(wanted.map(([, source]) => source));
  // The same directory has another name after the Compose file was moved, and another directory may have its old one.
  const moved = new Map(
    [...sources].flatMap((name) => {
      const entry = byPath.get(paths.get(name) ?? "");
      const isFree = entry && entry.Path !== byName.get(name)?.Path && !unchanged.has(entry.Name);
      return isFree && !unchanged.has(name) ? [[name, entry] as const] : [];
    }),
  );
  const movedNames = new Set([...moved.values()].map(({ Name }) => Name));
  const names = new Map<string, Location>();
  for (const name of sources) {
    const entry = moved.get(name) ?? (movedNames.has(name) ? undefined : byName.get(name));
    if (entry && (entry.Volume !== name || entry.Subpath)) names.set(name, entry);
    // The name is used again for something else, while its volume still has the data of what was renamed.
    else if (!entry && inUse.has(name) && !unchanged.has(name))
      names.set(name, { Volume: freeName(name, taken) });
  }
  return names;
}

/**
 * The names that lead to a volume which `kept` gives to another name, each with a free volume instead. A mount that had the
 * volume before goes on sharing it.
 * @param earlier the spec that each service continues
 */
export function displacedNames(
  { services }: Stack,
  kept: VolumeNames,
  earlier: ReadonlyMap<string, ServiceSpec>,
  recorded: readonly RecordedVolume[],
): VolumeNames {
  const mounted = sourcesOf(services);
  const steady = new Set(
    services.flatMap((spec) => {
      const before = earlier.get(nameOf(spec));
      const had = new Set((before ? usesOf(before) : []).map((one) => one.place + one.source));
      return usesOf(spec).flatMap(({ place, source }) => (had.has(place + source) ? source : []));
    }),
  );
  const taken = new Set([...mounted, ...recorded.map(({ Volume }) => Volume)]);
  return new Map(
    [...kept.values()]
      .filter(({ Volume }) => mounted.has(Volume) && !kept.has(Volume) && !steady.has(Volume))
      .map(({ Volume }) => [Volume, { Volume: freeName(Volume, taken) }]),
  );
}

function located(mount: Mount, names: VolumeNames, spec: ServiceSpec): Mount {
  const location = mount.Type === "volume" && names.get(sourceOf(mount, spec));
  if (!location) return mount;
  const Subpath = location.Subpath && join(location.Subpath, mount.VolumeOptions?.Subpath ?? "");
  const options = Subpath && { VolumeOptions: { ...mount.VolumeOptions, Subpath } };
  return { ...mount, Source: location.Volume, ...options };
}

/** The stack with the volumes that its names stand for. */
export function withVolumeNames(stack: Stack, names: VolumeNames): Stack {
  if (names.size === 0) return stack;
  const withLocations = (spec: ServiceSpec): ServiceSpec =>
    mapContainers(spec, (container) => {
      const { Mounts } = container.TaskTemplate.ContainerSpec ?? {};
      if (!Mounts) return container;
      return withContainer(container, { Mounts: Mounts.map((one) => located(one, names, spec)) });
    });
  const { compose, unselected } = stack;
  const specs = {
    services: stack.services.map(withLocations),
    ...(unselected && { unselected: unselected.map(withLocations) }),
  };
  if (!compose) return { ...stack, ...specs };
  const directories = compose.directories.map((one) => ({
    ...one,
    volume: names.get(one.volume)?.Volume ?? one.volume,
  }));
  return { ...stack, ...specs, compose: { ...compose, directories } };
}

/** The named volumes of a project that Compose may have left on the client's machine. */
export function uploadableIn({ services, compose }: Stack): readonly string[] {
  const directories = new Set(compose?.directories.map(({ volume }) => volume));
  const names = (compose ? services.flatMap(mountsIn) : [])
    .filter((mount) => isLocalVolumeMount(mount) && !mount.VolumeOptions?.DriverConfig?.Options)
    .map(({ Source = "" }) => Source);
  return [...new Set(names)].filter((name) => !directories.has(name));
}

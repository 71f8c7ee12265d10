/**
 * A project file that was once deployed as a volume stays a volume, even if it could now be sent as a secret.
 * Otherwise its service would lose what it has written.
 */
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import type { RecordedVolume } from "../../../contract/api/stack-record-types.ts";
import { cleanPath } from "../../../contract/bind-mount.ts";
import { FILE_SUBPATH } from "../../../contract/file-volume.ts";
import type { Stack } from "../../../compose/load.ts";
import { withVolumes } from "../../../compose/with-volumes.ts";
import type { SentFile } from "../../../compose/project-paths.ts";
import { writableIn } from "../../../contract/views/changed-files.ts";
import { withFilesOf } from "./plain-copies.ts";
import type { DeployChoices } from "./facts.ts";
import { byName, nameOf, sourcesOf, usesOf } from "../../../contract/views/storage.ts";
import type { StackSnapshot } from "../../../contract/stack-changes.ts";

/** The volume that an earlier spec mounted for this file, found by its name or by the mount target; undefined if there is none. */
function earlierVolume(
  { secret, volume }: SentFile,
  specs: readonly ServiceSpec[],
  earlier: readonly ServiceSpec[],
): string | undefined {
  if (sourcesOf(earlier).has(volume)) return volume;
  return specs.flatMap((spec) => {
    const places = writableIn(spec)
      .filter(({ stem }) => stem === secret)
      .map(({ container, target }) => `${container} ${cleanPath(target)}`);
    const before = earlier.find((one) => nameOf(one) === nameOf(spec));
    return (before ? usesOf(before) : [])
      .filter(({ place, subpath }) => subpath === FILE_SUBPATH && places.includes(place))
      .map(({ source }) => source);
  })[0];
}

/**
 * Turns the files that were deployed as volumes back into volumes, unless the user passes `--data VOLUME=leave` for
 * that volume.
 * @param earlier the deployed services, and then the removed ones
 */
export function withDeployedVolumes(
  { Volumes }: StackSnapshot,
  stack: Stack,
  earlier: readonly ServiceSpec[],
  recorded: readonly RecordedVolume[],
  { data = {} }: DeployChoices,
): Stack {
  const { compose, unselected } = stack;
  if (!compose || compose.writable.length === 0) return stack;
  const sent = new Set(earlier.flatMap(writableIn).map(({ stem }) => stem));
  const specs = [...stack.services, ...(unselected ?? [])];
  const paths = new Set<string>();
  const existing = new Set(Volumes?.map(({ Name }) => Name));
  for (const file of compose.writable) {
    const name = recorded.find(({ Name }) => Name === file.volume)?.Volume ?? file.volume;
    let volume = earlierVolume({ ...file, volume: name }, specs, earlier);
    // The volume may have outlasted its service, and the stack's record.
    if (!volume && !sent.has(file.secret) && existing.has(name)) volume = name;
    if (volume && data[volume] !== "leave") paths.add(file.path);
  }
  if (paths.size === 0) return stack;
  const { services: all, secrets, directories, notes, writable } = withVolumes(stack, paths);
  const others = byName(all);
  const formOf = (spec: ServiceSpec): ServiceSpec =>
    withFilesOf(spec, others.get(nameOf(spec)) ?? spec);
  const services = stack.services.map(formOf);
  const isDropped = (name: string): boolean =>
    compose.writable.some(({ secret }) => secret === name) &&
    !secrets.some((one) => one.name === name);
  const mounted = directories.filter(({ volume }) => sourcesOf(services).has(volume));
  return {
    ...stack,
    services,
    ...(unselected && { unselected: unselected.map(formOf) }),
    secrets: stack.secrets.filter(({ name }) => !isDropped(name)),
    compose: { ...compose, directories: mounted, notes, writable },
  };
}

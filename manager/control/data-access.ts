/**
 * Authorizes a service's volumes and image for callers below admin, and records the mounts that the scheduler and the
 * nodes must check again (guards).
 */
import { isDeepStrictEqual } from "node:util";
import { SHARED_LABEL, STACK_LABEL, TEAM_LABEL } from "../../contract/api/labels.ts";
import { isReplacedName, originalName } from "../../contract/local-volume.ts";
import { SwarmError } from "../../lib/errors.ts";
import { shellWord } from "../../lib/words.ts";
import { isOutdated } from "../../model/data/copy-state.ts";
import { imageOwnerOf } from "../../model/data/image-volumes.ts";
import { isForeignImage } from "../../model/team-images.ts";
import {
  foreignVolumeText,
  hasKnownOwner,
  isOwnedBy,
  mayMountCluster,
  mountKey,
  mountRefusal,
  NO_TEAM,
  TEAM_ID_LABEL,
} from "../../model/data/volume-access.ts";
import { liveClaims, volumeKey } from "../../model/data/volume-copies.ts";
import { nodeScopeOf, replicaOf, volumeAt } from "../../model/data/volume-mounts.ts";
import { allOf } from "../../model/workload.ts";
import type { Caller } from "../../proto/call.ts";
import { codec, make } from "../../proto/codec.ts";
import {
  MountType,
  type Mount,
  type MountGuard,
  type Service,
  type ServiceSpec,
  type Team,
  type VolumeName,
  type VolumeCopy,
} from "../../proto/generated.ts";
import { withConfinedUsers } from "./confined-users.ts";
import { factsOf } from "../scheduler/cluster-facts.ts";
import type { StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import { volumeLookupOf } from "../store/volume-lookup.ts";
import { labelOf, ownerOf } from "../../model/owner.ts";
import { imagesOf } from "../../model/containers.ts";

/** Maximum number of expansions of templates for one request. The scheduler and the nodes check the rest. */
const EXPANSIONS_MAX = 1_000;
/** Actions of a template that do not depend on the service's labels. */
const FIXED_ACTIONS = /\{\{ *\.(?:Service\.(?:ID|Name)|(?:Task|Node)\.[\w.]+) *\}\}/g;

type MaybeSpec = ServiceSpec | null | undefined;

const denied = (text: string): SwarmError => new SwarmError("denied", text);

function teamOf(view: StoreView, spec: MaybeSpec): Team | undefined {
  const name = ownerOf(spec);
  return [...view.team.named(name)].find((team) => team.spec?.annotations?.name === name);
}

/** The mounts of named local and cluster volumes, by `mountKey`. */
function mountsOf(spec: MaybeSpec): ReadonlyMap<string, Mount> {
  const named = allOf(spec?.task, "mounts").filter(
    ({ type, source }) =>
      source !== "" && (type === MountType.VOLUME || type === MountType.CLUSTER),
  );
  return new Map(named.map((mount) => [mountKey(spec?.task ?? null, mount), mount]));
}

/** Drops the guards of mounts that neither the service's spec nor any spec that it can roll back to has. */
function stillNeeded(
  guards: readonly MountGuard[],
  { spec, previousSpec, revisions }: Service,
): readonly MountGuard[] {
  if (guards.length === 0) return guards;
  const earlier = revisions.map((one) => codec("ServiceSpec").decode(one.spec));
  const all = [spec, previousSpec, ...earlier].map(mountsOf);
  return guards.filter(({ key }) => all.some((mounts) => mounts.has(key)));
}

/** The volume names to which a mount source expands for the service's slots and nodes, at most `most` of them. */
function namesOf(
  view: StoreView,
  service: Service,
  source: string,
  most: number,
): readonly VolumeName[] {
  const { spec } = service;
  const slots =
    spec?.mode === "replicated" && source.includes(".Task") ? spec.replicated.replicas : 1;
  const nodes = source.includes(".Node") ? [...view.node.all()] : [undefined];
  return Array.from({ length: Math.min(most, slots * nodes.length) }, (_, at) =>
    volumeAt(
      source,
      replicaOf(service, 1 + (at % slots)),
      nodeScopeOf(nodes[Math.floor(at / slots)]),
    ),
  );
}

function checkMount(
  view: StoreView,
  service: Service,
  mount: Mount,
  { team, most }: { readonly team: string | undefined; readonly most: number },
): void {
  const task = replicaOf(service, 1);
  if (mount.type === MountType.CLUSTER) {
    const volumes = [...factsOf({ view }).volumes(mount.source)];
    if (team && !volumes.some((volume) => mayMountCluster(task, mount, volume)))
      throw denied(foreignVolumeText(mount.source, team));
    return;
  }
  for (const volume of namesOf(view, service, mount.source, most)) {
    const copies = [...view.volumeCopy.by("volume", volumeKey(volume))].filter(hasKnownOwner);
    const refusals = copies.map((copy) => mountRefusal(task, mount, copy));
    // A volume may have a copy on several nodes. One that the service may mount is enough: the scheduler keeps its
    // tasks away from the others.
    if (refusals.includes("")) continue;
    if (refusals[0]) throw denied(refusals[0]);
    // The volume has no recorded copy yet. Refuse it if only services of other teams mount it.
    const teams = [...view.service.by("volume", volume.name)].map(({ spec }) => ownerOf(spec));
    if (team && teams.length > 0 && !teams.includes(team))
      throw denied(foreignVolumeText(volume.name, team));
  }
}

/**
 * Refuses a service that would inherit the volumes that the image (`VOLUME`) of a former service with its name
 * declared, if they belong to another team. Its node would refuse to mount them.
 */
function checkImageVolumes(view: StoreView, service: Service): void {
  const { team = "", teamId = "" } = service.volumeAccess ?? {};
  const copies = teamId === "" ? [] : volumeLookupOf(view).filledImageCopies(imageOwnerOf(service));
  const foreign = [...copies].find((copy) => hasKnownOwner(copy) && !isOwnedBy(copy, teamId));
  if (foreign)
    throw denied(
      `a former service of that name has left volume ${foreign.name}, which does not belong to team ${team}: use another name, or ask an admin to remove the volume`,
    );
}

/**
 * Warns if a service has no team, but mounts a volume of its stack that still belongs to a team, as after `stack rm`
 * and a new deployment.
 */
export function splitOwnerWarnings(view: StoreView, service: Service): readonly string[] {
  const { spec } = service;
  const stack = labelOf(spec, STACK_LABEL);
  if (stack === "" || ownerOf(spec) !== "" || view.team.size === 0) return [];
  const copy = [...mountsOf(spec).values()]
    .flatMap(({ source }, _, all) =>
      namesOf(view, service, source, Math.ceil(EXPANSIONS_MAX / all.length)),
    )
    .flatMap((volume) => [...view.volumeCopy.by("volume", volumeKey(volume))])
    .find((one) => one.owner === stack && hasKnownOwner(one) && view.team.get(one.teamId));
  if (!copy) return [];
  const team = view.team.get(copy.teamId)?.spec?.annotations?.name;
  return [
    `service ${spec?.annotations?.name} belongs to no team, but its volume ${copy.name} belongs to team ${team}. ` +
      `To give the stack back, an admin runs: swarm team assign stack ${shellWord(stack)} ${team}`,
  ];
}

/**
 * Warns if the first service of a redeployed stack is assigned to the team that owned the stack before its removal.
 * `view` is from before the write.
 */
export function formerTeamWarnings(
  view: StoreView,
  { spec }: Service,
  caller: Caller,
): readonly string[] {
  const [stack, team] = [labelOf(spec, STACK_LABEL), ownerOf(spec)];
  if (team === "" || caller.team || ownerOf(view.stack.get(stack)?.spec) !== team) return [];
  if (view.service.by("stack", stack).size > 0) return [];
  return [
    `stack ${stack} belongs to team ${team}, as it did before it was removed. To change that, an admin runs: swarm team unassign stack ${shellWord(stack)}`,
  ];
}

/** The labels with which a spec would give away or share the volumes that it creates. */
function accessLabels(spec: MaybeSpec): readonly string[] {
  return allOf(spec?.task, "mounts").flatMap(({ source, volume }) =>
    Object.entries(volume?.labels ?? {})
      .filter(
        ([key, value]) =>
          key === TEAM_ID_LABEL ||
          key === SHARED_LABEL ||
          (key === TEAM_LABEL && value !== ownerOf(spec)),
      )
      .map(([key, value]) => `${key}=${value} on volume ${source}`),
  );
}

function checkImage(view: StoreView, spec: MaybeSpec, before: MaybeSpec): void {
  const team = teamOf(view, spec);
  const had = imagesOf(before?.task);
  const image = imagesOf(spec?.task).find(
    (one) => team && !had.includes(one) && isForeignImage(one, team, [...view.team.all()]),
  );
  if (image)
    throw denied(
      `image ${image} does not belong to team ${ownerOf(spec)}: build your own by deploying with --build, as in swarm up --build`,
    );
}

/**
 * Assigns the volumes of the stored `services` to `team`, together with their outdated copies and the former team's
 * data that restores have replaced in them (`NAME.skep-replaced-TIME`). Skips volumes that a service outside the team
 * also uses.
 */
export function giveVolumes(tx: Transaction, services: readonly Service[], team: string): void {
  const { view } = tx;
  const lookup = volumeLookupOf(view);
  const teamId = [...view.team.named(team)][0]?.id ?? NO_TEAM;
  const names = services.map(({ spec }) => spec?.annotations?.name ?? "");
  const isInTeam = (name: string): boolean =>
    names.includes(name) || ownerOf(lookup.service(name)?.spec) === team;
  const given = names.flatMap((name) =>
    [...view.volumeCopy.by("service", name)].filter((copy) => {
      const users = liveClaims(copy, lookup).map(({ service }) => service);
      const from = teamOf(view, lookup.service(name)?.spec);
      return (
        view.team.get(copy.teamId)?.id === from?.id && users.includes(name) && users.every(isInTeam)
      );
    }),
  );
  const older = given.flatMap((copy) =>
    [...view.volumeCopy.by("volume", volumeKey(copy))].filter(
      (other) => isOutdated(other) && other.dataId === copy.dataId,
    ),
  );
  const keyOf = (copy: VolumeCopy): string =>
    `${copy.teamId} ${volumeKey({ ...copy, name: originalName(copy.name) })}`;
  // Replaced data is matched only for volumes that have a team. Without one, it may be anybody's.
  const keys = new Set(given.filter((copy) => view.team.get(copy.teamId)).map(keyOf));
  const setAside = [...view.volumeCopy.all()].filter(
    (copy) => isReplacedName(copy.name) && keys.has(keyOf(copy)),
  );
  const own = setAside.filter(
    ({ formerUsers }) =>
      formerUsers?.services.some((name) => names.includes(name)) &&
      formerUsers.services.every((name) => isInTeam(name) || !lookup.service(name)),
  );
  const moved = new Set([...given, ...older, ...own]);
  for (const copy of moved) tx.update("volumeCopy", { ...copy, teamId });
  // If it is not known which services used the replaced data, it may be theirs or unrelated. So neither the former team
  // nor the new one may have it.
  for (const copy of setAside)
    if (!copy.formerUsers && !moved.has(copy))
      tx.update("volumeCopy", { ...copy, teamId: NO_TEAM });
}

/** The service with the team of its spec in its `volumeAccess`. */
export function withTeam(
  view: StoreView,
  service: Service,
  guards: readonly MountGuard[] = service.volumeAccess?.guards ?? [],
): Service {
  const team = ownerOf(service.spec);
  const teamId = teamOf(view, service.spec)?.id ?? "";
  const isNeeded = guards.length > 0 || teamId !== "";
  return {
    ...service,
    volumeAccess: isNeeded ? make("VolumeAccess", { guards, team, teamId }) : null,
  };
}

/**
 * The mounts that `spec` adds to `before`. If a caller below admin changes the labels, mounts whose template may read
 * labels count as added too, because they may now name another volume.
 */
function addedMounts(
  spec: MaybeSpec,
  before: MaybeSpec,
  { rank }: Caller,
): ReadonlyMap<string, Mount> {
  const had = mountsOf(before);
  const isRelabelled =
    rank &&
    !isDeepStrictEqual({ ...spec?.annotations?.labels }, { ...before?.annotations?.labels });
  return new Map(
    [...mountsOf(spec)].filter(
      ([key, { source }]) =>
        !had.has(key) || (isRelabelled && source.replace(FIXED_ACTIONS, "").includes("{{")),
    ),
  );
}

/**
 * `wanted` with its `volumeAccess` and `confinedUsers`. Mounts that a caller below admin adds get a guard, which makes
 * the scheduler and the nodes check the volume's owner. Mounts that an admin adds get none, but an admin's rollback
 * removes no guard.
 * @throws SwarmError `denied` for a volume or image that the caller may not use
 */
export function withDataAccess(
  tx: Transaction,
  wanted: Service,
  caller: Caller,
  { stored, isRollback }: { readonly stored?: Service; readonly isRollback?: boolean } = {},
): Service {
  const { view } = tx;
  const { spec } = wanted;
  const { rank, team } = caller;
  const added =
    isRollback && !rank ? new Map<string, Mount>() : addedMounts(spec, stored?.spec, caller);
  const guards = [
    ...stillNeeded(stored?.volumeAccess?.guards ?? [], wanted).filter(({ key }) => !added.has(key)),
    ...(rank ? [...added.keys()] : []).map((key) => ({ key, isByMember: team !== undefined })),
  ];
  const service = withTeam(view, withConfinedUsers(wanted, caller, { stored, isRollback }), guards);
  if (!stored || imageOwnerOf(stored) !== imageOwnerOf(service)) checkImageVolumes(view, service);
  if (!rank) {
    if (stored && ownerOf(stored.spec) !== ownerOf(spec)) giveVolumes(tx, [stored], ownerOf(spec));
    return service;
  }
  const had = new Set(accessLabels(stored?.spec));
  const label = accessLabels(spec).find((one) => !had.has(one));
  if (label) throw denied(`only an admin may set the label ${label}: remove it`);
  const most = Math.ceil(EXPANSIONS_MAX / added.size);
  for (const mount of added.values()) checkMount(view, service, mount, { team, most });
  // A rollback skips this check: its image may be from before an admin assigned the service to this team.
  if (team && !isRollback) checkImage(view, spec, stored?.spec);
  return service;
}

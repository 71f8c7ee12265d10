/**
 * Chooses the backup set (one backup of all volumes of a replica) that each replica of a service is restored from.
 * Changes nothing.
 */
import { parseBackupId } from "../../contract/backup-id.ts";
import { isImageVolume } from "../../contract/image-volume.ts";
import { failedPrecondition, isSwarmError, SwarmError } from "../../lib/errors.ts";
import { shellWord } from "../../lib/words.ts";
import { chooseFiles, completeAmong, setOf, preferredAmong } from "../../model/backup-sets.ts";
import { isCurrent } from "../../model/data/copy-state.ts";
import { copyId, replicaKey } from "../../model/data/volume-copies.ts";
import { nameOf, ownerOf } from "../../model/owner.ts";
import { isLost } from "../../model/task-state.ts";
import type {
  RestoreOperation,
  Service,
  StoredBackup,
  VolumeName,
  Team,
} from "../../proto/generated.ts";
import {
  Coverage,
  liveCopyingServicesOf,
  replicaVolumesOf,
  type PlannedSet,
  type ReplicaVolumes,
} from "../store/backup-coverage.ts";
import type { StoreView } from "../store/tables.ts";
import { copiesOf } from "../store/volume-lookup.ts";
import { type Client, warn } from "../node-work/client.ts";
import type { DataModules } from "../volumes/modules.ts";
import { OFFSITE } from "./offsite/copies.ts";
import { inUseBy } from "../volumes/records/needs.ts";
import { findBackups, hiddenFrom, type Catalog } from "./catalog.ts";
import { underAllNames } from "./former-names.ts";
import { liveAmong } from "./live-copies.ts";
import { mustNotHaveRejoined } from "./recover-plan.ts";
import { copyIdOf, targetsOf, type Candidates, type Plan, type Target } from "./restore-plan.ts";
import { madeAtMs, newestFirst } from "./retention.ts";
import { unsavedDataOf } from "./stack-services.ts";
import { isFileVolume } from "../../contract/file-volume.ts";

/**
 * Throws if the replica's node is lost. Global services are exempt: their nodes are restored one by one, and a lost one
 * is skipped.
 */
export function mustNotBeLost(
  { service, slot, nodeId, volumes }: PlannedSet,
  { store, nodes }: DataModules,
): void {
  if (slot === 0 || !isLost(store.view.node.get(nodeId))) return;
  const copies = volumes.flatMap((one) => store.view.volumeCopy.get(copyId(nodeId, one)) ?? []);
  mustNotHaveRejoined(store.view, nodeId, copies);
  const node = copies[0]?.hostname || nodes.nameOf(nodeId);
  const state = store.view.node.get(nodeId) ? "is down" : "was removed";
  throw failedPrecondition(
    `the volumes of ${nameOf(service)}.${slot} are on node ${node}, which ${state}. If it is lost: swarm backup recover ${shellWord(node)}`,
  );
}

/** The backups in complete sets that may belong to the service, the newest first. */
export async function restorableOf(
  service: Service,
  modules: DataModules,
  client: Client,
): Promise<readonly StoredBackup[]> {
  const read = (name: string): Promise<Catalog> => findBackups(modules, name, client.signal);
  // Two cases need the backups of all services. The swarm's schedule may have saved a shared volume under the name of any
  // service that used it. And the consistent backups of a volume that this service only reads are under the writer's name.
  const { view } = modules.store;
  const savesLive = [...view.volumeCopy.by("service", nameOf(service))].some((copy) =>
    liveCopyingServicesOf(view, copy).has(nameOf(service)),
  );
  const { backups, skippedNodes } =
    service.spec?.volumeBackup && !savesLive
      ? await underAllNames(modules, service, read)
      : await read("");
  for (const { reason } of skippedNodes) warn(client, `There may be other backups, but ${reason}.`);
  return newestFirst(completeAmong(backups), modules.clock.now());
}

interface Known {
  readonly all: readonly StoredBackup[];
  readonly view: StoreView;
  /** The team to whose backups `all` is limited. */
  readonly asker?: Team | undefined;
  /** Gets a warning if a newer backup is skipped. */
  readonly client?: Client;
  /** The other services of its stack, under whose names a shared volume may have been saved. */
  readonly peers?: ReadonlySet<string>;
}

/**
 * The candidate files for each volume of a replica, all from one backup set. An older set is a fallback for damage only
 * with `which.mayFallBack`, and so never if the user named a time.
 */
export function filesFor(
  own: ReplicaVolumes,
  service: Service,
  which: RestoreOperation,
  { all, view, asker, client, peers }: Known,
): Candidates {
  const sets = new Coverage(view, { isRequested: true })
    .setsWith(service)
    .filter(({ nodeId }) => nodeId === own.nodeId);
  const [team] = view.team.named(ownerOf(service.spec));
  const isMeant = (file: StoredBackup, volume: VolumeName): boolean => {
    const name = parseBackupId(file.id);
    const copy = view.volumeCopy.get(copyId(own.nodeId, volume));
    // A removed service of this name may have been another team's. Its sets are restored only if one is named.
    const isOfOwner = file.teamId === (team?.id ?? "") || (copy?.isBound && file.teamId === "");
    const savedAs = sets.filter(({ volumes }) => volumes.some((one) => one.name === volume.name));
    const hasName = [{ service, place: own.place }, ...savedAs].some(
      (one) => name?.service === nameOf(one.service) && name.slot === one.place,
    );
    // Accept a backup from another service of the stack only if no other node has a current copy of the volume. Otherwise
    // it may be of that copy.
    const isOfPeer =
      name?.service !== nameOf(service) &&
      peers?.has(name?.service ?? "") &&
      copiesOf(view, volume).every((one) => one.nodeId === own.nodeId || !isCurrent(one));
    // A backup under any other name may be another service's. It counts only if it has this copy's data ID.
    const isOwn =
      ((hasName || isOfPeer) && (isOfOwner || which.isExact)) ||
      (file.dataId !== "" && file.dataId === copy?.dataId);
    // Old backups belong to no set, so the times of a replica's volumes differ. For those, take the latest backup up to
    // the requested time.
    const isInTime =
      which.isExact && file.setVolumes.length > 0
        ? madeAtMs(file) === which.latestMs
        : madeAtMs(file) <= which.latestMs;
    const isInPlace = which.place === "" || which.place === name?.slot;
    return isOwn && name?.volume === volume.name && isInTime && isInPlace;
  };
  const lastResort = new Set<StoredBackup>();
  const filesOf = (volume: VolumeName): readonly StoredBackup[] => {
    const files = all.filter((file) => isMeant(file, volume));
    const copy = view.volumeCopy.get(copyId(own.nodeId, volume));
    const live = liveAmong(view, copy, files);
    const preferred = preferredAmong(files, live);
    // A set that the user names is used even if it was made while another service could write.
    const lacksNamed =
      which.isExact && !preferred.some((file) => madeAtMs(file) === which.latestMs);
    if (lacksNamed) return files;
    const [newest] = files;
    if (client && newest && !which.isExact && !preferred.includes(newest))
      warn(
        client,
        `Volume ${volume.name} has the newer backup ${newest.id}, which was made while another service could write to it. To use it, name its set with --set.`,
      );
    for (const file of live) lastResort.add(file);
    return files;
  };
  const candidates: Candidates = new Map(
    own.volumes.map((volume) => [{ nodeId: own.nodeId, volume }, filesOf(volume)]),
  );
  const chosen = chooseFiles(candidates, lastResort);
  const isFound = [...chosen.values()].some(
    (file) => !which.isExact || madeAtMs(file) === which.latestMs,
  );
  // A damaged off-site copy has no other copy to replace it, so keep older sets as fallbacks.
  const mayFallBack =
    which.mayFallBack && [...chosen.values()].some(({ nodeId }) => nodeId === OFFSITE);
  const isPassedOver = (file: StoredBackup | undefined): boolean =>
    !file ||
    [...chosen].some(
      ([{ volume }, other]) =>
        file.setVolumes.includes(volume.name) && madeAtMs(other) > madeAtMs(file),
    );
  for (const [to, files] of candidates) {
    // The chosen set may lack a volume that did not exist then: one that the image declared later, or that of a mounted
    // file which no task had changed yet. Such a volume stays as it is.
    const { name } = to.volume;
    if (isFound && (isImageVolume(name) || isFileVolume(name)) && isPassedOver(chosen.get(to))) {
      if (client && isFileVolume(name))
        warn(
          client,
          `The file in volume ${name} was first changed after that backup, and stays as it is.`,
        );
      candidates.delete(to);
      continue;
    }
    if (!chosen.has(to) || !isFound) {
      const text = `${nameOf(service)}.${own.place} has no such backup of volume ${to.volume.name}${hiddenFrom(asker)}. Next: swarm backup ls`;
      throw new SwarmError("not-found", text, {
        details: { reason: "no-backup", name: to.volume.name },
      });
    }
    if (!mayFallBack)
      candidates.set(
        to,
        files.filter(({ id }) => id === chosen.get(to)?.id),
      );
  }
  return candidates;
}

/** Warns of volumes that are in the restored sets but stay unchanged, because other replicas use them. */
function warnOfRest(
  targets: readonly Target[],
  { store: { view } }: DataModules,
  client: Client,
): void {
  const seen = new Set(targets.map(({ entry }) => copyIdOf(entry)));
  const chosen = targets.flatMap(({ entry, files }) => {
    const file = files.find(({ id }) => id === entry.backupId);
    return file ? { entry, file } : [];
  });
  for (const { entry, file } of chosen)
    for (const name of file.setVolumes) {
      const copy = view.volumeCopy.get(copyId(entry.nodeId, { runtime: entry.runtime, name }));
      const [user] = copy && !seen.has(copy.id) ? inUseBy(view, copy) : [];
      if (!copy || !user) continue;
      seen.add(copy.id);
      const replica = user.slot === 0 ? user.service : replicaKey(user);
      warn(
        client,
        `Volume ${name} of ${replica} is in the same set but stays as it is, so it may not fit the restored data. To restore it too: swarm backup restore --set ${shellWord(setOf(file))} ${shellWord(replica)}`,
      );
    }
}

/**
 * Plans the restore of each replica of the service.
 * @param isOpen leaves out the replicas for which it is false
 */
export async function planService(
  service: Service,
  which: RestoreOperation,
  modules: DataModules,
  client: Client,
  isOpen: (replica: ReplicaVolumes) => boolean = () => true,
): Promise<Plan> {
  const { store, nodes } = modules;
  const name = nameOf(service);
  const replicas = replicaVolumesOf(store.view, service).filter(
    ({ slot }) => which.slot === 0 || slot === which.slot,
  );
  if (replicas.length === 0)
    throw new SwarmError(
      "not-found",
      `${which.slot === 0 ? name : `${name}.${which.slot}`} does not exist, or has no local volumes. Next: swarm volume ls`,
    );
  for (const own of replicas) mustNotBeLost(own, modules);
  const all = await restorableOf(service, modules, client);
  const targets: Target[] = [];
  const lacking: string[] = [];
  for (const own of replicas.filter((one) => one.slot === 0 || isOpen(one)))
    try {
      if (!isOpen(own)) throw new SwarmError("cancelled", "the command was interrupted");
      if (isLost(store.view.node.get(own.nodeId))) throw failedPrecondition("it is down");
      const known = { all, view: store.view, asker: modules.team, client };
      const chosen = targetsOf(modules, own, filesFor(own, service, which, known));
      for (const volume of own.volumes)
        if (!chosen.some(({ entry }) => entry.name === volume.name))
          warn(client, `Volume ${volume.name} stays as it is, because it has no such backup.`);
      targets.push(...chosen);
    } catch (error) {
      if (own.slot > 0 || !isSwarmError(error)) throw error;
      lacking.push(`node ${nodes.nameOf(own.nodeId)}: ${error.message}`);
    }
  if (targets.length === 0)
    throw new SwarmError(
      "cancelled",
      `no node of ${name} can be restored:\n  ${lacking.join("\n  ")}`,
    );
  warnOfRest(targets, modules, client);
  for (const text of unsavedDataOf(store.view, service))
    warn(client, `${text}. It stays as it is.`);
  // A named set of a global service belongs to one node, so the other nodes do not count as left out.
  return { targets, uncovered: which.place === "" ? lacking : [] };
}

/** Restores a set of scheduled backups over the volumes of a service's replicas. */
import { parseBackupId } from "../../../contract/backup-id.ts";
import { failedPrecondition, isSwarmError, SwarmError } from "../../../lib/errors.ts";
import { shellWord } from "../../../lib/words.ts";
import { nameOf, ownerOf } from "../../../model/owner.ts";
import { isLost, isWanted } from "../../../model/task-state.ts";
import { copyId, replicaKey } from "../../../model/data/volume-copies.ts";
import { replicaOf } from "../../../model/data/volume-mounts.ts";
import type {
  DataOperation,
  RestoreOperation,
  Service,
  StoredBackup,
  Task,
  VolumeName,
  Team,
} from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import { tasksInSlot } from "../../store/volume-lookup.ts";
import { mustNotBeHalfRestored, putHolds, releaseHolds } from "../holds.ts";
import { discardIncoming, leaseVolume } from "../incoming.ts";
import { LeaseSet } from "../../node-work/leases.ts";
import { type Client, warn } from "../../node-work/client.ts";
import type { DataModules } from "../modules.ts";
import { OFFSITE } from "../offsite/copies.ts";
import type { PlacedVolume } from "../records/copy-draft.ts";
import { inUseBy } from "../records/needs.ts";
import {
  canBeHeld,
  leaseReplica,
  mustBeHoldable,
  mustStayAvailable,
  untilRunsAgain,
} from "../replicas.ts";
import { mustOwnAlone } from "../team-scope.ts";
import type { Attempt } from "./attempt.ts";
import { findBackups, hiddenFrom, type Catalog } from "./catalog.ts";
import { fillFromSets } from "./fill-set.ts";
import { underAllNames } from "./former-names.ts";
import { liveAmong } from "./live-copies.ts";
import {
  Coverage,
  liveSaversOf,
  replicaVolumesOf,
  type ReplicaVolumes,
} from "../../store/backup-coverage.ts";
import { isImageVolume } from "../../../contract/image-volume.ts";
import { commitIncoming, noteRestore, refreshRecords } from "./restore.ts";
import { madeAtMs, newestFirst } from "./retention.ts";
import {
  chooseFiles,
  completeAmong,
  misfitOf,
  setOf,
  preferredAmong,
} from "../../../model/backup-sets.ts";
import { StoppedReplicas, tasksOn } from "./stopped-replicas.ts";
import { imageLabelsOf } from "./recover-plan.ts";

type Candidates = Map<PlacedVolume, readonly StoredBackup[]>;

interface ChosenSet {
  readonly own: ReplicaVolumes;
  readonly files: Candidates;
}

function replicasToRestore(
  service: Service,
  { slot }: RestoreOperation,
  { store, nodes }: DataModules,
): readonly ReplicaVolumes[] {
  const name = nameOf(service);
  const replicas = replicaVolumesOf(store.view, service).filter(
    (own) => slot === 0 || own.slot === slot,
  );
  if (replicas.length === 0)
    throw new SwarmError(
      "not-found",
      `${slot === 0 ? name : `${name}.${slot}`} does not exist, or has no local volumes. Next: swarm volume ls`,
    );
  const lost = replicas.find(({ nodeId }) => isLost(store.view.node.get(nodeId)));
  // The nodes of a global service are restored one by one, so one that is down holds up no other.
  if (!lost || lost.slot === 0) return replicas;
  const node = nodes.nameOf(lost.nodeId);
  throw failedPrecondition(
    `the volumes of ${name}.${lost.slot} are on node ${node}, which is down. If it is lost: swarm backup recover ${shellWord(node)}`,
  );
}

/** The backups of whole sets that may be the service's, the best first. */
export async function restorableOf(
  service: Service,
  modules: DataModules,
  client: Client,
): Promise<readonly StoredBackup[]> {
  const read = (name: string): Promise<Catalog> => findBackups(modules, name, client.signal);
  // The swarm's schedule may have saved a shared volume under the name of any service that had it then.
  // The consistent backups of a volume that the service only reads have the name of its writer.
  const { view } = modules.store;
  const savesLive = [...view.volumeCopy.by("service", nameOf(service))].some((copy) =>
    liveSaversOf(view, copy).has(nameOf(service)),
  );
  const { backups, unasked } =
    service.spec?.volumeBackup && !savesLive
      ? await underAllNames(modules, service, read)
      : await read("");
  for (const { reason } of unasked) warn(client, `There may be other backups, but ${reason}.`);
  return newestFirst(completeAmong(backups), modules.clock.now());
}

interface Known {
  readonly all: readonly StoredBackup[];
  readonly view: StoreView;
  /** The team to whose backups `all` is limited. */
  readonly asker?: Team | undefined;
  /** Is warned of a newer backup that is passed over. */
  readonly client?: Client;
}

/** The files of the one set that a replica gets. A user who names a time must not get an older set because of damage. */
export function filesFor(
  own: ReplicaVolumes,
  service: Service,
  which: RestoreOperation,
  { all, view, asker, client }: Known,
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
    // What was saved under any other name may be another service's, unless it has the lineage of this data.
    const isOwn =
      (hasName && (isOfOwner || which.isExact)) ||
      (file.dataId !== "" && file.dataId === copy?.dataId);
    // Backups that belong to no set were not made at one moment, so a replica's other volumes get their latest earlier ones.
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
    // A user who names a set gets it, whoever has made it.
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
  // Off-site is the last resort, so an older set is better than none.
  const mayFallBack =
    which.mayFallBack && [...chosen.values()].some(({ nodeId }) => nodeId === OFFSITE);
  const isPassedOver = (file: StoredBackup | undefined): boolean =>
    !file ||
    [...chosen].some(
      ([{ volume }, other]) =>
        file.setVolumes.includes(volume.name) && madeAtMs(other) > madeAtMs(file),
    );
  for (const [to, files] of candidates) {
    // The chosen set may lack the volume of an image, for example because the image did not declare it then.
    if (isFound && isImageVolume(to.volume.name) && isPassedOver(chosen.get(to))) {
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

/** The replicas besides `held` that have their data in these volumes. Their `nodeId` is empty unless they wait to start. */
function idleOn(
  volumes: readonly PlacedVolume[],
  held: readonly Task[],
  { store }: DataModules,
): readonly Task[] {
  const { view } = store;
  const idle = new Map<string, Task>();
  for (const { nodeId, volume } of volumes) {
    const copy = view.volumeCopy.get(copyId(nodeId, volume));
    for (const claim of copy ? inUseBy(view, copy) : []) {
      const [service] = view.service.named(claim.service);
      if (!service || !canBeHeld(store, replicaOf(service, claim.slot))) continue;
      if (held.some((one) => one.serviceId === service.id && one.slot === claim.slot)) continue;
      const replica = replicaOf(service, claim.slot);
      const isStopped = service.holds.some(
        (hold) => hold.slot === claim.slot && hold.nodeId !== "",
      );
      // The hold of a global service always names its node.
      const isWaiting = claim.slot === 0 || isStopped || tasksInSlot(view, replica).some(isWanted);
      idle.set(replicaKey(claim), { ...replica, nodeId: isWaiting ? nodeId : "" });
    }
  }
  return [...idle.values()];
}

/** A global service has one hold. That of a node which is half restored must not be replaced by another node's. */
function mustNotBeHeldElsewhere(replicas: readonly Task[], { store }: DataModules): void {
  const global = replicas.filter(({ slot }) => slot === 0);
  mustNotBeHalfRestored(store.view, global);
}

/** The replicas on these volumes that an earlier attempt has left stopped. */
function pinnedOn(volumes: readonly PlacedVolume[], { store }: DataModules): readonly Task[] {
  const isRestored = ({ nodeId, volumes: own }: ReplicaVolumes): boolean =>
    volumes.some(
      (one) => one.nodeId === nodeId && own.some(({ name }) => name === one.volume.name),
    );
  const services = [...store.view.service.all()].filter(({ holds }) =>
    holds.some(({ isPinned }) => isPinned),
  );
  return services.flatMap((service) => {
    const slots = replicaVolumesOf(store.view, service)
      .filter(isRestored)
      .map(({ slot }) => slot);
    const holds = service.holds
      .filter(({ slot, isPinned }) => isPinned && slots.includes(slot))
      .filter(({ slot, nodeId }) => slot > 0 || volumes.some((one) => one.nodeId === nodeId));
    return holds.map(({ slot, nodeId }) => ({ ...replicaOf(service, slot), nodeId }));
  });
}

/** Removes what an interrupted attempt has unpacked, and throws. */
async function giveUp(replicas: readonly ReplicaVolumes[], modules: DataModules): Promise<never> {
  for (const { nodeId, volumes } of replicas)
    for (const volume of volumes) {
      using _ = leaseVolume(modules, { nodeId, volume });
      await discardIncoming(modules, { nodeId, volume });
    }
  const text =
    "it was interrupted, and no replica waits for it. If you still want it, run the command again";
  throw new SwarmError("cancelled", text);
}

/**
 * One attempt. All data is unpacked and verified while the replicas still run. Then they stop, the volumes are exchanged,
 * and they start again. The data that is replaced is kept.
 */
export async function restoreService(
  { serviceId, subject }: DataOperation,
  which: RestoreOperation,
  modules: DataModules,
  client: Attempt,
): Promise<void> {
  const { store } = modules;
  if (which.isDone) return;
  const service = store.view.service.get(serviceId);
  if (!service) throw new SwarmError("cancelled", `service ${subject} was removed`);
  // Without its user, a restore only finishes what it has begun. Otherwise it could undo hours of later writes.
  const isPinned = ({ slot, nodeId }: ReplicaVolumes): boolean =>
    service.holds.some(
      (hold) => hold.slot === slot && hold.isPinned && (slot > 0 || hold.nodeId === nodeId),
    );
  const meant = replicasToRestore(service, which, modules);
  const replicas = meant.filter((own) => client.hasClient || isPinned(own));
  if (replicas.length === 0) return await giveUp(meant, modules);
  // 1. Choose the sets and check. A refusal here has changed nothing.
  const all = await restorableOf(service, modules, client);
  const choose = (own: ReplicaVolumes): ChosenSet => ({
    own,
    files: filesFor(own, service, which, { all, view: store.view, asker: modules.team, client }),
  });
  if (replicas.every(({ slot }) => slot > 0))
    return await exchange(
      subject,
      replicas.map(choose),
      { ...which, isDone: true },
      modules,
      client,
    );
  // A global service has one hold, so a node that is half restored comes first.
  const inTurn = replicas.toSorted((a, b) => Number(isPinned(b)) - Number(isPinned(a)));
  const lacking = await restoreNodes(
    inTurn,
    choose,
    (set) => exchange(subject, [set], which, modules, client),
    modules,
    client,
  );
  // A named set is of one node.
  const isWhole = which.place === "" ? lacking.length === 0 : lacking.length < replicas.length;
  if (!isWhole)
    throw new SwarmError(
      "cancelled",
      `${replicas.length - lacking.length} of ${replicas.length} nodes were restored:\n  ${lacking.join("\n  ")}`,
    );
  if (which.place === "" && replicas.length < meant.length)
    await giveUp(
      meant.filter((own) => !replicas.includes(own)),
      modules,
    );
}

/** Restores the nodes of a global service one after the other. Returns why some could not even begin. */
async function restoreNodes(
  replicas: readonly ReplicaVolumes[],
  choose: (own: ReplicaVolumes) => ChosenSet,
  restore: (set: ChosenSet) => Promise<void>,
  modules: DataModules,
  client: Attempt,
): Promise<readonly string[]> {
  const lacking: string[] = [];
  for (const own of replicas) {
    let set: ChosenSet;
    try {
      // Only the node that has begun must be finished.
      if (client.hasClientLeft) throw new SwarmError("cancelled", "the command was interrupted");
      if (isLost(modules.store.view.node.get(own.nodeId))) throw failedPrecondition("it is down");
      set = choose(own);
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      lacking.push(`node ${modules.nodes.nameOf(own.nodeId)}: ${error.message}`);
      continue;
    }
    await restore(set);
  }
  return lacking;
}

/** Names the volumes that other services use, and that were saved at one moment with the restored ones. */
function warnOfRest(
  restored: ReadonlyMap<PlacedVolume, StoredBackup>,
  { store: { view } }: DataModules,
  client: Client,
): void {
  const seen = new Set([...restored.keys()].map(({ nodeId, volume }) => copyId(nodeId, volume)));
  for (const [{ nodeId, volume }, file] of restored)
    for (const name of file.setVolumes) {
      const copy = view.volumeCopy.get(copyId(nodeId, { ...volume, name }));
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

/** Gives the replicas their sets, at one moment. `result` is stored when they are released. */
async function exchange(
  subject: string,
  sets: readonly ChosenSet[],
  result: RestoreOperation,
  modules: DataModules,
  client: Attempt,
): Promise<void> {
  const { store, clock, nodes } = modules;
  for (const { own, files } of sets)
    for (const { name } of own.volumes)
      if (![...files.keys()].some(({ volume }) => volume.name === name))
        warn(client, `Volume ${name} stays as it is, because it has no such backup.`);
  const volumes = sets.flatMap(({ files }) => [...files.keys()]);
  const users = (): readonly Task[] => [...new Set(volumes.flatMap((to) => tasksOn(modules, to)))];
  for (const to of volumes) mustOwnAlone(modules, to);
  const pinned = pinnedOn(volumes, modules);
  for (const task of users()) mustBeHoldable(modules, task);
  mustNotBeHeldElsewhere(idleOn(volumes, pinned, modules), modules);
  mustStayAvailable(modules, users());

  using stopped = new StoppedReplicas(modules, client);
  let held = pinned;
  const restored = new Map<PlacedVolume, StoredBackup>();
  {
    // Ending the leases unlocks the copies, so that must happen before the replicas start.
    using leases = new LeaseSet();
    for (const to of volumes) leases.add(leaseVolume(modules, to));
    for (const task of pinned) leases.add(leaseReplica(modules, task));
    try {
      // 2. Unpack beside the volumes. A damaged file shows now, while the replicas still run on their data.
      for (const { own, files } of sets) {
        const live = [...files].flatMap(([{ nodeId, volume }, its]) => [
          ...liveAmong(store.view, store.view.volumeCopy.get(copyId(nodeId, volume)), its),
        ]);
        const filled = await fillFromSets(files, new Set(live), modules, client);
        for (const [to, file] of filled) restored.set(to, file);
        const misfit = misfitOf(`${subject}.${own.place}`, [...filled.values()]);
        if (misfit !== "") warn(client, misfit);
      }
      warnOfRest(restored, modules, client);
      for (const to of volumes) mustOwnAlone(modules, to);
      // 3. Stop and exchange. Idle replicas are held too, or one could start between two volumes.
      const running = users();
      const idle = idleOn(volumes, [...pinned, ...running], modules);
      // Another command that holds one of them would start it when it ends.
      for (const task of idle) leases.add(leaseReplica(modules, task));
      await stopped.stop(running);
      held = [...pinned, ...running, ...idle];
      // If this leader is lost between two volumes, the replicas stay stopped until the next one has restored all.
      client.mustFinish();
      await client.record((tx) => putHolds(tx, held, "pinned"));
      for (const [to, file] of restored) {
        const labels = imageLabelsOf(
          store.view,
          store.view.volumeCopy.get(copyId(to.nodeId, to.volume)),
        );
        await commitIncoming(to, { overwrite: true, labels }, modules, client);
        await noteRestore(
          {
            ...to,
            teamId: store.view.volumeCopy.get(copyId(to.nodeId, to.volume))?.teamId ?? file.teamId,
          },
          file.dataId,
          modules,
          client,
        );
      }
    } finally {
      for (const to of volumes) await discardIncoming(modules, to);
    }
  }
  for (const [{ nodeId, volume }, file] of restored)
    client.report({
      step: "recovered",
      subject: volume.name,
      node: nodes.nameOf(nodeId),
      backup: file.id,
      ageMs: clock.now() - madeAtMs(file),
    });
  for (const nodeId of new Set(volumes.map((to) => to.nodeId)))
    await refreshRecords(modules, nodeId, client);
  // Once a replica may write again, the restore must never be repeated. So both are one write.
  await client.record((tx) => releaseHolds(tx, held), { restore: result });
  for (const task of held.filter(({ nodeId }) => nodeId !== ""))
    await untilRunsAgain(modules, { task, nodeId: task.nodeId }, client).catch((error: unknown) => {
      if (!client.signal.aborted)
        warn(
          client,
          "If the set holds damaged data, restore an earlier one with --set: swarm backup ls",
        );
      throw error;
    });
}

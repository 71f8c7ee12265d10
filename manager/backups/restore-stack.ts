/** Plans the restore of several services at once, and of removed ones. Their volumes and records may be gone. */
import { parseBackupId, parseSetId } from "../../contract/backup-id.ts";
import { isImageVolume, ownerInName } from "../../contract/image-volume.ts";
import { humanDuration } from "../../lib/ago.ts";
import { failedPrecondition, hasReason, invalid, SwarmError } from "../../lib/errors.ts";
import { groupBy } from "../../lib/group-by.ts";
import { completeAmong, setOf, volumeOf } from "../../model/backup-sets.ts";
import { nodeFits } from "../../model/constraint.ts";
import { hasFiles, isCurrent } from "../../model/data/copy-state.ts";
import { fileVolumeNamesOf } from "../../model/data/file-volumes.ts";
import { imageOwnerOf, isAtDisposablePath } from "../../model/data/image-volumes.ts";
import { storageOf } from "../../model/data/task-storage.ts";
import { activeClaims, copyId } from "../../model/data/volume-copies.ts";
import {
  volumeRuntime,
  isPerNode,
  nodeScopeOf,
  replicaOf,
  volumeAt,
  volumeSources,
} from "../../model/data/volume-mounts.ts";
import { nameOf, ownerOf } from "../../model/owner.ts";
import { slotCount } from "../../model/scale.ts";
import { isLost } from "../../model/task-state.ts";
import {
  NodeAvailability,
  NodeState,
  type Node,
  type RestoreDataWork,
  type RestoreOperation,
  type Service,
  type StoredBackup,
  type VolumeName,
} from "../../proto/generated.ts";
import { replicaVolumesOf, type PlannedSet } from "../store/backup-coverage.ts";
import type { StoreView } from "../store/tables.ts";
import { usesClaimed } from "../store/volume-uses.ts";
import { type Client, warn } from "../node-work/client.ts";
import type { DataModules } from "../volumes/modules.ts";
import { findBackups, hiddenFrom } from "./catalog.ts";
import { mustNotHaveRejoined } from "./recover-plan.ts";
import { copyIdOf, targetsOf, type Plan, type Target } from "./restore-plan.ts";
import { filesFor, mustNotBeLost } from "./restore-service.ts";
import { madeAtMs, newestFirst } from "./retention.ts";
import { isRemoved, serviceOrRemoved, stacksByService, unsavedDataOf } from "./stack-services.ts";

/**
 * Backup sets (each is one backup of all volumes of a replica) that are further apart than this were not made by one
 * backup of the stack, and get a warning.
 */
const TOGETHER_MS = 15 * 60_000;

const isOfReplica = ({ id }: StoredBackup, service: Service, place: string): boolean => {
  const name = parseBackupId(id);
  return name?.service === nameOf(service) && name.slot === place;
};

/** Reconstructs a replica's node and volumes from its spec and its backups. Returns `known` if it has no backup. */
function replicaByBackups(
  view: StoreView,
  { service, slot, place }: Pick<PlannedSet, "service" | "slot" | "place">,
  known: PlannedSet | undefined,
  files: readonly StoredBackup[],
): PlannedSet | undefined {
  const task = replicaOf(service, slot);
  const namedOn = (nodeId: string, hostname: string): readonly VolumeName[] =>
    volumeSources(task.spec).map((source) =>
      volumeAt(source, task, nodeScopeOf(view.node.get(nodeId), { nodeId, hostname })),
    );
  const own = files.filter((file) => isOfReplica(file, service, place));
  // A shared volume is backed up under the name of only one of its replicas, so also look under other services' names.
  const isMounted = (file: StoredBackup): boolean =>
    parseBackupId(file.id)?.service !== nameOf(service) &&
    namedOn(file.sourceNodeId, file.sourceHostname).some(({ name }) => name === volumeOf(file));
  const latest = own[0] ?? (slot === 1 ? files.find(isMounted) : undefined);
  if (!latest) return known;
  const nodeId = known?.nodeId ?? (slot === 0 ? place : latest.sourceNodeId);
  const ofImages = files
    .filter((file) => setOf(file) === setOf(latest))
    .map((file) => ({ runtime: volumeRuntime(service.spec?.task), name: volumeOf(file) }))
    .filter(
      ({ name }) =>
        (isImageVolume(name) && ownerInName(name) === imageOwnerOf(service)) ||
        fileVolumeNamesOf(service).includes(name),
    );
  const all = [...(known?.volumes ?? []), ...namedOn(nodeId, latest.sourceHostname), ...ofImages];
  const volumes = [...new Map(all.map((one) => [one.name, one])).values()];
  return { service, slot, place, nodeId, volumes };
}

/** The replicas of the service with their volumes. If the volume records are gone, they are reconstructed from the backups. */
function replicasOfService(
  view: StoreView,
  service: Service,
  files: readonly StoredBackup[],
): readonly PlannedSet[] {
  const known = replicaVolumesOf(view, service);
  if (!isRemoved(view, service) && known.length > 0) return known;
  const isGlobal = service.spec?.mode === "global" || service.spec?.mode === "globalJob";
  const wanted = isGlobal
    ? [...view.node.all()].map(({ id }) => ({ slot: 0, place: id }))
    : Array.from({ length: Math.max(1, slotCount(service)) }, (_, at) => ({
        slot: at + 1,
        place: String(at + 1),
      }));
  const places = new Map([...wanted, ...known].map(({ slot, place }) => [place, slot]));
  return [...places].flatMap(([place, slot]) => {
    const own = known.find((one) => one.place === place);
    const saved = isGlobal ? files.filter((file) => file.sourceNodeId === place) : files;
    return replicaByBackups(view, { service, slot, place }, own, saved) ?? [];
  });
}

/** The sources of the service's volumes that a restore has to cover. The default schedule leaves out caches and logs. */
function neededSourcesOf({ spec }: Service): readonly string[] {
  const disposable = spec?.volumeBackup ? [] : storageOf(spec?.task).disposable;
  return volumeSources(spec?.task).filter((source) => !disposable.includes(source));
}

/** One message for each volume of the service that has neither a record nor a backup. */
function neverSavedOf(
  service: Service,
  found: readonly PlannedSet[],
  files: readonly StoredBackup[],
): readonly string[] {
  if (service.spec?.needsNoBackup) return [];
  const slots = Array.from({ length: Math.max(1, slotCount(service)) }, (_, at) => at + 1);
  const names = slots
    .filter((slot) => !found.some((own) => own.slot === slot || own.slot === 0))
    .flatMap((slot) =>
      neededSourcesOf(service).map(
        (source) => volumeAt(source, replicaOf(service, slot), nodeScopeOf(undefined)).name,
      ),
    );
  const isKnown = (name: string): boolean =>
    files.some((file) => volumeOf(file) === name) ||
    found.some(({ volumes }) => volumes.some((volume) => volume.name === name));
  return [...new Set(names)]
    .filter((name) => !isKnown(name))
    .map((name) => `${nameOf(service)}: volume ${name} has no such backup`);
}

/** Whether the volume may have, or have had, files that the replica needs. Many images declare a volume that they never fill. */
function mayHaveData(
  view: StoreView,
  { service, slot, nodeId }: PlannedSet,
  volume: VolumeName,
): boolean {
  const copy = view.volumeCopy.get(copyId(nodeId, volume));
  if (copy?.isRemote || (isImageVolume(volume.name) && copy?.isEmpty)) return false;
  if (service.spec?.volumeBackup) return true;
  if (copy && isAtDisposablePath(copy, service)) return false;
  const scope = nodeScopeOf(view.node.get(nodeId), copy);
  return !storageOf(service.spec?.task).disposable.some(
    (source) => volumeAt(source, replicaOf(service, slot), scope).name === volume.name,
  );
}

/** The name of a service outside `services` that writes to the copy `id`, if `services` only read it. */
function foreignWriterOf(
  view: StoreView,
  id: string,
  services: readonly Service[],
): string | undefined {
  const copy = view.volumeCopy.get(id);
  if (!copy) return undefined;
  const writers = activeClaims(copy).flatMap(({ service: name, slot }) => {
    const service = serviceOrRemoved(view, name);
    const uses = service ? usesClaimed(view, service, slot, copy) : [];
    return uses.some(({ isWritten }) => isWritten) ? name : [];
  });
  return services.some((service) => writers.includes(nameOf(service))) ? undefined : writers[0];
}

/** The time of the replica's backup that is closest to `atMs`. */
function closestMs(own: PlannedSet, files: readonly StoredBackup[], atMs: number): number {
  const mounted = files.filter((file) => own.volumes.some(({ name }) => name === volumeOf(file)));
  const named = mounted.filter((file) => isOfReplica(file, own.service, own.place));
  const times = (named.length > 0 ? named : mounted).map(madeAtMs);
  return times.toSorted((a, b) => Math.abs(a - atMs) - Math.abs(b - atMs))[0] ?? atMs;
}

/** Chooses one replacement node for all volumes of a lost node. Their replicas may share volumes, so they stay together. */
function substituteFor(
  view: StoreView,
  moving: readonly Target[],
  services: readonly Service[],
  taken: ReadonlySet<string>,
): Node | undefined {
  const specs = services
    .filter((service) => moving.some(({ entry }) => entry.service === nameOf(service)))
    .map(({ spec }) => spec?.task);
  const isFree = (id: string): boolean => {
    const copy = view.volumeCopy.get(id);
    return !taken.has(id) && !(copy && isCurrent(copy) && hasFiles(copy));
  };
  const suits = (node: Node): boolean =>
    node.status?.state === NodeState.READY &&
    node.spec?.availability === NodeAvailability.ACTIVE &&
    specs.every((spec) => nodeFits(node, spec?.placement?.constraints ?? [])) &&
    moving.every(
      ({ entry }) =>
        node.description?.runtimes.includes(entry.runtime) && isFree(copyId(node.id, entry)),
    );
  // A volume whose name template includes the node would have another name there.
  if (specs.some((spec) => volumeSources(spec).some(isPerNode))) return undefined;
  const loadOf = ({ id }: Node): number => view.volumeCopy.by("node", id).size;
  return [...view.node.all()]
    .filter(suits)
    .toSorted((a, b) => loadOf(a) - loadOf(b) || (a.id < b.id ? -1 : 1))[0];
}

/** Redirects the targets on lost nodes to replacement nodes. */
function onPresentNodes(
  targets: readonly Target[],
  services: readonly Service[],
  { store: { view }, nodes }: DataModules,
  client: Client,
): readonly Target[] {
  const taken = new Set(targets.map(({ entry }) => copyIdOf(entry)));
  return [...groupBy(targets, ({ entry }) => entry.nodeId)].flatMap(([lostNodeId, own]) => {
    if (!isLost(view.node.get(lostNodeId))) return own;
    const copies = own.flatMap(({ entry }) => view.volumeCopy.get(copyIdOf(entry)) ?? []);
    mustNotHaveRejoined(view, lostNodeId, copies);
    const node = substituteFor(view, own, services, taken);
    if (!node) {
      const names = [...new Set(own.map(({ entry }) => entry.service))].join(", ");
      throw failedPrecondition(
        `the node that had the data of ${names} is lost, and no other node both meets their constraints and is free of volumes with those names. Nothing was changed. Next: swarm node ls`,
      );
    }
    const place = { nodeId: node.id, hostname: nodes.nameOf(node.id), lostNodeId };
    const moved = own.map(({ entry, files }) => ({ entry: { ...entry, ...place }, files }));
    for (const { entry } of moved) taken.add(copyIdOf(entry));
    const lost = copies[0]?.hostname || nodes.nameOf(lostNodeId);
    warn(
      client,
      `Node ${lost} is down or was removed, so its volumes are restored on node ${place.hostname}. Its own data stays on its disk, and --undo cannot reverse this restore.`,
    );
    return moved;
  });
}

function warnIfApart(targets: readonly Target[], client: Client): void {
  const timeOf = ({ entry }: Target): number => parseBackupId(entry.backupId)?.madeAtMs ?? 0;
  const sorted = targets.toSorted((a, b) => timeOf(a) - timeOf(b));
  const [first, last] = [sorted[0], sorted.at(-1)];
  if (!first || !last || timeOf(last) - timeOf(first) <= TOGETHER_MS) return;
  const apart = humanDuration(timeOf(last) - timeOf(first)).toLowerCase();
  warn(
    client,
    `The backup of ${first.entry.name} is ${apart} older than that of ${last.entry.name}, so their data may not fit together.`,
  );
}

/**
 * The backups in complete sets of the services, the newest first. It excludes those of another team's removed service
 * of the same name.
 */
async function backupsOf(
  services: readonly Service[],
  stack: string,
  modules: DataModules,
  client: Client,
): Promise<readonly StoredBackup[]> {
  const { backups, skippedNodes } = await findBackups(modules, "", client.signal);
  for (const { reason } of skippedNodes) warn(client, `There may be other backups, but ${reason}.`);
  const { view } = modules.store;
  const stacks = stacksByService(view);
  const teams = new Set(
    services.map(({ spec }) => [...view.team.named(ownerOf(spec))][0]?.id ?? ""),
  );
  const lineages = new Set(
    services.flatMap((one) => [...view.volumeCopy.by("service", nameOf(one))].map((c) => c.dataId)),
  );
  const isOwn = ({ id, teamId, dataId }: StoredBackup): boolean =>
    (stacks.get(parseBackupId(id)?.service ?? "") === stack && teams.has(teamId)) ||
    (dataId !== "" && lineages.has(dataId));
  return newestFirst(completeAmong(backups).filter(isOwn), modules.clock.now());
}

/** Plans the restore of each replica of `services`, which belong to `stack`. A volume that several share is restored once. */
export async function planServices(
  { stack, services }: { readonly stack: string; readonly services: readonly Service[] },
  { which, set }: Pick<RestoreDataWork, "set"> & { readonly which: RestoreOperation },
  modules: DataModules,
  client: Client,
): Promise<Plan> {
  const all = await backupsOf(services, stack, modules, client);
  const { view } = modules.store;
  const namedMs = parseSetId(set)?.madeAtMs;
  if (set !== "" && !all.some((file) => setOf(file) === set))
    throw invalid(`"${set}" is not a whole set of ${stack}. Next: swarm backup ls ${stack}`);
  const files = namedMs ? all : all.filter((file) => madeAtMs(file) <= which.latestMs);
  const peers = new Set(all.map(({ id }) => parseBackupId(id)?.service ?? ""));
  const targets = new Map<string, Target>();
  const lacking = new Map<string, string>();
  const uncovered: string[] = [];
  const isDown = services.every((service) => isRemoved(view, service));

  function add(own: PlannedSet): void {
    const { service, slot, nodeId } = own;
    const isGone = isRemoved(view, service);
    // If an existing service now uses a removed service's volume, restore the volume where the existing service has it.
    const isTakenOver = ({ name }: VolumeName): boolean =>
      isGone && [...targets.values()].some(({ entry }) => entry.name === name && entry.serviceId);
    const open = own.volumes
      .filter((volume) => !targets.has(copyId(nodeId, volume)) && !isTakenOver(volume))
      .filter((volume) => {
        const writer = foreignWriterOf(view, copyId(nodeId, volume), services);
        const shown = modules.team ? "another service" : writer;
        if (writer)
          warn(client, `Volume ${volume.name} stays as it is: it is the data of ${shown}.`);
        return !writer;
      });
    const isSaved = ({ name }: VolumeName): boolean => files.some((one) => volumeOf(one) === name);
    const volumes = open.filter(isSaved);
    const lack = (volume: VolumeName, why: string): void => {
      if (!service.spec?.needsNoBackup && mayHaveData(view, own, volume))
        lacking.set(copyId(nodeId, volume), `${nameOf(service)}: volume ${volume.name} ${why}`);
    };
    for (const volume of open) lack(volume, "has no such backup");
    if (volumes.length === 0) return;
    // Skip a removed service on a lost node while the stack runs. Placing its volumes elsewhere could fail, and would make
    // the whole restore impossible to undo.
    if (isGone && !isDown && isLost(view.node.get(nodeId))) {
      for (const volume of open) lacking.delete(copyId(nodeId, volume));
      const name = nameOf(service);
      return warn(
        client,
        `The removed service ${name} is left out, because its node is lost. To restore it: swarm backup restore service/${name}`,
      );
    }
    if (!isGone && replicaVolumesOf(view, service).length > 0) mustNotBeLost(own, modules);
    if (slot === 0 && isLost(view.node.get(nodeId))) {
      for (const volume of volumes) lack(volume, `is on a node that is down`);
      return;
    }
    const latestMs = namedMs ? closestMs(own, files, namedMs) : which.latestMs;
    try {
      const known = { all, view, asker: modules.team, client, peers };
      const chosen = filesFor({ ...own, volumes }, service, { ...which, latestMs }, known);
      for (const target of targetsOf(modules, own, chosen))
        targets.set(copyIdOf(target.entry), target);
    } catch (error) {
      if (!hasReason(error, "no-backup")) throw error;
    }
  }

  const replicas = services.flatMap((service) => {
    const found = replicasOfService(view, service, files);
    // While the stack runs, missing data of a removed service is no failure: the service may have been removed long ago.
    if (isDown || !isRemoved(view, service))
      uncovered.push(...unsavedDataOf(view, service), ...neverSavedOf(service, found, files));
    return found.filter(({ slot }) => which.slot === 0 || slot === which.slot);
  });
  // Plan global services last. They are restored last, and a shared volume must be restored with the other replicas that
  // use it.
  for (const own of replicas.toSorted((a, b) => Number(a.slot === 0) - Number(b.slot === 0)))
    add(own);
  for (const [id, text] of lacking) if (!targets.has(id)) uncovered.push(text);
  if (targets.size === 0)
    throw new SwarmError(
      "not-found",
      [
        `${stack} has no such backup${hiddenFrom(modules.team)}. Next: swarm backup ls`,
        ...uncovered,
      ].join("\n  "),
      { details: { reason: "no-backup", name: stack } },
    );
  warnIfApart([...targets.values()], client);
  return { targets: onPresentNodes([...targets.values()], services, modules, client), uncovered };
}

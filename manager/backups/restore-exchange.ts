/**
 * Carries out the plan of a restore or an undo. All data is unpacked and verified while the replicas still run. Then
 * they stop, the volumes are exchanged, and they start again. The data that is replaced is kept. A "hold" is a stored
 * marker that keeps a replica stopped. A "lease" keeps other operations off a volume or replica.
 */
import { STACK_LABEL, TEAM_LABEL } from "../../contract/api/labels.ts";
import { parseBackupId } from "../../contract/backup-id.ts";
import { IMAGE_PATH_LABEL, isImageVolume } from "../../contract/image-volume.ts";
import { isReplacedName, originalName } from "../../contract/local-volume.ts";
import { groupBy } from "../../lib/group-by.ts";
import { misfitOf } from "../../model/backup-sets.ts";
import { isCurrent } from "../../model/data/copy-state.ts";
import { TEAM_ID_LABEL } from "../../model/data/volume-access.ts";
import { copyId, replicaKey } from "../../model/data/volume-copies.ts";
import { replicaOf } from "../../model/data/volume-mounts.ts";
import { labelOf, nameOf } from "../../model/owner.ts";
import { isWanted } from "../../model/task-state.ts";
import {
  VolumeWorkStep as Step,
  type NodeVolume,
  type RestoredVolume,
  type RestoreOperation,
  type Task,
} from "../../proto/generated.ts";
import { decidedBy } from "../store/asker.ts";
import { replicaVolumesOf, type ReplicaVolumes } from "../store/backup-coverage.ts";
import type { StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import { tasksInSlot, volumeLookupOf } from "../store/volume-lookup.ts";
import { warn } from "../node-work/client.ts";
import { LeaseSet } from "../node-work/leases.ts";
import { mustNotBeHalfRestored, putHolds, releaseHolds } from "../volumes/holds.ts";
import { discardIncoming, leaseVolume } from "../volumes/incoming.ts";
import type { DataModules } from "../volumes/modules.ts";
import type { PlacedVolume } from "../volumes/records/copy-draft.ts";
import { handOver, noteRestoredFor } from "../volumes/records/operation-records.ts";
import { inUseBy } from "../volumes/records/needs.ts";
import {
  canBeHeld,
  leaseReplica,
  mustBeHoldable,
  mustStayAvailable,
  untilRunsAgain,
} from "../volumes/replicas.ts";
import { mustOwnAlone, mustOwnServices } from "../volumes/team-scope.ts";
import type { Attempt } from "./attempt.ts";
import { fillFromSets } from "./fill-set.ts";
import { liveAmong } from "./live-copies.ts";
import { imageLabelsOf, labelsOf } from "./recover-plan.ts";
import {
  copyIdOf,
  isUnfinished,
  placeOfEntry,
  restoresIn,
  type Plan,
  type Target,
} from "./restore-plan.ts";
import { commitIncoming, noteRestore, refreshRecords } from "./restore.ts";
import { serviceOrRemoved } from "./stack-services.ts";
import { StoppedReplicas, tasksOn } from "./stopped-replicas.ts";

/**
 * The replicas besides `held` whose data is in these volumes. `nodeId` is set for those that should run after the
 * restore, and empty for the others.
 */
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
      // A global service's replica (slot 0) always gets the node's ID, because its hold must name the node.
      const isWaiting = claim.slot === 0 || isStopped || tasksInSlot(view, replica).some(isWanted);
      idle.set(replicaKey(claim), { ...replica, nodeId: isWaiting ? nodeId : "" });
    }
  }
  return [...idle.values()];
}

/**
 * Throws if a global service is half restored on another node. The service has only one hold, which must keep
 * protecting that node.
 */
function mustNotBeHeldElsewhere(replicas: readonly Task[], { store }: DataModules): void {
  const global = replicas.filter(({ slot }) => slot === 0);
  mustNotBeHalfRestored(store.view, global);
}

/**
 * The replicas on these volumes that an earlier attempt has left stopped, with a pinned hold (one that outlasts its
 * operation).
 */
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

/** The tasks that mount the volumes, and run or are about to. */
export function usersOfAll(
  entries: readonly RestoredVolume[],
  modules: DataModules,
): readonly Task[] {
  return [...new Set(entries.flatMap((entry) => tasksOn(modules, placeOfEntry(entry))))];
}

function mustOwnAll(entries: readonly RestoredVolume[], modules: DataModules): void {
  const { view } = modules.store;
  for (const entry of entries) {
    mustOwnAlone(modules, placeOfEntry(entry));
    // The volume does not exist yet, but another team's service may already mount that name.
    if (!view.volumeCopy.get(copyIdOf(entry)))
      mustOwnServices(modules, volumeLookupOf(view).mounting(entry));
  }
}

/**
 * Splits the volumes into turns, each of which is exchanged at once. A global service has only one hold, so each of its
 * nodes is a turn. A half-restored node comes first.
 */
function inTurns(
  entries: readonly RestoredVolume[],
  modules: DataModules,
): readonly (readonly RestoredVolume[])[] {
  const turnOf = ({ slot, serviceId, nodeId }: RestoredVolume): string =>
    slot === 0 && serviceId !== "" ? nodeId : "";
  const isBegun = (turn: readonly RestoredVolume[]): number =>
    Number(pinnedOn(turn.map(placeOfEntry), modules).length > 0);
  return [...groupBy(entries, turnOf).values()].toSorted((a, b) => isBegun(b) - isBegun(a));
}

/** Throws unless the caller may replace the volumes, and their replicas can be stopped. Changes nothing. */
export function mustBeExchangeable({ targets }: Plan, modules: DataModules): void {
  const entries = targets.map(({ entry }) => entry);
  mustOwnAll(entries, modules);
  for (const [at, turn] of inTurns(entries, modules).entries()) {
    const volumes = turn.map(placeOfEntry);
    const users = usersOfAll(turn, modules);
    // Skip the checks of later turns while a pinned hold exists: an earlier turn may release it.
    if (at > 0 && pinnedOn(entries.map(placeOfEntry), modules).length > 0) continue;
    for (const task of users) mustBeHoldable(modules, task);
    mustNotBeHeldElsewhere(idleOn(volumes, pinnedOn(volumes, modules), modules), modules);
    mustStayAvailable(modules, users);
  }
}

/** The labels of a volume that has to be created, as its replica's task would set them. */
function labelsFor(view: StoreView, entry: RestoredVolume): Readonly<Record<string, string>> {
  const copy = view.volumeCopy.get(copyIdOf(entry));
  const service = serviceOrRemoved(view, entry.service);
  const lost = view.volumeCopy.get(copyId(entry.lostNodeId, entry));
  const stack = labelOf(service?.spec, STACK_LABEL);
  const team = view.team.get(entry.teamId);
  const group = { copies: [], tasks: service ? [replicaOf(service, entry.slot)] : [] };
  return {
    ...(stack !== "" && isImageVolume(entry.name) && { [STACK_LABEL]: stack }),
    ...(entry.imagePath !== "" && { [IMAGE_PATH_LABEL]: entry.imagePath }),
    ...(copy && labelsOf(view, group, copy)),
    ...imageLabelsOf(view, lost),
    ...(team && { [TEAM_LABEL]: nameOf(team), [TEAM_ID_LABEL]: team.id }),
  };
}

/** From a node's volume list: whether the volume has files, and which volumes hold data that earlier restores replaced. */
function diskStateOf(
  { runtime, name }: RestoredVolume,
  listed: readonly NodeVolume[],
): { readonly hasFiles: boolean; readonly replacedNames: readonly string[] } {
  const filled = listed
    .flatMap(({ volume, isEmpty }) => (volume?.runtime === runtime && !isEmpty ? volume.name : []))
    .toSorted();
  return {
    hasFiles: filled.includes(name),
    replacedNames: filled.filter((one) => isReplacedName(one) && originalName(one) === name),
  };
}

export class Exchange {
  readonly #id: string;
  readonly #modules: DataModules;
  readonly #client: Attempt;
  readonly #targets: readonly Target[];
  /** The progress of each volume, by copy ID. It is stored after each step that a later attempt must know of. */
  readonly #entries: Map<string, RestoredVolume>;
  readonly #operation: RestoreOperation;

  /** @param operation its `volumes` are those of earlier attempts */
  constructor(
    { id, operation }: { readonly id: string; readonly operation: RestoreOperation },
    { targets, uncovered }: Plan,
    modules: DataModules,
    client: Attempt,
  ) {
    this.#id = id;
    this.#operation = { ...operation, uncovered };
    this.#modules = modules;
    this.#client = client;
    this.#targets = targets;
    const entries = [...operation.volumes, ...targets.map(({ entry }) => entry)];
    this.#entries = new Map(entries.map((entry) => [copyIdOf(entry), entry]));
  }

  /** Resolves to the volumes that were left as they are, because the user left between two nodes of a global service. */
  async run(): Promise<readonly RestoredVolume[]> {
    const modules = this.#modules;
    const entries = this.#targets.map(({ entry }) => entry);
    mustBeExchangeable({ targets: this.#targets, uncovered: [] }, modules);
    const turns = inTurns(entries, modules).map((turn) => ({ turn, leases: new LeaseSet() }));
    let finished = 0;
    try {
      for (const { turn, leases } of turns)
        for (const entry of turn) leases.add(leaseVolume(modules, placeOfEntry(entry)));
    } catch (error) {
      for (const { leases } of turns) leases[Symbol.dispose]();
      throw error;
    }
    try {
      // Unpack first, so that a damaged backup is found while all replicas still run on their data.
      if (!this.#operation.isUndo) await this.#unpack();
      for (const { turn, leases } of turns) {
        if (finished > 0 && this.#client.hasClientLeft && this.#operation.stack === "") break;
        finished += 1;
        await this.#exchange(turn, leases, finished === turns.length);
      }
    } finally {
      for (const { turn, leases } of turns.slice(finished)) await this.#discard(turn, leases);
    }
    return turns.slice(finished).flatMap(({ turn }) => turn);
  }

  #latest(entry: RestoredVolume): RestoredVolume {
    return this.#entries.get(copyIdOf(entry)) ?? entry;
  }

  #change(entry: RestoredVolume, fields: Partial<RestoredVolume>): void {
    this.#entries.set(copyIdOf(entry), { ...this.#latest(entry), ...fields });
  }

  #record(also: (tx: Transaction) => void, isDone: boolean): Promise<void> {
    const restore = { ...this.#operation, volumes: [...this.#entries.values()], isDone };
    return this.#client.record(also, { restore });
  }

  async #discard(turn: readonly RestoredVolume[], leases: LeaseSet): Promise<void> {
    using _ = leases;
    for (const entry of turn) await discardIncoming(this.#modules, placeOfEntry(entry));
  }

  async #unpack(): Promise<void> {
    const replicas = groupBy(this.#targets, ({ entry }) => `${replicaKey(entry)}/${entry.nodeId}`);
    for (const targets of replicas.values()) {
      const { view } = this.#modules.store;
      const placed = targets.map((target) => ({ ...target, to: placeOfEntry(target.entry) }));
      const live = targets.flatMap(({ entry, files }) => [
        ...liveAmong(view, view.volumeCopy.get(copyIdOf(entry)), files),
      ]);
      const candidates = new Map(placed.map(({ to, files }) => [to, files]));
      const filled = await fillFromSets(candidates, new Set(live), this.#modules, this.#client);
      for (const { entry, to } of placed) {
        const file = filled.get(to);
        if (file) this.#change(entry, { backupId: file.id, dataId: file.dataId });
      }
      const [{ entry }] = targets;
      const replica = `${entry.service}.${entry.slot || entry.nodeId}`;
      const misfit = misfitOf(replica, [...filled.values()]);
      if (misfit !== "") warn(this.#client, misfit);
    }
  }

  /** Gives the volumes their new data at one moment. It ends their `leases`. */
  async #exchange(
    turn: readonly RestoredVolume[],
    leases: LeaseSet,
    isLast: boolean,
  ): Promise<void> {
    const modules = this.#modules;
    const client = this.#client;
    const volumes = turn.map(placeOfEntry);
    using stopped = new StoppedReplicas(modules, client);
    let held: readonly Task[];
    try {
      mustOwnAll(turn, modules);
      // Idle replicas are held too, or one could start between two volumes.
      const pinned = pinnedOn(volumes, modules);
      const running = usersOfAll(turn, modules);
      const idle = idleOn(volumes, [...pinned, ...running], modules);
      mustNotBeHeldElsewhere(idle, modules);
      // Lease the replicas that are not running too. Otherwise another command could hold one, and start it when it ends.
      for (const task of [...pinned, ...idle]) leases.add(leaseReplica(modules, task));
      await stopped.stop(running);
      held = [...pinned, ...running, ...idle];
      const listed = new Map<string, readonly NodeVolume[]>();
      for (const nodeId of new Set(turn.map((entry) => entry.nodeId)))
        listed.set(nodeId, (await modules.records.refresh(nodeId, client.signal)).volumes);
      const repeated = this.#noteBefore(turn, listed);
      // A removed service cannot have a hold, so only these locks keep a new deployment from starting on half-restored
      // data.
      for (const placed of volumes) await modules.records.lock(placed, client.signal);
      // If this leader is lost between two volumes, the replicas stay stopped until the next one has restored all.
      client.mustFinish();
      await this.#record((tx) => {
        putHolds(tx, held, "pinned");
        this.#takeOver(tx, turn);
      }, false);
      for (const entry of turn) {
        const isRepeated = repeated.has(copyIdOf(entry));
        await this.#commit(this.#latest(entry), isRepeated, listed.get(entry.nodeId) ?? []);
      }
      for (const entry of turn) this.#change(entry, { isDone: true });
    } finally {
      // Ending the leases unlocks the copies, so that must happen before the replicas start.
      await this.#discard(turn, leases);
    }
    for (const entry of turn) this.#report(this.#latest(entry));
    for (const nodeId of new Set(turn.map((entry) => entry.nodeId)))
      await refreshRecords(modules, nodeId, client);
    // Release the holds and record the progress in one transaction: once a replica may write again, the restore must never
    // be repeated.
    await this.#record((tx) => releaseHolds(tx, held), isLast);
    for (const task of held.filter(({ nodeId }) => nodeId !== ""))
      await untilRunsAgain(modules, { task, nodeId: task.nodeId }, client).catch(
        (error: unknown) => {
          if (!client.signal.aborted && !this.#operation.isUndo)
            warn(
              client,
              "If the set holds damaged data, restore an earlier one with --set: swarm backup ls",
            );
          throw error;
        },
      );
  }

  /**
   * Records each volume's state before the exchange, for an undo. After an unfinished exchange, the earlier record is
   * kept, so that an undo does not return to half-restored data. Returns the IDs of the copies with such an unfinished
   * exchange.
   */
  #noteBefore(
    turn: readonly RestoredVolume[],
    listed: ReadonlyMap<string, readonly NodeVolume[]>,
  ): ReadonlySet<string> {
    const { view } = this.#modules.store;
    const earlier = restoresIn(view).flatMap(({ restore }) => restore?.volumes ?? []);
    const repeated = new Set<string>();
    for (const entry of turn) {
      const id = copyIdOf(entry);
      const last = earlier.find((one) => one.before && copyIdOf(one) === id);
      if (last && isUnfinished(last)) repeated.add(id);
      const dataId = view.volumeCopy.get(id)?.dataId ?? "";
      const now = { ...diskStateOf(entry, listed.get(entry.nodeId) ?? []), dataId };
      this.#change(entry, { before: (repeated.has(id) && last?.before) || now });
    }
    return repeated;
  }

  /** Removes these volumes from other unfinished restores, whose next attempts would overwrite the newer data. */
  #takeOver(tx: Transaction, turn: readonly RestoredVolume[]): void {
    const ids = new Set(turn.map(copyIdOf));
    for (const other of restoresIn(tx.view)) {
      const { restore } = other;
      const volumes = restore?.volumes.filter((one) => one.isDone || !ids.has(copyIdOf(one))) ?? [];
      if (restore && other.id !== this.#id && volumes.length < restore.volumes.length)
        tx.update("dataOperation", { ...other, restore: { ...restore, volumes } });
    }
  }

  /**
   * Exchanges the data of one volume, and updates its records.
   * @param isRepeated whether an earlier attempt may have exchanged it already
   * @param listed the node's volumes, listed after any such attempt
   */
  async #commit(
    entry: RestoredVolume,
    isRepeated: boolean,
    listed: readonly NodeVolume[],
  ): Promise<void> {
    const modules = this.#modules;
    const client = this.#client;
    const { store, clock } = modules;
    const { source, before } = entry;
    const placed = placeOfEntry(entry);
    const disk = diskStateOf(entry, listed);
    const keptEarlier = disk.replacedNames.find((one) => !before?.replacedNames.includes(one));
    // An undo consumes its source volume, so it cannot be repeated. Detect whether an earlier attempt has completed it.
    const isPutBack =
      isRepeated &&
      source !== "" &&
      !disk.replacedNames.includes(source) &&
      (before?.hasFiles ? keptEarlier !== undefined : disk.hasFiles);
    let kept = "";
    if (!isPutBack) {
      if (this.#operation.isUndo && source === "")
        await modules.nodes.onVolume(
          placed,
          { step: Step.PREPARE, overwrite: true },
          client.signal,
        );
      const fields = { overwrite: true, source, labels: labelsFor(store.view, entry) };
      kept = await commitIncoming(placed, fields, modules, client);
    }
    const keptFirst = before?.hasFiles ? (keptEarlier ?? kept) : "";
    this.#change(entry, { replaced: isRepeated ? keptFirst : kept });
    await store.update(
      (tx) => {
        const lost = { ...placed, nodeId: entry.lostNodeId };
        const copy = tx.view.volumeCopy.get(copyId(lost.nodeId, lost.volume));
        // The copy on the lost node may have writes that the backup lacks. So it is marked as left behind, which
        // protects its data, and not as superseded.
        if (copy && isCurrent(copy))
          handOver(tx, lost, placed, clock.now(), { isLeftBehind: true });
      },
      decidedBy("a restore of a volume", client.signal),
    );
    await noteRestore({ ...placed, teamId: entry.teamId }, entry.dataId, modules, client);
    const stack = labelOf(serviceOrRemoved(store.view, entry.service)?.spec, STACK_LABEL);
    await store.update(
      (tx) => noteRestoredFor(tx, placed, entry, stack || entry.service),
      decidedBy("a restore of a volume", client.signal),
    );
  }

  #report({ name: subject, hostname: node, backupId: backup }: RestoredVolume): void {
    const madeAtMs = parseBackupId(backup)?.madeAtMs;
    if (madeAtMs === undefined) return this.#client.report({ step: "put-back", subject, node });
    const ageMs = this.#modules.clock.now() - madeAtMs;
    this.#client.report({ step: "recovered", subject, node, backup, ageMs });
  }
}

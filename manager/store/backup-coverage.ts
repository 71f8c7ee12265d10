/**
 * Which backup schedule saves which volume, and in which set (docs/backups.md). A set is one backup of volumes that are
 * saved together, like a snapshot in restic. A copy is a local volume on one node.
 */
import { isImageVolume } from "../../contract/image-volume.ts";
import { groupBy } from "../../lib/group-by.ts";
import { dueAt } from "../../lib/schedule.ts";
import { loweredCountsOf } from "../../model/backup-retention.ts";
import {
  backupRuleOf,
  canSwitchBackupsOff,
  DEFAULT_RULE,
  defaultStartsAtMs,
  requestedRuleOf,
} from "../../model/backup-schedule.ts";
import { hasFiles } from "../../model/data/copy-state.ts";
import { isSharedCopy } from "../../model/data/task-storage.ts";
import {
  claimantsOf,
  copyId,
  isDisposableCopy,
  volumeKey,
} from "../../model/data/volume-copies.ts";
import { nameOf, ownerOf } from "../../model/owner.ts";
import { isLost } from "../../model/task-state.ts";
import type {
  BackupCoverage,
  Service,
  VolumeBackup,
  VolumeCopy,
  VolumeName,
} from "../../proto/generated.ts";
import type { StoreView } from "./tables.ts";
import { volumeLookupOf } from "./volume-lookup.ts";
import { usesClaimed, usesOf, type CopyUse } from "./volume-uses.ts";
import { isFileVolume } from "../../contract/file-volume.ts";

export interface ReplicaVolumes {
  readonly slot: number;
  /** The slot as it is written in the IDs of backups: for a global service, the id of the node. */
  readonly place: string;
  readonly nodeId: string;
  readonly volumes: readonly VolumeName[];
}

/** The volumes that are saved at one moment, under the name of one replica of `service`. */
export interface PlannedSet extends ReplicaVolumes {
  readonly service: Service;
}

const copyOf = ({ nodeId, volume }: CopyUse): string => copyId(nodeId, volume);
const replicaIn = ({ service, slot, nodeId }: CopyUse): string => `${service.id}/${slot}/${nodeId}`;

/** The rule for the service's backups: its own, or the swarm's. */
export function ruleOf(view: StoreView, service: Service | undefined): VolumeBackup | undefined {
  const [cluster] = view.cluster.all();
  return service && backupRuleOf(service, cluster);
}

/** Whether a user has set a schedule that applies to the service, or it was ever backed up. */
export function mayHaveBackups(view: StoreView, service: Service | undefined): boolean {
  const rule = ruleOf(view, service) ?? DEFAULT_RULE;
  return rule !== DEFAULT_RULE || (service?.backupStatus?.madeAtMs ?? 0) > 0;
}

function setOf(covering: CopyUse, uses: readonly CopyUse[]): PlannedSet {
  const { service, slot, nodeId } = covering;
  const place = slot === 0 ? nodeId : String(slot);
  return { service, slot, place, nodeId, volumes: uses.map(({ volume }) => volume) };
}

/** The volumes of each replica. A copy that several of them mount is listed once, with the lowest slot that has a task there. */
export function replicaVolumesOf(view: StoreView, service: Service): readonly PlannedSet[] {
  const once = [...groupBy(usesOf(view, service), copyOf).values()].map(([first]) => first);
  return [...groupBy(once, replicaIn).values()].map((uses) => setOf(uses[0], uses));
}

/** The oldest service first, so that the name of a set stays when others join it. */
function bySeniority(a: CopyUse, b: CopyUse): number {
  const ageOf = ({ service }: CopyUse): number => service.meta?.createdAtMs ?? 0;
  if (a.service.id === b.service.id) return a.slot - b.slot;
  return ageOf(a) - ageOf(b) || (nameOf(a.service) < nameOf(b.service) ? -1 : 1);
}

/**
 * The users of a copy who decide how it is saved: its writers, or its readers if nobody writes to it. Of those, only
 * the ones in the same team as the oldest count.
 */
function ownersAmong(users: readonly CopyUse[]): readonly CopyUse[] {
  const writers = users.filter(({ isWritten }) => isWritten);
  const sorted = (writers.length > 0 ? writers : users).toSorted(bySeniority);
  return sorted.filter(({ service }) => ownerOf(service.spec) === ownerOf(sorted[0]?.service.spec));
}

/**
 * Whether one of the users who decide on the copy has its own schedule. That of a reader, or of another team, does not
 * count: it would copy the files while they are written.
 */
function hasOwnSchedule(users: readonly CopyUse[]): boolean {
  return ownersAmong(users).some(({ service }) => service.spec?.volumeBackup);
}

/** The readers and other teams' services whose own schedules copy the files while the owners, who have backups too, write them. */
export function liveCopyingServicesOf(view: StoreView, copy: VolumeCopy): ReadonlySet<string> {
  const users = claimantsOf(copy).flatMap(({ service: name, slot }) =>
    [...view.service.named(name)].flatMap((service) => usesClaimed(view, service, slot, copy)),
  );
  const owners = ownersAmong(users);
  if (!owners.some(({ service, isWritten }) => isWritten && ruleOf(view, service)))
    return new Set();
  const others = users
    .map(({ service }) => service)
    .filter(({ id, spec }) => spec?.volumeBackup && !owners.some((one) => one.service.id === id));
  return new Set(others.map(nameOf));
}

/**
 * Divides the copies into sets. Replicas that write to one copy get one set with all their volumes, so that each finds its data
 * from one moment. Readers and other teams join no sets, or any tenant could make another's backups slow or fail.
 * @param copies for each copy, its users
 */
function divided(copies: readonly (readonly CopyUse[])[]): readonly PlannedSet[] {
  const seniors = new Map<string, CopyUse>();
  const headOf = (use: CopyUse): CopyUse => {
    let head = use;
    for (let next; (next = seniors.get(replicaIn(head)));) head = next;
    return head;
  };
  const homes = copies.flatMap((users) => {
    const owners = ownersAmong(users);
    const [home] = owners;
    if (!home) return [];
    for (const writer of owners.filter(({ isWritten }) => isWritten)) {
      const [a, b] = [headOf(home), headOf(writer)];
      const [senior, junior] = bySeniority(a, b) <= 0 ? [a, b] : [b, a];
      if (replicaIn(a) !== replicaIn(b)) seniors.set(replicaIn(junior), senior);
    }
    return home;
  });
  const bySet = groupBy(homes, (home) => replicaIn(headOf(home)));
  return [...bySet.values()].map((uses) => setOf(headOf(uses[0]), uses));
}

/**
 * Answers questions about backup coverage for one state of the store. It caches its results, since many services may
 * share a volume.
 */
export class Coverage {
  readonly #view: StoreView;
  /** By service: the sets of all services that it is linked to through volumes. */
  readonly #linked = new Map<string, readonly PlannedSet[]>();

  readonly #isRequested: boolean;
  #mayRunDefault: boolean | undefined;

  /** @param isRequested answers for backups that a user requests, which need no schedule */
  constructor(view: StoreView, { isRequested = false }: { readonly isRequested?: boolean } = {}) {
    this.#view = view;
    this.#isRequested = isRequested;
  }

  /** The rule by which the service's volumes are saved. */
  ruleOf(service: Service): VolumeBackup | undefined {
    const [cluster] = this.#view.cluster.all();
    return (this.#isRequested ? requestedRuleOf : backupRuleOf)(service, cluster);
  }

  /** The sets that are made under the service's name. */
  setsOf(service: Service): readonly PlannedSet[] {
    return this.setsWith(service).filter((set) => set.service.id === service.id);
  }

  /** The sets that have volumes of the service. With the swarm's schedule, they may be another service's. */
  setsWith(service: Service): readonly PlannedSet[] {
    const view = this.#view;
    if (service.spec?.volumeBackup) return replicaVolumesOf(view, service);
    const own = new Set(this.ruleOf(service) ? usesOf(view, service).map(copyOf) : []);
    if (own.size === 0) return [];
    return (this.#linked.get(service.id) ?? this.#plan(service)).filter(({ nodeId, volumes }) =>
      volumes.some((volume) => own.has(copyId(nodeId, volume))),
    );
  }

  /**
   * When other services' sets last saved this service's volumes: the oldest of their latest backups. 0 if the service
   * makes a set itself, or one of those services has no backup yet.
   */
  savedByOthersAtMs(service: Service): number {
    const times = this.setsWith(service).map(({ service: owner }) =>
      owner.id === service.id ? 0 : (owner.backupStatus?.madeAtMs ?? 0),
    );
    return times.length > 0 ? times.reduce((a, b) => Math.min(a, b)) : 0;
  }

  /**
   * The time from which the service's schedule counts. For the swarm's schedule, that is not before the service first
   * had a volume, nor before another service's set last saved it.
   */
  setAtMs(service: Service): number {
    if (service.spec?.volumeBackup) return service.backupScheduleSetAtMs;
    const [cluster] = this.#view.cluster.all();
    const copies = service.backupStatus ? [] : this.#copiesOf(service);
    const firstMs = Math.min(...copies.map(({ meta }) => meta?.createdAtMs ?? 0));
    return Math.max(
      cluster?.backupScheduleSetAtMs ?? 0,
      service.meta?.createdAtMs ?? 0,
      service.backupScheduleSetAtMs,
      service.sharedBackupAtMs,
      copies.length > 0 ? firstMs : 0,
    );
  }

  /**
   * When the service's next scheduled backup is or was due; Infinity if it has no schedule.
   * @param lastMs when its latest backup was due or tried
   */
  dueAtMs(service: Service, lastMs: number | undefined, nowMs: number): number {
    const [cluster] = this.#view.cluster.all();
    const rule = backupRuleOf(service, cluster);
    if (!rule) return Infinity;
    const dueMs = dueAt({ rule, lastMs, setAtMs: this.setAtMs(service) }, nowMs);
    return rule === DEFAULT_RULE ? Math.max(dueMs, this.#defaultStartsAtMs(nowMs)) : dueMs;
  }

  /**
   * The service with `BackupStatus.not_copied` brought up to date, which says why a backup exists only on its volume's
   * own node. Since the backup, nodes may have left, and replicas moved.
   */
  withPresentStatus(service: Service): Service {
    const status = service.backupStatus;
    if (!status) return service;
    // A node that is down, but was neither removed nor evicted, still counts: it will return with its sets, and
    // `swarm doctor` reports its absence separately.
    const isMember = (id: string): boolean => {
      const node = this.#view.node.get(id);
      return !isLost(node) || Boolean(node?.status?.absence);
    };
    const isOnlyAtHome = ({ place, nodeId }: PlannedSet): boolean => {
      const nodeIds = status.keepers[place]?.nodeIds.filter(isMember);
      if (!nodeIds) return status.notCopied !== "";
      return nodeIds.length > 0 && nodeIds.every((id) => id === nodeId);
    };
    // Without a schedule no set is planned, but a user may have requested one.
    const sets = this.ruleOf(service)
      ? this.setsOf(service)
      : replicaVolumesOf(this.#view, service);
    const notCopied = sets.some(isOnlyAtHome)
      ? status.notCopied ||
        "its other copy was deleted or has left the swarm, or the volume has moved to the node that has the backup"
      : "";
    return { ...service, backupStatus: { ...status, notCopied } };
  }

  #defaultStartsAtMs(nowMs: number): number {
    const [cluster] = this.#view.cluster.all();
    return this.#runsDefault ? defaultStartsAtMs(cluster, nowMs) : Infinity;
  }

  get #runsDefault(): boolean {
    return (this.#mayRunDefault ??= canSwitchBackupsOff(this.#view.node.all()));
  }

  /**
   * The facts about the service's backups that its spec does not show; null if there are none.
   * @param isForMember leaves out the names of other teams' services
   */
  of(service: Service, nowMs: number, isForMember: boolean = false): BackupCoverage | null {
    const view = this.#view;
    const { spec } = service;
    const rule = ruleOf(view, service);
    const sets = (spec?.volumeBackup ? [] : this.setsWith(service)).filter(
      (set) => this.ruleOf(set.service) !== DEFAULT_RULE || this.#runsDefault,
    );
    const copies = this.#copiesOf(service);
    const imageVolumes = copies.filter(
      (copy) => (isImageVolume(copy.name) || isFileVolume(copy.name)) && hasFiles(copy),
    );
    const remote = copies.filter(({ isRemote }) => isRemote);
    const [cluster] = view.cluster.all();
    const makesSets = spec?.volumeBackup || sets.some((set) => set.service.id === service.id);
    const lowered = rule && makesSets ? loweredCountsOf(service, rule, cluster, nowMs) : null;
    const isUnsaved = !spec?.volumeBackup && sets.length === 0;
    const disposable = copies.filter(
      (copy) => isUnsaved && isDisposableCopy(copy, volumeLookupOf(view)),
    );
    const count = sets.length + imageVolumes.length + remote.length + disposable.length;
    if (count === 0 && !lowered) return null;
    const shown = sets.filter((set) => !isForMember || ownerOf(set.service.spec) === ownerOf(spec));
    const isFirst = sets.length > 0 && !service.backupStatus;
    const firstMs = isFirst ? this.dueAtMs(service, undefined, nowMs) : Infinity;
    const hasNotBegun = rule === DEFAULT_RULE && this.#defaultStartsAtMs(nowMs) === Infinity;
    return {
      swarmRule: sets.length > 0 ? (rule ?? null) : null,
      isDefault: sets.length > 0 && rule === DEFAULT_RULE,
      firstDueAtMs: firstMs === Infinity ? 0 : firstMs,
      // A schedule that has not begun has no overdue backups.
      setAtMs: hasNotBegun ? nowMs : this.setAtMs(service),
      savedWith: [...new Set(shown.map((set) => nameOf(set.service)))],
      imageVolumes: [...new Set(imageVolumes.map(({ name }) => name))],
      remoteVolumes: [...new Set(remote.map(({ name }) => name))],
      disposableVolumes: [...new Set(disposable.map(({ name }) => name))],
      lowered,
    };
  }

  /**
   * Whether all users of the copy can start without it, as with caches and logs. The default schedule does not pause a
   * replica that has only such volumes.
   */
  #isDisposable(copy: VolumeCopy | undefined): boolean {
    return copy !== undefined && isDisposableCopy(copy, volumeLookupOf(this.#view));
  }

  #copiesOf(service: Service): readonly VolumeCopy[] {
    const ids = new Set(usesOf(this.#view, service).map(copyOf));
    return [...ids].flatMap((id) => this.#view.volumeCopy.get(id) ?? []);
  }

  #plan(first: Service): readonly PlannedSet[] {
    const view = this.#view;
    const lookup = volumeLookupOf(view);
    const services = new Map([[first.id, first]]);
    const volumes = new Set<string>();
    const uses: CopyUse[] = [];
    // The loop also visits the services that it adds.
    for (const service of services.values())
      for (const use of usesOf(view, service)) {
        uses.push(use);
        if (volumes.has(volumeKey(use.volume))) continue;
        volumes.add(volumeKey(use.volume));
        for (const other of lookup.mounting(use.volume))
          if (this.ruleOf(other)) services.set(other.id, other);
      }
    const isLocal = (use: CopyUse): boolean => {
      const copy = view.volumeCopy.get(copyOf(use));
      return !(copy && isSharedCopy(copy, use.service.spec?.task));
    };
    const open = [...groupBy(uses, copyOf).values()]
      .filter((users) => users.every(isLocal) && !hasOwnSchedule(users))
      .map((users) => users.filter(({ service }) => !service.spec?.volumeBackup));
    // The "open" copies are those left to the swarm's schedule. A service with its own schedule also saves the open
    // copies that it mounts, but that does not count as their backup.
    const openIds = new Set(open.flat().map(copyOf));
    const ownSets = [...services.values()]
      .filter(({ spec }) => spec?.volumeBackup)
      .flatMap((service) => replicaVolumesOf(view, service))
      .map((set) => ({
        ...set,
        volumes: set.volumes.filter((volume) => !openIds.has(copyId(set.nodeId, volume))),
      }));
    const isNeeded = ({ service, nodeId, volumes: own }: PlannedSet): boolean =>
      this.ruleOf(service) !== DEFAULT_RULE ||
      own.some((volume) => !this.#isDisposable(view.volumeCopy.get(copyId(nodeId, volume))));
    const sets = [...ownSets, ...divided(open).filter(isNeeded)];
    for (const id of services.keys()) this.#linked.set(id, sets);
    return sets;
  }
}

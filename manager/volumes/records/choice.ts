/**
 * What changes in the `VolumeCopy` records when a user makes one node's copy of a volume the current one. A record has
 * a "claim" for each replica that uses the copy or has left it. No task starts on a "superseded" copy.
 */
import { failedPrecondition } from "../../../lib/errors.ts";
import {
  holdsData,
  isDeleted,
  isOutdated,
  roleOf,
  superseded,
  unclaimed,
  usedBy,
  withClaims,
} from "../../../model/data/copy-state.ts";
import { Locator } from "../../../model/data/locator.ts";
import { sharesData } from "../../../model/data/shared-data.ts";
import { isLive } from "../../../model/task-state.ts";
import {
  claimOf,
  isNodeOwn,
  liveClaims,
  namesCopy,
  replicaKey,
  replicaOfTask,
  type Replica,
  type VolumeLookup,
} from "../../../model/data/volume-copies.ts";
import {
  nodeScopeOf,
  replicaOf,
  volumeAt,
  volumeSources,
} from "../../../model/data/volume-mounts.ts";
import {
  VolumeCopyState as State,
  type Service,
  type Task,
  type VolumeCopy,
} from "../../../proto/generated.ts";
import { dataOf, tasksInSlot, volumeLookupOf } from "../../store/volume-lookup.ts";
import { placeOf, type CopyDraft, type PlacedVolume } from "./copy-draft.ts";
import { noteRewound } from "./operation-records.ts";
import { tasksWaitingFor } from "./needs.ts";
import { isImageVolume, replicaInName } from "../../../contract/image-volume.ts";
import { imageReplicaOf } from "../../../model/data/image-volumes.ts";
import { fileVolumeNames } from "../../../model/data/file-volumes.ts";

/** A user's choice of the current copy of a volume. See `ChooseVolumeWork`. */
export interface Choice extends PlacedVolume {
  readonly replica: Replica | undefined;
  readonly empty: boolean;
}

export interface ChosenReplica {
  readonly service: Service;
  readonly slot: number;
}

export interface Outcome {
  /** The replicas that continue with the node's copies. */
  readonly replicas: readonly ChosenReplica[];
  readonly current: readonly VolumeCopy[];
  /** The copies that were not chosen, in their new state. */
  readonly others: readonly VolumeCopy[];
}

class Chooser {
  readonly #choice: Choice;
  readonly #draft: CopyDraft;
  readonly #lookup: VolumeLookup;
  readonly #newId: () => string;
  /** Whether the user has asked for an empty or outdated copy. */
  readonly #acceptsLoss: boolean;
  readonly #current = new Map<string, PlacedVolume>();
  readonly #others = new Map<string, PlacedVolume>();

  constructor(choice: Choice, draft: CopyDraft, newId: () => string) {
    this.#choice = choice;
    this.#draft = draft;
    this.#lookup = volumeLookupOf(draft.view);
    this.#newId = newId;
    const chosen = draft.get(choice);
    this.#acceptsLoss = choice.empty || (chosen !== undefined && isOutdated(chosen));
  }

  run(): Outcome {
    const draft = this.#draft;
    // 1. A replica needs all its volumes on one node. So the choice spreads to its other volumes, and from those to the
    // replicas that share them.
    const chosen = this.#take(this.#choice, true);
    const rivals = this.#lookup.copies(chosen).filter(({ id }) => id !== chosen.id);
    const replicas = new Map<string, ChosenReplica>();
    // The loop also visits the replicas that it adds.
    const queue = [...this.#seeds(chosen, rivals)];
    for (const replica of queue) {
      const service = this.#lookup.service(replica.service);
      if (!service || replicas.has(replicaKey(replica))) continue;
      replicas.set(replicaKey(replica), { service, slot: replica.slot });
      queue.push(...this.#turn(replica, service));
    }
    // 2. Also reject the other copies that have data but no claim, or they would remain candidates for the next start.
    for (const { volume } of this.#current.values())
      for (const rival of this.#lookup.copies(volume)) {
        const isUnused = holdsData(rival) && !isNodeOwn(rival) && this.#live(rival).length === 0;
        if (isUnused && !this.#current.has(rival.id)) this.#others.set(rival.id, placeOf(rival));
      }
    // 3. Supersede the rejected copies last, when all claims have moved. That changes only records: no data is deleted.
    const others = [...this.#others.values()].flatMap((place) => draft.get(place) ?? []);
    return {
      replicas: [...replicas.values()],
      current: [...this.#current.values()].flatMap((place) => draft.get(place) ?? []),
      others: others.flatMap((other) => this.#retire(other)),
    };
  }

  #live(copy: VolumeCopy): VolumeCopy["claims"] {
    return liveClaims(copy, this.#lookup);
  }

  /** Makes the node's copy current. `mustExist` says whether data is expected there. */
  #take(place: PlacedVolume, mustExist: boolean): VolumeCopy {
    const copy = this.#draft.getOrMake(place, this.#newId);
    const where = `volume ${copy.name} on node ${copy.hostname}`;
    if (roleOf(copy) === "incoming" && copy.isPresent)
      throw failedPrecondition(
        `${where} is left from a move or restore that did not finish: run that again`,
      );
    if (mustExist && !copy.isPresent && !this.#choice.empty)
      throw failedPrecondition(
        `there is no ${where}. To start there without its data, add --empty`,
        { details: { reason: "no-such-copy", name: copy.name } },
      );
    const dataId = isDeleted(copy) || copy.dataId === "" ? this.#newId() : copy.dataId;
    const fresh = isDeleted(copy) ? { dataId, lastUsedAtMs: 0, teamId: "" } : { dataId };
    const claims = copy.claims.filter(
      (claim) => !claim.hasLeft || this.#live(copy).includes(claim),
    );
    const next = withClaims({ ...copy, ...fresh, state: State.CURRENT, lostAtMs: 0 }, claims);
    this.#current.set(copy.id, place);
    this.#draft.put(next);
    return next;
  }

  /** The replicas that the choice applies to directly: the named one, or else those that use or wait for the volume. */
  #seeds(chosen: VolumeCopy, rivals: readonly VolumeCopy[]): readonly Replica[] {
    const { replica } = this.#choice;
    if (replica) return [this.#mustMount(replica, chosen)];
    const waiting = tasksWaitingFor(this.#draft.view, chosen).map(replicaOfTask);
    const known = [...this.#live(chosen).filter(({ slot }) => slot > 0), ...waiting];
    if (known.length > 0 || isNodeOwn(chosen)) return known;
    const used = rivals
      .map((rival) => this.#live(rival).filter(({ slot, hasLeft }) => slot > 0 && !hasLeft))
      .filter((claims) => claims.length > 0);
    if (used.length <= 1) return used.flat();
    const names = used.flat().map(replicaKey).toSorted().join(", ");
    throw failedPrecondition(
      `${names} use different copies of volume ${chosen.name}: name one with --replica`,
    );
  }

  #mustMount(replica: Replica, chosen: VolumeCopy): Replica {
    const service = this.#draft.view.service.resolve(replica.service);
    const task = replicaOf(service, replica.slot);
    const { mode } = service.spec ?? {};
    const name = replicaKey(replicaOfTask(task));
    if (mode === "global" || mode === "globalJob")
      throw failedPrecondition(
        `${replica.service} is a global service, so each of its tasks has its own copy`,
      );
    if (!this.#sourcesOf(task).some((source) => namesCopy(source, task, chosen, this.#lookup)))
      throw failedPrecondition(`${name} does not mount volume ${chosen.name}`);
    return replicaOfTask(task);
  }

  /**
   * The sources of the task's volumes. An image's volume counts only if it is the chosen one, has files, or was left on
   * the chosen node.
   */
  #sourcesOf(task: Task): readonly string[] {
    const { nodeId, volume } = this.#choice;
    const { view } = this.#draft;
    const needed = dataOf(view, view.service.resolve(task.serviceId), task.slot).volumes.map(
      ({ copy }) => copy?.id,
    );
    const left = [...this.#lookup.imageCopies(imageReplicaOf(task))]
      .filter(
        (copy) =>
          copy.claims.length > 0 &&
          ((copy.nodeId === nodeId && copy.isPresent) || needed.includes(copy.id)),
      )
      .map(({ name }) => name);
    const isOwn = isImageVolume(volume.name) && replicaInName(volume.name) === imageReplicaOf(task);
    const files = fileVolumeNames(task).filter(
      (name) =>
        name === volume.name ||
        this.#draft.get({ nodeId, volume: { ...volume, name } })?.claims.length,
    );
    return [
      ...new Set([...volumeSources(task.spec), ...files, ...left, ...(isOwn ? [volume.name] : [])]),
    ];
  }

  /**
   * Switches the replica to the chosen node's copy of each of its volumes. Returns the replicas that shared its old
   * copies and must switch too.
   */
  #turn(replica: Replica, service: Service): readonly Replica[] {
    const draft = this.#draft;
    const { nodeId } = this.#choice;
    const task = replicaOf(service, replica.slot);
    const inherited = this.#inheritedBy(replica, service);
    const isTogether = sharesData(service, this.#lookup);
    return this.#sourcesOf(task).flatMap((source) => {
      const isRival = (copy: VolumeCopy): boolean =>
        copy.nodeId !== nodeId && namesCopy(source, task, copy, this.#lookup);
      const used = draft.claimedBy(replica).filter(isRival);
      const old = [...used, ...inherited.filter(isRival)];
      const volume = volumeAt(source, task, nodeScopeOf(this.#lookup.node(nodeId)));
      this.#mustNotGoBack(replica, { nodeId, volume }, old);
      draft.put(usedBy(this.#take({ nodeId, volume }, old.some(holdsData)), replica));
      // If the user named a replica, other replicas follow it only from copies that it has actually used.
      return (this.#choice.replica ? used : old).flatMap((copy) => {
        this.#others.set(copy.id, placeOf(copy));
        draft.put(unclaimed(copy, replica));
        return this.#live(copy).filter((claim) =>
          claim.service === replica.service
            ? isTogether && !claim.hasLeft && claimOf(copy, replica)?.hasLeft !== true
            : this.#follows(claim, copy),
        );
      });
    });
  }

  /** The copies that the replica would start on but has never claimed, such as those from before its service was renamed. */
  #inheritedBy(replica: Replica, service: Service): readonly VolumeCopy[] {
    return new Locator(service, this.#lookup)
      .volumesAt(replica.slot)
      .flatMap(({ copy }) => copy ?? [])
      .filter((copy) => !claimOf(copy, replica))
      .flatMap((copy) => this.#draft.get(placeOf(copy)) ?? []);
  }

  /**
   * Throws if the replica would get an outdated copy of another of its volumes. Choosing a current copy is no consent
   * to that.
   */
  #mustNotGoBack(replica: Replica, place: PlacedVolume, old: readonly VolumeCopy[]): void {
    const copy = this.#draft.get(place);
    const newer = old.find((one) => holdsData(one) && this.#lookup.node(one.nodeId));
    if (this.#acceptsLoss || !newer || !copy?.isPresent || roleOf(copy) !== "superseded") return;
    const name = replicaKey(replica);
    throw failedPrecondition(
      `${name} also mounts volume ${copy.name}, whose copy on node ${copy.hostname} is outdated. ` +
        `To keep the data that is on node ${newer.hostname}: swarm service move ${name}. ` +
        `To go back to the outdated copy: swarm volume choose ${copy.name} --node ${copy.hostname}`,
      { details: { reason: "outdated-copy", name: copy.name } },
    );
  }

  /** Whether a replica that shares the old copy switches too. One that is running on the old copy stays there. */
  #follows(replica: Replica, old: VolumeCopy): boolean {
    const serviceId = this.#lookup.service(replica.service)?.id ?? "";
    const tasks = tasksInSlot(this.#draft.view, { serviceId, slot: replica.slot, nodeId: "" });
    const runsThere = tasks.some((task) => task.nodeId === old.nodeId && isLive(task));
    return replica.slot > 0 && (!runsThere || claimOf(old, replica)?.hasLeft === true);
  }

  #retire(copy: VolumeCopy): readonly VolumeCopy[] {
    if (this.#live(copy).length > 0) return [copy];
    if (isDeleted(copy) || !this.#lookup.node(copy.nodeId)) {
      this.#draft.remove(copy);
      return [];
    }
    const next = { ...superseded(copy), lostAtMs: 0 };
    this.#draft.put(next);
    return [next];
  }
}

/**
 * Adds the choice to the draft. A replica takes all its volumes on the node, and replicas that share them follow. A
 * copy without any remaining replica is superseded.
 * @throws SwarmError `failed-precondition` if the node lacks a volume or has only its old data, or the replica is ambiguous
 */
export function noteChoice(choice: Choice, draft: CopyDraft, newId: () => string): Outcome {
  const outcome = new Chooser(choice, draft, newId).run();
  for (const copy of outcome.current) {
    noteRewound(draft, copy);
    draft.put({ ...draft.latest(copy), restoredVersion: 0, hasGoneBack: false });
  }
  return outcome;
}

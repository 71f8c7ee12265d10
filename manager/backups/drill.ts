/**
 * One attempt at a restore drill: the latest backup set of each replica (one backup of all its volumes) is restored
 * into temporary (scratch) volumes, and the service's check command runs on them.
 */
import { ID_PRECISION_MS, parseBackupId } from "../../contract/backup-id.ts";
import { failedPrecondition, isSwarmError, messageOf, SwarmError } from "../../lib/errors.ts";
import { shellWord } from "../../lib/words.ts";
import { chooseFiles, completeAmong, setOf } from "../../model/backup-sets.ts";
import { nodeFits } from "../../model/constraint.ts";
import { nameOf } from "../../model/owner.ts";
import { isSchedulable } from "../../model/task-state.ts";
import { copyId } from "../../model/data/volume-copies.ts";
import { nodeScopeOf, replicaOf, volumeAt, volumeSources } from "../../model/data/volume-mounts.ts";
import { make, type Fields } from "../../proto/codec.ts";
import type {
  DataOperation,
  DrillFailure,
  DrillStatus,
  Service,
  StoredBackup,
} from "../../proto/generated.ts";
import { warn } from "../node-work/client.ts";
import type { DataModules } from "../volumes/modules.ts";
import { OFFSITE } from "./offsite/copies.ts";
import { TEXT_CHARS_MAX, type Attempt } from "./attempt.ts";
import { findBackups, readCatalog, type Catalog } from "./catalog.ts";
import { underAllNames } from "./former-names.ts";
import { runCheck } from "./drill-check.ts";
import { isOffsiteTurn } from "./drill-source.ts";
import { drillStatusOf, noteDrill } from "./drill-status.ts";
import { mayRead } from "./readers.ts";
import { replicaVolumesOf, type ReplicaVolumes } from "../store/backup-coverage.ts";
import { isImageVolume, replicaInName } from "../../contract/image-volume.ts";
import { imageVolumeAt } from "../../contract/image-volume-at.ts";
import { madeAtMs, newestFirst } from "./retention.ts";
import { ScratchVolumes } from "./scratch-volumes.ts";
import { isFileVolume } from "../../contract/file-volume.ts";

const FAILED_SETS_MAX = 100;

/** The sets that have passed, up to the first one that has failed. */
interface Result {
  readonly passedSets: readonly string[];
  readonly failure?: DrillFailure;
}

class Drill {
  /** Whether each set that was tested came from the off-site repository. */
  wasOffsite: boolean;
  /** Why an off-site copy failed. Teams can read this, so it omits restic's messages, which name the repository. */
  offsiteFailure = "";
  readonly #service: Service;
  readonly #replicas: readonly ReplicaVolumes[];
  readonly #modules: DataModules;
  readonly #attempt: Attempt;

  constructor(service: Service, modules: DataModules, attempt: Attempt) {
    // A drill that a user starts reads off-site only to retest an earlier off-site failure.
    const mayBeOffsite = !attempt.hasClient || drillStatusOf(service).offsiteFailure !== "";
    this.wasOffsite = mayBeOffsite && isOffsiteTurn(service, modules.store, modules.clock.now());
    this.#service = service;
    this.#replicas = replicaVolumesOf(modules.store.view, service);
    this.#modules = modules;
    this.#attempt = attempt;
  }

  /** Tests every replica. Throws if one could not be tested, unless another's set has failed: that failure is the result. */
  async make(): Promise<Result> {
    const { signal, report } = this.#attempt;
    if (this.#replicas.length === 0) throw failedPrecondition("none of its replicas has a volume");
    const read = this.wasOffsite ? findBackups : readCatalog;
    const found = await underAllNames(this.#modules, this.#service, (name) =>
      read(this.#modules, name, signal),
    );
    const isOnNode = ({ nodeId }: { readonly nodeId: string }): boolean => nodeId !== OFFSITE;
    const catalog = {
      ...found,
      backups: found.backups.filter(isOnNode),
      skippedNodes: found.skippedNodes.filter(isOnNode),
    };
    const offsite = found.backups.filter((one) => !isOnNode(one) && !one.isDamaged);
    const passedSets: string[] = [];
    const errors: unknown[] = [];
    for (const own of this.#replicas)
      try {
        const volumes = this.#volumesOf(own);
        const files = this.#latestFiles(own, [...new Set(volumes.values())], catalog);
        // A shared volume may be in another replica's set. The result is reported under the replica's own set.
        const ownFile = files.find(
          ({ id }) => own.slot === 0 || parseBackupId(id)?.slot === own.place,
        );
        const set = ownFile ? setOf(ownFile) : "";
        const copies = files.map(({ id }) => catalog.backups.filter((one) => one.id === id));
        const failure = await this.#test(own, volumes, copies, offsite);
        const atMs = this.#modules.clock.now();
        if (failure)
          return { passedSets, failure: make("DrillFailure", { ...failure, set, atMs }) };
        passedSets.push(set);
        report({ step: "checked", subject: set });
      } catch (error) {
        signal.throwIfAborted();
        errors.push(error);
      }
    if (errors.length > 0) throw errors[0];
    return { passedSets };
  }

  /** The volumes that only the image of the replica's main container declares, with their paths. */
  #imagePathsOf({ nodeId, volumes }: ReplicaVolumes): ReadonlyMap<string, string> {
    const { view } = this.#modules.store;
    const paths = volumes
      .filter(({ name }) => isImageVolume(name))
      .map((one) => [one.name, view.volumeCopy.get(copyId(nodeId, one))?.imagePath ?? ""] as const);
    return new Map(
      paths.filter(([name, path]) => name === imageVolumeAt(replicaInName(name), "", path)),
    );
  }

  /** The names of the replica's volumes, by mount source. A volume without a mount in the spec uses its name as the key. */
  #volumesOf(own: ReplicaVolumes): ReadonlyMap<string, string> {
    const { slot, nodeId } = own;
    const task = replicaOf(this.#service, slot);
    const scope = nodeScopeOf(this.#modules.store.view.node.get(nodeId), { nodeId, hostname: "" });
    return new Map([
      ...volumeSources(task.spec).map((one) => [one, volumeAt(one, task, scope).name] as const),
      ...[...this.#imagePathsOf(own).keys()].map((name) => [name, name] as const),
      ...own.volumes.flatMap(({ name }) => (isFileVolume(name) ? [[name, name] as const] : [])),
    ]);
  }

  /**
   * The latest backup of each of `volumes`. Throws rather than test an older one if the latest may be on an unreachable
   * node.
   */
  #latestFiles(
    own: ReplicaVolumes,
    volumes: readonly string[],
    { backups, skippedNodes: [silent] }: Catalog,
  ): readonly StoredBackup[] {
    const { view } = this.#modules.store;
    const all = newestFirst(completeAmong(backups), this.#modules.clock.now());
    const filesOf = (volume: string): readonly StoredBackup[] => {
      const covering = this.#replicas.find(
        (one) => one.nodeId === own.nodeId && one.volumes.some(({ name }) => name === volume),
      );
      // Match by data ID: a removed service of the same name, perhaps another team's, may have left backups.
      const copy = view.volumeCopy.get(copyId(own.nodeId, { runtime: "docker", name: volume }));
      return all.filter(({ id, dataId }) => {
        const name = parseBackupId(id);
        const isOwn = dataId !== "" && dataId === copy?.dataId;
        // For a global service (slot 0), any node's backup of this data counts: this node may have replaced the one that
        // made it.
        return (
          isOwn &&
          name?.volume === volume &&
          (own.slot === 0 || name.slot === (covering ?? own).place)
        );
      });
    };
    const chosen = chooseFiles(new Map(volumes.map((volume) => [volume, filesOf(volume)])));
    const latestMs = (this.#service.backupStatus?.madeAtMs ?? 0) - ID_PRECISION_MS;
    return volumes.map((volume) => {
      const file = chosen.get(volume);
      if (file && (!silent || madeAtMs(file) > latestMs)) return file;
      const text = silent
        ? `the latest backup of volume ${volume} was not found, and ${silent.reason}`
        : `volume ${volume} has no backup. Next: swarm backup create ${shellWord(nameOf(this.#service))}`;
      throw new SwarmError("not-found", text);
    });
  }

  /**
   * The nodes on which the drill may run: the replica's node, then those that store the set. Each must be allowed to
   * read the set and able to run the service. No other node gets the data.
   */
  #nodesFor(own: ReplicaVolumes, files: readonly StoredBackup[]): readonly string[] {
    const { store, nodes } = this.#modules;
    const constraints = this.#service.spec?.task?.placement?.constraints ?? [];
    const usable = [...new Set([own, ...files].map(({ nodeId }) => nodeId))].filter((id) => {
      const node = store.view.node.get(id);
      return (
        isSchedulable(node) &&
        node?.description?.runtimes.includes("docker") &&
        nodeFits(node, constraints) &&
        mayRead(store.view, node, this.#service.id, own)
      );
    });
    if (usable.length > 0) return usable;
    const text = `neither node ${nodes.nameOf(own.nodeId)} nor one with the backup can run the service now. Next: swarm node ls`;
    throw failedPrecondition(text);
  }

  /**
   * Tests the off-site copies of a set. Returns why they failed, or "" if they passed. The copies on nodes may still be
   * sound.
   */
  async #testOffsite(
    own: ReplicaVolumes,
    volumes: ReadonlyMap<string, string>,
    files: readonly StoredBackup[],
    nodeIds: readonly string[],
  ): Promise<string> {
    await using scratch = new ScratchVolumes(this.#modules, this.#attempt);
    let nodeId: string;
    try {
      nodeId = await scratch.fill(
        files.map((file) => [file]),
        nodeIds,
      );
    } catch (error) {
      if (this.#attempt.signal.aborted || !isSwarmError(error)) throw error;
      return error.code === "invalid" ? "is damaged" : "could not be restored";
    }
    const failure = await this.#check(own, volumes, scratch, nodeId);
    return failure ? `has failed the check (${failure.reason})` : "";
  }

  async #test(
    own: ReplicaVolumes,
    volumes: ReadonlyMap<string, string>,
    copies: readonly (readonly StoredBackup[])[],
    offsite: readonly StoredBackup[],
  ): Promise<Fields<DrillFailure> | undefined> {
    const nodeIds = this.#nodesFor(own, copies.flat());
    const files = copies.flatMap(([file]) => offsite.find(({ id }) => id === file?.id) ?? []);
    if (!files[0] || files.length < copies.length)
      return this.#testOnNodes(own, volumes, copies, nodeIds);
    this.#attempt.report({ step: "offsite-drill", subject: setOf(files[0]) });
    const reason = await this.#testOffsite(own, volumes, files, nodeIds);
    if (reason === "") return undefined;
    const text = `off-site copy of ${setOf(files[0])} ${reason}`;
    warn(this.#attempt, `The ${text}, so the drill uses the nodes' files.`);
    const failure = await this.#testOnNodes(own, volumes, copies, nodeIds);
    if (!failure) this.offsiteFailure = `the ${text}`.slice(0, TEXT_CHARS_MAX);
    return failure;
  }

  async #testOnNodes(
    own: ReplicaVolumes,
    volumes: ReadonlyMap<string, string>,
    copies: readonly (readonly StoredBackup[])[],
    nodeIds: readonly string[],
  ): Promise<Fields<DrillFailure> | undefined> {
    this.wasOffsite = false;
    await using scratch = new ScratchVolumes(this.#modules, this.#attempt);
    let nodeId: string;
    try {
      nodeId = await scratch.fill(copies, nodeIds);
    } catch (error) {
      if (!isSwarmError(error, "invalid")) throw error;
      return { reason: error.message.slice(0, TEXT_CHARS_MAX) };
    }
    return await this.#check(own, volumes, scratch, nodeId);
  }

  async #check(
    own: ReplicaVolumes,
    volumes: ReadonlyMap<string, string>,
    scratch: ScratchVolumes,
    nodeId: string,
  ): Promise<Fields<DrillFailure> | undefined> {
    const { store, nodes } = this.#modules;
    const subject = `a restored copy of ${nameOf(this.#service)}.${own.place}`;
    this.#attempt.report({ step: "command", subject, node: nodes.nameOf(nodeId) });
    const site = {
      id: scratch.id,
      nodeId,
      slot: own.slot,
      home: store.view.node.get(own.nodeId),
      volumes: new Map([...volumes].map(([source, name]) => [source, scratch.nameFor(name)])),
      imagePaths: this.#imagePathsOf(own),
      bridgeId: store.view.network.resolve("bridge").id,
    };
    return await runCheck(this.#service, site, this.#modules, this.#attempt.signal);
  }
}

/**
 * Runs the drill, and stores its outcome in the service.
 * @throws SwarmError with the reason `drill-failed` if a set has failed. Any other error means that there is no result.
 */
export async function drillService(
  { serviceId, subject }: DataOperation,
  modules: DataModules,
  attempt: Attempt,
): Promise<void> {
  const { store, clock } = modules;
  const service = store.view.service.get(serviceId);
  if (!service?.spec?.volumeBackup?.check)
    throw new SwarmError("cancelled", `service ${subject} or its check was removed`);
  const tried = { triedAtMs: clock.now(), backupAtMs: service.backupStatus?.madeAtMs ?? 0 };
  const note = (change: Partial<DrillStatus>): Promise<void> =>
    attempt.record((tx) =>
      noteDrill(tx, service, (status) => ({ ...status, ...tried, ...change })),
    );
  const drill = new Drill(service, modules, attempt);
  const { passedSets, failure } = await drill.make().catch(async (error: unknown) => {
    attempt.signal.throwIfAborted();
    await note({ error: messageOf(error).slice(0, TEXT_CHARS_MAX) });
    throw error;
  });
  const failedSets = drillStatusOf(store.view.service.get(serviceId) ?? service)
    .failedSets.filter((set) => set !== failure?.set && !passedSets.includes(set))
    .concat(failure?.set ?? []);
  const { wasOffsite, offsiteFailure } = drill;
  const source = {
    wasOffsite,
    ...(wasOffsite && { offsiteAtMs: clock.now() }),
    // A drill that has not read off-site keeps an earlier off-site failure in the status.
    ...((wasOffsite || offsiteFailure !== "") && { offsiteFailure }),
  };
  const done = {
    ...source,
    dueSinceMs: 0,
    error: "",
    failedSets: failedSets.slice(-FAILED_SETS_MAX),
  };
  if (!failure) return note({ ...done, failure: null, passedAtMs: clock.now(), passedSets });
  await note({ ...done, failure });
  const printed = failure.output === "" ? "" : `:\n${failure.output}`;
  throw failedPrecondition(`set ${failure.set} has failed its drill: ${failure.reason}${printed}`, {
    details: { reason: "drill-failed" },
  });
}

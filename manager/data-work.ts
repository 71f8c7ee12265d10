import { linked, onAbort } from "../lib/abort.ts";
import { SwarmError } from "../lib/errors.ts";
import { Limit } from "../lib/limit.ts";
import type { Call, Caller } from "../proto/call.ts";
import { make } from "../proto/codec.ts";
import type {
  AccessInput,
  AccessOutput,
  AccessRequest,
  Inventory,
  ListVolumesWork,
  NeededVolumesRequest,
  NeededVolumesResponse,
  ObtainImageRequest,
  SwarmWork,
  UnneededImagesRequest,
  UnneededImagesResponse,
  PushImageWork,
} from "../proto/generated.ts";
import type { RunChecks } from "./store/run-checks.ts";
import { buildImage } from "./images/build-image.ts";
import { chooseDirectory } from "./volumes/choose-directory.ts";
import { chooseVolume } from "./volumes/choose.ts";
import { listBackups, removeBackup, sendBackup } from "./backups/catalog.ts";
import type { LeaderParts } from "./backups/back-up-service.ts";
import { RECOVERY_MINUTES_MAX, type Operations } from "./backups/operations.ts";
import { type OperationWork, performWork } from "./backups/requests.ts";
import { releaseBackups } from "./backups/release.ts";
import { runRelocations } from "./backups/relocations.ts";
import { ImageCopies } from "./images/images.ts";
import { recordedVolumes, shownVolumes } from "./volumes/inventory.ts";
import { ImageReplicator } from "./images/keep-images.ts";
import type { Client } from "./node-work/client.ts";
import type { DataModules } from "./volumes/modules.ts";
import { planMoves } from "./volumes/moves/move-survey.ts";
import { moveReplica, type RecordMove } from "./volumes/moves/move.ts";
import { unneededImages } from "./images/needed-images.ts";
import { ImageRestorer } from "./backups/offsite/restore-images.ts";
import { planRestore } from "./backups/restore-operation.ts";
import { readFiles, restoreFiles } from "./backups/set-files.ts";
import { copyNow } from "./backups/offsite/schedule.ts";
import { setOffsite } from "./backups/offsite/settings.ts";
import { operate } from "./node-work/operation.ts";
import { neededVolumes, removeVolume, withRemovals } from "./volumes/remove-volume.ts";
import { listingOf, salvagedList } from "./volumes/salvaged-list.ts";
import { runSpec } from "./one-off/run-spec.ts";
import { runOnce } from "./one-off/run.ts";
import { sendImagesAhead } from "./images/send-ahead.ts";
import { VolumeSizes } from "./volumes/volume-sizes.ts";
import { listTeamImages, noteBuilt, teamPush } from "./images/team-images.ts";
import { decidedBy } from "./store/asker.ts";

/** Maximum number of images or volumes in one message. */
const LISTED_AT_ONCE = 1_000;

/** The requests whose operations do not need their client. */
const CONTINUED: ReadonlySet<SwarmWork["kind"]> = new Set([
  "recover",
  "backUpService",
  "restoreService",
  "restoreData",
  "backUpStack",
  "copyOffsite",
  "drillService",
]);

/** What the user of a request has to know when the leader changes. */
function afterLeaderChange(ask: AccessRequest): string {
  if (ask.kind !== "work" || !CONTINUED.has(ask.work.kind)) return "try again";
  const limit =
    ask.work.kind === "recover"
      ? ` only within ${RECOVERY_MINUTES_MAX} minutes of the command`
      : "";
  return `the new one continues the work${limit}. Next: swarm backup operations`;
}

async function sendInventory(
  { images, volumes, skippedNodes }: Inventory,
  client: Client,
): Promise<void> {
  const send = (fields: Partial<Inventory>): Promise<void> =>
    client.send({ kind: "inventory", inventory: make("Inventory", fields) });
  await send({ skippedNodes, hasRecords: true });
  for (let at = 0; at < Math.max(images.length, volumes.length); at += LISTED_AT_ONCE) {
    const end = at + LISTED_AT_ONCE;
    await send({ images: images.slice(at, end), volumes: volumes.slice(at, end) });
  }
}

type WorkModules = DataModules & Pick<LeaderParts, "nodeId"> & { readonly checks: RunChecks };

/** The requests about images, volumes and one-off tasks that the leader serves itself, during one leadership. */
export class DataWork {
  readonly #modules: WorkModules;
  readonly #operations: Operations;
  readonly #images: ImageCopies;
  readonly #restorer: ImageRestorer;
  readonly #sizes: VolumeSizes;
  readonly #releases = new Limit(1);
  readonly #life: AbortSignal;

  /** @param life aborts when the leadership ends */
  constructor(modules: WorkModules, operations: Operations, life: AbortSignal) {
    this.#modules = modules;
    this.#operations = operations;
    this.#images = new ImageCopies(modules, life, (...args) => this.#restorer.forTask(...args));
    this.#restorer = new ImageRestorer(modules, this.#images);
    this.#sizes = new VolumeSizes(modules, life);
    this.#life = life;
  }

  /** Serves a request of the kind `work`, `run` or `runSpec`. */
  async *serve(
    ask: AccessRequest,
    inputs: AsyncIterable<AccessInput>,
    { caller, signal }: Call,
  ): AsyncIterable<AccessOutput> {
    using link = linked(signal);
    const next = afterLeaderChange(ask);
    const gone = new SwarmError("not-leader", `the leader of the swarm has changed: ${next}`);
    const release = onAbort(this.#life, () => link.abort(gone));
    const work = async (client: Client): Promise<void> => {
      if (ask.kind === "run") await runOnce(ask.run, this.#modules, { ...client, caller });
      else if (ask.kind === "runSpec")
        await runSpec(ask.runSpec, this.#modules, this.#modules.checks, { ...client, caller });
      else if (ask.kind === "work") await this.#do(ask.work, client, caller);
    };
    try {
      yield* operate(work, inputs, this.#modules.clock, link.signal);
    } finally {
      release();
    }
  }

  keepImages(signal: AbortSignal): Promise<void> {
    return new ImageReplicator({ ...this.#modules, images: this.#images }).run(signal);
  }

  sendImagesAhead(signal: AbortSignal): Promise<void> {
    return sendImagesAhead({ ...this.#modules, images: this.#images }, signal);
  }

  obtainImage(request: ObtainImageRequest, { caller, signal }: Call): Promise<string> {
    return this.#images.obtain(request, caller.nodeId, signal);
  }

  /** The volumes of the caller's own engine that must not be removed. */
  async neededVolumes(
    { name }: NeededVolumesRequest,
    { caller, signal }: Call,
  ): Promise<NeededVolumesResponse> {
    return { volumes: await neededVolumes(this.#modules, caller.nodeId, name, signal) };
  }

  /** See {@link releaseBackups}. */
  releaseBackups(nodeId: string, signal: AbortSignal): Promise<void> {
    return this.#releases.run(() => releaseBackups(nodeId, this.#modules, signal), signal);
  }

  relocateBackups(signal: AbortSignal): Promise<void> {
    return runRelocations({ ...this.#modules, releases: this.#releases }, signal);
  }

  unneededImages({ images }: UnneededImagesRequest): UnneededImagesResponse {
    return { ids: unneededImages(this.#modules.store.view, images) };
  }

  async #listVolumes(
    request: ListVolumesWork,
    modules: DataModules,
    signal: AbortSignal,
  ): Promise<Inventory> {
    try {
      let list: Inventory;
      if (request.recorded || request.troubled) {
        const volumes = recordedVolumes(modules, request);
        list = request.troubled
          ? make("Inventory", { volumes: await this.#sizes.add(volumes, signal) })
          : withRemovals(modules, make("Inventory", { volumes }));
      } else list = withRemovals(modules, await shownVolumes(modules, request, signal));
      modules.faults?.passed(listingOf(request));
      return list;
    } catch (error) {
      return salvagedList(modules, request, error, signal);
    }
  }

  async #push(request: PushImageWork, { store, team }: DataModules, client: Client): Promise<void> {
    const report: Client["report"] = (progress) =>
      client.report(team ? { ...progress, subject: request.name } : progress);
    const work = team ? teamPush(team, request) : request;
    const pushed = await this.#images.push(work, { ...client, report }, team);
    if (team)
      await store.update(
        (tx) => noteBuilt(tx, team.id, pushed),
        decidedBy("an upload of an image", this.#life),
      );
    client.report({ step: "pushed", subject: pushed.id });
  }

  async #do(work: SwarmWork, client: Client, caller: Caller): Promise<void> {
    const { view } = this.#modules.store;
    const [team] = view.team.named(caller.team ?? "");
    if (caller.team && !team) throw new SwarmError("denied", `team ${caller.team} was removed`);
    const modules = { ...this.#modules, team };
    const images = this.#images;
    const { signal } = client;
    const forcedBy = ({ force }: { readonly force: boolean }): DataModules => ({
      ...modules,
      isForced: force,
    });
    const perform = (one: OperationWork): Promise<void> =>
      performWork(one, this.#operations, modules, client);
    await client.send({ kind: "started", started: true });
    switch (work.kind) {
      case "listImages": {
        const { reference } = work.listImages;
        const found = team
          ? listTeamImages(team, images, reference, signal)
          : images.list(reference, signal);
        return sendInventory(await found, client);
      }
      case "pushImage":
        return this.#push(work.pushImage, modules, client);
      case "buildImage":
        return buildImage(work.buildImage, { ...modules, images }, client);
      case "fillVolume":
        return perform({ kind: "restore", restore: work.fillVolume });
      case "listVolumes":
        return sendInventory(await this.#listVolumes(work.listVolumes, modules, signal), client);
      case "planMoves": {
        // Plan as if forced: a limit on stopping replicas, such as `skep.min-available`, must not exclude their data
        // from the plan. The move itself checks those limits.
        const plan = await planMoves(work.planMoves, { ...modules, isForced: true }, signal);
        return client.send({ kind: "inventory", inventory: make("Inventory", { plan }) });
      }
      case "move": {
        const record: RecordMove = (fields, move) =>
          this.#operations.recordMove(fields, move, client, this.#life);
        return moveReplica(work.move, { ...forcedBy(work.move), images, record }, client);
      }
      case "backup":
      case "restore":
      case "recover":
      case "backUpService":
      case "restoreService":
      case "restoreData":
      case "backUpStack":
      case "drillService":
        return perform(work);
      case "planRestore": {
        const restorePlan = await planRestore(work.planRestore, forcedBy(work.planRestore), client);
        return client.send({ kind: "inventory", inventory: make("Inventory", { restorePlan }) });
      }
      case "setOffsite":
        return setOffsite(work.setOffsite.spec, modules, this.#modules.nodeId, client);
      case "copyOffsite":
        return copyNow(this.#operations, modules, client);
      case "restoreImages":
        return this.#restorer.restoreAll(client);
      case "listBackups":
        return listBackups(work.listBackups.volume, modules, client);
      case "readBackup":
        return sendBackup(work.readBackup, modules, client);
      case "readFiles":
        return readFiles(work.readFiles, modules, client);
      case "restoreFiles":
        return restoreFiles(work.restoreFiles, modules, client);
      case "removeBackup":
        return removeBackup(work.removeBackup, modules, client);
      case "removeVolume":
        return removeVolume(work.removeVolume, modules, client);
      case "chooseVolume":
        return (work.chooseVolume.volume?.name.startsWith("/") ? chooseDirectory : chooseVolume)(
          work.chooseVolume,
          forcedBy(work.chooseVolume),
          client,
        );
      default:
        throw new SwarmError("unimplemented", "the leader does not support this request");
    }
  }
}

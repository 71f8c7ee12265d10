import { linked, onAbort } from "../../lib/abort.ts";
import { SwarmError } from "../../lib/errors.ts";
import type { Call } from "../../proto/call.ts";
import { make } from "../../proto/codec.ts";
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
} from "../../proto/generated.ts";
import { chooseVolume } from "./choose.ts";
import { backUpVolume } from "./backups/back-up.ts";
import { listBackups, removeBackup, sendBackup } from "./backups/catalog.ts";
import { recoverNode } from "./backups/recover.ts";
import { restoreVolume } from "./backups/restore.ts";
import { ImageCopies } from "./images.ts";
import { recordedVolumes, shownVolumes } from "./inventory.ts";
import { ImageKeeper } from "./keep-images.ts";
import type { Client, DataModules } from "./modules.ts";
import { planMoves } from "./move-survey.ts";
import { moveReplica } from "./move.ts";
import { unneededImages } from "./needed-images.ts";
import { operate } from "./operation.ts";
import { neededVolumes, removeVolume, withRemovals } from "./remove-volume.ts";
import { runOnce } from "./run.ts";
import { VolumeSizes } from "./volume-sizes.ts";

/** Maximum number of images or volumes in one message. */
const LISTED_AT_ONCE = 1_000;

async function sendInventory(
  { images, volumes, unasked, hasRecords }: Inventory,
  client: Client,
): Promise<void> {
  const send = (fields: Partial<Inventory>): Promise<void> =>
    client.send({ kind: "inventory", inventory: make("Inventory", fields) });
  await send({ unasked, hasRecords });
  for (let at = 0; at < Math.max(images.length, volumes.length); at += LISTED_AT_ONCE) {
    const end = at + LISTED_AT_ONCE;
    await send({ images: images.slice(at, end), volumes: volumes.slice(at, end) });
  }
}

/** The requests about images, volumes and one-off tasks that the leader serves itself, during one leadership. */
export class DataWork {
  readonly #modules: DataModules;
  readonly #images: ImageCopies;
  readonly #sizes: VolumeSizes;
  readonly #life: AbortSignal;

  /** @param life aborts when the leadership ends */
  constructor(modules: DataModules, life: AbortSignal) {
    this.#modules = modules;
    this.#images = new ImageCopies(modules, life);
    this.#sizes = new VolumeSizes(modules, life);
    this.#life = life;
  }

  /** Serves a request of the kind `work` or `run`. */
  async *serve(
    ask: AccessRequest,
    inputs: AsyncIterable<AccessInput>,
    { caller, signal }: Call,
  ): AsyncIterable<AccessOutput> {
    using link = linked(signal);
    const gone = new SwarmError("not-leader", "the leader of the swarm has changed: try again");
    const release = onAbort(this.#life, () => link.abort(gone));
    const work = async (client: Client): Promise<void> => {
      if (ask.kind === "run") await runOnce(ask.run, this.#modules, { ...client, caller });
      else if (ask.kind === "work") await this.#do(ask.work, client);
    };
    try {
      yield* operate(work, inputs, this.#modules.clock, link.signal);
    } finally {
      release();
    }
  }

  /** See {@link ImageKeeper}. */
  keepImages(signal: AbortSignal): Promise<void> {
    return new ImageKeeper({ ...this.#modules, images: this.#images }).run(signal);
  }

  /** See {@link ImageCopies.obtain}. */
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

  /** Which of a node's images may be removed. */
  unneededImages({ images }: UnneededImagesRequest): UnneededImagesResponse {
    return { ids: unneededImages(this.#modules.store.view, images) };
  }

  async #listVolumes(request: ListVolumesWork, signal: AbortSignal): Promise<Inventory> {
    const hasRecords = this.#modules.records.areKept;
    if (!request.recorded && !request.troubled) {
      const shown = await shownVolumes(this.#modules, request, signal);
      return withRemovals(this.#modules, { ...shown, hasRecords });
    }
    if (request.recorded) this.#modules.records.mustBeKept();
    const volumes = recordedVolumes(this.#modules, request);
    return make("Inventory", {
      hasRecords,
      volumes: request.troubled ? await this.#sizes.add(volumes, signal) : volumes,
    });
  }

  async #do(work: SwarmWork, client: Client): Promise<void> {
    const [modules, images, { signal }] = [this.#modules, this.#images, client];
    await client.send({ kind: "started", started: true });
    switch (work.kind) {
      case "listImages":
        return sendInventory(await images.list(work.listImages.reference, signal), client);
      case "pushImage": {
        const pushed = await images.push(work.pushImage, client);
        return client.report({ step: "pushed", subject: pushed.id });
      }
      case "listVolumes":
        return sendInventory(await this.#listVolumes(work.listVolumes, signal), client);
      case "planMoves": {
        const plan = await planMoves(work.planMoves, modules, signal);
        return client.send({ kind: "inventory", inventory: make("Inventory", { plan }) });
      }
      case "move":
        return moveReplica(work.move, { ...modules, images }, client);
      case "backup":
        return backUpVolume(work.backup, modules, client);
      case "restore":
        return restoreVolume(work.restore, modules, client);
      case "listBackups":
        return listBackups(work.listBackups.volume, modules, client);
      case "readBackup":
        return sendBackup(work.readBackup, modules, client);
      case "removeBackup":
        return removeBackup(work.removeBackup, modules, client);
      case "recover":
        return recoverNode(work.recover, modules, client);
      case "removeVolume":
        return removeVolume(work.removeVolume, modules, client);
      case "chooseVolume":
        return chooseVolume(work.chooseVolume, modules, client);
      default:
        throw new SwarmError("unimplemented", "the leader does not support this request");
    }
  }
}

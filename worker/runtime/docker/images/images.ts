import type Docker from "dockerode";
import type { ImageInspectInfo } from "dockerode";
import { abortable, cancelled } from "../../../../lib/abort.ts";
import type { BaseModules } from "../../../../lib/base-modules.ts";
import { pinnedId } from "../../../../contract/api/image.ts";
import { isSwarmError, unavailable } from "../../../../lib/errors.ts";
import type { NodeImage } from "../../../../proto/generated.ts";
import type { FindUnneeded, ObtainImage } from "../../node-data.ts";
import { engineCall, fromEngine, engineCallIfFound } from "../engine-client.ts";
import type { EngineImages } from "./engine-images.ts";
import type { ImageRecords } from "./image-records.ts";
import { isPinned, PullFailures } from "./pull-rules.ts";
import { pullImage, type PullActivity } from "./pull.ts";

export interface ImagesOptions {
  /** Whether a local image is used as it is, without asking the registry for a newer one. */
  readonly preferLocal: boolean;
}

export interface ImagesModules extends Pick<BaseModules, "clock" | "log"> {
  readonly docker: Docker;
  readonly engine: EngineImages;
  readonly records: ImageRecords;
}

/** A pull in progress. It is cancelled when nobody waits for it any more. */
interface Pull {
  readonly done: Promise<void>;
  readonly controller: AbortController;
  waiting: number;
}

/**
 * The images of the local engine. A tag is pulled for each task, as it may have moved in the registry; tasks that
 * need it at the same time share one pull. An image named by its digest or id is pulled only if it is missing. If a
 * pull fails, the local image or that of another node is used, and the registry is not asked again for a while.
 */
export class Images {
  readonly #options: ImagesOptions;
  readonly #modules: ImagesModules;
  readonly #pulls = new Map<string, Pull>();
  /** Lookups of local images in progress. */
  readonly #looks = new Map<string, Promise<ImageInspectInfo>>();
  readonly #failures = new PullFailures();
  readonly #activity: PullActivity = { atMs: 0 };
  /** Undefined while the node has no session. */
  #peers: ObtainImage | undefined;
  #findUnneeded: FindUnneeded | undefined;

  constructor(options: ImagesOptions, modules: ImagesModules) {
    this.#options = options;
    this.#modules = modules;
  }

  /**
   * Makes sure that the image is available, and returns the name or id by which the engine knows it. Throws `not-found`
   * with the registry's reason if it is not local, cannot be pulled, and no other node has it for the task `taskId`.
   */
  async ensure(image: string, auth: string, signal: AbortSignal, taskId = ""): Promise<string> {
    const { records, clock } = this.#modules;
    const present = await this.#found(() => this.#look(image), signal);
    const isEnough = present && (this.#options.preferLocal || isPinned(image, present));
    const name = isEnough ? image : await this.#fetch({ image, auth, taskId }, present, signal);
    const id = isEnough ? present : await this.#find(name, signal);
    if (id) records.used(id, clock.now());
    return name;
  }

  /** See `ImageStore`. */
  usePeers(obtain: ObtainImage, findUnneeded?: FindUnneeded): () => void {
    this.#peers = obtain;
    this.#findUnneeded = findUnneeded;
    return () => {
      if (this.#peers === obtain) this.#peers = undefined;
    };
  }

  /** See `FindUnneeded`. Throws `unavailable` while the node has no session. */
  async unneeded(images: readonly NodeImage[], signal: AbortSignal): Promise<readonly string[]> {
    if (this.#peers && this.#findUnneeded) return this.#findUnneeded(images, signal);
    throw unavailable("the node is not connected to a manager");
  }

  /** An image pinned by id is in no registry, so nodes that are known to have it are tried first. */
  async #fetch(
    { image, auth, taskId }: Record<"image" | "auth" | "taskId", string>,
    present: string | null,
    signal: AbortSignal,
  ): Promise<string> {
    const own = async (reference: string): Promise<string | undefined> =>
      (await this.#modules.engine.find(reference, signal))?.id;
    const fromPeers = async (search: boolean): Promise<string | undefined> => {
      const id = await this.#peers?.({ taskId, search, image }, signal);
      return id ? own(id) : undefined;
    };
    const byId = !present && pinnedId(image) && ((await own(image)) ?? (await fromPeers(false)));
    if (byId) return byId;
    try {
      await this.#ask(image, auth, present, signal);
      return image;
    } catch (error) {
      const id = isSwarmError(error, "not-found") ? await fromPeers(true) : undefined;
      if (id === undefined) throw error;
      return id;
    }
  }

  /** Concurrent tasks share one lookup, since all tasks of a service have the same image. */
  #look(image: string): Promise<ImageInspectInfo> {
    const under = this.#looks.get(image);
    if (under) return under;
    const look = this.#inspect(image).finally(() => this.#looks.delete(image));
    this.#looks.set(image, look);
    return look;
  }

  #inspect(image: string): Promise<ImageInspectInfo> {
    return this.#modules.docker.getImage(image).inspect();
  }

  /** The id of a local image; null if it is missing. */
  #find(image: string, signal: AbortSignal): Promise<string | null> {
    return this.#found(() => this.#inspect(image), signal);
  }

  async #found(
    inspect: () => Promise<ImageInspectInfo>,
    signal: AbortSignal,
  ): Promise<string | null> {
    return (await engineCallIfFound(inspect, signal))?.Id ?? null;
  }

  async #ask(image: string, auth: string, present: string | null, signal: AbortSignal) {
    const { clock, log } = this.#modules;
    const key = `${image}\0${auth}`;
    const refusal = this.#failures.refusal(key, clock.monotonic());
    if (refusal && present) return;
    if (refusal) throw refusal;
    try {
      await this.#share(key, image, auth, signal);
    } catch (error) {
      signal.throwIfAborted();
      if (!present) throw error;
      log.warn({ image, err: error }, "an image could not be pulled, the local one is used");
    }
  }

  async #share(key: string, image: string, auth: string, signal: AbortSignal): Promise<void> {
    let pull = this.#pulls.get(key);
    if (!pull) {
      const controller = new AbortController();
      const work = this.#pull(key, image, auth, controller.signal);
      const done = work.finally(() => this.#drop(key, controller));
      // The result is ignored if the caller has left.
      done.catch(() => {});
      pull = { done, controller, waiting: 0 };
      this.#pulls.set(key, pull);
    }
    pull.waiting++;
    try {
      await abortable(pull.done, signal);
    } finally {
      pull.waiting--;
      if (pull.waiting === 0) {
        this.#drop(key, pull.controller);
        pull.controller.abort(cancelled("no task needs the image any more"));
      }
    }
  }

  /** A pull that has ended or is being cancelled must not be joined. */
  #drop(key: string, controller: AbortController): void {
    if (this.#pulls.get(key)?.controller === controller) this.#pulls.delete(key);
  }

  async #pull(key: string, image: string, auth: string, signal: AbortSignal): Promise<void> {
    const { docker, clock, records } = this.#modules;
    try {
      const list = await engineCall(() => docker.listImages(), signal);
      const before = new Set(list.map(({ Id }) => Id));
      await pullImage(image, auth, this.#modules, signal, this.#activity);
      this.#failures.succeeded(key);
      const id = await this.#find(image, signal);
      // An image that was there before belongs to the node's operator.
      if (id && (!before.has(id) || records.has(id))) records.pulled(id, image, clock.now());
    } catch (error) {
      signal.throwIfAborted();
      const failure = fromEngine(error);
      if (failure.code === "not-found") this.#failures.failed(key, failure, clock.monotonic());
      throw failure;
    }
  }
}

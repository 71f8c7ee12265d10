import { mkdirSync, realpathSync } from "node:fs";
import { join } from "node:path";
import type Docker from "dockerode";
import { FILE_SUBPATH, isFileVolume } from "../../../contract/file-volume.ts";
import { tryOr } from "../../../lib/errno.ts";
import type { StoredVolume, VolumeStore } from "../node-data.ts";
import { Volumes } from "../process/volumes.ts";
import { engineCall } from "./engine-client.ts";

/** The file that a mount's source leads to; empty if there is none. */
export const resolved = (path: string): string => tryOr(() => realpathSync(path), "");

/**
 * The engine's volumes, and the volumes that each keep one writable secret that a task has changed. The latter are
 * directories of swarmd, because a file has to become a volume while a container writes to it, and can be renamed only
 * within its file system.
 */
export class FileVolumeStore implements VolumeStore {
  readonly runtime = "docker";
  readonly freezes: VolumeStore["freezes"];
  readonly #dir: string;
  readonly #files: Volumes;
  readonly #engine: VolumeStore;
  readonly #docker: Docker;

  constructor(dir: string, engine: VolumeStore, docker: Docker) {
    this.freezes = engine.freezes;
    this.#dir = dir;
    this.#files = new Volumes(dir);
    this.#engine = engine;
    this.#docker = docker;
  }

  /** Where the file of that volume is, or would be. */
  fileOf(name: string): string {
    return join(this.#dir, name, "_data", FILE_SUBPATH);
  }

  async list(name: string, signal: AbortSignal): Promise<readonly StoredVolume[]> {
    const ofEngine = isFileVolume(name) ? [] : await this.#engine.list(name, signal);
    const own = await this.#files.list(name);
    const containers =
      own.length > 0
        ? await engineCall(() => this.#docker.listContainers({ all: true }), signal)
        : [];
    const mounted = new Set(
      containers
        .filter(({ State }) => State !== "exited" && State !== "dead")
        .flatMap(({ Mounts }) => (Mounts ?? []).map(({ Source }) => Source))
        // Any other source may be on a file server that hangs.
        .filter((source) => source?.startsWith(join(this.#dir, "../")))
        .map(resolved),
    );
    mounted.delete("");
    return [
      ...ofEngine.filter((one) => !isFileVolume(one.name)),
      ...own.map((one) => ({ ...one, isMounted: mounted.has(resolved(this.fileOf(one.name))) })),
    ];
  }

  create(name: string, labels: StoredVolume["labels"], signal: AbortSignal): Promise<void> {
    if (!isFileVolume(name)) return this.#engine.create(name, labels, signal);
    // Tasks can make their files setuid, so other users of the node must not reach them.
    mkdirSync(this.#dir, { recursive: true, mode: 0o700 });
    return this.#files.create(name, labels);
  }

  remove(name: string, signal: AbortSignal): Promise<void> {
    return isFileVolume(name) ? this.#files.remove(name) : this.#engine.remove(name, signal);
  }
}

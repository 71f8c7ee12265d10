import { chownSync, existsSync, mkdirSync, readdirSync, renameSync } from "node:fs";
import { readdir, rename, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { isErrnoException, onErrno } from "../../../lib/errno.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { boundDirectory, isOnDisk } from "../../../contract/local-volume.ts";
import type { MountVolumeOptions, Task } from "../../../proto/generated.ts";
import type { StoredVolume, VolumeStore } from "../node-data.ts";
import type { Identity } from "../identity.ts";
import { invalidMount } from "../mounts.ts";
import { undoInterruptedSwap } from "../volume-swap.ts";
import {
  expandAll,
  isOutdated,
  mayRecreate,
  type VolumeSettings,
  type WantedVolume,
} from "../volume-options.ts";
import type { TemplateScope } from "../../../model/template.ts";
import { isImageVolume } from "../../../contract/image-volume.ts";
import { sourceOf } from "../volume-source.ts";
import { replaceFileSync, syncPathSync } from "../../../lib/durable-file.ts";
import { LENGTHY, runProgram } from "../../../lib/run-program.ts";
import { readJsonSync } from "../../../lib/stored-json.ts";

const NAME = /^[a-zA-Z0-9][a-zA-Z0-9_.-]*$/;
/** Prefix of a directory that is being deleted. No volume's name begins like that. */
const REMOVED = ".removed-";

/** Node.js cannot remove paths above 4,096 bytes, but `rm` can. */
async function removeTree(path: string): Promise<void> {
  await rm(path, { recursive: true, force: true }).catch(async (error: unknown) => {
    if (!isErrnoException(error, "ENAMETOOLONG")) throw error;
    await runProgram(["rm", "-rf", "--", path], LENGTHY);
  });
}

interface VolumeRecord {
  readonly labels: Readonly<Record<string, string>>;
  /** Options of the local driver: `type`, `device` and `o`, as for mount; empty = a plain directory. */
  readonly options: Readonly<Record<string, string>>;
}

interface VolumeRequest {
  readonly options: MountVolumeOptions | null;
  readonly scope: TemplateScope;
  /** @default the user of swarmd */
  readonly owner?: Identity | undefined;
}

/** An existing volume: a directory, or options for a file system to mount. */
export interface Volume extends VolumeRecord {
  readonly name: string;
  /** Directory with its data; empty if the options name a file system. */
  readonly path: string;
}

/**
 * Local volumes of the process runtime, one directory each. The first task that names a volume creates it. It
 * stays until a user removes it.
 */
export class Volumes implements VolumeStore {
  readonly runtime = "process";
  readonly freezes: VolumeStore["freezes"];
  readonly #dir: string;
  readonly #making = new Map<string, Promise<void>>();

  constructor(dir: string, freezes?: VolumeStore["freezes"]) {
    this.freezes = freezes;
    this.#dir = dir;
  }

  names(): readonly string[] {
    if (!existsSync(this.#dir)) return [];
    return readdirSync(this.#dir).filter((name) => NAME.test(name));
  }

  async list(only: string): Promise<readonly StoredVolume[]> {
    const names = this.names().filter(
      (name) => (only === "" || name === only) && existsSync(this.#recordOf(name)),
    );
    const volumes: StoredVolume[] = [];
    for (const name of names) {
      const { labels, options, path } = this.#read(name);
      const isRemote = !isOnDisk({ driver: "", fileSystem: options["type"] ?? "" });
      const boundDir = boundDirectory(options);
      const source = isImageVolume(name) ? await sourceOf(path) : "";
      // `source` is an anonymous volume whose files this one is yet to get. Report the volume as mounted while that
      // exists: only the task that writes to it knows when its files may be moved.
      const isMounted = existsSync(source);
      volumes.push({
        name,
        path,
        boundDir,
        labels,
        isMounted,
        isRemote,
        ...(isMounted && { source }),
      });
    }
    return volumes;
  }

  async create(name: string, labels: StoredVolume["labels"]): Promise<void> {
    if (!existsSync(this.#recordOf(name))) await this.#write(name, { labels, options: {} }, null);
  }

  /** The data directory of a volume without options. */
  pathOf(name: string): string {
    return join(this.#dir, name, "_data");
  }

  /** Makes the directory of another store's volume the volume `name`, with further labels. False if that volume exists. */
  adopt(name: string, from: string, added: StoredVolume["labels"]): boolean {
    const path = dirname(this.#recordOf(name));
    if (existsSync(path)) return false;
    const other = new Volumes(dirname(from));
    const { labels, options } = other.#read(basename(from));
    const record: VolumeRecord = { labels: { ...added, ...labels }, options };
    replaceFileSync(other.#recordOf(basename(from)), JSON.stringify(record));
    mkdirSync(this.#dir, { recursive: true, mode: 0o755 });
    renameSync(from, path);
    for (const dir of [this.#dir, dirname(from)]) syncPathSync(dir);
    return true;
  }

  async remove(name: string): Promise<void> {
    const path = dirname(this.#recordOf(name));
    // The directory first loses its name. If the deletion is cut off, a new volume must not inherit what is left.
    const removed = join(this.#dir, REMOVED + name);
    await removeTree(removed);
    try {
      await rename(path, removed);
    } catch (error) {
      if (isErrnoException(error, "ENOENT")) return;
      // A full disk can refuse that. The record then goes last, so that what is left is still this volume.
      await removeTree(join(path, "_data"));
      await removeTree(path);
    }
    await removeTree(removed);
  }

  /** Deletes what is left of volumes whose removal was cut off. */
  async finishRemovals(): Promise<void> {
    const names = await readdir(this.#dir).catch(onErrno([], "ENOENT"));
    const left = names.filter((name) => name.startsWith(REMOVED));
    await Promise.all(left.map((name) => removeTree(join(this.#dir, name))));
  }

  /** Names of those of `wanted` that exist with other options. */
  outdated(wanted: readonly WantedVolume[]): readonly string[] {
    return wanted.filter((one) => this.#outdated(one)).map(({ name }) => name);
  }

  /** Applies the options of `task` to volumes that only refer to a device. Running tasks keep their mounts. */
  applyOptions(task: Task, wanted: readonly WantedVolume[]): void {
    for (const one of wanted) {
      const existing = this.#outdated(one);
      // Never count the volume as empty: a directory that is empty now may be in use.
      if (!existing || !mayRecreate(task, { ...existing, isEmpty: false }, one)) continue;
      const record: VolumeRecord = { labels: existing.labels, options: one.options };
      replaceFileSync(this.#recordOf(one.name), JSON.stringify(record));
    }
  }

  #outdated(wanted: WantedVolume): VolumeSettings | undefined {
    const { name, driver } = wanted;
    if (driver !== "local" || !NAME.test(name) || !existsSync(this.#recordOf(name)))
      return undefined;
    const existing = { ...this.#read(name), driver };
    return isOutdated(existing, wanted) ? existing : undefined;
  }

  #read(name: string): Volume {
    const record = readJsonSync<Partial<VolumeRecord> & Pick<VolumeRecord, "options">>(
      this.#recordOf(name),
      {
        advice: `It has the labels and options of volume ${name}, whose files are not affected. Put back a copy of it. If the volume had no options, you can write {"options":{}} into it`,
        fits: ({ options }) => typeof options === "object" && options !== null,
      },
    );
    if (!record) throw new SwarmError("not-found", `${this.#recordOf(name)} is missing`);
    // A record without `labels` has none.
    const { labels = {}, options } = record;
    const path = Object.keys(options).length > 0 ? "" : this.pathOf(name);
    return { name, path, options, labels };
  }

  #recordOf(name: string): string {
    if (!NAME.test(name)) throw invalidMount(`"${name}" is not a valid volume name`);
    return join(this.#dir, name, "volume.json");
  }

  /**
   * The volume `name`. If it is missing, it is created, and the directory `content` is copied into it; an existing
   * volume keeps its options. Throws `unimplemented` for a driver other than `local`.
   */
  async ensure(name: string, request: VolumeRequest, content: string | null): Promise<Volume> {
    const path = this.#recordOf(name);
    const driver = request.options?.driver?.name ?? "";
    if (driver !== "" && driver !== "local")
      throw new SwarmError(
        "unimplemented",
        `volume driver "${driver}" needs a Docker Engine: processes have local volumes only`,
      );
    if (!existsSync(path)) {
      const making = this.#making.get(name) ?? this.#make(name, request, content);
      this.#making.set(name, making);
      await making.finally(() => this.#making.delete(name));
    }
    undoInterruptedSwap(this.pathOf(name));
    return this.#read(name);
  }

  #make(
    name: string,
    { options, scope, owner }: VolumeRequest,
    content: string | null,
  ): Promise<void> {
    const record: VolumeRecord = {
      labels: expandAll(options?.labels ?? {}, scope),
      options: expandAll(options?.driver?.options ?? {}, scope),
    };
    const copies = !options?.noCopy && Object.keys(record.options).length === 0;
    return this.#write(name, record, copies ? content : null, owner);
  }

  async #write(
    name: string,
    record: VolumeRecord,
    content: string | null,
    owner?: Identity,
  ): Promise<void> {
    const data = this.pathOf(name);
    // Tasks of any user pass through this directory; the files in it are protected by their own modes.
    mkdirSync(data, { recursive: true, mode: 0o755 });
    if (owner) chownSync(data, owner.uid, owner.gid);
    if (content !== null && readdirSync(data).length === 0)
      await runProgram(["cp", "-a", `${content}/.`, data], LENGTHY);
    replaceFileSync(this.#recordOf(name), JSON.stringify(record));
  }
}

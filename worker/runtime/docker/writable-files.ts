/**
 * The copies of secrets that containers may write to. The tasks of a stack share one on each node for as long as the secret has
 * the same content. A changed copy is renamed into its volume (contract/file-volume.ts), which running containers do not notice,
 * and leaves a link for the containers that know it by its former path. A changed copy is never deleted.
 */
import { createHash } from "node:crypto";
import fs from "node:fs";
import { basename, dirname, extname, join, resolve } from "node:path";
import type Docker from "dockerode";
import { STACK_LABEL, TEAM_LABEL } from "../../../contract/api/labels.ts";
import { fileOwner, type WritableFile } from "../../../contract/file-volume.ts";
import { replaceFileSync, syncPathSync, UNFINISHED_SUFFIX } from "../../../lib/durable-file.ts";
import { isErrnoException } from "../../../lib/errno.ts";
import { failedPrecondition, isSwarmError } from "../../../lib/errors.ts";
import { Limit } from "../../../lib/limit.ts";
import { readJsonIfSound } from "../../../lib/stored-json.ts";
import { writableFilesOf } from "../../../model/data/file-volumes.ts";
import { mountKey } from "../../../model/data/volume-access.ts";
import { make } from "../../../proto/codec.ts";
import {
  MountType,
  RestartPolicyCondition,
  type ContainerStatus,
  type Mount,
  type Task,
} from "../../../proto/generated.ts";
import type { Identity } from "../identity.ts";
import type { StoredVolume } from "../node-data.ts";
import type { PlacedFile } from "../task-files.ts";
import { checkVolume, ownerLabels } from "../volume-guard.ts";
import { undoInterruptedSwap } from "../volume-swap.ts";
import { containerSpec, keyOf } from "./container-config.ts";
import { engineCall } from "./engine-client.ts";
import { resolved, type FileVolumeStore } from "./file-volume-store.ts";

/** No secret is as large, so a larger copy has been changed. */
const COMPARED_BYTES_MAX = 1 << 20;

/**
 * Suffix of the "note" beside a copy or a volume's data directory: a file with the owner and mode that were last asked
 * for.
 */
const NOTE_SUFFIX = ".json";

/**
 * Follows a copy's name in the name of a changed file that was set aside, because another version of it is in the
 * volume.
 */
const ASIDE_INFIX = ".left-";

const digestOf = (data: string | Uint8Array): string =>
  createHash("sha256").update(data).digest("hex").slice(0, 24);

const statOf = (path: string): fs.Stats | undefined =>
  fs.lstatSync(path, { throwIfNoEntry: false });

/** A copy's name is `KEY.OWNER.CONTENT`, where `CONTENT` is the digest of the secret. False for a link. */
function isChanged(copy: string): boolean {
  const stat = statOf(copy);
  if (!stat?.isFile()) return false;
  return stat.size > COMPARED_BYTES_MAX || `.${digestOf(fs.readFileSync(copy))}` !== extname(copy);
}

/** Deletes all in `dir` but the changed copies and their notes, for a node that runs no tasks any more. */
export function removeUnchanged(dir: string): void {
  for (const name of fs.existsSync(dir) ? fs.readdirSync(dir) : []) {
    const copy = join(dir, basename(name, NOTE_SUFFIX));
    if (name.endsWith(UNFINISHED_SUFFIX) || !isChanged(copy))
      fs.rmSync(join(dir, name), { recursive: true, force: true });
  }
}

/** The owner and mode that were last asked for. Tasks may have changed the file's own. */
const accessIn = (note: string): string | undefined =>
  readJsonIfSound<{ readonly access?: string }>(note)?.access;

/** The name under which the file at `path` is kept beside `copy`. It ends like that, so {@link isChanged} applies to it. */
function asideName(path: string, copy: string): string {
  const { ino, mtimeMs } = fs.statSync(path);
  return `${copy}${ASIDE_INFIX}${ino}-${Math.floor(mtimeMs)}${extname(copy)}`;
}

const replicaOf = ({ serviceId, slot }: Task): string => `${serviceId}.${slot}`;

const filesOf = (task: Task): readonly WritableFile[] => writableFilesOf(task, containerSpec(task));

const mountOf = ({ volume: source, target }: WritableFile): Mount =>
  make("Mount", { type: MountType.VOLUME, source, target });

/** The parts of a container's state that show what it has done to its files. */
export interface FileUser {
  readonly Mounts: readonly { readonly Source: string; readonly Destination: string }[];
  readonly State: { readonly Running: boolean };
}

export type WrittenFiles = Pick<ContainerStatus, "imageVolumes" | "changedFiles" | "setAsideFiles">;

export class WritableFiles {
  readonly #dir: string;
  readonly #volumes: FileVolumeStore;
  /** The copies of containers that the engine may not list yet, by their keys. */
  readonly #held = new Map<string, readonly string[]>();
  /** The replicas and mounts of the containers that ran when they were last looked at, by their keys. */
  readonly #running = new Map<string, { readonly replica: string; readonly container: FileUser }>();
  /** Two tasks must not each find that a volume has no file yet. */
  readonly #turns = new Limit(1);

  constructor(dir: string, volumes: FileVolumeStore) {
    this.#dir = dir;
    this.#volumes = volumes;
  }

  /**
   * `files`, with the node's volumes or copies in place of the writable secrets. `shift` is as in `TaskFileDir.write`.
   * @throws SwarmError `denied` if such a volume is another team's
   */
  place(
    task: Task,
    files: readonly PlacedFile[],
    shift: Identity | null,
    signal: AbortSignal,
  ): Promise<readonly PlacedFile[]> {
    return this.#turns.run(async () => {
      const [placed, paths]: [PlacedFile[], string[]] = [[], []];
      this.#held.set(keyOf(task), paths);
      for (const one of files) {
        const { kind, target } = one.file;
        const writable = kind === "secret" && filesOf(task).find((f) => f.target === target.name);
        const path = writable && (await this.#place(task, writable, one, shift, signal));
        placed.push(path ? { ...one, path, isWritable: true } : one);
        if (path) paths.push(path);
      }
      return placed;
    }, signal);
  }

  /** Moves each changed copy that the container mounts into its volume. Says what has become of each file. */
  settle(task: Task, container: FileUser, signal: AbortSignal): Promise<WrittenFiles> {
    return this.#turns.run(async () => {
      const [imageVolumes, changedFiles, setAsideFiles]: [string[], string[], string[]] = [
        [],
        [],
        [],
      ];
      const isRunning = container.State.Running;
      if (isRunning) this.#running.set(keyOf(task), { replica: replicaOf(task), container });
      else this.#running.delete(keyOf(task));
      for (const file of filesOf(task).filter(({ volume }) => volume !== "")) {
        const source = sourceIn(container, file);
        const isUnkept = (): boolean => dirname(source) === this.#dir && isChanged(source);
        try {
          // A successor that has started first has not read what this task wrote as it stopped, and may overwrite it.
          if (!isRunning && isUnkept() && this.#hasSuccessorOn(task, file, source))
            this.#copy(source, asideName(source, source));
          if (isUnkept()) await this.#keep(task, file, source, isRunning, signal);
        } catch (error) {
          // A full disk must not end the task. The file stays among `changedFiles`, which the swarm's health checks
          // report.
          if (!isErrnoException(error) && !isSwarmError(error, "denied", "failed-precondition"))
            throw error;
        }
        if (this.#isInVolume(source, file)) imageVolumes.push(file.volume);
        else if (statOf(this.#volumes.fileOf(file.volume))) setAsideFiles.push(file.volume);
        if (isUnkept()) changedFiles.push(file.target);
        setAsideFiles.push(...this.#asideFor(file).map((path) => basename(path)));
      }
      return { imageVolumes, changedFiles, setAsideFiles };
    }, signal);
  }

  /** Whether a container that has not started yet has to be created again: one of its files has got a volume since, or lost it. */
  isStale(task: Task, container: FileUser): boolean {
    return filesOf(task).some((file) => {
      const source = sourceIn(container, file);
      const kept = file.volume === "" ? undefined : statOf(this.#volumes.fileOf(file.volume));
      return kept ? !kept.isFile() || !this.#isInVolume(source, file) : resolved(source) === "";
    });
  }

  /** Call it when the container of `task` is gone. Deletes the unchanged copies and the links that no container has. */
  async release(task: Task, docker: Docker, signal: AbortSignal): Promise<void> {
    this.#held.delete(keyOf(task));
    this.#running.delete(keyOf(task));
    if (!fs.existsSync(this.#dir)) return;
    await this.#turns.run(async () => {
      // Read `#held` before the engine's list. A container that is created or removed meanwhile is then in one of the
      // two, or no longer needs its copies.
      const held = [...this.#held.values()].flat();
      const all = await engineCall(() => docker.listContainers({ all: true }), signal);
      const listed = all.flatMap(({ Mounts }) => (Mounts ?? []).map(({ Source }) => Source));
      const used = new Set([...held, ...listed]);
      for (const path of this.#paths()) {
        if (path.endsWith(UNFINISHED_SUFFIX)) fs.rmSync(path);
        // A container may still write to a file that was set aside, and knows it by another name.
        if (path.endsWith(NOTE_SUFFIX) || path.includes(ASIDE_INFIX)) continue;
        if (used.has(path) || isChanged(path)) continue;
        fs.rmSync(path + NOTE_SUFFIX, { force: true });
        fs.rmSync(path, { force: true });
      }
    }, signal);
  }

  async #place(
    task: Task,
    file: WritableFile,
    { file: secret, path: model }: PlacedFile,
    shift: Identity | null,
    signal: AbortSignal,
  ): Promise<string> {
    const { name: service = "", labels = {} } = task.serviceAnnotations ?? {};
    const owner = JSON.stringify([labels[TEAM_LABEL], fileOwner(service, labels), shift]);
    const copy = join(this.#dir, `${file.key}.${digestOf(owner)}.${digestOf(secret.data)}`);
    if (file.volume !== "" && isChanged(copy) && !(await this.#volumeOf(task, file, signal)))
      await this.#keep(task, file, copy, false, signal);
    const volume = file.volume === "" ? undefined : await this.#volumeOf(task, file, signal);
    const isNew = !volume && !statOf(copy)?.isFile();
    if (isNew) this.#copy(model, copy);
    const path = volume ? this.#volumes.fileOf(file.volume) : copy;
    const note = (volume?.path ?? copy) + NOTE_SUFFIX;
    const { uid, gid, mode } = secret.target;
    const [access, before] = [[uid, gid, mode].join(), accessIn(note)];
    // A one-off command may come from another checkout, and must not lock the service out.
    const isOneOff =
      !labels[STACK_LABEL] && task.spec?.restart?.condition === RestartPolicyCondition.NONE;
    if (!isNew && (isOneOff || before === access)) return path;
    // A volume that was moved or restored has no note, and keeps the access that came with its data.
    if (isNew || before !== undefined) {
      const wanted = fs.statSync(model);
      fs.chownSync(path, wanted.uid, wanted.gid);
      fs.chmodSync(path, wanted.mode);
    }
    replaceFileSync(note, JSON.stringify({ access }));
    return path;
  }

  /** The file's volume; undefined if there is none, or it is empty. Throws `denied` if it is not the task's. */
  async #volumeOf(
    task: Task,
    file: WritableFile,
    signal: AbortSignal,
  ): Promise<StoredVolume | undefined> {
    const [found] = await this.#volumes.list(file.volume, signal);
    if (!found) return undefined;
    // Anyone who deploys can choose the volume's name, so check the mount as if a team member had added it: the volume
    // must be the team's, or shared. An admin's mount would not be checked.
    const mount = mountOf(file);
    const guards = [{ key: mountKey(task.spec, mount), isByMember: true }];
    const volumeAccess = make("VolumeAccess", { ...task.volumeAccess, guards });
    const settings = { driver: "local", options: {}, labels: found.labels };
    checkVolume({ ...task, volumeAccess }, mount, file.volume, settings);
    undoInterruptedSwap(found.path);
    const stat = statOf(this.#volumes.fileOf(file.volume));
    // An archive can contain a link to any file of the node.
    if (stat && !stat.isFile())
      throw failedPrecondition(
        `volume ${file.volume} has something else than a file for ${file.target}. Next: swarm backup ls ${file.volume}`,
      );
    return stat && found;
  }

  /**
   * Renames a changed copy into its volume. If that has a file already, tasks with two versions of the secret have both written.
   * The file that a running container has then wins, and the other is set aside. While both are in use, nothing happens.
   */
  async #keep(
    task: Task,
    file: WritableFile,
    copy: string,
    isInUse: boolean,
    signal: AbortSignal,
  ): Promise<void> {
    const kept = this.#volumes.fileOf(file.volume);
    const rival = await this.#volumeOf(task, file, signal);
    if (rival && !isInUse) return this.#setAside(copy, copy);
    if (rival?.isMounted) return;
    if (rival) this.#setAside(kept, copy);
    const { name = "", labels } = task.serviceAnnotations ?? {};
    const owner = fileOwner(name, labels);
    const own: StoredVolume["labels"] = owner === name ? {} : { [STACK_LABEL]: owner };
    await this.#volumes.create(
      file.volume,
      { ...own, ...ownerLabels(task, mountOf(file)) },
      signal,
    );
    const access = accessIn(copy + NOTE_SUFFIX);
    replaceFileSync(dirname(kept) + NOTE_SUFFIX, JSON.stringify({ access }));
    fs.renameSync(copy, kept);
    fs.symlinkSync(kept, copy);
    for (const dir of [dirname(kept), this.#dir]) syncPathSync(dir);
  }

  #setAside(path: string, copy: string): void {
    fs.renameSync(path, asideName(path, copy));
    syncPathSync(this.#dir);
  }

  #hasSuccessorOn(task: Task, file: WritableFile, copy: string): boolean {
    return [...this.#running.values()].some(
      ({ replica, container }) => replica === replicaOf(task) && sourceIn(container, file) === copy,
    );
  }

  #isInVolume(source: string, { volume }: WritableFile): boolean {
    const kept = resolved(this.#volumes.fileOf(volume));
    return kept !== "" && kept === resolved(source);
  }

  #paths(): readonly string[] {
    const names = fs.existsSync(this.#dir) ? fs.readdirSync(this.#dir) : [];
    return names.map((name) => join(this.#dir, name));
  }

  #asideFor({ key }: WritableFile): readonly string[] {
    const start = join(this.#dir, `${key}.`);
    return this.#paths().filter(
      (path) => path.startsWith(start) && path.includes(ASIDE_INFIX) && isChanged(path),
    );
  }

  /** A partial copy would count as a changed one. */
  #copy(from: string, to: string): void {
    // Tasks can make their copies setuid, so other users of the node must not reach them.
    fs.mkdirSync(this.#dir, { recursive: true, mode: 0o700 });
    const partial = to + UNFINISHED_SUFFIX;
    fs.rmSync(partial, { force: true });
    fs.copyFileSync(from, partial);
    syncPathSync(partial);
    fs.renameSync(partial, to);
    syncPathSync(this.#dir);
  }
}

/** The path that the container has mounted for the file; empty if it has none. */
function sourceIn({ Mounts }: FileUser, { target }: WritableFile): string {
  // A relative target is below the directory of secrets.
  const path = resolve("/run/secrets", target);
  return Mounts.find(({ Destination }) => resolve(Destination) === path)?.Source ?? "";
}

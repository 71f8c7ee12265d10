/**
 * The copies of secrets that containers may write to. The tasks of a stack share one on each node for as long as the secret
 * has the same content, so what they write outlasts restarts, updates and reboots. A copy that was changed is never deleted.
 */
import { createHash } from "node:crypto";
import fs from "node:fs";
import { basename, dirname, extname, join } from "node:path";
import type Docker from "dockerode";
import { FILES_OF_LABEL, STACK_LABEL, TEAM_LABEL } from "../../../contract/api/labels.ts";
import { replaceFileSync, syncPathSync, UNFINISHED_SUFFIX } from "../../../lib/durable-file.ts";
import { tryOr } from "../../../lib/errno.ts";
import {
  RestartPolicyCondition,
  type ContainerStatus,
  type Task,
} from "../../../proto/generated.ts";
import type { Identity } from "../identity.ts";
import type { PlacedFile } from "../task-files.ts";
import { containerSpec, keyOf } from "./container-config.ts";
import { engineCall } from "./engine-client.ts";

/** No secret is as large, so a larger copy has been changed. */
const COMPARED_BYTES_MAX = 1 << 20;

/** Follows a copy's name in that of its {@link Note}. */
const NOTE_SUFFIX = ".json";
const USERS_MAX = 200;

/** Follows a copy's name in those of the files that services had before they got that copy. */
const ASIDE_INFIX = ".left-";

/** A service, and where it mounts a copy. Only the ID proves who it is: another team can reuse a name. */
interface User {
  readonly service: string;
  readonly id: string;
  readonly target: string;
}

/** What is known about a copy, in a file beside it. */
interface Note {
  /** Those that have the copy, so that it follows them when its name changes. */
  readonly users: readonly User[];
  /** Those that have no container on this node any more. They keep nobody from taking the copy along. */
  readonly absent?: readonly User[];
  /** The owner and mode that were last asked for. Tasks may have changed the copy's own. */
  readonly access?: string;
  /** The digest of what it began with, if that came from another copy. */
  readonly began?: string;
}

const digestOf = (data: string | Uint8Array): string =>
  createHash("sha256").update(data).digest("hex").slice(0, 24);

/** Undefined for a file that is too large to compare. */
const digestOfFile = (path: string): string | undefined =>
  fs.statSync(path).size > COMPARED_BYTES_MAX ? undefined : digestOf(fs.readFileSync(path));

/** A copy's name is `STEM.OWNER.CONTENT`, where `CONTENT` is the digest of the secret. */
const ownerOf = (copy: string): string | undefined => copy.split(".").at(-2);
const contentOf = (copy: string): string => extname(copy).slice(1);

const isChanged = (path: string): boolean =>
  fs.existsSync(path) && digestOfFile(path) !== contentOf(path);

const noteOf = (copy: string): Note =>
  tryOr(() => JSON.parse(fs.readFileSync(copy + NOTE_SUFFIX, "utf8")) as Note, { users: [] });

const amendNote = (copy: string, change: Partial<Note>): void =>
  replaceFileSync(copy + NOTE_SUFFIX, JSON.stringify({ ...noteOf(copy), ...change }));

const removeNote = (copy: string): void => fs.rmSync(copy + NOTE_SUFFIX, { force: true });

const isUsedBy = (copy: string, { id, target }: User): boolean =>
  noteOf(copy).users.some((one) => one.id === id && one.target === target);

const hasNameOf = (one: User, { service, target }: User): boolean =>
  one.service === service && one.target === target;

/** Leaves out an earlier service with the user's name too, which was removed. */
const without = (users: readonly User[] = [], user: User): readonly User[] =>
  users.filter((one) => !hasNameOf(one, user));

function removeUser(copy: string, user: User): void {
  const { users, absent } = noteOf(copy);
  amendNote(copy, { users: without(users, user), absent: without(absent, user) });
}

function addUser(copy: string, user: User): void {
  const { users, absent } = noteOf(copy);
  const all = [...without(users, user), user].slice(-USERS_MAX);
  amendNote(copy, { users: all, absent: without(absent, user) });
}

/**
 * The name under which `former` is set aside for `copy`. It ends with the digest of what `copy` began with, so the file counts
 * as changed only if it has other writes, also if a container that still has it makes them later.
 */
function asideName(former: string, copy: string): string {
  const { ino, mtimeMs } = fs.statSync(former);
  const digest = (isChanged(former) && noteOf(copy).began) || contentOf(copy);
  return `${copy}${ASIDE_INFIX}${ino}-${Math.floor(mtimeMs)}.${digest}`;
}

/** Gives `copy` the owner and mode of `model`, unless it got them for `access` before. */
function setAccess(copy: string, model: string, access: string): void {
  if (noteOf(copy).access === access) return;
  const { uid, gid, mode } = fs.statSync(model);
  fs.chownSync(copy, uid, gid);
  fs.chmodSync(copy, mode);
  amendNote(copy, { access });
}

export type WrittenFiles = Pick<ContainerStatus, "changedFiles" | "setAsideFiles">;

export class WritableFiles {
  readonly #dir: string;
  /** The services and copies of containers that the engine may not list yet, by their keys. */
  readonly #held = new Map<string, { serviceId: string; paths: readonly string[] }>();

  constructor(dir: string) {
    this.#dir = dir;
  }

  /** `files`, with the node's copies in place of the writable secrets. `shift` is as in `TaskFileDir.write`. */
  place(task: Task, files: readonly PlacedFile[], shift: Identity | null): readonly PlacedFile[] {
    const { secrets, writableSecrets } = containerSpec(task);
    const { name: service = "", labels = {} } = task.serviceAnnotations ?? {};
    const owner = [
      labels[TEAM_LABEL],
      labels[STACK_LABEL] ?? labels[FILES_OF_LABEL] ?? service,
      shift,
    ];
    const isOneOff =
      !labels[STACK_LABEL] && task.spec?.restart?.condition === RestartPolicyCondition.NONE;
    const placed = files.map(({ file, path }): PlacedFile => {
      const { name, uid, gid, mode } = file.target;
      if (file.kind !== "secret" || !writableSecrets.includes(name)) return { file, path };
      const { secretName = "" } = secrets.find((one) => one.file?.name === name) ?? {};
      // A stack numbers the versions of a secret, and starts again after it was removed.
      const stem = basename(secretName).replace(/\.\d+$/, "");
      const copy = join(
        this.#dir,
        `${stem}.${digestOf(JSON.stringify(owner))}.${digestOf(file.data)}`,
      );
      const user = { service, id: task.serviceId, target: name };
      const joins = !isOneOff && !isUsedBy(copy, user);
      if (joins) this.#bringAlong(copy, user);
      const isNew = !fs.existsSync(copy);
      if (isNew) this.#copy(path, copy);
      // A one-off command may come from another checkout, and must not lock the service out.
      if (isNew || !isOneOff) setAccess(copy, path, [uid, gid, mode].join());
      if (joins) addUser(copy, user);
      return { file, path: copy, isWritable: true };
    });
    const paths = placed.map(({ path }) => path);
    this.#held.set(keyOf(task), { serviceId: task.serviceId, paths });
    return placed;
  }

  /** The targets of those of a container's mounts that are changed copies. */
  changed(mounts: readonly { Source: string; Destination: string }[]): readonly string[] {
    return mounts
      .filter(({ Source }) => dirname(Source) === this.#dir && isChanged(Source))
      .map(({ Destination }) => Destination);
  }

  /** The names of the files that were set aside for the copies among a container's mounts. */
  setAside(mounts: readonly { Source: string }[]): readonly string[] {
    return mounts
      .filter(({ Source }) => dirname(Source) === this.#dir)
      .flatMap(({ Source }) => this.#asideFor(Source).filter(isChanged))
      .map((path) => basename(path));
  }

  /** Call it when the container of `task` is gone. Deletes the unchanged copies that no container has. */
  async release(task: Task, docker: Docker, signal: AbortSignal): Promise<void> {
    this.#held.delete(keyOf(task));
    if (!fs.existsSync(this.#dir)) return;
    // A container that is created or removed meanwhile is listed, is held, or needs its copies no more.
    const all = await engineCall(() => docker.listContainers({ all: true }), signal);
    const holders = [
      ...all.map(({ Labels, Mounts }) => ({
        serviceId: Labels?.["com.docker.swarm.service.id"],
        paths: (Mounts ?? []).map(({ Source }) => Source),
      })),
      ...this.#held.values(),
    ];
    const services = new Set(holders.map(({ serviceId }) => serviceId));
    const used = new Set(holders.flatMap(({ paths }) => paths));
    // The engine lists a file under the name that it had when the container was created.
    const isRenamed = (path = ""): boolean => dirname(path) === this.#dir && !fs.existsSync(path);
    const withRenamed = new Set(
      holders.flatMap(({ serviceId, paths }) => (paths.some(isRenamed) ? [serviceId] : [])),
    );
    for (const path of this.#paths()) {
      if (path.endsWith(UNFINISHED_SUFFIX)) fs.rmSync(path);
      // A file that was set aside has no note, which would tell whose container may still write to it.
      if (!fs.existsSync(path) || path.endsWith(NOTE_SUFFIX) || path.includes(ASIDE_INFIX))
        continue;
      const { users, absent = [] } = noteOf(path);
      const present = users.filter(({ id }) => services.has(id));
      const gone = users.filter(({ id }) => !services.has(id));
      if (present.length > 0 && gone.length > 0)
        amendNote(path, { users: present, absent: [...absent, ...gone].slice(-USERS_MAX) });
      if (used.has(path) || users.some(({ id }) => withRenamed.has(id)) || isChanged(path))
        continue;
      removeNote(path);
      fs.rmSync(path, { force: true });
    }
  }

  /**
   * Lets `copy` begin with what `user` has written to another copy of the same secret. Names change when a file is moved in the
   * project, or the service goes to another team. Two names never stand for one file, and an existing copy is never replaced:
   * what the user had is set aside then, and reported if it has writes that `copy` lacks.
   */
  #bringAlong(copy: string, user: User): void {
    const alike = this.#paths().filter((path) => path !== copy && extname(path) === extname(copy));
    // After `down` a service has another ID. Within one team and stack, its name is proof enough.
    const hadName = (path: string): boolean => {
      const { users, absent = [] } = noteOf(path);
      const isListed = [...users, ...absent].some((one) => hasNameOf(one, user));
      return isListed && ownerOf(path) === ownerOf(copy);
    };
    const former = alike.find((path) => isUsedBy(path, user)) ?? alike.find(hadName);
    if (!former) return;
    const others = without(noteOf(former).users, user);
    // A container of the user may make the first change while it stops.
    if (others.length === 0 || isChanged(former)) {
      const to = fs.existsSync(copy) ? asideName(former, copy) : copy;
      if (others.length > 0) this.#copy(former, to);
      // Nobody may find the former name again: its content would be stale, and may be another team's by now.
      else fs.renameSync(former, to);
      const began = to === copy && digestOfFile(copy);
      if (began) amendNote(copy, { began });
    }
    if (fs.existsSync(former)) removeUser(former, user);
    else removeNote(former);
    for (const path of others.length > 0 ? [] : this.#asideFor(former))
      fs.renameSync(path, copy + path.slice(former.length));
    syncPathSync(this.#dir);
  }

  #paths(): readonly string[] {
    const names = fs.existsSync(this.#dir) ? fs.readdirSync(this.#dir) : [];
    return names.map((name) => join(this.#dir, name));
  }

  #asideFor(copy: string): readonly string[] {
    return this.#paths().filter((path) => path.startsWith(copy + ASIDE_INFIX));
  }

  /** A partial copy would count as a changed one. */
  #copy(from: string, to: string): void {
    // Tasks can make their copies setuid, so other users of the node must not reach them.
    fs.mkdirSync(this.#dir, { recursive: true, mode: 0o700 });
    const partial = to + UNFINISHED_SUFFIX;
    const { uid, gid } = fs.statSync(from);
    fs.rmSync(partial, { force: true });
    fs.copyFileSync(from, partial);
    fs.chownSync(partial, uid, gid);
    syncPathSync(partial);
    fs.renameSync(partial, to);
    syncPathSync(this.#dir);
  }
}

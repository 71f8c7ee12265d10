/**
 * The copies of secrets that containers may write to. The tasks of a stack share one on each node for as long as the secret
 * has the same content, so what they write outlasts restarts, updates and reboots. A copy that was changed is never deleted.
 */
import { createHash } from "node:crypto";
import fs from "node:fs";
import { basename, dirname, extname, join } from "node:path";
import type Docker from "dockerode";
import { FILES_OF_LABEL, STACK_LABEL, TEAM_LABEL } from "../../../contract/api/labels.ts";
import { syncPathSync, UNFINISHED_SUFFIX } from "../../../lib/durable-file.ts";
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

/** Beside each copy is a file with the owner and mode that were last asked for. Tasks may have changed the copy's own. */
const ACCESS_SUFFIX = ".access";

/** Another file lists the services that have had the copy, each with its target, so that it follows them when its name changes. */
const USERS_SUFFIX = ".services";
const USERS_MAX = 200;

/** A third marks a name that some services have left, and that still stands for the same file as their new one. */
const LINKED_SUFFIX = ".linked";

const NOTE_SUFFIXES: readonly string[] = [ACCESS_SUFFIX, USERS_SUFFIX, LINKED_SUFFIX];

/** Follows a copy's name in those of the files with other changes, which a service had before it got that copy. */
const ASIDE_INFIX = ".left-";

const digestOf = (data: string | Uint8Array): string =>
  createHash("sha256").update(data).digest("hex").slice(0, 24);

/** The name of a copy ends with the digest of its first content. */
function isChanged(path: string): boolean {
  const stat = fs.statSync(path, { throwIfNoEntry: false });
  if (!stat) return false;
  return stat.size > COMPARED_BYTES_MAX || !path.endsWith(`.${digestOf(fs.readFileSync(path))}`);
}

/** A copy's name is `STEM.OWNER.CONTENT`. */
const ownerOf = (copy: string): string | undefined => copy.split(".").at(-2);

/** If the two are equal, the name makes it count as unchanged: it is reported only if a task that still has it writes again. */
function asideName(former: string, copy: string): string {
  const { ino, mtimeMs, size } = fs.statSync(former);
  const name = `${copy}${ASIDE_INFIX}${ino}-${Math.floor(mtimeMs)}`;
  if (size > COMPARED_BYTES_MAX || size !== fs.statSync(copy).size) return name;
  const content = fs.readFileSync(former);
  return content.equals(fs.readFileSync(copy)) ? `${name}.${digestOf(content)}` : name;
}

/** Gives `copy` the owner and mode of `model`, unless it got them for `access` before. */
function setAccess(copy: string, model: string, access: string): void {
  const note = copy + ACCESS_SUFFIX;
  if (fs.existsSync(note) && fs.readFileSync(note, "utf8") === access) return;
  const { uid, gid, mode } = fs.statSync(model);
  fs.chownSync(copy, uid, gid);
  fs.chmodSync(copy, mode);
  fs.writeFileSync(note, access, { mode: 0o600 });
}

/** A service, and where it mounts a copy. Only the ID proves who it is: another team can reuse a name. */
interface User {
  readonly service: string;
  readonly id: string;
  readonly target: string;
}

function usersOf(copy: string): readonly User[] {
  return tryOr(() => JSON.parse(fs.readFileSync(copy + USERS_SUFFIX, "utf8")) as User[], []);
}

const isUsedBy = (copy: string, { id, target }: User): boolean =>
  usersOf(copy).some((one) => one.id === id && one.target === target);

/** Leaves out an earlier service with the user's name too, which was removed. */
const othersOf = (copy: string, { service, target }: User): readonly User[] =>
  usersOf(copy).filter((one) => one.service !== service || one.target !== target);

function setUsers(copy: string, users: readonly User[]): void {
  const text = JSON.stringify(users.slice(-USERS_MAX));
  fs.writeFileSync(copy + USERS_SUFFIX, text, { mode: 0o600, flush: true });
}

function removeNotes(copy: string): void {
  for (const suffix of NOTE_SUFFIXES) fs.rmSync(copy + suffix, { force: true });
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
      this.#part(copy);
      const isNew = !fs.existsSync(copy);
      if (isNew) this.#copy(path, copy);
      // A one-off command may come from another checkout, and must not lock the service out.
      if (isNew || !isOneOff) setAccess(copy, path, [uid, gid, mode].join());
      if (joins) setUsers(copy, [...othersOf(copy, user), user]);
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
    const mounted = all.flatMap(({ Mounts }) => (Mounts ?? []).map(({ Source }) => Source));
    const held = [...this.#held.values()];
    const services = new Set([
      ...all.map(({ Labels }) => Labels?.["com.docker.swarm.service.id"]),
      ...held.map(({ serviceId }) => serviceId),
    ]);
    const used = new Set([...mounted, ...held.flatMap(({ paths }) => paths)]);
    for (const path of this.#paths()) {
      if (NOTE_SUFFIXES.some((one) => path.endsWith(one))) continue;
      // Services that were removed would keep the others from taking the copy along.
      const users = usersOf(path);
      const present = users.filter(({ id }) => services.has(id));
      if (present.length > 0 && present.length < users.length) setUsers(path, present);
      if (used.has(path)) continue;
      if (!path.endsWith(UNFINISHED_SUFFIX) && isChanged(path)) continue;
      removeNotes(path);
      fs.rmSync(path, { force: true });
    }
  }

  /**
   * Lets `copy` begin with what `user` has written to another one with the same first content. Names change when a file is moved
   * in the project, or the service goes to another team. A copy that exists already is not touched: what the user had is
   * set aside then, and reported until somebody deletes it.
   */
  #bringAlong(copy: string, user: User): void {
    const alike = this.#paths().filter((path) => path !== copy && extname(path) === extname(copy));
    // After `down` a service has another ID. Within one team and stack, its name is proof enough.
    const hadName = (path: string): boolean =>
      ownerOf(path) === ownerOf(copy) && othersOf(path, user).length < usersOf(path).length;
    const former = alike.find((path) => isUsedBy(path, user)) ?? alike.find(hadName);
    if (!former) return;
    const others = othersOf(former, user);
    const existing = fs.statSync(copy, { throwIfNoEntry: false });
    const isLinked = existing?.ino === fs.statSync(former).ino;
    // The other services usually follow within seconds, and write to the file until then. Two teams never share one.
    if (isLinked || (!existing && others.length > 0 && ownerOf(former) === ownerOf(copy))) {
      fs.writeFileSync(former + LINKED_SUFFIX, "", { mode: 0o600 });
      if (!isLinked) fs.linkSync(former, copy);
      fs.rmSync(copy + LINKED_SUFFIX, { force: true });
      if (others.length === 0) fs.rmSync(former);
    } else if (isChanged(former)) {
      const to = existing ? asideName(former, copy) : copy;
      if (others.length > 0) this.#copy(former, to);
      // Nobody may find the former name again: its content would be stale, and may be another team's by now.
      else fs.renameSync(former, to);
    }
    if (fs.existsSync(former)) setUsers(former, others);
    else removeNotes(former);
    for (const path of others.length > 0 ? [] : this.#asideFor(former))
      fs.renameSync(path, copy + path.slice(former.length));
    syncPathSync(this.#dir);
  }

  /** A new task under a name that others have left shows that the project has two files now. */
  #part(copy: string): void {
    if (!fs.existsSync(copy + LINKED_SUFFIX)) return;
    if (fs.existsSync(copy)) this.#copy(copy, copy);
    fs.rmSync(copy + LINKED_SUFFIX);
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

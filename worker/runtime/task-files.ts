import { createHash } from "node:crypto";
import {
  accessSync,
  chmodSync,
  chownSync,
  constants,
  existsSync,
  mkdirSync,
  readdirSync,
  rmdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, normalize } from "node:path";
import { pathBytes } from "../../lib/byte-paths.ts";
import { tryOr } from "../../lib/errno.ts";
import { invalid, SwarmError } from "../../lib/errors.ts";
import type { ConfigReference, FileTarget, SecretReference } from "../../proto/generated.ts";
import { resolveIdentity, type Identity } from "./identity.ts";
import type { TaskFiles } from "./runtime.ts";
import { expand, type TemplateScope } from "../../model/template.ts";

export interface TaskFile {
  readonly kind: "secret" | "config";
  readonly target: FileTarget;
  readonly data: Uint8Array;
}

export interface TaskFileRequest {
  readonly secrets: readonly SecretReference[];
  readonly configs: readonly ConfigReference[];
  readonly scope: TemplateScope;
  readonly env: Readonly<Record<string, string>>;
}

/** A file before its templates are expanded. */
interface Raw extends TaskFile {
  readonly template: boolean;
}

function rawFiles(request: TaskFileRequest, files: TaskFiles): readonly Raw[] {
  const raws: Raw[] = [];
  for (const { secretId, file } of request.secrets) {
    const { spec } = files.secret(secretId);
    if (!file || !spec) continue;
    const template = spec.templating?.name === "golang";
    raws.push({ kind: "secret", target: file, data: spec.data, template });
  }
  for (const reference of request.configs) {
    const { spec } = files.config(reference.configId);
    if (reference.target !== "file" || !spec) continue;
    const template = spec.templating?.name === "golang";
    raws.push({ kind: "config", target: reference.file, data: spec.data, template });
  }
  return raws;
}

function find(raws: readonly Raw[], kind: Raw["kind"], name: string): string {
  const found = raws.find((raw) => raw.kind === kind && raw.target.name === name);
  if (!found) throw invalid(`template: ${kind} target ${name} not found`);
  return Buffer.from(found.data).toString("utf8");
}

/**
 * The files for a task's secrets and configs, with templates of the driver `golang` expanded. These may call
 * `secret` and `config`, by target file name, and `env`. Throws `unavailable` while a secret or config is missing.
 */
export function renderTaskFiles(request: TaskFileRequest, files: TaskFiles): readonly TaskFile[] {
  const raws = rawFiles(request, files);
  const functions = {
    secret: (name = "") => find(raws, "secret", name),
    config: (name = "") => find(raws, "config", name),
    env: (name = "") => request.env[name] ?? "",
  };
  return raws.map(({ template, ...file }) => {
    if (!template) return file;
    const text = Buffer.from(file.data).toString("utf8");
    return { ...file, data: Buffer.from(expand(text, request.scope, functions)) };
  });
}

/** Mask for a file's mode: a task's files must never be setuid on the host. */
const PERMISSION_BITS = 0o777;

/** Directory for secrets with a relative target. */
export const SECRETS_DIR = "/run/secrets";

/** A memory-backed file system that every Linux has. */
const MEMORY_DIR = "/dev/shm";

/** The directory of task files that belongs to the state directory `dir`; in memory if possible. */
export function taskFileDirOf(dir: string): string {
  try {
    accessSync(MEMORY_DIR, constants.W_OK);
  } catch {
    return join(dir, "payloads");
  }
  const name = createHash("sha256").update(dir).digest("hex").slice(0, 16);
  return join(MEMORY_DIR, `skep-${process.getuid?.() ?? 0}-${name}`);
}

export interface PlacedFile {
  readonly file: TaskFile;
  readonly path: string;
  /** @default false */
  readonly isWritable?: boolean;
}

export interface TaskFilePaths {
  readonly secrets: string;
  readonly configs: string;
}

/** The path of a target below `root`. An absolute target is taken as relative to `root`. */
function pathBelow(root: string, target: string): string {
  const path = join(root, normalize(`/${target}`));
  if (path === root || target === "")
    throw invalid(`"${target}" is not a file name for a secret or config`);
  return path;
}

/**
 * Stores the secrets and configs of tasks as files, each task's in a directory that only its user can enter. On a
 * memory-backed file system, where there is one, secrets never reach a disk.
 */
export class TaskFileDir {
  readonly #dir: string;

  constructor(dir: string) {
    this.#dir = dir;
  }

  tasks(): readonly string[] {
    return existsSync(this.#dir) ? readdirSync(this.#dir) : [];
  }

  /** The directories of the task, whether they exist or not. */
  paths(taskId: string): TaskFilePaths {
    const root = join(this.#dir, taskId);
    return { secrets: join(root, "secrets"), configs: join(root, "configs") };
  }

  /**
   * Replaces a task's files and returns their paths. `owner` is the user that the task runs as; null = the current
   * user. `shift` is added to the owners of the files: the host's IDs for root in the task's user namespace.
   */
  write(
    taskId: string,
    files: readonly TaskFile[],
    owner: Identity | null,
    shift: Identity | null = null,
  ): readonly PlacedFile[] {
    this.remove(taskId);
    if (files.length === 0) return [];
    const paths = this.paths(taskId);
    this.#makeBase();
    this.#makeDir(join(this.#dir, taskId), owner);
    return files.map((file) => {
      const { kind, target, data } = file;
      const root = kind === "secret" ? paths.secrets : paths.configs;
      const path = pathBelow(root, target.name);
      this.#makeDir(root, owner);
      mkdirSync(pathBytes(dirname(path)), { recursive: true });
      // Modes are set afterwards, because the umask applies to those of new files.
      for (let dir = dirname(path); dir !== root; dir = dirname(dir))
        chmodSync(pathBytes(dir), 0o755);
      const bytes = pathBytes(path);
      writeFileSync(bytes, data, { mode: 0o600, flag: "wx" });
      if (process.getuid?.() === 0) {
        const { uid, gid } = resolveIdentity(`${target.uid || "0"}:${target.gid || "0"}`);
        chownSync(bytes, uid + (shift?.uid ?? 0), gid + (shift?.gid ?? 0));
      }
      chmodSync(bytes, (target.mode || 0o444) & PERMISSION_BITS);
      return { file, path };
    });
  }

  /** The path for a note that must outlive swarmd, but not the task. */
  notePath(taskId: string, name: string): string {
    this.#makeBase();
    this.#makeDir(join(this.#dir, taskId), null);
    return join(this.#dir, taskId, name);
  }

  /** Deletes a task's files, and the directory itself with the last of them. */
  remove(taskId: string): void {
    // Most nodes have no task with files: one check instead of two errors.
    if (!existsSync(this.#dir)) return;
    rmSync(join(this.#dir, taskId), { recursive: true, force: true });
    tryOr(() => rmdirSync(this.#dir), undefined, "ENOENT", "ENOTEMPTY");
  }

  /** Other users may traverse the directory to reach their own, but not list it. */
  #makeBase(): void {
    mkdirSync(this.#dir, { recursive: true, mode: 0o711 });
    if (statSync(this.#dir).uid !== process.getuid?.())
      throw new SwarmError("denied", `${this.#dir} belongs to another user: remove it`);
    chmodSync(this.#dir, 0o711);
  }

  #makeDir(path: string, owner: Identity | null): void {
    mkdirSync(path, { recursive: true, mode: 0o700 });
    if (owner) chownSync(path, owner.uid, owner.gid);
  }
}

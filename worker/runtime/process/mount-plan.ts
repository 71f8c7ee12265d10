import { existsSync, mkdirSync, statSync, lstatSync, readlinkSync, type Stats } from "node:fs";
import { posix, dirname, join, resolve } from "node:path";
import { invalid, SwarmError } from "../../../lib/errors.ts";
import { MountType, type Mount, type Task } from "../../../proto/generated.ts";
import type { Identity } from "../identity.ts";
import { checkMount, invalidMount } from "../mounts.ts";
import { expand, type TemplateScope } from "../../../model/template.ts";
import { Volumes } from "./volumes.ts";
import { checkVolume, ownerLabels } from "../volume-guard.ts";
import { make } from "../../../proto/codec.ts";

/** The kernel's own limit. */
const LINKS_MAX = 40;

function statOf(path: string): Stats | undefined {
  return lstatSync(path, { throwIfNoEntry: false });
}

/**
 * Resolves the absolute `path` as a program whose root directory is `root` would, and returns the result as a path
 * below `root`. Symlinks are followed but cannot escape `root`. A component that does not exist is kept as it is.
 * Throws `invalid` on a symlink loop.
 */
export function pathInRoot(root: string, path: string): string {
  let links = 0;
  let todo = path.split("/").filter((name) => name !== "" && name !== ".");
  let at = "/";
  while (todo.length > 0) {
    const [name = "", ...rest] = todo;
    todo = rest;
    const next = name === ".." ? dirname(at) : join(at, name);
    if (!statOf(join(root, next))?.isSymbolicLink()) {
      at = next;
      continue;
    }
    if (++links > LINKS_MAX) throw invalid(`${path} contains too many symbolic links`);
    const target = readlinkSync(join(root, next));
    todo = [...resolve(at, target).split("/").filter(Boolean), ...todo];
    at = "/";
  }
  return join(root, at);
}

export interface MountEntry {
  readonly source: string;
  /** Path inside the task, also used in messages. */
  readonly target: string;
  readonly type: string;
  readonly options: readonly string[];
  readonly isFile: boolean;
}

const PROPAGATIONS = ["", "rprivate", "private", "rslave", "slave"];

function bindOptions({ bind, readOnly }: Mount): readonly string[] {
  const propagation = bind?.propagation ?? "";
  if (!PROPAGATIONS.includes(propagation))
    throw new SwarmError(
      "unimplemented",
      `bind propagation ${propagation} is not offered to processes: use rslave or rprivate`,
    );
  const kind = bind?.nonRecursive ? "bind" : "rbind";
  return [kind, propagation || "rprivate", ...(readOnly ? ["ro"] : [])];
}

function bindEntry(mount: Mount): MountEntry {
  const { source, target, bind } = mount;
  if (!existsSync(source)) {
    if (!bind?.createMountpoint) throw invalid(`bind source path does not exist: ${source}`);
    mkdirSync(source, { recursive: true });
  }
  const isFile = !statSync(source).isDirectory();
  return { source, target, type: "none", options: bindOptions(mount), isFile };
}

function tmpfsEntry({ target, readOnly, tmpfs }: Mount): MountEntry {
  const options = ["nosuid", "nodev", "noexec", `mode=${(tmpfs?.mode || 0o1777).toString(8)}`];
  if (tmpfs?.sizeBytes) options.push(`size=${tmpfs.sizeBytes}`);
  for (const { words } of tmpfs?.options ?? []) options.push(words.join("="));
  if (readOnly) options.push("ro");
  return { source: "tmpfs", target, type: "tmpfs", options, isFile: false };
}

export interface MountContext {
  readonly task: Task;
  readonly volumes: Volumes;
  readonly scope: TemplateScope;
  /** Directory for anonymous volumes, which end with the task. */
  readonly anonymousDir: string;
  /** The directory whose content initialises a new volume mounted at `target`; null = none. */
  readonly contentAt: (target: string) => string | null;
  /** The owner of new volumes. @default root */
  readonly owner?: Identity | undefined;
}

async function volumeEntry(
  mount: Mount,
  unexpanded: Mount,
  index: number,
  context: MountContext,
): Promise<MountEntry> {
  const { target, readOnly } = mount;
  const labels = { ...mount.volume?.labels, ...ownerLabels(context.task, mount) };
  const options = make("MountVolumeOptions", { ...mount.volume, labels });
  const ro = readOnly ? ["ro"] : [];
  const isAnonymous = mount.source === "";
  const volumes = isAnonymous ? new Volumes(context.anonymousDir) : context.volumes;
  const name = isAnonymous ? String(index) : mount.source;
  const content = context.contentAt(target);
  const { scope, owner } = context;
  const volume = await volumes.ensure(name, { options, scope, owner }, content);
  if (!isAnonymous) checkVolume(context.task, unexpanded, name, { ...volume, driver: "local" });
  const { subpath } = options;
  if (volume.path === "") {
    const { device = "", type = "", o = "" } = volume.options;
    if (subpath !== "")
      throw new SwarmError(
        "unimplemented",
        `volume ${name} is a separate file system: processes can mount only all of it, not ${subpath}`,
      );
    const own = [...o.split(",").filter(Boolean), ...ro];
    return { source: device || "none", target, type: type || "none", options: own, isFile: false };
  }
  // Tasks can create symlinks in their volumes; these must not escape the volume.
  const source = pathInRoot(volume.path, subpath);
  if (!existsSync(source)) throw invalidMount(`volume ${name} has no directory ${subpath}`);
  const isFile = !statSync(source).isDirectory();
  return { source, target, type: "none", options: ["bind", ...ro], isFile };
}

/**
 * Plans the mounts of a task, with the templates in source and target expanded, ordered by the depth of their
 * targets so that none hides another. Creates missing volumes. Throws `invalid` for what swarm mode refuses.
 */
export async function planMounts(
  mounts: readonly Mount[],
  context: MountContext,
): Promise<readonly MountEntry[]> {
  const { scope } = context;
  const entries: MountEntry[] = [];
  for (const [index, raw] of mounts.entries()) {
    const target = posix.normalize(expand(raw.target, scope));
    const mount = { ...raw, source: expand(raw.source, scope), target };
    checkMount(mount);
    if (target === "/") throw invalidMount("the root directory cannot be a target");
    if (mount.type === MountType.BIND) entries.push(bindEntry(mount));
    else if (mount.type === MountType.TMPFS) entries.push(tmpfsEntry(mount));
    else if (mount.type === MountType.VOLUME)
      entries.push(await volumeEntry(mount, raw, index, context));
    else throw invalidMount("named pipes are for Windows only");
  }
  const depth = ({ target }: MountEntry): number => target.split("/").length;
  return entries.toSorted((a, b) => depth(a) - depth(b));
}

/** Escapes whitespace and backslashes for an fstab. */
function escaped(word: string): string {
  return word.replace(/[\s\\]/g, (c) => `\\${c.charCodeAt(0).toString(8).padStart(3, "0")}`);
}

export function fstabLine(entry: MountEntry, target: string): string {
  const options = entry.options.length > 0 ? entry.options.join(",") : "defaults";
  const words = [entry.source, target, entry.type, options];
  return [...words.map(escaped), "0", "0"].join(" ");
}

/**
 * Replaces a tmpfs by a read-only bind of a directory that the node builds. Its secrets and configs are files of that directory
 * instead of mounts: the engine's archive API fails for a container that has a file mounted inside a read-only mount, and
 * a mount's path must be UTF-8. The engine cannot create mount points there either, so the directory has those of all other mounts.
 */
import fs from "node:fs";
import { dirname, join, resolve } from "node:path/posix";
import type Docker from "dockerode";
import type { ContainerCreateOptions, MountSettings } from "dockerode";
import { pathBytes } from "../../../lib/byte-paths.ts";
import { tryOr } from "../../../lib/errno.ts";
import { onCode } from "../../../lib/errors.ts";
import type { FileTarget } from "../../../proto/generated.ts";
import type { Identity } from "../identity.ts";
import type { PlacedFile } from "../task-files.ts";
import { engineCall } from "./engine-client.ts";

/** The engine mounts these in every container. */
const ENGINE_FILES = ["/etc/hosts", "/etc/hostname", "/etc/resolv.conf", "/sbin/docker-init"];

interface MountPoint {
  readonly target: string;
  readonly isFile: boolean;
}

type NodePath = Pick<PlacedFile, "path" | "isWritable">;

export interface DirectoryRequest {
  readonly directories: readonly FileTarget[];
  /** The secrets and configs that the options mount. */
  readonly files: readonly NodePath[];
  /** Where to build them, on the file system of the read-only `files`. It does not exist, and is deleted with the container. */
  readonly base: string;
  /** As in `TaskFileDir.write`. */
  readonly shift: Identity | null;
}

const isFileAt = (path: string): boolean => tryOr(() => !fs.statSync(path).isDirectory(), false);

async function pointOf(
  { Type, Source, Target, VolumeOptions }: MountSettings,
  docker: Docker,
  signal: AbortSignal,
): Promise<MountPoint> {
  const target = resolve("/", Target);
  const subpath = VolumeOptions?.Subpath;
  if (!subpath) return { target, isFile: Type === "bind" && isFileAt(Source) };
  const inspect = (): Promise<Docker.VolumeInspectInfo> =>
    docker.getVolume(encodeURIComponent(Source)).inspect();
  const volume = await engineCall(inspect, signal).catch(onCode(undefined, "not-found"));
  return { target, isFile: Boolean(volume && isFileAt(join(volume.Mountpoint, subpath))) };
}

/** Modes are set afterwards, because the umask applies to those of new directories. */
function makeDirectory(path: string): void {
  const bytes = pathBytes(path);
  if (fs.existsSync(bytes)) return;
  makeDirectory(dirname(path));
  fs.mkdirSync(bytes);
  fs.chmodSync(bytes, 0o755);
}

const targetOf = ({ Target }: MountSettings): string => resolve("/", Target);
const isWithin = (path: string, directory: string): boolean =>
  `${path}/`.startsWith(`${directory}/`);

/** Builds the directories below `base`, each at its path in the container. */
function build(
  files: readonly MountSettings[],
  points: readonly MountPoint[],
  { directories, base, shift }: DirectoryRequest,
): void {
  const pathOf = (target: string): string => join(base, resolve("/", target));
  for (const { name } of directories) makeDirectory(pathOf(name));
  for (const { Source, Target } of files) {
    makeDirectory(dirname(pathOf(Target)));
    // A hard link cannot leave its file system, so a secret that is in memory stays there.
    fs.linkSync(pathBytes(Source), pathBytes(pathOf(Target)));
  }
  for (const { target, isFile } of points) makeDirectory(pathOf(isFile ? dirname(target) : target));
  for (const path of points.map(({ target }) => pathBytes(pathOf(target))))
    if (!fs.existsSync(path)) fs.writeFileSync(path, "");
  const isRoot = process.getuid?.() === 0;
  for (const { name, uid, gid, mode } of directories) {
    const path = pathBytes(pathOf(name));
    if (isRoot)
      fs.chownSync(path, Number(uid) + (shift?.uid ?? 0), Number(gid) + (shift?.gid ?? 0));
    // Another user could not delete it otherwise.
    fs.chmodSync(path, (mode & 0o777) | (isRoot ? 0 : 0o700));
  }
}

/**
 * Returns `options` with the directories as binds, and the node's paths that remain mounted: the task's other files,
 * and the directories.
 */
export async function withDirectories(
  options: ContainerCreateOptions,
  request: DirectoryRequest,
  docker: Docker,
  signal: AbortSignal,
): Promise<{ readonly options: ContainerCreateOptions; readonly sources: readonly NodePath[] }> {
  const { directories, base, files } = request;
  if (directories.length === 0) return { options, sources: files };
  const { Mounts: given = [], Tmpfs = {} } = options.HostConfig ?? {};
  const inspect = (): Promise<Docker.ImageInspectInfo> =>
    docker.getImage(options.Image ?? "").inspect();
  // The creation of the container reports a missing image.
  const image = await engineCall(inspect, signal).catch(onCode(undefined, "not-found"));
  const workingDir = resolve("/", options.WorkingDir || image?.Config?.WorkingDir || "/");
  const others = Object.keys({ ...Tmpfs, ...image?.Config?.Volumes }).map((one) =>
    resolve("/", one),
  );
  const names = new Set(directories.map(({ name }) => resolve("/", name)));
  const isReplaced = (mount: MountSettings): boolean =>
    mount.Type === "tmpfs" && names.has(targetOf(mount));
  const roots = given.filter(isReplaced).map(targetOf);
  const targets = [...given.map(targetOf), ...others, ...ENGINE_FILES];
  const sealed = new Set(files.filter(({ isWritable }) => !isWritable).map(({ path }) => path));
  /** Whether no other mount lies between the file and a directory, or at the file's own place. */
  const isOwnFile = (mount: MountSettings): boolean => {
    if (mount.Type !== "bind" || !sealed.has(mount.Source)) return false;
    const target = targetOf(mount);
    // The deepest is the file itself.
    const [, holder = ""] = targets
      .filter((one) => isWithin(target, one))
      .toSorted((a, b) => b.length - a.length);
    return roots.includes(holder);
  };
  const own = given.filter(isOwnFile);
  const kept = given.filter((mount) => !own.includes(mount));
  const points = [
    ...(await Promise.all(kept.map((mount) => pointOf(mount, docker, signal)))),
    ...[...others, workingDir].map((target) => ({ target, isFile: false })),
    ...ENGINE_FILES.map((target) => ({ target, isFile: true })),
  ].filter(({ target }) => roots.some((root) => isWithin(target, root)));
  build(own, points, request);
  const Mounts = kept.map((mount): MountSettings => {
    if (!isReplaced(mount)) return mount;
    const Target = targetOf(mount);
    return { Type: "bind", Source: join(base, Target), Target, ReadOnly: true };
  });
  return {
    options: { ...options, HostConfig: { ...options.HostConfig, Mounts } },
    sources: [
      ...files.filter(({ path }) => !own.some(({ Source }) => Source === path)),
      ...roots.map((root) => ({ path: join(base, root) })),
    ],
  };
}

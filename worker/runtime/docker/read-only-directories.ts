/**
 * Replaces a tmpfs by a read-only bind of a directory that the node builds. The engine cannot create mount points in a
 * read-only mount, so the directory has them all, also those of the secrets that are its files.
 */
import fs from "node:fs";
import { dirname, join, resolve } from "node:path/posix";
import type Docker from "dockerode";
import type { ContainerCreateOptions, MountSettings } from "dockerode";
import { tryOr } from "../../../lib/errno.ts";
import { onCode } from "../../../lib/errors.ts";
import type { FileTarget } from "../../../proto/generated.ts";
import type { Identity } from "../identity.ts";
import { engineCall } from "./engine-client.ts";

/** The engine mounts these in every container. */
const ENGINE_FILES = ["/etc/hosts", "/etc/hostname", "/etc/resolv.conf", "/sbin/docker-init"];

interface MountPoint {
  readonly target: string;
  readonly isFile: boolean;
}

export interface DirectoryRequest {
  readonly directories: readonly FileTarget[];
  /** Where to build them. It does not exist, and is deleted with the container. */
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
  if (fs.existsSync(path)) return;
  makeDirectory(dirname(path));
  fs.mkdirSync(path);
  fs.chmodSync(path, 0o755);
}

function build(
  root: string,
  points: readonly MountPoint[],
  { directories, base, shift }: DirectoryRequest,
): string {
  const own = directories
    .map((one) => ({ ...one, name: resolve("/", one.name) }))
    .filter(({ name }) => `${name}/`.startsWith(`${root}/`));
  for (const { name } of own) makeDirectory(join(base, name));
  const inner = points.filter(({ target }) => target.startsWith(`${root}/`));
  for (const { target, isFile } of inner)
    makeDirectory(join(base, isFile ? dirname(target) : target));
  for (const { target } of inner)
    if (!fs.existsSync(join(base, target))) fs.writeFileSync(join(base, target), "");
  const isRoot = process.getuid?.() === 0;
  for (const { name, uid, gid, mode } of own) {
    const path = join(base, name);
    if (isRoot)
      fs.chownSync(path, Number(uid) + (shift?.uid ?? 0), Number(gid) + (shift?.gid ?? 0));
    // Another user could not delete it otherwise.
    fs.chmodSync(path, (mode & 0o777) | (isRoot ? 0 : 0o700));
  }
  return join(base, root);
}

/** `options` with the directories, and their paths on the node. */
export async function withDirectories(
  options: ContainerCreateOptions,
  request: DirectoryRequest,
  docker: Docker,
  signal: AbortSignal,
): Promise<{ readonly options: ContainerCreateOptions; readonly paths: readonly string[] }> {
  if (request.directories.length === 0) return { options, paths: [] };
  const { Mounts: given = [], Tmpfs = {} } = options.HostConfig ?? {};
  const inspect = (): Promise<Docker.ImageInspectInfo> =>
    docker.getImage(options.Image ?? "").inspect();
  // The creation of the container reports a missing image.
  const image = await engineCall(inspect, signal).catch(onCode(undefined, "not-found"));
  const workingDir = options.WorkingDir || image?.Config?.WorkingDir || "/";
  const others = [...Object.keys({ ...Tmpfs, ...image?.Config?.Volumes }), workingDir];
  const points = [
    ...(await Promise.all(given.map((mount) => pointOf(mount, docker, signal)))),
    ...others.map((target) => ({ target: resolve("/", target), isFile: false })),
    ...ENGINE_FILES.map((target) => ({ target, isFile: true })),
  ];
  const names = new Set(request.directories.map(({ name }) => resolve("/", name)));
  const Mounts = given.map((mount): MountSettings => {
    const Target = resolve("/", mount.Target);
    if (mount.Type !== "tmpfs" || !names.has(Target)) return mount;
    return { Type: "bind", Source: build(Target, points, request), Target, ReadOnly: true };
  });
  return {
    options: { ...options, HostConfig: { ...options.HostConfig, Mounts } },
    paths: [...names].map((name) => join(request.base, name)).filter((one) => fs.existsSync(one)),
  };
}

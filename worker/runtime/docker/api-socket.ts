import { existsSync, realpathSync } from "node:fs";
import { basename, dirname, join, posix } from "node:path";
import { buffer } from "node:stream/consumers";
import { packed, type TarEntry } from "../../../contract/volume-archive/tar-entries.ts";
import { make } from "../../../proto/codec.ts";
import { MountType, type ContainerSpec, type Mount } from "../../../proto/generated.ts";
import { expand, type TemplateScope } from "../../../model/template.ts";

/** The HTTP API of this node's swarmd, for tasks that mount the socket of their engine. */
export interface ApiSocket {
  /** The API's socket. Each swarmd creates it again, in a directory that contains nothing else. */
  readonly path: string;
  readonly engine: string;
  /** Host paths that refer to either socket. */
  readonly names: readonly string[];
}

const DIR_IN_CONTAINER = "/run/skep-api";

export interface Link {
  readonly at: string;
  readonly to: string;
}

/** The mounts of a container, including the API's socket, and the symlinks to it. */
export interface SocketMounts {
  readonly mounts: readonly Mount[];
  readonly links: readonly Link[];
}

/** The path with its directory resolved: `/var/run` is a link to `/run` almost everywhere. */
function real(path: string): string {
  const dir = dirname(path);
  return existsSync(dir) ? join(realpathSync(dir), basename(path)) : path;
}

/** Like {@link real}, for a path in an image whose files are not known. */
function inImage(path: string): string {
  return posix.normalize(path).replace(/^\/var\/run(?=\/|$)/, "/run");
}

/**
 * Replaces mounts of the engine's socket by mounts of the API's, which forwards non-swarm requests to the engine. A
 * bind-mounted socket would be lost when swarmd restarts and creates it again. So the container gets the socket's
 * directory, and a link in place of the socket. Where no link can be created (in a read-only container or below another
 * mount), the socket itself is bound, and works until swarmd restarts.
 * @param mayLink false if the engine has refused to create the links
 */
export function placeApiSocket(
  { mounts, readOnly, ownEngineSocket }: ContainerSpec,
  scope: TemplateScope,
  api: ApiSocket | null,
  mayLink: boolean = true,
): SocketMounts {
  const names = new Set(api?.names.map(real));
  const isSocket = ({ type, source }: Mount): boolean =>
    type === MountType.BIND && names.has(real(expand(source, scope)));
  if (!api || !mounts.some(isSocket)) return { mounts, links: [] };
  const path = ownEngineSocket || !existsSync(api.path) ? api.engine : api.path;
  const others = mounts.filter((mount) => !isSocket(mount)).map(({ target }) => inImage(target));
  const links: Link[] = [];
  const placed = mounts.flatMap((mount) => {
    if (!isSocket(mount)) return [mount];
    const at = expand(mount.target, scope);
    const isBelow = others.some((other) => inImage(at).startsWith(`${other}/`));
    if (path !== api.path || !mayLink || readOnly || isBelow) return [{ ...mount, source: path }];
    links.push({ at, to: join(DIR_IN_CONTAINER, basename(path)) });
    return [];
  });
  const dir = { type: MountType.BIND, source: dirname(path), target: DIR_IN_CONTAINER };
  const given = links.length > 0 ? [make("Mount", { ...dir, readOnly: true })] : [];
  return { mounts: [...placed, ...given], links };
}

/** An archive with the links, for an engine to unpack at the root of a container. */
export function archiveOf(links: readonly Link[]): Promise<Buffer> {
  const entries = links.map(({ at, to }): TarEntry => ({
    header: { name: at.replace(/^\/+/, ""), type: "symlink", linkname: to },
  }));
  return buffer(packed(entries));
}

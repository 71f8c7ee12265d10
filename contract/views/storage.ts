/** The storage behind the mounts of a service, as far as its spec shows. */
import type { NodeVolume } from "../api/data-types.ts";
import { containersIn } from "../api/extra-containers.ts";
import type { Mount, ServiceSpec } from "../api/service-types.ts";
import { cleanPath, writesData } from "../bind-mount.ts";
import { IMAGE_PATH_LABEL, imageVolumeOwner, ownerInName } from "../image-volume.ts";

/** A mount of a named volume, or of a path of the node. */
export interface Use {
  /** The container's name and the mount target. Together they identify the mount from one release to the next. */
  readonly place: string;
  readonly target: string;
  readonly isBind: boolean;
  /** The volume's name or the host path. Only a path begins with a slash. It may contain a template. */
  readonly source: string;
  readonly subpath: string;
  readonly isWritten: boolean;
  /**
   * `bind`, `local`, `image`, or else the mount's type, driver and options. If a deployment changes a mount's source,
   * the new volume name can be mapped to the old volume only if both have the same kind.
   */
  readonly kind: string;
}

const SERVICE_NAME = /\{\{ *\.Service\.Name *\}\}/g;
const ACTION = /\{\{.*?\}\}/;

const known = new WeakMap<ServiceSpec, readonly Use[]>();

export const nameOf = ({ Name = "" }: ServiceSpec): string => Name;

export const byName = (specs: readonly ServiceSpec[]): ReadonlyMap<string, ServiceSpec> =>
  new Map(specs.map((spec) => [nameOf(spec), spec]));

/** The volume or path of a mount of `spec`, with the path normalised and `{{.Service.Name}}` expanded. */
export function sourceOf({ Source = "" }: Mount, spec: ServiceSpec): string {
  return cleanPath(Source).replace(SERVICE_NAME, () => nameOf(spec));
}

function kindOf({ Type = "bind", VolumeOptions }: Mount): string {
  const { Name = "", Options = {} } = VolumeOptions?.DriverConfig ?? {};
  if (Type === "bind") return Type;
  const options = Object.entries(Options ?? {}).map((entry) => entry.join("="));
  const isPlain = Type === "volume" && (Name || "local") === "local" && options.length === 0;
  return isPlain ? "local" : JSON.stringify([Type, Name, options.toSorted()]);
}

export function usesOf(spec: ServiceSpec): readonly Use[] {
  const uses =
    known.get(spec) ??
    [...containersIn(spec)].flatMap(([container, { TaskTemplate }]) =>
      (TaskTemplate.ContainerSpec?.Mounts ?? []).flatMap((mount): readonly Use[] => {
        const { Type = "bind", Source = "", Target = "", VolumeOptions } = mount;
        const isBind = Type === "bind";
        const isInMemory = VolumeOptions?.DriverConfig?.Options?.["type"] === "tmpfs";
        if (Source === "" || isInMemory || !(isBind || Type === "volume" || Type === "cluster"))
          return [];
        const target = cleanPath(Target);
        const source = sourceOf(mount, spec);
        const subpath = VolumeOptions?.Subpath ?? "";
        const isWritten = writesData(mount, spec.Labels);
        const place = `${container} ${target}`;
        return [{ place, target, isBind, source, subpath, isWritten, kind: kindOf(mount) }];
      }),
    );
  known.set(spec, uses);
  return uses;
}

export function writesOf(spec: ServiceSpec): readonly Use[] {
  return usesOf(spec).filter(({ isWritten }) => isWritten);
}

/**
 * The name prefix of the volumes that are created for the `VOLUME` paths of the service's image. Empty for one-off runs
 * and the proxy, whose image volumes are not kept.
 */
export function imageOwnerOf(spec: ServiceSpec): string {
  return imageVolumeOwner(nameOf(spec), spec.Labels);
}

/** The non-empty volumes that the service has only because its image declares them, except those that one of its mounts hides. */
export function imageUsesOf(
  spec: ServiceSpec,
  volumes: readonly NodeVolume[] | undefined = [],
): readonly Use[] {
  const owner = imageOwnerOf(spec);
  const uses = volumes.flatMap(({ Name: source, Labels, Users, IsEmpty, DeletedAt }) => {
    if (owner === "" || ownerInName(source) !== owner || IsEmpty || DeletedAt) return [];
    const target = Labels[IMAGE_PATH_LABEL] ?? "";
    const isLeft = Users.length > 0 && Users.every(({ HasLeft }) => HasLeft);
    if (isLeft || usesOf(spec).some((use) => use.target === target)) return [];
    const use = { place: source, target, isBind: false, source, subpath: "", isWritten: true };
    return [[source, { ...use, kind: "image" }] as const];
  });
  return [...new Map(uses).values()];
}

export function sourcesOf(specs: readonly ServiceSpec[]): ReadonlySet<string> {
  return new Set(specs.flatMap(usesOf).map(({ source }) => source));
}

/** `the volume shop_data`, or a path. */
export function storageText(source: string): string {
  return source.startsWith("/") ? source : `the volume ${source}`;
}

/** What the swarm has in a volume. `unknown` if the volumes were not listed, and for a path of a node. */
export type Content = "data" | "empty" | "missing" | "unknown";

/**
 * Whether the volume `name` can result from `source`. For a template, only the text before its first action and after
 * its last is compared.
 */
export function isNamedBy(source: string, name: string): boolean {
  const parts = source.split(ACTION);
  if (parts.length === 1) return source === name;
  return name.startsWith(parts[0] ?? "") && name.endsWith(parts.at(-1) ?? "");
}

/** What the swarm has in `source`. A copy counts as empty only if its node is reachable and reports that. */
export function contentOf(source: string, volumes: readonly NodeVolume[] | undefined): Content {
  if (!volumes || source.startsWith("/")) return "unknown";
  const copies = volumes.filter(({ Name }) => isNamedBy(source, Name));
  if (copies.length === 0) return "missing";
  return copies.every(({ IsEmpty, IsReachable }) => IsEmpty && IsReachable) ? "empty" : "data";
}

/**
 * Whether storage that a service has written to may have data. A deployed service may have written to a volume that no node
 * has reported yet, while the volume of a removed one may have been deleted.
 */
export function mayHaveData(content: Content, isDeployed: boolean): boolean {
  return content !== "empty" && (isDeployed || content !== "missing");
}

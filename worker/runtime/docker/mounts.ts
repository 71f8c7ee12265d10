import { posix } from "node:path";
import type {
  HostConfig,
  MountConfig,
  MountConsistency,
  MountPropagation,
  MountSettings,
  MountType,
} from "dockerode";
import type Docker from "dockerode";
import { createdPaths, MAY_CREATE_LABEL } from "../../../contract/api/labels.ts";
import { make } from "../../../proto/codec.ts";
import { failedPrecondition } from "../../../lib/errors.ts";
import { MountType as Type, type Mount } from "../../../proto/generated.ts";
import { checkMount } from "../mounts.ts";
import { SECRETS_DIR, type PlacedFile } from "../task-files.ts";
import { expandAll } from "../volume-options.ts";
import { expand, type TemplateScope } from "../../../model/template.ts";
import { isCustomTmpfs, tmpfsOptionsOf } from "../../../model/tmpfs.ts";
import { askApi } from "./engine-client.ts";

const TYPES = {
  [Type.BIND]: "bind",
  [Type.VOLUME]: "volume",
  [Type.TMPFS]: "tmpfs",
  [Type.NPIPE]: "npipe",
  [Type.CLUSTER]: "cluster",
} as const satisfies Record<Type, string>;

/** The client's types lack some of these options. */
interface BindOptions {
  readonly Propagation: MountPropagation;
  readonly NonRecursive: boolean;
  readonly CreateMountpoint: boolean;
  readonly ReadOnlyNonRecursive: boolean;
  readonly ReadOnlyForceRecursive: boolean;
}

function toBindOptions(bind: NonNullable<Mount["bind"]>): BindOptions {
  return {
    Propagation: (bind.propagation || "rprivate") as MountPropagation,
    NonRecursive: bind.nonRecursive,
    CreateMountpoint: bind.createMountpoint,
    ReadOnlyNonRecursive: bind.readOnlyNonRecursive,
    ReadOnlyForceRecursive: bind.readOnlyForceRecursive,
  };
}

function toTmpfsOptions({ sizeBytes, mode, options }: NonNullable<Mount["tmpfs"]>) {
  const own = options.map(({ words }) => [...words]);
  return { SizeBytes: sizeBytes, Mode: mode, ...(own.length > 0 && { Options: own }) };
}

function toMount(mount: Mount, scope: TemplateScope): MountSettings {
  const { volume, tmpfs, bind } = mount;
  return {
    Type: TYPES[mount.type] as string as MountType,
    Source: mount.source,
    Target: mount.target,
    ReadOnly: mount.readOnly,
    ...(mount.consistency !== "" && { Consistency: mount.consistency as MountConsistency }),
    ...(bind && {
      BindOptions: toBindOptions(bind),
    }),
    ...(volume && {
      VolumeOptions: {
        NoCopy: volume.noCopy,
        Labels: expandAll(volume.labels, scope),
        DriverConfig: {
          Name: volume.driver?.name ?? "",
          Options: expandAll(volume.driver?.options ?? {}, scope),
        },
        ...(volume.subpath !== "" && { Subpath: volume.subpath }),
      },
    }),
    ...(tmpfs && { TmpfsOptions: toTmpfsOptions(tmpfs) }),
  };
}

/** Lets the engine create the bind source if the task's label lists it. */
function withCreation(mount: Mount, scope: TemplateScope): Mount {
  if (mount.type !== Type.BIND) return mount;
  const { Labels } = scope["Service"] as { readonly Labels?: Readonly<Record<string, string>> };
  if (!createdPaths(Labels, MAY_CREATE_LABEL).includes(mount.source)) return mount;
  return { ...mount, bind: make("MountBindOptions", { ...mount.bind, createMountpoint: true }) };
}

function checked(mount: Mount, scope: TemplateScope): Mount {
  const source = expand(mount.source, scope);
  const expanded = { ...mount, source, target: expand(mount.target, scope) };
  checkMount(expanded);
  return expanded;
}

/** The mounts that {@link toMounts} leaves out, in the form of `docker run --tmpfs`. */
export function toTmpfs(mounts: readonly Mount[], scope: TemplateScope): Pick<HostConfig, "Tmpfs"> {
  const entries = mounts.filter(isCustomTmpfs).map((mount) => {
    const { target, readOnly, tmpfs } = checked(mount, scope);
    const options = [
      ...(tmpfs?.sizeBytes ? [`size=${tmpfs.sizeBytes}`] : []),
      ...(tmpfs?.mode ? [`mode=${tmpfs.mode.toString(8)}`] : []),
      ...tmpfsOptionsOf(mount),
      ...(readOnly ? ["ro"] : []),
    ];
    return [target, options.join(",")] as const;
  });
  return entries.length > 0 ? { Tmpfs: Object.fromEntries(entries) } : {};
}

/**
 * The engine's mounts: those of a spec, with the templates in source and target expanded, and binds for
 * `files`. Throws `invalid` for what swarm mode refuses.
 */
export function toMounts(
  mounts: readonly Mount[],
  files: readonly PlacedFile[],
  scope: TemplateScope,
): MountConfig {
  const own = mounts
    .filter((mount) => !isCustomTmpfs(mount))
    .map((mount) => toMount(checked(withCreation(mount, scope), scope), scope));
  const given = files.map(({ file, path, isWritable }): MountSettings => {
    const base = file.kind === "secret" ? SECRETS_DIR : "/";
    const Target = posix.resolve(base, file.target.name);
    return { Type: "bind", Source: path, Target, ReadOnly: !isWritable };
  });
  return [...own, ...given];
}

/** Paths on the host that must exist before the container is started. */
export function bindSources(mounts: MountConfig): readonly string[] {
  const made = ({ BindOptions: options }: MountSettings): boolean =>
    (options as BindOptions | undefined)?.CreateMountpoint === true;
  return mounts
    .filter((mount) => mount.Type === "bind" && !made(mount))
    .map(({ Source }) => Source);
}

/** The first minor version of the engine's API that supports subpaths of volumes. */
const API_MINOR_WITH_SUBPATHS = 45;

/**
 * Throws `failed-precondition` if a mount has a subpath that the engine does not support: it would ignore it and
 * mount the whole volume.
 */
export async function refuseSubpaths(
  mounts: readonly Mount[],
  docker: Docker,
  signal: AbortSignal,
): Promise<void> {
  const asked = mounts.find(({ volume }) => volume && volume.subpath !== "");
  if (!asked) return;
  const { version, minor } = await askApi(docker, signal);
  if (minor >= API_MINOR_WITH_SUBPATHS) return;
  throw failedPrecondition(
    `Docker Engine ${version} mounts volumes as a whole: ${asked.volume?.subpath} of volume ` +
      `${asked.source} needs an engine from 26.0 on`,
  );
}

/** The first minor version of the engine's API that reads the options of a tmpfs among `Mounts`. */
const API_MINOR_WITH_TMPFS_OPTIONS = 46;

/**
 * The mounts, rewritten so that the engine does not ignore `exec`. For an older engine, such a tmpfs also gets a
 * default option, so that {@link toTmpfs} handles it.
 */
export async function keepingExec(
  mounts: readonly Mount[],
  docker: Docker,
  signal: AbortSignal,
): Promise<readonly Mount[]> {
  const hasExec = (mount: Mount): boolean => tmpfsOptionsOf(mount).includes("exec");
  if (!mounts.some(hasExec) || (await askApi(docker, signal)).minor >= API_MINOR_WITH_TMPFS_OPTIONS)
    return mounts;
  return mounts.map((mount) => {
    const { tmpfs } = mount;
    if (!tmpfs || !hasExec(mount)) return mount;
    return { ...mount, tmpfs: { ...tmpfs, options: [{ words: ["nosuid"] }, ...tmpfs.options] } };
  });
}

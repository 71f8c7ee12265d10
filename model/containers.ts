/** The containers of a task: its main one, its sidecars and its init steps. */
import { FILE_KEYS_LABEL } from "../contract/file-volume.ts";
import { make } from "../proto/codec.ts";
import {
  MountType,
  type ContainerSpec,
  type ExtraContainer,
  type Mount,
  type TaskSpec,
} from "../proto/generated.ts";
import { mergeVariables } from "./secret-env.ts";

export type MaybeSpec = TaskSpec | null | undefined;

const NONE: readonly ExtraContainer[] = [];

/** The init steps and then the sidecars. */
export function extrasOf(spec: MaybeSpec): readonly ExtraContainer[] {
  if (!spec || spec.preStart.length + spec.sidecars.length === 0) return NONE;
  return [...spec.preStart, ...spec.sidecars];
}

/**
 * The sidecars and init steps that run in each task: all but the init steps that run only once for the whole service.
 */
export function taskExtrasOf(spec: MaybeSpec): readonly ExtraContainer[] {
  const extras = extrasOf(spec);
  return extras === NONE
    ? NONE
    : extras.filter((one) => one.perReplica || spec?.sidecars.includes(one));
}

/** Whether a task needs the sidecar or init step to start and to be ready. */
export function isEssential({ container }: ExtraContainer): boolean {
  return container?.sidecarEssential?.value ?? true;
}

/** The names by which logs and commands select the containers of a task. The main one has an empty name. */
export function containerNames(spec: MaybeSpec): readonly string[] {
  return ["", ...taskExtrasOf(spec).map(({ name }) => name)];
}

/** All containers as they are declared, the main one first. An init step lacks what it inherits. */
export function containersOf(spec: MaybeSpec): readonly ContainerSpec[] {
  if (spec?.runtime !== "container") return [];
  return [spec.container, ...extrasOf(spec).flatMap(({ container }) => container ?? [])];
}

/** All containers as they run, the main one first. */
export function effectiveContainers(spec: MaybeSpec): readonly ContainerSpec[] {
  if (spec?.runtime !== "container") return [];
  const steps = spec.preStart.map((step) => stepContainer(spec.container, step));
  return [spec.container, ...steps, ...spec.sidecars.flatMap(({ container }) => container ?? [])];
}

/** The images of all containers, each once. */
export function imagesOf(spec: MaybeSpec): readonly string[] {
  return [...new Set(containersOf(spec).map(({ image }) => image))].filter(Boolean);
}

/** `inherited` without the entries that `own` replaces, and then `own`. */
function overlaid<T>(inherited: readonly T[], own: readonly T[], keyOf: (one: T) => unknown): T[] {
  const replaced = new Set(own.map(keyOf));
  return [...inherited.filter((one) => !replaced.has(keyOf(one))), ...own];
}

const isVolume = ({ type }: Mount): boolean =>
  type === MountType.VOLUME || type === MountType.CLUSTER;

/** The container of an init step: the main one with what the step declares, by Compose's rules. */
export function stepContainer(main: ContainerSpec, step: ExtraContainer): ContainerSpec {
  const own = step.container ?? make("ContainerSpec");
  // The program and user of one image need not exist in another.
  const base = own.image === "" ? main : own;
  const mounts = step.noVolumes ? main.mounts.filter((mount) => !isVolume(mount)) : main.mounts;
  return {
    ...main,
    image: base.image,
    command: own.command.length > 0 ? own.command : base.command,
    args: own.args,
    user: own.user || base.user,
    dir: own.dir || main.dir,
    privileged: own.privileged || main.privileged,
    ...mergeVariables(main, own),
    mounts: overlaid(mounts, own.mounts, ({ target }) => target),
    secrets: overlaid(main.secrets, own.secrets, ({ file }) => file?.name),
    writableSecrets: [
      ...main.writableSecrets.filter(
        (name) => !own.secrets.some(({ file }) => file?.name === name),
      ),
      ...own.writableSecrets,
    ],
    readOnlyDirectories: overlaid(
      main.readOnlyDirectories,
      own.readOnlyDirectories,
      ({ name }) => name,
    ),
    configs: overlaid(main.configs, own.configs, (one) => one.target === "file" && one.file.name),
    healthcheck: make("HealthConfig", { test: ["NONE"] }),
    // The step does not inherit the container's labels, by which reverse proxies would take it for a backend.
    labels: Object.fromEntries(
      Object.entries(main.labels).filter(([label]) => label === FILE_KEYS_LABEL),
    ),
    tty: false,
    openStdin: false,
    awaitsAttach: false,
    postStart: [],
    preStop: [],
  };
}

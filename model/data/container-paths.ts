/** Translates between the paths that a replica's main container sees, and those in its volumes. */
import { MountType, type Task, type VolumeName } from "../../proto/generated.ts";
import type { NodeScope } from "../task-scope.ts";
import { workloadOf } from "../workload.ts";
import { volumeAt } from "./volume-mounts.ts";

/** A file or folder in a volume. */
export interface VolumePath {
  readonly volume: VolumeName;
  /** The path as the container sees it, or `VOLUME:/PATH` if the container does not mount the volume. */
  readonly shown: string;
  /** The path relative to the volume's root; empty for the root itself. */
  readonly path: string;
}

/** Normalizes a path: absolute, without `.` and `..`, and empty for the root. */
function clean(path: string): string {
  const names: string[] = [];
  for (const name of path.split("/"))
    if (name === "..") names.pop();
    else if (name !== "" && name !== ".") names.push(`/${name}`);
  return names.join("");
}

const isAtOrBelow = (path: string, folder: string): boolean => `${path}/`.startsWith(`${folder}/`);

/**
 * Resolves `asked`, a container path or `VOLUME:/PATH`. `at` is its location in one of `volumes`, and `below` has the
 * volumes that are mounted under it.
 */
export function locate(
  asked: string,
  volumes: readonly VolumeName[],
  task: Task,
  node: NodeScope,
): { readonly at: VolumePath | undefined; readonly below: readonly VolumePath[] } {
  const [, name, rest = ""] = /^([^/:]+):(.*)$/s.exec(asked) ?? [];
  if (name !== undefined) {
    const volume = volumes.find((one) => one.name === name);
    const at = volume && { volume, shown: `${name}:${clean(rest)}`, path: clean(rest).slice(1) };
    return { at, below: [] };
  }
  const wanted = clean(asked);
  const mounts = (workloadOf(task.spec)?.mounts ?? []).map(({ type, source, target, volume }) => ({
    volume: volumes.find(
      (one) => type === MountType.VOLUME && one.name === volumeAt(source, task, node).name,
    ),
    shown: clean(target),
    path: clean(volume?.subpath ?? "").slice(1),
  }));
  // The deepest mount hides the others, even if it is not one of `volumes`.
  const [deepest] = mounts
    .filter(({ shown }) => isAtOrBelow(wanted, shown))
    .toSorted((a, b) => b.shown.length - a.shown.length);
  const at = deepest?.volume && {
    volume: deepest.volume,
    shown: wanted,
    path: clean(deepest.path + wanted.slice(deepest.shown.length)).slice(1),
  };
  const below = mounts.flatMap(({ volume, shown, path }) =>
    volume && shown !== wanted && isAtOrBelow(shown, wanted) ? [{ volume, shown, path }] : [],
  );
  const unmounted = volumes
    .filter((volume) => wanted === "" && mounts.every((mount) => mount.volume !== volume))
    .map((volume) => ({ volume, shown: `${volume.name}:`, path: "" }));
  return { at, below: [...below, ...unmounted] };
}

/** Refuses a container whose image declares other volumes than those in which its replica has files. */
import { realpath } from "node:fs/promises";
import { join } from "node:path";
import { FILES_OF_LABEL, STACK_LABEL } from "../../../contract/api/labels.ts";
import { OPT_OUT } from "../../../contract/lost-data.ts";
import { failedPrecondition } from "../../../lib/errors.ts";
import { shellWord } from "../../../lib/words.ts";
import type { Task } from "../../../proto/generated.ts";
import { NEVER_RAN } from "../interruption.ts";
import { isKnownEmpty } from "../volume-swap.ts";

/** A volume or a directory of the node in which the replica may have files. */
export interface WrittenMount {
  readonly type: "image" | "volume" | "bind";
  /** The volume's name, or the directory. */
  readonly source: string;
  /** The directory within the volume that is mounted. @default all of it */
  readonly subpath?: string | undefined;
  /** The path at which the replica has had it. */
  readonly target: string;
  /** The directory with its files. */
  readonly path: string;
}

interface Advice {
  readonly flag: string;
  readonly entry: string;
}

interface ContainerMounts {
  /**
   * The paths of all mounts. If a mount of the spec takes the place of an image's volume, the managers have checked
   * that.
   */
  readonly targets: readonly string[];
  /** The volumes that are mounted by name. */
  readonly sources: readonly string[];
  /** Those of `targets` that only the new image declares. */
  readonly added: readonly string[];
  /** Whether the container is that of a one-off command. */
  readonly isRun: boolean;
}

/** Whether a mount at `inner` would hide files of the volume. A link is not followed, since it may lead to any path of the node. */
async function hasFilesBelow({ target, path }: WrittenMount, inner: string): Promise<boolean> {
  if (!inner.startsWith(`${target}/`)) return false;
  const rest = inner.slice(target.length);
  const resolved = (one: string): Promise<string> => realpath(one).catch(() => "");
  const directory = join(await resolved(path), rest);
  return (await resolved(join(path, rest))) === directory && !(await isKnownEmpty(directory));
}

/** The mount that shows the files below `inner` again: as the value of `--mount-add`, and as an entry of a Compose file. */
function innerMount({ type, source, subpath = "", target }: WrittenMount, inner: string): Advice {
  const rest = inner.slice(target.length + 1);
  if (type === "bind") {
    const directory = join(source, rest);
    return {
      flag: `type=bind,source=${directory},target=${inner}`,
      entry: `${directory}:${inner}`,
    };
  }
  const path = join(subpath, rest);
  // Only the Compose file knows the volume's key, or that it stands for a directory of the project.
  const entry = `SOURCE/${rest}:${inner} (if SOURCE, which is mounted at ${target}, is a directory) or { type: volume, source: SOURCE, target: ${inner}, volume: { subpath: ${rest} } } (if it is a volume)`;
  return {
    flag: `type=volume,source=${source},volume-subpath=${path},target=${inner}`,
    entry: type === "image" ? inner : entry,
  };
}

/** @throws SwarmError `failed-precondition` if the container would not see files that are in one of `written` */
export async function mustGetFiles(
  { serviceAnnotations }: Task,
  written: readonly WrittenMount[],
  { targets, sources, added, isRun }: ContainerMounts,
): Promise<void> {
  const update = `swarm service update ${shellWord(serviceAnnotations?.name ?? "")}`;
  // The next deployment of a stack would undo a mount that is not in its files.
  const isInStack = Boolean(serviceAnnotations?.labels[STACK_LABEL]);
  const isComposeRun = serviceAnnotations?.labels[FILES_OF_LABEL] !== undefined;
  const earlier = targets.filter((target) => !added.includes(target));
  for (const one of written) {
    const { source, target, path } = one;
    const isOfImage = one.type === "image";
    const refusal = (cause: string, { flag, entry }: Advice): Error => {
      if (isRun) {
        const see = isComposeRun
          ? `add ${entry} to the service's volumes in its Compose file`
          : `give the service this mount: ${flag}`;
        return failedPrecondition(
          `${cause}, and discard what the command writes there. To see them, ${see}`,
          { details: NEVER_RAN },
        );
      }
      const keep = isInStack
        ? `add ${entry} to the service's volumes in its Compose file, and deploy it again`
        : `${update} --mount-add ${shellWord(flag)}`;
      const volume = isOfImage ? `, and the volume: swarm volume rm --force ${source}` : "";
      return failedPrecondition(
        `${cause}. To go on with them at that path: ${keep}. ` +
          `To start without them, update with the label ${OPT_OUT}. Then remove the label${volume}`,
        { details: NEVER_RAN },
      );
    };
    if (!targets.includes(target) && !sources.includes(source) && !(await isKnownEmpty(path)))
      throw refusal(
        `the image declares no volume at ${target}, where the replica has files in ${source}`,
        { flag: `type=volume,target=${target}`, entry: target },
      );
    for (const inner of added) {
      // A mount between the two hid these files before.
      const isCovered = earlier.some(
        (other) => other.startsWith(`${target}/`) && inner.startsWith(`${other}/`),
      );
      if (!isCovered && (await hasFilesBelow(one, inner)))
        throw refusal(
          `the image declares a new volume at ${inner}, which would hide the replica's files there in ${source}`,
          innerMount(one, inner),
        );
    }
  }
}

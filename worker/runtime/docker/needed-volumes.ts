/** Refuses a container whose image declares other volumes than those in which its replica has files. */
import { realpath } from "node:fs/promises";
import { join } from "node:path";
import { STACK_LABEL } from "../../../contract/api/labels.ts";
import { OPT_OUT } from "../../../contract/lost-data.ts";
import { failedPrecondition } from "../../../lib/errors.ts";
import { shellWord } from "../../../lib/words.ts";
import type { Task } from "../../../proto/generated.ts";
import { NEVER_RAN } from "../interruption.ts";
import { isKnownEmpty } from "../volume-swap.ts";

export interface WrittenVolume {
  readonly name: string;
  /** The path at which an earlier image has declared it. */
  readonly target: string;
  /** The directory with its files. */
  readonly path: string;
}

interface ContainerMounts {
  /** The paths of all mounts. The managers have checked one of the spec that takes the place of an image's volume. */
  readonly targets: readonly string[];
  /** The volumes that are mounted by name. */
  readonly sources: readonly string[];
  /** Those of `targets` that only the new image declares. */
  readonly added: readonly string[];
}

/** Whether a mount at `inner` would hide files of the volume. A link is not followed, since it may lead to any path of the node. */
async function hasFilesBelow({ target, path }: WrittenVolume, inner: string): Promise<boolean> {
  if (!inner.startsWith(`${target}/`)) return false;
  const rest = inner.slice(target.length);
  const resolved = (one: string): Promise<string> => realpath(one).catch(() => "");
  const directory = join(await resolved(path), rest);
  return (await resolved(join(path, rest))) === directory && !(await isKnownEmpty(directory));
}

/** @throws SwarmError `failed-precondition` if the container would not see files that are in one of `volumes` */
export async function mustGetFiles(
  { serviceAnnotations }: Task,
  volumes: readonly WrittenVolume[],
  { targets, sources, added }: ContainerMounts,
): Promise<void> {
  const update = `swarm service update ${shellWord(serviceAnnotations?.name ?? "")}`;
  // The next deployment of a stack would undo a mount that is not in its files.
  const isInStack = Boolean(serviceAnnotations?.labels[STACK_LABEL]);
  const refusal = (cause: string, name: string, path: string, mount: string): Error => {
    const keep = isInStack
      ? `add ${path} to the service's volumes in its Compose file, and deploy it again`
      : `${update} --mount-add ${shellWord(mount)}`;
    return failedPrecondition(
      `${cause}. To go on with them at that path: ${keep}. ` +
        `To start without them, update with the label ${OPT_OUT}. Then remove the label, and the volume: swarm volume rm --force ${name}`,
      { details: NEVER_RAN },
    );
  };
  for (const volume of volumes) {
    const { name, target, path } = volume;
    if (!targets.includes(target) && !sources.includes(name) && !(await isKnownEmpty(path)))
      throw refusal(
        `the image declares no volume at ${target}, where the replica has files in ${name}`,
        name,
        target,
        `type=volume,target=${target}`,
      );
    for (const inner of added)
      if (await hasFilesBelow(volume, inner))
        throw refusal(
          `the image declares a new volume at ${inner}, which would hide the replica's files there in ${name}`,
          name,
          inner,
          `type=volume,source=${name},volume-subpath=${inner.slice(target.length + 1)},target=${inner}`,
        );
  }
}

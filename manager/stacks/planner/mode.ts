/**
 * A stack enters or leaves Compose mode, in which it keeps the rules of `swarm up`, only on request. Its services have
 * a label for the mode.
 */
import type { NodeVolume } from "../../../contract/api/data-types.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { failedPrecondition } from "../../../lib/errors.ts";
import type { Stack } from "../../../compose/load.ts";
import { nameOf } from "../../../contract/views/storage.ts";
import { isInComposeMode } from "../../../contract/views/mode.ts";
import { isDirectoryVolume } from "../../../contract/directory-volume.ts";
import { mountsIn } from "../../../contract/views/containers.ts";

/** Whether deploying `stack` over its `live` services changes its mode. */
export function changesMode(stack: Stack, live: readonly ServiceSpec[]): boolean {
  if (stack.unselected && stack.services.length === 0) return false;
  return live.length > 0 && live.some(isInComposeMode) !== (stack.compose !== undefined);
}

/**
 * Whether this may be a removed Compose project that returns outside Compose mode. It would bind-mount the folder's
 * old files instead of using its volumes.
 */
export function mayMissVolumes(stack: Stack, live: readonly ServiceSpec[]): boolean {
  const mounts = stack.compose || live.length > 0 ? [] : stack.services.flatMap(mountsIn);
  return mounts.some(({ Type, ReadOnly }) => Type === "bind" && !ReadOnly);
}

/** @throws SwarmError `failed-precondition` unless the stack may be deployed in its mode */
export function checkMode(
  stack: Stack,
  live: readonly ServiceSpec[],
  volumes: readonly NodeVolume[] | undefined,
  { isChosen, prune }: { readonly isChosen: boolean; readonly prune: boolean },
): void {
  const { name } = stack;
  if (changesMode(stack, live) && !isChosen)
    throw failedPrecondition(
      `stack ${name} is ${stack.compose ? "not " : ""}in Compose mode, so nothing was deployed. ` +
        "Deploy it with swarm up or swarm stack deploy, which ask before they change that",
    );
  const named = new Set(stack.services.map(nameOf));
  const left = live.find((one) => isInComposeMode(one) && !named.has(nameOf(one)));
  if (left && !stack.compose && !prune)
    throw failedPrecondition(
      `service ${left.Name} would keep stack ${name} in Compose mode: add --prune`,
    );
  const unused = volumes?.find(({ Name }) => isDirectoryVolume(name, Name));
  if (unused && !isChosen && mayMissVolumes(stack, live))
    throw failedPrecondition(
      `swarm up has left data of stack ${name} in the volume ${unused.Name}. Add --compose to use it, or --compose=false to do without`,
    );
}

/** Who owns a volume, and who may mount it. The leader applies these rules to its records, and a node to the volume itself. */
import { isIncomingName, originalName } from "../../contract/local-volume.ts";
import type { Mount, MountGuard, Task, Volume, VolumeCopy } from "../../proto/generated.ts";
import { isDeleted } from "./copy-state.ts";
import { namesCopy } from "./volume-copies.ts";
import { volumeRuntime } from "./volume-mounts.ts";
import { isShared, ownerOf } from "../owner.ts";

/** The label of a local volume with its team's ID. Unlike a team's name, the ID is never reused by a later team. */
export const TEAM_ID_LABEL = "skep.team-id";
/** As a record's `teamId`: no team owns the volume, whatever its labels say. */
export const NO_TEAM = "-";

type Mounter = Pick<Task, "spec" | "volumeAccess">;

/** What decides who may mount a local volume. */
export type VolumeFacts = Pick<VolumeCopy, "name" | "teamId" | "isShared" | "isBound">;

/** Equal for mounts that give the same access to the same data. */
export function mountKey(spec: Task["spec"], { type, source, readOnly, volume }: Mount): string {
  return JSON.stringify([volumeRuntime(spec), type, source, readOnly, volume?.subpath ?? ""]);
}

/** The restrictions on a mount of the task. Undefined for a mount that an admin has added, which has none. */
export function guardOf({ spec, volumeAccess }: Mounter, mount: Mount): MountGuard | undefined {
  return volumeAccess?.guards.find(({ key }) => key === mountKey(spec, mount));
}

/** Whether the team owns the volume. One that binds a directory or device belongs to its node, never to a team. */
export function isOwnedBy(copy: VolumeFacts | null | undefined, teamId: string): boolean {
  return teamId !== "" && copy?.teamId === teamId && !copy.isBound;
}

/**
 * Whether the record shows who owns the volume, or did before its deletion. For a new volume, it does only once the
 * node has reported it.
 */
export function hasRecordedOwner({ isPresent, teamId }: VolumeCopy): boolean {
  return isPresent || teamId !== "";
}

export function hasKnownOwner(copy: VolumeCopy): boolean {
  return !isDeleted(copy) && hasRecordedOwner(copy);
}

/** The error for a volume that the team does not own. It does not reveal the owner. */
export function foreignVolumeText(name: string, team: string): string {
  return `volume ${name} does not belong to team ${team}: use another name, or ask an admin to add the mount`;
}

/** Why the task may not use a local volume for `mount`; empty if it may. */
export function mountRefusal(task: Mounter, mount: Mount, volume: VolumeFacts): string {
  const guard = guardOf(task, mount);
  const { name } = volume;
  if (!guard) return "";
  if (volume.isBound)
    return `volume ${name} refers to a directory or device of its node, so only an admin may mount it: use another name`;
  // The node fills an incoming volume (`NAME.skep-incoming`, for a move or restore) as root, and relies on nobody else
  // changing it meanwhile.
  if (isIncomingName(name))
    return `volume ${name} is one that moves and restores fill, so only an admin may mount it: use another name`;
  const { team = "", teamId = "" } = task.volumeAccess ?? {};
  if (!guard.isByMember || team === "") return "";
  const isAllowed = isOwnedBy(volume, teamId) || volume.isShared;
  // A member may not mount a volume with a derived name, which moves and restores use for incoming or replaced data.
  return isAllowed && originalName(name) === name ? "" : foreignVolumeText(name, team);
}

export function mayMountCluster(task: Mounter, mount: Mount, { spec }: Volume): boolean {
  const team = task.volumeAccess?.team;
  if (!team || !guardOf(task, mount)?.isByMember) return true;
  return ownerOf(spec) === team || isShared(spec);
}

/**
 * Whether `source` resolves to the copy for some slot of the task's service. The candidate slots are the numbers in the
 * copy's name.
 */
export function resolvesTo(source: string, task: Task, copy: VolumeCopy): boolean {
  const slots = [task.slot, ...(copy.name.match(/\d+/g) ?? []).map(Number)];
  return slots.some((slot) =>
    namesCopy(source, { ...task, slot }, copy, { node: () => undefined }),
  );
}

/** The node's check of a task's volumes. It also covers those that the leader has no record of. */
import { SHARED_LABEL, TEAM_LABEL } from "../../contract/api/labels.ts";
import { SwarmError } from "../../lib/errors.ts";
import { boundDirectory, isOnDisk } from "../../contract/local-volume.ts";
import { mountRefusal, TEAM_ID_LABEL } from "../../model/data/volume-access.ts";
import type { Mount, Task } from "../../proto/generated.ts";
import type { VolumeSettings } from "./volume-options.ts";

/** The labels that make a new volume the team's. One with options may refer to existing data, and gets none. */
export function ownerLabels({ volumeAccess }: Task, { volume }: Mount): VolumeSettings["labels"] {
  if (!volumeAccess?.teamId || Object.keys(volume?.driver?.options ?? {}).length > 0) return {};
  return { [TEAM_LABEL]: volumeAccess.team, [TEAM_ID_LABEL]: volumeAccess.teamId };
}

/**
 * Call it once the volume exists, so that only one of two concurrent creators passes.
 * @throws SwarmError `denied` unless the task may mount the volume `name`
 */
export function checkVolume(
  task: Task,
  mount: Mount,
  name: string,
  { driver, options, labels }: VolumeSettings,
): void {
  const { team, teamId: own = "", owners = {} } = task.volumeAccess ?? {};
  // The owner is the team in the leader's record, or else the one in the volume's labels.
  // A label with the team's name counts only without one with an id, since a new team may reuse a name.
  const labelled = labels[TEAM_ID_LABEL] ?? (labels[TEAM_LABEL] === team ? own : "");
  // A volume that refers to a directory or disk gives access to the node's files, whoever owns it.
  const isDevice =
    Boolean(options["device"]) && isOnDisk({ driver, fileSystem: options["type"] ?? "" });
  const why = mountRefusal(task, mount, {
    name,
    teamId: new Map(Object.entries(owners)).get(name) ?? labelled,
    isShared: labels[SHARED_LABEL] === "true",
    isBound: isDevice || boundDirectory(options) !== "",
  });
  if (why !== "") throw new SwarmError("denied", why);
}

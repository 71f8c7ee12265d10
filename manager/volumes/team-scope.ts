/** Limits an operation to the volumes and replicas of the requesting team. Errors never name another team's objects. */
import { SwarmError } from "../../lib/errors.ts";
import { isOwnedBy } from "../../model/data/volume-access.ts";
import { copyId } from "../../model/data/volume-copies.ts";
import type { NodeVolume, Service, VolumeCopy } from "../../proto/generated.ts";
import type { DataModules } from "./modules.ts";
import type { PlacedVolume } from "./records/copy-draft.ts";
import { neededBy } from "./records/needs.ts";
import { usersOf } from "./replicas.ts";
import { isAnonymousName } from "../../contract/local-volume.ts";
import { ownerOf } from "../../model/owner.ts";

type TeamScope = Pick<DataModules, "store" | "team">;

function isOwnService({ team }: TeamScope, service: Service | undefined): boolean {
  return !team || ownerOf(service?.spec ?? null) === team.spec?.annotations?.name;
}

export function isVisible({ team }: TeamScope, copy: VolumeCopy | null | undefined): boolean {
  return !team || isOwnedBy(copy, team.id);
}

/** The volumes that the caller may see, without their users in other teams. */
export function visibleVolumes(
  scope: TeamScope,
  volumes: readonly NodeVolume[],
): readonly NodeVolume[] {
  if (!scope.team) return volumes;
  const { service, task } = scope.store.view;
  const isOwn = (name: string): boolean =>
    [...service.named(name)].some((one) => isOwnService(scope, one));
  // An anonymous volume has no record that could name its team.
  const isOfOwnTask = ({ taskId, isMounted }: NodeVolume): boolean =>
    isMounted && isOwnService(scope, service.get(task.get(taskId)?.serviceId ?? ""));
  return volumes
    .filter((one) => isVisible(scope, one.record) || isOfOwnTask(one))
    .map((one) => ({ ...one, users: one.users.filter(({ serviceName }) => isOwn(serviceName)) }));
}

/** Throws `denied` unless the caller's team owns all `services`. */
export function mustOwnServices(
  scope: TeamScope,
  services: readonly (Service | undefined)[],
): void {
  if (!services.every((service) => isOwnService(scope, service)))
    throw new SwarmError("denied", "that would affect a service outside your team: ask an admin");
}

/** Throws `denied` unless the volume is the team's or does not exist, and only the team's services use it. */
export function mustOwnAlone(scope: TeamScope, { nodeId, volume }: PlacedVolume): void {
  if (!scope.team) return;
  const { view } = scope.store;
  const copy = view.volumeCopy.get(copyId(nodeId, volume));
  const node = view.node.get(nodeId);
  if (copy ? !isVisible(scope, copy) : isAnonymousName(volume.name))
    throw new SwarmError(
      "denied",
      `that would affect a volume ${volume.name} that your team does not own: ask an admin`,
    );
  mustOwnServices(scope, [
    ...(copy ? neededBy(view, copy) : []).flatMap(({ service }) => [
      ...view.service.named(service),
    ]),
    ...(node ? usersOf(view, node, volume) : []).map(({ serviceId }) =>
      view.service.get(serviceId),
    ),
  ]);
}

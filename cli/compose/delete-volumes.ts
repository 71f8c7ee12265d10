/** Deletes the volumes for `down --volumes` and `rm --volumes`. */
import { listVolumes, removeVolume } from "../../client/calls/inventory.ts";
import { planVolumeRemoval, type VolumePlan } from "../../client/stack/own-volumes.ts";
import { nameOf } from "../../contract/views/storage.ts";
import { volumeNamesOf, withVolumeNames } from "../../compose/volume-names.ts";
import { readDeployed } from "../../client/stack/record.ts";
import type { NodeVolume } from "../../contract/api/data-types.ts";
import type { Service, ServiceSpec } from "../../contract/api/service-types.ts";
import { cancelled } from "../../lib/abort.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { confirm } from "../confirm.ts";
import type { Context } from "../context.ts";
import { printable } from "../render/printable.ts";
import { readStack } from "../stack/read-stack.ts";
import type { Project, ProjectService } from "./project.ts";

const placeOf = ({ Name, Node, NodeID }: NodeVolume): string => `${Name} on ${Node ?? NodeID}`;

/** Whether the volume or its node is gone, so that only the swarm's record of it is left. */
const isGone = ({ DeletedAt, Trouble }: NodeVolume): boolean =>
  Boolean(DeletedAt) || Trouble === "node-removed";

/**
 * Finds the volumes of `going`, and names those that stay.
 * @param scope `whole` if `down` names no services; `unnamed` for only the volumes without a name, and those of images
 * @param runs the detached runs that stay, and keep their volumes
 * @throws SwarmError `failed-precondition` if a node with one of them does not answer
 */
export async function planVolumes(
  { api, name, source, hasFiles }: Project,
  going: readonly ProjectService[],
  scope: "whole" | "services" | "unnamed",
  context: Context,
  runs: readonly Service[] = [],
): Promise<VolumePlan> {
  const { present, record } = await readDeployed(api, name);
  const { Removed = [], Volumes: recorded = [] } = record ?? {};
  const live = present.services.map(({ Spec }) => Spec);
  const earlier = [...live, ...Removed];
  const names = new Set(going.map((one) => one.name));
  // Without files, the services that were removed earlier are known only from the record.
  const isGoing = (spec: ServiceSpec): boolean =>
    names.has(nameOf(spec)) || (scope === "whole" && !hasFiles);
  const named = going.flatMap(({ key, isActive }) => (isActive ? key : []));
  const loaded = hasFiles ? await readStack(name, { ...source, named }, context) : undefined;
  const written = loaded && withVolumeNames(loaded, volumeNamesOf(loaded, recorded, earlier));
  const plan = planVolumeRemoval({
    stack: name,
    described: (written?.services ?? earlier).filter(isGoing),
    deployed: earlier.filter(isGoing),
    staying: [...live, ...(written?.services ?? [])]
      .filter((spec) => !isGoing(spec))
      .concat(runs.map(({ Spec }) => Spec)),
    recorded,
    onlyUnnamed: scope === "unnamed",
    volumes: (await listVolumes(api, {})).Volumes,
  });
  const silent = plan.deleted.find((copy) => copy.IsReachable === false && !isGone(copy));
  if (silent)
    throw failedPrecondition(
      `the volume ${placeOf(silent)} cannot be deleted, because that node does not answer. Nothing was changed. Next: swarm node ls`,
    );
  for (const [volume, reason] of plan.kept)
    context.err.write(`${printable(`The volume ${volume} stays: ${reason}`)}.\n`);
  return plan;
}

export function announceDeletion({ deleted }: VolumePlan, { err }: Context): void {
  const list = deleted.map((copy) => `  ${printable(placeOf(copy))}\n`).join("");
  if (list)
    err.write(
      `This deletes the data in these volumes. It makes no backup, and deletes none.\n${list}`,
    );
}

export async function confirmDeletion(
  plan: VolumePlan,
  { yes = false }: { readonly yes?: boolean },
  context: Context,
): Promise<void> {
  if (plan.deleted.length === 0 || yes) return;
  announceDeletion(plan, context);
  if (!(await confirm("Delete them?", "--yes", context))) throw cancelled("nothing was changed");
}

/** Deletes the volumes, whose services have been removed. The leader refuses one that another service needs. */
export async function deleteVolumes(
  { api }: Project,
  { deleted }: VolumePlan,
  context: Context,
): Promise<void> {
  for (const copy of deleted) {
    const { Name: name, NodeID: node, Runtime: runtime } = copy;
    context.out.write(`Removing volume ${printable(placeOf(copy))}\n`);
    await removeVolume(api, { name, node, runtime }, isGone(copy) ? { force: true } : {});
  }
}

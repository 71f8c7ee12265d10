/**
 * The leader refuses to rename a service whose replicas have separate copies (manager/control/stacks/separate-copies.ts).
 * It sees no rename in services that are written one by one, so then the client checks, with what any manager tells.
 */
import { COMPOSE_LABEL } from "../../contract/api/labels.ts";
import type { Service, ServiceSpec } from "../../contract/api/service-types.ts";
import type { StackRecordSpec } from "../../contract/api/stack-record-types.ts";
import { mostReplicas } from "../../contract/database.ts";
import { separateCopiesText } from "../../contract/separate-copies.ts";
import { isSpread } from "../../contract/spread.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import type { Api } from "../api.ts";
import { listVolumesIfAllowed } from "../calls/inventory.ts";
import { listServices } from "../calls/services.ts";
import { serviceName } from "../views/swarm.ts";
import { localDirectories, localVolumes } from "../views/volumes.ts";
import { nameOf } from "./planner/storage.ts";
import type { Recorded } from "./record.ts";
import { stackFilters } from "./stack-objects.ts";
import type { Write } from "./write-in-steps.ts";

interface Change {
  readonly stack: string;
  readonly recorded: Recorded;
  readonly writes: readonly Write[];
  readonly removed: readonly Service[];
  readonly record: StackRecordSpec;
}

/** The volumes and directories of which all replicas are meant to have one copy. */
function commonData(spec: ServiceSpec): readonly string[] {
  if (spec.Labels?.[COMPOSE_LABEL] !== "true" || isSpread(spec)) return [];
  return [...localVolumes(spec), ...localDirectories(spec)].filter((one) => !one.includes("{{"));
}

/** The nodes with a copy of `source` that a replica of `former` uses; undefined if the managers do not tell. */
async function nodesWith(
  api: Api,
  { stack, recorded }: Change,
  former: string,
  source: string,
): Promise<readonly string[] | undefined> {
  if (source.startsWith("/")) {
    const live = recorded.canStore ? await listServices(api, stackFilters(stack), true) : [];
    const status = live.find((one) => serviceName(one) === former)?.ServiceStatus;
    const divided = status?.DividedDirectories ?? [];
    return status && divided.flatMap(({ Path, Node }) => (Path === source ? Node : []));
  }
  return (await listVolumesIfAllowed(api, false))
    ?.filter(
      ({ Name, IsLocal, State = "current" }) => Name === source && IsLocal && State === "current",
    )
    .filter(({ Users }) => Users.some(({ Service, HasLeft }) => Service === former && !HasLeft))
    .map(({ Node, NodeID }) => Node ?? NodeID);
}

/** @throws SwarmError `failed-precondition` if a new service takes over from one whose replicas have separate copies, or may have */
export async function mustKeepSeparateCopies(api: Api, change: Change): Promise<void> {
  const { writes, removed, recorded, record } = change;
  const created = writes.flatMap(({ service, spec }) => (service ? [] : spec));
  const names = new Set(created.map(nameOf));
  for (const spec of created) {
    const [heir, sources] = [nameOf(spec), commonData(spec)];
    const formerNames = record.Services?.find(({ Name }) => Name === heir)?.FormerNames;
    const earlier = recorded.record?.Removed?.filter((one) => formerNames?.includes(nameOf(one)));
    for (const old of [...removed.map(({ Spec }) => Spec), ...(earlier ?? [])]) {
      const former = nameOf(old);
      if (names.has(former)) continue;
      for (const source of commonData(old).filter((one) => sources.includes(one))) {
        const found = await nodesWith(api, change, former, source);
        const nodes = new Set(found);
        if (nodes.size > 1)
          throw failedPrecondition(separateCopiesText({ former, heir, source }, nodes));
        if (!found && mostReplicas(old) > 1)
          throw failedPrecondition(
            `the managers do not tell whether the replicas of ${former} have separate copies of ${source}, of which ${heir} would get only one, ` +
              `so nothing was deployed: deploy it as ${former}, and rename it while it runs, once all managers have 0.6.0`,
          );
      }
    }
  }
}

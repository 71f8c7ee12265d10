/** What becomes of the replicas that have data on a node, if that node is removed. */
import type { NodeVolume } from "../../contract/api/data-types.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import { emptyStartAdvice, recoveryAdvice } from "../../contract/lost-data.ts";
import { send, type Requests } from "../api.ts";
import { serviceName } from "../views/swarm.ts";
import { dataNodeOf, hasWaitPolicy, localDirectories } from "../views/volumes.ts";
import { isImageVolume } from "../../contract/image-volume.ts";

export interface RemovalEffects {
  /** Whether some service would start without its data. */
  readonly startsEmpty: boolean;
  /** A sentence for each service. */
  readonly outcomes: readonly string[];
  /** The same for display, with the ways on below each service that waits. */
  readonly lines: readonly string[];
}

interface Affected {
  readonly spec: ServiceSpec;
  readonly name: string;
  readonly volumes: readonly string[];
  readonly directories: readonly string[];
}

async function affectedBy(
  api: Requests,
  node: string,
  copies: readonly NodeVolume[],
): Promise<readonly Affected[]> {
  const services = await send(api, "GET /services", { query: {} });
  // The swarm has no list of a node's directories, so the tasks tell.
  const binding = services.filter(({ Spec }) => localDirectories(Spec).length > 0);
  const there = new Set<string | undefined>();
  if (binding.length > 0) {
    const { ID } = await send(api, "GET /nodes/:id", { id: node });
    const filters = { service: binding.map((one) => one.ID) };
    for (const task of await send(api, "GET /tasks", { query: { filters } }))
      if (task.Slot && dataNodeOf(task) === ID) there.add(task.ServiceID);
  }
  return services
    .map((service) => {
      const name = serviceName(service);
      const used = copies.filter(({ Users }) =>
        Users.some(({ Service, Slot, HasLeft }) => Service === name && Slot && !HasLeft),
      );
      const directories = there.has(service.ID) ? localDirectories(service.Spec) : [];
      return { spec: service.Spec, name, volumes: used.map(({ Name }) => Name), directories };
    })
    .filter(({ volumes, directories }) => volumes.length + directories.length > 0);
}

/** @param copies the node's volumes */
export async function readRemovalEffects(
  api: Requests,
  node: string,
  copies: readonly NodeVolume[],
): Promise<RemovalEffects> {
  const filled = copies.filter(({ Name, IsEmpty }) => !(IsEmpty && isImageVolume(Name)));
  const affected = await affectedBy(api, node, filled);
  if (affected.length === 0) return { startsEmpty: false, outcomes: [], lines: [] };
  // GET /swarm has the join tokens, so the dashboard may not send it.
  const { Swarm } = await send(api, "GET /info");
  // No replica waits for a volume that only its image declares.
  const waits = ({ spec, volumes, directories }: Affected): boolean =>
    (directories.length > 0 || !volumes.every(isImageVolume)) && hasWaitPolicy(spec, Swarm);
  const outcomeOf = (one: Affected): string => {
    const data = [...one.volumes, ...one.directories].join(", ");
    return waits(one)
      ? `Service ${one.name} does not start until it has its data in ${data} again.`
      : `Service ${one.name} starts on another node without its data in ${data}.`;
  };
  const lines = affected.flatMap((one) => {
    if (!waits(one)) return outcomeOf(one);
    const ofDirectories = recoveryAdvice({ ...one, node, volumes: [] });
    return [
      outcomeOf(one),
      ...(ofDirectories ? [`  For that, ${ofDirectories}`] : []),
      `  ${emptyStartAdvice({ ...one, node })}`,
    ];
  });
  return { startsEmpty: !affected.every(waits), outcomes: affected.map(outcomeOf), lines };
}

import { send, ifFound, type Api } from "../api.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Node, Task } from "../../contract/api/types.ts";
import { isStopped } from "../../contract/views/stopped.ts";

/** Names of services and nodes by ID. An object that no longer exists is shown by its ID. */
export interface Names {
  readonly serviceName: (id: string) => string;
  readonly nodeName: (id: string) => string;
}

/** For more objects than this, one list request is cheaper than a request for each. */
const SINGLE_READS_MAX = 5;

/** Reads the names of the services and nodes of `tasks`, each object once. `stopped` has the IDs of the stopped services, and `down` those of the nodes that are down. */
export async function readNames(
  api: Api,
  tasks: readonly Task[],
): Promise<Names & Readonly<Record<"stopped" | "down", ReadonlySet<string>>>> {
  const [services, nodes] = await Promise.all([
    objectsOf(api, "services", tasks),
    objectsOf(api, "nodes", tasks),
  ]);
  const nameIn = (objects: readonly (Node | Service)[]): ((id: string) => string) => {
    const names = new Map(objects.map((one) => [one.ID, nameOf(one)]));
    return (id) => names.get(id) || id;
  };
  const stopped = new Set(
    services.filter(({ Spec }) => "TaskTemplate" in Spec && isStopped(Spec)).map(({ ID }) => ID),
  );
  const down = new Set(
    nodes.filter((one) => "Description" in one && one.Status.State === "down").map(({ ID }) => ID),
  );
  return { serviceName: nameIn(services), nodeName: nameIn(nodes), stopped, down };
}

export const NO_NAMES: Names = { serviceName: (id) => id, nodeName: (id) => id };

function nameOf(one: Node | Service): string | undefined {
  return "Description" in one ? one.Description.Hostname : one.Spec.Name;
}

async function objectsOf(
  api: Api,
  kind: "services" | "nodes",
  tasks: readonly Task[],
): Promise<readonly (Node | Service)[]> {
  const ids = new Set(
    tasks.flatMap((task) => (kind === "nodes" ? task.NodeID : task.ServiceID) || []),
  );
  const objects =
    ids.size > SINGLE_READS_MAX
      ? await send(api, `GET /${kind}`)
      : await Promise.all([...ids].map((id) => ifFound(send(api, `GET /${kind}/:id`, { id }))));
  return objects.flatMap((one) => one ?? []);
}

import { send, ifFound, type Api } from "../api.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Node, Task } from "../../contract/api/types.ts";

/** Names of services and nodes by ID. An object that no longer exists is shown by its ID. */
export interface Names {
  readonly serviceName: (id: string) => string;
  readonly nodeName: (id: string) => string;
}

/** For more objects than this, one list request is cheaper than a request for each. */
const SINGLE_READS_MAX = 5;

/** Reads the names of the services and nodes of `tasks`, each object once. */
export async function readNames(api: Api, tasks: readonly Task[]): Promise<Names> {
  const [services, nodes] = await Promise.all([
    namesOf(api, "services", tasks),
    namesOf(api, "nodes", tasks),
  ]);
  return { serviceName: (id) => services.get(id) || id, nodeName: (id) => nodes.get(id) || id };
}

export const NO_NAMES: Names = { serviceName: (id) => id, nodeName: (id) => id };

async function namesOf(
  api: Api,
  kind: "services" | "nodes",
  tasks: readonly Task[],
): Promise<ReadonlyMap<string, string | undefined>> {
  const ids = new Set(
    tasks.flatMap((task) => (kind === "nodes" ? task.NodeID : task.ServiceID) || []),
  );
  const objects =
    ids.size > SINGLE_READS_MAX
      ? await send(api, `GET /${kind}`)
      : await Promise.all([...ids].map((id) => ifFound(send(api, `GET /${kind}/:id`, { id }))));
  const nameOf = (one: Node | Service): string | undefined =>
    "Description" in one ? one.Description.Hostname : one.Spec.Name;
  return new Map(objects.flatMap((one) => (one ? [[one.ID, nameOf(one)] as const] : [])));
}

import { isSwarmError } from "../../lib/errors.ts";
import { segment, type Api } from "../api.ts";
import type { Service } from "../../lib/docker-api/service-types.ts";
import type { Node, Task } from "../../lib/docker-api/types.ts";

/** Names of services and nodes by ID. An object that no longer exists is shown by its ID. */
export interface Names {
  readonly serviceName: (id: string) => string;
  readonly nodeName: (id: string) => string;
}

/** A node's host name, or its ID until it has reported one. */
export function nameOfNode({ ID, Description }: Pick<Node, "ID" | "Description">): string {
  return Description.Hostname ?? ID;
}

/** For more objects than this, one list request is cheaper than a request for each. */
const SINGLE_READS_MAX = 5;

/** Reads the names of the services and nodes of `tasks`, each object once. */
export async function readNames(api: Api, tasks: readonly Task[]): Promise<Names> {
  const [services, nodes] = await Promise.all([
    namesOf(api, "services", idsIn(tasks, "ServiceID"), (service: Service) => service.Spec.Name),
    namesOf(api, "nodes", idsIn(tasks, "NodeID"), (node: Node) => node.Description.Hostname),
  ]);
  return {
    serviceName: (id) => services.get(id) ?? id,
    nodeName: (id) => nodes.get(id) ?? id,
  };
}

/** Shows every object by its ID. */
export const NO_NAMES: Names = { serviceName: (id) => id, nodeName: (id) => id };

function idsIn(tasks: readonly Task[], field: "ServiceID" | "NodeID"): readonly string[] {
  const ids = tasks.map((task) => task[field]).filter((id) => id !== undefined && id !== "");
  return [...new Set(ids as string[])];
}

async function namesOf<T extends { readonly ID: string }>(
  api: Api,
  collection: "services" | "nodes",
  ids: readonly string[],
  nameOf: (object: T) => string | undefined,
): Promise<ReadonlyMap<string, string>> {
  const objects =
    ids.length > SINGLE_READS_MAX
      ? await api.request<T[]>({ method: "GET", path: `/${collection}` })
      : await Promise.all(ids.map((id) => readIfThere<T>(api, collection, id)));
  return new Map(
    objects.flatMap((object) => {
      const name = object && nameOf(object);
      return object && name ? [[object.ID, name] as const] : [];
    }),
  );
}

async function readIfThere<T>(api: Api, collection: string, id: string): Promise<T | undefined> {
  try {
    return await api.request<T>({ method: "GET", path: `/${collection}/${segment(id)}` });
  } catch (error) {
    if (isSwarmError(error, "not-found")) return undefined;
    throw error;
  }
}

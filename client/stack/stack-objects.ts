import { STACK_LABEL } from "../../contract/api/labels.ts";
import { send, type Api, type Filters } from "../api.ts";
import { listNetworks } from "../calls/networks.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { SecretOrConfig, Network } from "../../contract/api/types.ts";
import { notFound } from "../transport/errors.ts";

/** Everything in the swarm that belongs to a stack, whoever deployed it. */
export interface StackObjects {
  readonly services: readonly Service[];
  readonly networks: readonly Network[];
  readonly secrets: readonly SecretOrConfig[];
  readonly configs: readonly SecretOrConfig[];
}

/** The filters that find the objects of stack `name`; of every stack when it is empty. */
export function stackFilters(name: string): Filters {
  return { label: [name === "" ? STACK_LABEL : `${STACK_LABEL}=${name}`] };
}

export async function readStackObjects(api: Api, name: string): Promise<StackObjects> {
  const query = { filters: stackFilters(name) };
  const [services, { networks }, secrets, configs] = await Promise.all([
    send(api, "GET /services", { query }),
    listNetworks(api, query.filters),
    send(api, "GET /secrets", { query }),
    send(api, "GET /configs", { query }),
  ]);
  return { services, networks, secrets, configs };
}

/** The services of a stack that must be there. Throws `not-found`. */
export async function readStackServices(api: Api, name: string): Promise<readonly Service[]> {
  const services = await send(api, "GET /services", { query: { filters: stackFilters(name) } });
  // Read the other objects only if there are no services, because viewers may not list secrets.
  if (services.length > 0) return services;
  const objects = await readStackObjects(api, name);
  if (Object.values(objects).every((list) => list.length === 0)) throw notFound("stack", name);
  return objects.services;
}

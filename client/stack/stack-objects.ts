import { STACK_LABEL } from "../../contract/api/labels.ts";
import { send, type Api, type Filters } from "../api.ts";
import { listNetworks, networkNames } from "../calls/networks.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { SecretOrConfig, Network } from "../../contract/api/types.ts";
import { notFound } from "../transport/errors.ts";

/** Everything in the swarm that belongs to a stack, whoever deployed it. */
export interface StackObjects {
  readonly services: readonly Service[];
  readonly networks: readonly Network[];
  readonly secrets: readonly SecretOrConfig[];
  readonly configs: readonly SecretOrConfig[];
  /** Names of all networks of the swarm by their ids. */
  readonly networkNames: ReadonlyMap<string, string>;
}

/** The filters that find the objects of stack `name`; of every stack when it is empty. */
export function stackFilters(name: string): Filters {
  return { label: [name === "" ? STACK_LABEL : `${STACK_LABEL}=${name}`] };
}

export async function readStackObjects(api: Api, name: string): Promise<StackObjects> {
  const query = { filters: stackFilters(name) };
  const [services, allNetworks, secrets, configs] = await Promise.all([
    send(api, "GET /services", { query }),
    listNetworks(api).then((list) => list.networks),
    send(api, "GET /secrets", { query }),
    send(api, "GET /configs", { query }),
  ]);
  const networks = allNetworks.filter(({ Labels }) => Labels?.[STACK_LABEL] === name);
  const listed = new Map(allNetworks.map(({ Id, Name }) => [Id, Name]));
  // The networks of nodes, such as host, are not among the listed ones.
  const specs = services.map(({ Spec }) => Spec);
  const others = await networkNames(api, specs, listed);
  return { services, networks, secrets, configs, networkNames: new Map([...listed, ...others]) };
}

/** Throws `not-found` unless the stack has some object. */
export function mustExist(
  name: string,
  { services, networks, secrets, configs }: StackObjects,
): void {
  if ([services, networks, secrets, configs].every((list) => list.length === 0))
    throw notFound("stack", name);
}

/** {@link readStackObjects} of a stack that must be there. Throws `not-found`. */
export async function readKnownStack(api: Api, name: string): Promise<StackObjects> {
  const objects = await readStackObjects(api, name);
  mustExist(name, objects);
  return objects;
}

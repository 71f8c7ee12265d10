import { isSwarmError, onCode } from "../../lib/errors.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import type { Network } from "../../contract/api/types.ts";
import { send, ifFound, type Api, type Filters } from "../api.ts";
import { scarcities } from "../../contract/views/scarcity.ts";

export interface NetworkList {
  readonly networks: readonly Network[];
  /** Why the networks of the node's own engine are missing; empty if they are not. */
  readonly missing: string;
}

/** Lists the networks that match `filters`; only those of the swarm if the node's engine does not answer. */
export async function listNetworks(api: Api, filters: Filters = {}): Promise<NetworkList> {
  const read = (all: typeof filters): Promise<readonly Network[]> =>
    send(api, "GET /networks", { query: { filters: all } });
  try {
    return { networks: await read(filters), missing: "" };
  } catch (error) {
    const isRefusal = isSwarmError(error, "unavailable") && error.details["errno"] === undefined;
    if (!isRefusal || filters["scope"]) throw error;
    return { networks: await read({ ...filters, scope: ["swarm"] }), missing: error.message };
  }
}

/** Reads the network that `name` refers to: an ID, a name or a prefix of an ID. */
export function readNetwork(api: Api, name: string, verbose = false): Promise<Network> {
  return send(api, "GET /networks/:id", { id: name, query: { verbose: verbose || undefined } });
}

/**
 * The names by ID of the networks that services of these specs join, without those in `known`. A network that no
 * longer exists is called by its ID.
 */
export async function networkNames(
  api: Api,
  specs: readonly ServiceSpec[],
  known: ReadonlyMap<string, string> = new Map(),
): Promise<ReadonlyMap<string, string>> {
  const ids = specs.flatMap((spec) => spec.TaskTemplate.Networks ?? []).map(({ Target }) => Target);
  const unknown = [...new Set(ids)].filter((id) => id !== undefined && !known.has(id));
  const names = unknown.map(async (id = "") => [id, await nameOfNetwork(api, id)] as const);
  return new Map(await Promise.all(names));
}

async function nameOfNetwork(api: Api, id: string): Promise<string> {
  return (await ifFound(readNetwork(api, id)))?.Name ?? id;
}

/**
 * Warnings about scarce addresses, a line each: of all networks and pools, or of the network that `name` refers to.
 * Empty on nodes that cannot tell.
 */
export async function scarcityWarnings(api: Api, name?: string): Promise<string> {
  const usage = await send(api, "GET /skep/v1/networks/usage").catch(onCode(undefined));
  if (!usage) return "";
  const networks = usage.Networks.filter(
    ({ ID, Name }) => name === undefined || Name === name || ID.startsWith(name),
  );
  const wanted = { Networks: networks, Pools: name === undefined ? usage.Pools : [] };
  return scarcities(wanted)
    .map(({ Cause, Evidence, Next }) => `WARNING: ${Cause}: ${Evidence}. Next: ${Next}\n`)
    .join("");
}

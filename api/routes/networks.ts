import type { AddressUsage } from "../../contract/api/skep-types.ts";
import { PREDEFINED_NETWORKS } from "../../contract/api/host-access.ts";
import { abortable } from "../../lib/abort.ts";
import { assert } from "../../lib/assert.ts";
import { STACK_LABEL, PREDEFINED_LABEL } from "../../contract/api/labels.ts";
import { isSwarmError, noSuchObject, SwarmError, onCode } from "../../lib/errors.ts";
import {
  TaskState,
  type GetNetworkResponse,
  type Network,
  type NetworkSpec,
} from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import {
  labelFilters,
  matchesLabels,
  parseFilters,
  passes,
  readFilters,
  type Filters,
} from "../filters.ts";
import { badRequest, forbidden, nodeError, RequestError } from "../request-error.ts";
import { askLocal, glanceLocal, listOf, passOn } from "../local/ask-local.ts";
import { SilentEngineError } from "../local/engine-watch.ts";
import { bridgeOf, overlayOf, type LocalNetwork } from "../local/overlay-bridges.ts";
import { overlayHere, overlaysHere } from "../local/overlays-here.ts";
import { removeSwarmNetwork } from "../local/remove-network.ts";
import { strictFlag } from "../query.ts";
import { empty, json, param, type Reply, type Handlers, type ReplyTo } from "../route.ts";
import type { Docker } from "../translate/common.ts";
import { networkServicesJson } from "../translate/network-services.ts";
import {
  networkDetailsJson,
  networkJson,
  readIpamConfig,
  readNetworkSpec,
  usageJson,
} from "../translate/network.ts";
import { deadline } from "../../lib/deadline.ts";
import { withOwner } from "../access/ownership.ts";
import { isMember, visible } from "../access/reach.ts";

const FILTER_KEYS = ["id", "name", "driver", "type", "label", "scope", "dangling"];

/** How long the details of a cluster network wait for the local engine. */
export const BRIDGE_WAIT_MS = 2_000;

const SWARM_SCOPE = "swarm";

/** All networks of the cluster; there are never many. */
export async function listNetworks(request: ApiRequest): Promise<readonly Network[]> {
  const { consistency, call } = request;
  const all = { filter: null, page: null, consistency };
  return (await request.control().listNetworks(all, call)).networks;
}

/** Allowed values of some filters; others are refused with 400. */
const WORDS: Readonly<Record<string, readonly string[]>> = {
  scope: ["swarm", "global", "local"],
  type: ["custom", "builtin"],
};
const FLAGS: readonly string[] = ["true", "false", "1", "0"];

function checkWords(filters: Filters): void {
  for (const [key, words] of Object.entries(WORDS))
    for (const word of filters.get(key) ?? [])
      if (!words.includes(word)) throw badRequest(`invalid filter '${key}=${word}'`);
  const dangling = filters.get("dangling") ?? [];
  if (dangling.length > 1) throw badRequest(`got more than one value for filter key "dangling"`);
  if (!dangling.every((word) => FLAGS.includes(word)))
    throw badRequest(
      `invalid value for filter 'dangling', must be "true" (or "1"), or "false" (or "0")`,
    );
}

/** As in Docker, and unlike all other kinds, ids and names of networks match by any substring. */
function matches(network: Network, filters: Filters): boolean {
  const annotations = network.spec?.annotations;
  const driver = (network.driverState ?? network.spec?.driver)?.name || "overlay";
  return (
    passes(filters, "id", (part) => network.id.includes(part)) &&
    passes(filters, "name", (part) => annotations?.name.includes(part) ?? false) &&
    passes(filters, "driver", (name) => name === driver) &&
    passes(filters, "type", (type) => type === "custom") &&
    passes(filters, "scope", (scope) => scope === SWARM_SCOPE) &&
    matchesLabels(annotations?.labels ?? {}, labelFilters(filters, "label"))
  );
}

/** Whether `network` is a placeholder for a network that exists on every node. */
export function isPredefined(network: Network): boolean {
  return network.spec?.annotations?.labels[PREDEFINED_LABEL] === "true";
}

/** Whether an engine network neither implements an overlay nor belongs to a Docker swarm that the engine is in. */
function isEnginesOwn(network: LocalNetwork): boolean {
  return overlayOf(network) === undefined && network.Scope !== SWARM_SCOPE;
}

/**
 * The matching networks of the local engine. Throws 503 if it does not answer, since a list has no place for a warning.
 */
async function ownNetworks(
  request: ApiRequest,
  filters: Filters,
): Promise<readonly LocalNetwork[]> {
  const only = (key: string, word: string): boolean =>
    filters.get(key)?.every((value) => value === word) ?? false;
  const isSwarms = only("scope", SWARM_SCOPE);
  // Skip the engine only if `scope=swarm` is the only filter. It validates the others, even those without values.
  if (isSwarms && Object.keys(readFilters(request.query)).length === 1) return [];
  const reply = await glanceLocal(request, "/networks");
  if (reply === "none") return [];
  if (reply !== "silent") return listOf(reply) as readonly LocalNetwork[];
  const isStack = labelFilters(filters, "label").some((one) => one.split("=")[0] === STACK_LABEL);
  if (isSwarms || isStack || only("driver", "overlay")) return [];
  throw new SilentEngineError(
    "its networks cannot be listed (--filter scope=swarm lists those of the swarm)",
  );
}

/** Applies the filter `dangling`: no service and no task is on the network. A worker knows only networks in use. */
async function withDangling(
  request: ApiRequest,
  networks: readonly Network[],
  filters: Filters,
): Promise<readonly Network[]> {
  const [word] = filters.get("dangling") ?? [];
  if (word === undefined) return networks;
  const wantsUsed = word === "false" || word === "0";
  const control = request.modules.control();
  if (!control) return wantsUsed ? networks : [];
  const all = { filter: null, page: null, consistency: request.consistency };
  const { services } = await control.listServices(all, request.call);
  const { tasks } = await control.listTasks(all, request.call);
  const live = tasks.filter(({ desiredState }) => desiredState <= TaskState.RUNNING);
  const specs = [...services.map(({ spec }) => spec?.task), ...live.map(({ spec }) => spec)];
  const used = new Set(specs.flatMap((spec) => spec?.networks.map(({ target }) => target) ?? []));
  return networks.filter(({ id, spec }) => (used.has(id) || spec?.ingress === true) === wantsUsed);
}

async function listAll(request: ApiRequest): Promise<ReplyTo<"GET /networks">> {
  const filters = parseFilters(request.query, FILTER_KEYS);
  checkWords(filters);
  const local = isMember(request) ? [] : await ownNetworks(request, filters);
  // Workers can list networks too.
  const isManager = request.modules.control() !== undefined;
  const networks = await (isManager ? listNetworks(request) : overlaysHere(request));
  const shown = networks.filter((network) => !isPredefined(network) && matches(network, filters));
  const ids = new Set(shown.map(({ id }) => id));
  const listed = await withDangling(request, await visible(request, shown), filters);
  const own = local.filter((one) => !ids.has(one.Id) && isEnginesOwn(one));
  return json([...own, ...listed.map((network) => networkJson(network))]);
}

/** A network with its subnets and peers. */
type FoundNetwork = GetNetworkResponse & { readonly network: Network };

const NO_USE = { subnets: [], peers: [] };

/** The cluster network that `ref` refers to; undefined when there is none. */
async function findNetwork(request: ApiRequest, ref: string): Promise<FoundNetwork | undefined> {
  const control = request.modules.control();
  if (!control) return undefined;
  const { consistency, call } = request;
  const found = await control
    .getNetwork({ ref, consistency }, call)
    .catch(onCode(undefined, "not-found"));
  return found?.network ? { ...found, network: found.network } : undefined;
}

/** The services of a network with their tasks, for `--verbose`. A person with a label sees only theirs. */
async function servicesOn(
  request: ApiRequest,
  network: Network,
): Promise<Docker.Network["Services"]> {
  const { consistency, call } = request;
  const all = { filter: null, page: null, consistency };
  const control = request.control();
  const [{ services }, { tasks }, { nodes }] = await Promise.all([
    control.listServices(all, call),
    control.listTasks(all, call),
    control.listNodes(all, call),
  ]);
  const { label } = request.person;
  if (label === "") return networkServicesJson(network, { services, tasks, nodes });
  const own = services.filter(({ spec }) =>
    matchesLabels(spec?.annotations?.labels ?? {}, [label]),
  );
  const ids = new Set(own.map(({ id }) => id));
  const ownTasks = tasks.filter(({ serviceId }) => ids.has(serviceId));
  return networkServicesJson(network, { services: own, tasks: ownTasks, nodes });
}

/**
 * The local engine's network for an overlay. Undefined when there is none, or when the engine does not answer in
 * time: the rest of the response comes from the cluster.
 */
async function bridgeInTime(request: ApiRequest, id: string): Promise<LocalNetwork | undefined> {
  const { clock, log } = request.modules;
  const late = new SwarmError("deadline", "the container engine does not answer");
  using link = deadline(clock, BRIDGE_WAIT_MS, request.call.signal, late);
  try {
    return await abortable(bridgeOf(request, id), link.signal);
  } catch (error) {
    log.debug(
      { err: error, network: id },
      "a network is shown without the containers on this node",
    );
    return undefined;
  }
}

/** A cluster network with everything that is known about it on this node. */
async function details(request: ApiRequest, found: FoundNetwork): Promise<Reply<Docker.Network>> {
  const isVerbose = strictFlag(request.query, "verbose") && request.modules.control() !== undefined;
  const services = isVerbose ? await servicesOn(request, found.network) : {};
  // A caller who is restricted to a label sees no containers, whose names would reveal the services of others.
  const bridge =
    request.person.label === "" ? await bridgeInTime(request, found.network.id) : undefined;
  return json(networkDetailsJson(found.network, { ...found, services, bridge }, request.version));
}

async function inspect(request: ApiRequest): Promise<ReplyTo<"GET /networks/:id">> {
  const ref = param(request, "id");
  const scope = request.query.get("scope") ?? "";
  strictFlag(request.query, "verbose");
  const mayBeSwarms = scope === "" || scope === SWARM_SCOPE;
  const found = mayBeSwarms ? await findNetwork(request, ref) : undefined;
  // A client that asks for the swarm scope wants to refer to the network in a service.
  if (found && (scope === SWARM_SCOPE || !isPredefined(found.network)))
    return details(request, found);
  const path = `/networks/${encodeURIComponent(ref)}`;
  const reply = isMember(request) ? "none" : await glanceLocal(request, path);
  const local = typeof reply === "string" ? undefined : reply;
  const id = local?.status === 200 ? overlayOf(local.body as LocalNetwork) : undefined;
  // A worker knows only the networks that it uses.
  const isUnknown = (!local || local.status === 404) && !request.modules.control();
  if (mayBeSwarms && (id !== undefined || isUnknown)) {
    const network = await overlayHere(request, id ?? ref);
    if (network)
      return details(request, (await findNetwork(request, network.id)) ?? { ...NO_USE, network });
  }
  if (local && local.status !== 404 && id === undefined) return passOn(local);
  if (found) return json(networkJson(found.network));
  if (reply === "silent" && scope !== SWARM_SCOPE)
    throw new SilentEngineError(`it is unknown whether it has network ${ref}`);
  throw nodeError(noSuchObject("network", ref));
}

/** A name conflict is a plain 409 as in Docker, unlike other errors of the control API. */
async function createSwarmNetwork(request: ApiRequest, spec: NetworkSpec): Promise<Network | null> {
  try {
    return (await request.control().createNetwork({ spec }, request.call)).network;
  } catch (error) {
    throw isSwarmError(error, "exists") ? nodeError(error) : error;
  }
}

/**
 * A config-only network belongs to the local engine and has no driver. `Driver` is left out, because an engine that is
 * not in a Docker swarm refuses `overlay`.
 */
async function createConfigOnly(request: ApiRequest): Promise<Reply<never>> {
  const fields = Object.entries(request.body.raw).filter(([key]) => key.toLowerCase() !== "driver");
  const body = Object.fromEntries(fields);
  const local = await askLocal(request, { method: "POST", path: "/networks/create", body });
  if (local) return passOn(local);
  throw new RequestError(
    503,
    "a config-only network belongs to a container engine, and none answers here",
  );
}

function nameTaken(name: string, owner: string): RequestError {
  return new RequestError(
    409,
    `network with name ${name} already exists: it is ${owner}. Use that one, or choose another name`,
  );
}

/**
 * The names of the swarm's networks; on a worker, those that it uses. Empty if they cannot be read, so that networks of
 * the engine can still be created.
 */
async function swarmNames(request: ApiRequest): Promise<readonly string[]> {
  const { modules } = request;
  if (!modules.control()) return modules.node.overlays().map(({ name }) => name);
  const all = await listNetworks(request).catch(onCode([]));
  return all.filter((one) => !isPredefined(one)).map(({ spec }) => spec?.annotations?.name ?? "");
}

/** Refuses a swarm network with the name of a local network, because this node would have to reject its tasks. */
async function refuseLocalName(request: ApiRequest, name: string): Promise<void> {
  // The managers return their own error for these names.
  if (PREDEFINED_NETWORKS.includes(name)) return;
  const reply = await glanceLocal(request, "/networks", new URLSearchParams());
  const all = (typeof reply === "string" ? [] : listOf(reply)) as readonly LocalNetwork[];
  const other = all.find((one) => one.Name === name && isEnginesOwn(one));
  if (other) throw nameTaken(name, `a local network of this node (${other.Id.slice(0, 12)})`);
}

/**
 * Adds the label to which the caller is restricted. A Compose file does not label its default network, yet such an
 * operator must be able to remove it.
 */
export function withCallersLabel({ person }: ApiRequest, spec: NetworkSpec): NetworkSpec {
  if (person.label === "") return spec;
  const [key = "", ...value] = person.label.split("=");
  const { name = "", labels } = spec.annotations ?? {};
  return { ...spec, annotations: { name, labels: { [key]: value.join("="), ...labels } } };
}

/** Reads and admits a request to create a network of the swarm. Throws 400, 403 and 409. */
export async function readNewNetwork(request: ApiRequest): Promise<NetworkSpec> {
  const spec = readNetworkSpec(request.body);
  if (spec.driver?.name === "overlay" && request.body.text("Scope") === "local")
    throw forbidden("cannot downgrade network scope for overlay networks");
  if (request.body.flag("EnableIPv4") === false)
    throw badRequest(
      "IPv4 cannot be disabled in a Swarm scoped network: leave out --ipv4=false (EnableIPv4)",
    );
  if (request.modules.control()) await refuseLocalName(request, spec.annotations?.name ?? "");
  return withOwner(request, withCallersLabel(request, spec), null);
}

async function create(request: ApiRequest): Promise<ReplyTo<"POST /networks/create">> {
  const spec = readNetworkSpec(request.body);
  const driver = spec.driver?.name ?? "";
  const name = spec.annotations?.name ?? "";
  if (request.body.flag("ConfigOnly")) return createConfigOnly(request);
  if (driver !== "overlay" && request.body.text("Scope") !== SWARM_SCOPE) {
    if ((await swarmNames(request)).includes(name)) throw nameTaken(name, "a network of the swarm");
    const body = request.body.raw;
    const local = await askLocal(request, { method: "POST", path: "/networks/create", body });
    if (local) return passOn(local);
    throw new RequestError(
      503,
      `networks of driver "${driver || "bridge"}" belong to a container engine, and none ` +
        "answers here. Use --driver overlay for a network of the swarm",
    );
  }
  const network = await createSwarmNetwork(request, await readNewNetwork(request));
  assert(network, "a response to createNetwork has a network");
  return json({ Id: network.id, Warning: "" });
}

async function remove(request: ApiRequest): Promise<ReplyTo<"DELETE /networks/:id">> {
  const ref = param(request, "id");
  const found = await findNetwork(request, ref);
  if (found) {
    await removeSwarmNetwork(request, found.network.id);
    return empty();
  }
  const path = `/networks/${encodeURIComponent(ref)}`;
  const local =
    request.person.role === "admin" && (await askLocal(request, { method: "DELETE", path }));
  if (local) return passOn(local);
  throw nodeError(noSuchObject("network", ref));
}

export async function addressUsage(request: ApiRequest): Promise<AddressUsage> {
  const { consistency, call } = request;
  const { networks, pools } = await request.control().getAddressUsage({ consistency }, call);
  const seen =
    isMember(request) &&
    new Set((await visible(request, await listNetworks(request))).map(({ id }) => id));
  const shown = networks.filter(({ networkId }) => !seen || seen.has(networkId));
  return {
    Networks: shown.map(({ networkId, name, subnets }) => ({
      ID: networkId,
      Name: name,
      Subnets: subnets.map(usageJson),
    })),
    Pools: pools.map(usageJson),
  };
}

export const networkRoutes = {
  "GET /networks": listAll,
  "GET /networks/": listAll,
  "GET /networks/:id": inspect,
  "POST /networks/create": create,
  "DELETE /networks/:id": remove,

  // This route only asks whether the caller may create the network, which the access check has already decided.
  "POST /skep/v1/networks/plan": () => Promise.resolve(empty()),

  "GET /skep/v1/networks/usage": async (request) => json(await addressUsage(request)),

  "POST /skep/v1/networks/:id/update": async (request, { id: ref }) => {
    const addSubnets = request.body.list("AddSubnets").map(readIpamConfig);
    const wanted = { ref, addSubnets };
    const { network } = await request.control().updateNetwork(wanted, request.call);
    assert(network, "a response to updateNetwork has a network");
    return json(networkJson(network));
  },
} satisfies Handlers;

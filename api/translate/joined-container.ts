import { JsonObject } from "../json-object.ts";
import { badRequest } from "../request-error.ts";
import type { Json } from "./common.ts";

/** Values of `docker run --network` for networks that exist on every engine, or for no separate network. */
const EVERYWHERE = /^(?:default|bridge|host|none|container:.*)?$/;

export interface RequestedNetwork {
  /** Name or id. */
  readonly network: string;
  /** Additional names of the container on that network. */
  readonly aliases: readonly string[];
  /** Requested IP address; empty = any. */
  readonly address: string;
}

/** A container's address on a network. */
export interface GivenAddress {
  /** The network's name in the request, and in the engine. */
  readonly requestedAs: string;
  readonly name: string;
  readonly address: string;
  /** Its IPv6 address; empty if it has none. */
  readonly ipv6: string;
}

function endpointsOf(body: JsonObject): readonly (readonly [string, JsonObject])[] {
  const endpoints = body.object("NetworkingConfig")?.object("EndpointsConfig")?.raw ?? {};
  return Object.entries(endpoints).map(([name, value]) => [name, new JsonObject(value ?? {})]);
}

export function requestedNetwork(
  network: string,
  endpoint: JsonObject | undefined,
): RequestedNetwork {
  return {
    network,
    aliases: endpoint?.texts("Aliases") ?? [],
    address: requestedAddress(endpoint?.object("IPAMConfig")),
  };
}

/** Throws 400 if both addresses are requested: one is derived from the other, and might not be the requested one. */
function requestedAddress(ipam: JsonObject | undefined): string {
  const ipv4 = ipam?.text("IPv4Address") ?? "";
  const ipv6 = ipam?.text("IPv6Address") ?? "";
  if (ipv4 !== "" && ipv6 !== "")
    throw badRequest(
      `addresses ${ipv4} and ${ipv6} cannot be requested together on a network of the swarm: leave out one, which ` +
        "follows from the other",
    );
  return ipv4 || ipv6;
}

/** The networks in the body of `POST /containers/create`, without those that exist on every engine. */
export function requestedNetworks(body: JsonObject): readonly RequestedNetwork[] {
  const mode = body.object("HostConfig")?.text("NetworkMode") ?? "";
  const endpoints = new Map(endpointsOf(body));
  if (!endpoints.has(mode)) endpoints.set(mode, new JsonObject({}));
  return [...endpoints]
    .filter(([name]) => !EVERYWHERE.test(name))
    .map(([name, endpoint]) => requestedNetwork(name, endpoint));
}

/** Removes the field `key` of `object`, in any letter case. */
function withoutField(object: object, key: string): Json {
  return Object.fromEntries(
    Object.entries(object).filter(([name]) => name.toLowerCase() !== key.toLowerCase()),
  );
}

/** Sets the field `key` of `object`, replacing it in any letter case. */
function withField(object: object, key: string, value: unknown): Json {
  return { ...withoutField(object, key), [key]: value };
}

/**
 * Adds the allocated addresses to an `EndpointSettings`. One that was copied from an inspected container has the swarm's
 * id of the network, which the engine does not know.
 */
export function withAddress(
  endpoint: JsonObject | undefined,
  { address, ipv6 }: Pick<GivenAddress, "address" | "ipv6">,
): Json {
  // The swarm allocates no address on a native network (one that is no overlay); the engine assigns it.
  if (address === "") return { ...endpoint?.raw };
  const ipv4 = withField(endpoint?.object("IPAMConfig")?.raw ?? {}, "IPv4Address", address);
  const ipam = ipv6 === "" ? ipv4 : withField(ipv4, "IPv6Address", ipv6);
  return withField(withoutField(endpoint?.raw ?? {}, "NetworkID"), "IPAMConfig", ipam);
}

/** The body of `POST /containers/create` for the engine, with the allocated addresses. */
export function withAddresses(body: JsonObject, given: readonly GivenAddress[]): Json {
  const known = new Map(given.map((one) => [one.requestedAs, one]));
  const host = body.object("HostConfig") ?? new JsonObject({});
  const mode = host.text("NetworkMode");
  const endpoints = new Map(endpointsOf(body));
  for (const { requestedAs } of given)
    if (!endpoints.has(requestedAs)) endpoints.set(requestedAs, new JsonObject({}));
  const settled = [...endpoints].map(([name, endpoint]) => {
    const one = known.get(name);
    return one ? [one.name, withAddress(endpoint, one)] : [name, endpoint.raw];
  });
  const hostConfig = withField(host.raw, "NetworkMode", known.get(mode)?.name ?? mode);
  const networking = body.object("NetworkingConfig")?.raw ?? {};
  return withField(
    withField(body.raw, "HostConfig", hostConfig),
    "NetworkingConfig",
    withField(networking, "EndpointsConfig", Object.fromEntries(settled)),
  );
}

import { isSwarmError } from "../../lib/errors.ts";
import { isAddressIn } from "../../lib/subnet.ts";
import type { AttachResponse } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { JsonObject } from "../json-object.ts";
import { holderOf, stillHolds } from "../local/address-holder.ts";
import { inspectLocal, NO_QUERY, passOn, refuseLocal, requireLocal } from "../local/ask-local.ts";
import { bridgesOf, localNetwork, overlayOf } from "../local/overlay-bridges.ts";
import { overlayParts, partsOf, type OverlayPart } from "../local/overlays-here.ts";
import type { LocalReply } from "../local/passthrough.ts";
import { randomName } from "../random-name.ts";
import { RequestError, toHttpError } from "../request-error.ts";
import { param, type Reply, type Handlers, type ReplyTo } from "../route.ts";
import type { Json } from "../translate/common.ts";
import {
  requestedNetworks,
  withAddress,
  withAddresses,
  requestedNetwork,
  type GivenAddress,
  type RequestedNetwork,
} from "../translate/joined-container.ts";

/** Number of generated names that are tried for a container without a name. */
const NAMES_MAX = 5;
const WITH_VOLUMES = new URLSearchParams({ v: "1" });

interface Joined extends GivenAddress {
  readonly taskId: string;
  /** Id of the container whose address and task it shares; undefined if it has its own. */
  readonly sharedWith: string | undefined;
}

/** A request to the engine that puts a container on networks, and one that reverses it. */
interface Work {
  readonly run: (joined: readonly [Joined, ...Joined[]]) => Promise<LocalReply>;
  readonly undo: (joined: Joined, reply: LocalReply) => Promise<LocalReply>;
}

/** Leaves the request to the local engine. */
const LOCAL: Reply = { kind: "local" };

/** Whether the node is in a cluster, so that the request may refer to one of its networks. */
function isMember({ modules }: ApiRequest): boolean {
  return modules.node.localState().state === "active";
}

/** A failure to attach to a network, in Docker's words. */
function refusal(network: string, error: unknown): unknown {
  if (!isSwarmError(error)) return error;
  const { status, message } = toHttpError(error);
  return new RequestError(status, `Could not attach to network ${network}: ${message}`);
}

/**
 * Attaches a container to a network of the cluster; undefined when the name refers to no such network. With `mayShare`
 * it can have a fixed address that another container of this node has, as Compose needs to replace that one.
 */
async function join(
  request: ApiRequest,
  requested: RequestedNetwork,
  name: string,
  mayShare: boolean,
): Promise<Joined | undefined> {
  const { network, aliases, address } = requested;
  const own = await localNetwork(request, network);
  if (own && overlayOf(own) === undefined) return undefined;
  const { node } = request.modules;
  const names = [...new Set([name, ...aliases])];
  let given: AttachResponse;
  try {
    const wanted = { network: (own && overlayOf(own)) ?? network, names, address, mayShare };
    given = await node.attach(wanted, request.call.signal);
  } catch (error) {
    if (isSwarmError(error, "not-found")) return undefined;
    throw refusal(network, error);
  }
  const { taskId, networkId, networkName, address: cidr, ipv6 } = given;
  const [host = ""] = cidr.split("/");
  const parts = await bridgesOf(request, networkId);
  const here = parts.find(({ IPAM: ipam }) =>
    ipam?.Config?.some(({ Subnet: subnet = "" }) => isAddressIn(host, [subnet])),
  );
  const subnets = here?.IPAM?.Config ?? [];
  // The engine may know only the IPv4 subnet.
  const hasIpv6 = subnets.some(({ Subnet: subnet = "" }) => subnet.includes(":"));
  const at = { name: here?.Name ?? networkName, address: host };
  const sharedWith = given.shared ? await holderOf(request, at) : undefined;
  // The container whose address was to be shared is gone, and its task is about to end. Attach again without sharing.
  if (given.shared && sharedWith === undefined) return join(request, requested, name, false);
  return {
    taskId,
    sharedWith,
    requestedAs: network,
    ...at,
    ipv6: hasIpv6 ? (ipv6.split("/")[0] ?? "") : "",
  };
}

/** Releases the attachments of a container that was not created. */
async function leave(request: ApiRequest, joined: readonly Joined[]): Promise<void> {
  // Release them even if the client has disconnected.
  const { signal } = new AbortController();
  for (const { taskId, sharedWith } of joined)
    if (sharedWith === undefined) await request.modules.node.detach(taskId, signal);
}

/**
 * Whether the containers whose addresses are shared still have them. The task that reserves such an address ends if the
 * old container leaves the network before the new one has joined.
 */
async function isStillShared(request: ApiRequest, joined: readonly Joined[]): Promise<boolean> {
  for (const one of joined)
    if (one.sharedWith !== undefined && !(await stillHolds(request, one.sharedWith, one)))
      return false;
  return true;
}

/**
 * Attaches a container to those of the wanted networks that belong to the cluster, then runs `work`. Releases the
 * attachments unless `work` succeeds. Returns undefined when none of the networks belongs to the cluster.
 */
async function withNetworks(
  request: ApiRequest,
  requested: readonly RequestedNetwork[],
  name: string,
  work: Work,
  mayShare = true,
): Promise<LocalReply | undefined> {
  const joined: Joined[] = [];
  let isDone = false;
  try {
    for (const network of requested) {
      const one = await join(request, network, name, mayShare);
      if (one) joined.push(one);
    }
    const [first, ...others] = joined;
    if (!first) return undefined;
    const reply = await work.run([first, ...others]);
    isDone = reply.status < 400;
    if (!isDone || (await isStillShared(request, joined))) return reply;
    refuseLocal(await work.undo(first, reply));
    isDone = false;
  } finally {
    if (!isDone) await leave(request, joined);
  }
  return withNetworks(request, requested, name, work, false);
}

/**
 * Whether the engine has the image. If not, no address is allocated: the creation fails, and `docker run` pulls the
 * image and tries again.
 */
async function hasImage(request: ApiRequest): Promise<boolean> {
  const path = `/images/${encodeURI(request.body.text("Image"))}/json`;
  return (await requireLocal(request, { method: "GET", path }, NO_QUERY)).status !== 404;
}

async function create(request: ApiRequest): Promise<ReplyTo<"POST /containers/create">> {
  const { body, query, modules } = request;
  const requested = isMember(request) ? requestedNetworks(body) : [];
  if (requested.length === 0 || !(await hasImage(request))) return LOCAL;
  const given = query.get("name") ?? "";
  for (let attempt = 1; ; attempt++) {
    // Other containers find this one by its name, so the name must be chosen here.
    const name = given.replace(/^\//, "") || randomName(modules.random);
    const named = new URLSearchParams(query);
    named.set("name", name);
    const reply = await withNetworks(request, requested, name, {
      run: (joined) => {
        const call = {
          method: "POST",
          path: "/containers/create",
          body: withAddresses(body, joined),
        };
        return requireLocal(request, call, named);
      },
      undo: (_, { body: created }) => {
        const path = `/containers/${(created as { readonly Id: string }).Id}`;
        return requireLocal(request, { method: "DELETE", path }, WITH_VOLUMES);
      },
    });
    if (!reply) return LOCAL;
    if (reply.status !== 409 || given !== "" || attempt === NAMES_MAX) return passOn(reply);
  }
}

/** The parts of an inspected container that we use. */
interface InspectedContainer {
  readonly Name: string;
  readonly State?: { readonly Running?: boolean; readonly Restarting?: boolean };
  readonly NetworkSettings?: { readonly Networks?: Readonly<Record<string, Json>> | null };
}

/** A container's settings on `part`, one of the engine's networks that implement an overlay. */
interface Held {
  readonly part: OverlayPart;
  readonly endpoint: JsonObject;
}

/** Asks the engine to connect the container of the request to its network `part`, or to disconnect it. */
function askNetwork(
  request: ApiRequest,
  part: string,
  verb: "connect" | "disconnect",
  fields: object = {},
): Promise<LocalReply> {
  const path = `/networks/${encodeURIComponent(part)}/${verb}`;
  const body = { Container: request.body.text("Container"), ...fields };
  return requireLocal(request, { method: "POST", path, body });
}

/** The container's existing settings on the overlay `ref`. */
async function heldOn(
  request: ApiRequest,
  { NetworkSettings: settings }: InspectedContainer,
  ref: string,
): Promise<Held | undefined> {
  const own = await localNetwork(request, ref);
  const id = own ? overlayOf(own) : ref;
  const parts = id === undefined ? [] : partsOf(await overlayParts(request), id);
  const part = parts.find(({ localName }) => Object.hasOwn(settings?.Networks ?? {}, localName));
  return part && { part, endpoint: new JsonObject(settings?.Networks?.[part.localName] ?? {}) };
}

/** Connects the container of the request, which is called `name`. `before` runs once it has its address. */
function connectWith(
  request: ApiRequest,
  name: string,
  endpoint: JsonObject | undefined,
  before?: () => Promise<void>,
): Promise<LocalReply | undefined> {
  return withNetworks(request, [requestedNetwork(param(request, "id"), endpoint)], name, {
    run: async ([joined]) => {
      await before?.();
      const EndpointConfig = withAddress(endpoint, joined);
      return askNetwork(request, joined.name, "connect", { EndpointConfig });
    },
    undo: (joined) => askNetwork(request, joined.name, "disconnect"),
  });
}

/**
 * Replaces the settings of a stopped container on an overlay, as Docker does; the engine would keep the old ones and
 * report success. If the new ones are refused, it gets the old ones back.
 */
async function reconnect(
  request: ApiRequest,
  name: string,
  { part, endpoint: old }: Held,
): Promise<LocalReply | undefined> {
  const endpoint = request.body.object("EndpointConfig");
  let hasLeft = false;
  const leaveOld = async (): Promise<void> => {
    if (!hasLeft) refuseLocal(await askNetwork(request, part.localName, "disconnect"));
    hasLeft = true;
  };
  let reply: LocalReply | undefined;
  try {
    reply = await connectWith(request, name, endpoint, leaveOld);
    return reply;
  } finally {
    // Restore the old settings. The old address is still reserved: its task waits a moment for the container to come
    // back.
    if (hasLeft && (!reply || reply.status >= 400))
      await askNetwork(request, part.localName, "connect", { EndpointConfig: old.raw });
  }
}

async function connect(request: ApiRequest): Promise<ReplyTo<"POST /networks/:id/connect">> {
  if (!isMember(request)) return LOCAL;
  const { body } = request;
  const container = await inspectLocal<InspectedContainer>(request, body.text("Container"));
  if (!container) return LOCAL;
  const name = container.Name.replace(/^\//, "");
  const held = await heldOn(request, container, param(request, "id"));
  if (held?.endpoint.text("EndpointID"))
    throw new RequestError(
      409,
      `${name} is already attached to network ${held.part.name}. To change its settings there, disconnect it ` +
        `first: docker network disconnect ${held.part.name} ${name}`,
    );
  // A running container has settings without an endpoint after a connect that has failed. The engine refuses to
  // disconnect it, but replaces those settings at the next connect.
  const isRunning = container.State?.Running && !container.State.Restarting;
  const reply = await (held && !isRunning
    ? reconnect(request, name, held)
    : connectWith(request, name, body.object("EndpointConfig")));
  return reply ? passOn(reply) : LOCAL;
}

async function disconnect(request: ApiRequest): Promise<ReplyTo<"POST /networks/:id/disconnect">> {
  const ref = param(request, "id");
  if (!isMember(request)) return LOCAL;
  const own = await localNetwork(request, ref);
  const id = own ? overlayOf(own) : ref;
  const parts = id === undefined ? [] : partsOf(await overlayParts(request), id);
  const [first] = parts;
  if (!first || (own && parts.length === 1)) return LOCAL;
  const part = parts.length === 1 ? first : ((await partWith(request, parts)) ?? first);
  const path = `/networks/${encodeURIComponent(part.localName)}/disconnect`;
  return passOn(await requireLocal(request, { method: "POST", path, body: request.body.source }));
}

/** The part of an overlay that the container in the request's body is connected to. */
async function partWith(
  request: ApiRequest,
  parts: readonly OverlayPart[],
): Promise<OverlayPart | undefined> {
  const container = await inspectLocal<InspectedContainer>(request, request.body.text("Container"));
  const networks = container?.NetworkSettings?.Networks ?? {};
  return parts.find(({ localName }) => Object.hasOwn(networks, localName));
}

/** Operations of the engine on containers have no time limit. */
export const containerRoutes = {
  "POST /containers/create": create,
  "POST /networks/:id/connect": connect,
  "POST /networks/:id/disconnect": disconnect,
} satisfies Handlers;

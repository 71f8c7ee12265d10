import type { Labels } from "../../contract/api/base-types.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { parseDuration, NS_PER_MS } from "../../lib/units.ts";
import { GATEWAY_BRIDGE } from "../../model/overlay.ts";
import type { ApiRequest } from "../api-request.ts";
import { labelFilters, matchesLabels, parseFilters } from "../filters.ts";
import { askLocal, listLocal, NO_QUERY } from "../local/ask-local.ts";
import { overlayOf, type LocalNetwork } from "../local/overlay-bridges.ts";
import { removeSwarmNetwork } from "../local/remove-network.ts";
import { badRequest, nodeError } from "../request-error.ts";
import { json, type Handlers, type ReplyTo } from "../route.ts";
import { isPredefined, listNetworks } from "./networks.ts";

const KEYS = ["until", "label", "label!"];
/** Excludes the engine's predefined networks, which it does not remove. */
const CUSTOM = new URLSearchParams({ filters: JSON.stringify({ type: ["custom"] }) });

/** Parses `until`, the latest creation time of networks to remove: a time, or an age. Throws 400. */
function readUntil(text: string, nowMs: number): number {
  if (/^\d+(\.\d+)?$/.test(text)) return Number(text) * 1000;
  const at = Date.parse(text);
  if (/\d-\d/.test(text) && !Number.isNaN(at)) return at;
  try {
    return nowMs - parseDuration(text) / NS_PER_MS;
  } catch (error) {
    throw nodeError(error);
  }
}

/** Returns a predicate for the request's filters on labels and creation time. */
function readPruneFilter({
  query,
  modules,
}: ApiRequest): (labels: Labels, madeMs: number) => boolean {
  const filters = parseFilters(query, KEYS);
  const [until, ...others] = filters.get("until") ?? [];
  if (others.length > 0) throw badRequest("more than one until filter specified");
  const untilMs = until === undefined ? Infinity : readUntil(until, modules.clock.now());
  const wanted = labelFilters(filters, "label");
  const spared = labelFilters(filters, "label!");
  return (labels, madeMs) =>
    madeMs <= untilMs &&
    matchesLabels(labels, wanted) &&
    !(spared.length > 0 && matchesLabels(labels, spared));
}

/**
 * Removes the networks that no service and no running container uses; removing one in use fails. The engine's networks for
 * overlays are skipped, since a task may be about to use them. They are removed automatically. The gateway bridge
 * stays, as in swarm mode: an administrator may have created it with a subnet or MTU of their own.
 */
async function prune(request: ApiRequest): Promise<ReplyTo<"POST /networks/prune">> {
  const { modules } = request;
  if (modules.node.localState().state !== "active") return { kind: "local" };
  const isSelected = readPruneFilter(request);
  const local = (await listLocal(request, "/networks", CUSTOM)) as readonly LocalNetwork[];
  const names: string[] = [];
  const control = modules.control();
  for (const network of control ? await listNetworks(request) : []) {
    const { annotations, ingress = false } = network.spec ?? {};
    const isOwn = ingress || isPredefined(network);
    if (isOwn || !isSelected(annotations?.labels ?? {}, network.meta?.createdAtMs ?? 0)) continue;
    try {
      await removeSwarmNetwork(request, network.id);
      names.push(annotations?.name ?? "");
    } catch (error) {
      // The network is in use, or another client has removed it.
      if (!isSwarmError(error, "failed-precondition", "not-found")) throw error;
    }
  }
  for (const network of local) {
    const madeMs = Date.parse(network.Created ?? "") || 0;
    const isForOverlays = overlayOf(network) !== undefined || network.Name === GATEWAY_BRIDGE;
    if (isForOverlays || !isSelected(network.Labels ?? {}, madeMs)) continue;
    const path = `/networks/${network.Id}`;
    const reply = await askLocal(request, { method: "DELETE", path }, NO_QUERY);
    if (reply && reply.status < 300) names.push(network.Name);
  }
  return json({ NetworksDeleted: names.length === 0 ? null : names });
}

export const pruneNetworkRoutes = {
  "POST /networks/prune": prune,
} satisfies Handlers;

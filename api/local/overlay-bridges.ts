import type { Network } from "../../contract/api/types.ts";
import { groupBy } from "../../lib/group-by.ts";
import { OVERLAY_LABEL } from "../../model/overlay.ts";
import type { ApiRequest } from "../api-request.ts";
import { askLocal, glanceLocal, listLocal, listOf, NO_QUERY, refuseLocal } from "./ask-local.ts";

export type LocalNetwork = Network;

type Bridges = ReadonlyMap<string, readonly [LocalNetwork, ...LocalNetwork[]]>;

const OF_OVERLAYS = new URLSearchParams({ filters: JSON.stringify({ label: [OVERLAY_LABEL] }) });

/** The id of the overlay that a network of the local engine implements; undefined for the engine's own networks. */
export function overlayOf({ Labels: labels }: LocalNetwork): string | undefined {
  return labels?.[OVERLAY_LABEL];
}

/** A network of the local engine by name or id; undefined when there is none. */
export async function localNetwork(
  request: ApiRequest,
  ref: string,
): Promise<LocalNetwork | undefined> {
  const path = `/networks/${encodeURIComponent(ref)}`;
  const reply = await askLocal(request, { method: "GET", path }, NO_QUERY);
  if (!reply || reply.status === 404) return undefined;
  refuseLocal(reply);
  return reply.body as LocalNetwork;
}

/**
 * The networks of the local engine that implement overlays, by the overlay's id. An overlay with several subnets has
 * one for each; the first has the overlay's name.
 */
export async function overlayBridges(request: ApiRequest): Promise<Bridges> {
  return byOverlay(await listLocal(request, "/networks", OF_OVERLAYS));
}

/** Like {@link overlayBridges}, but empty if the engine does not answer soon. */
export async function overlayBridgesInTime(request: ApiRequest): Promise<Bridges> {
  const reply = await glanceLocal(request, "/networks", OF_OVERLAYS);
  return byOverlay(typeof reply === "string" ? [] : listOf(reply));
}

function byOverlay(listed: readonly unknown[]): Bridges {
  const all = listed as readonly LocalNetwork[];
  const sorted = all.toSorted((a, b) => a.Name.length - b.Name.length);
  return groupBy(sorted, (one) => overlayOf(one) ?? "");
}

/** The local engine's networks for an overlay (one for each subnet), by the overlay's id or a prefix of the id. */
export async function bridgesOf(request: ApiRequest, id: string): Promise<readonly LocalNetwork[]> {
  const all = await overlayBridges(request);
  const [, found = []] = [...all].find(([overlay]) => overlay.startsWith(id)) ?? [];
  return found;
}

/** The overlay with the id (or id prefix) `id` as one network of the local engine, with all its containers. */
export async function bridgeOf(request: ApiRequest, id: string): Promise<LocalNetwork | undefined> {
  const parts = await Promise.all(
    (await bridgesOf(request, id)).map((one) => localNetwork(request, one.Id)),
  );
  return joinedParts(parts.filter((one) => one !== undefined));
}

/** Merges the engine's networks for one overlay into one network, which has the name of the first. */
export function joinedParts(parts: readonly LocalNetwork[]): LocalNetwork | undefined {
  const [first, ...others] = parts;
  if (!first || others.length === 0) return first;
  const subnets = parts.flatMap(({ IPAM: ipam }) => ipam?.Config ?? []);
  const containers = Object.assign({}, ...parts.map(({ Containers: all }) => all));
  return { ...first, IPAM: { Config: subnets }, Containers: containers };
}

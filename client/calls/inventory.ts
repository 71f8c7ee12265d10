/** The images and local volumes of all nodes. */
import type { SwarmImages, SwarmVolumes } from "../../contract/api/data-types.ts";
import { onCode } from "../../lib/errors.ts";
import { send, type Requests } from "../api.ts";
import type { VolumesQuery, VolumeQuery, RemovalTerms } from "../../contract/api/request-types.ts";

/** A local volume. The node and the runtime are needed only if there are several of that name. */
export type VolumeRef = VolumeQuery & { readonly name: string };

/** One replica of a service; slot 0 is its only one. */
export interface Replica {
  readonly service: string;
  readonly slot: number;
}

/** The images of all nodes, or their copies of the one that `reference` names. */
export function listImages(api: Requests, reference?: string): Promise<SwarmImages> {
  return send(api, "GET /skep/v1/images", { query: { reference } });
}

/** The volumes of all nodes, or of one. */
export function listVolumes(api: Requests, query: VolumesQuery): Promise<SwarmVolumes> {
  return send(api, "GET /skep/v1/volumes", { query });
}

/** Removes a volume that nothing uses. */
export function removeVolume(
  api: Requests,
  { name, node, runtime }: VolumeRef,
  terms: RemovalTerms = {},
): Promise<void> {
  return send(api, "DELETE /skep/v1/volumes/:name", { name, query: { node, runtime, ...terms } });
}

/**
 * The volumes of all nodes; undefined if the caller may not list them, or the server cannot.
 * @param isNeeded whether that is an error
 */
export async function listVolumesIfAllowed(
  api: Requests,
  isNeeded: boolean,
): Promise<SwarmVolumes["Volumes"] | undefined> {
  const listing = send(api, "GET /skep/v1/volumes").then(({ Volumes }) => Volumes);
  return isNeeded
    ? listing
    : listing.catch(
        onCode(
          undefined,
          "denied",
          "not-found",
          "unavailable",
          "unimplemented",
          "failed-precondition",
        ),
      );
}

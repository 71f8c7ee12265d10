/** The images and local volumes of all nodes. */
import type {
  KeptImage,
  PruneClass,
  SwarmImages,
  SwarmVolumes,
} from "../../lib/docker-api/data-types.ts";
import { segment, type Call, type Requests, send } from "../api.ts";
import { readService } from "./services.ts";

/** A local volume. The node and the runtime are needed only if there are several of that name. */
export interface VolumeRef {
  readonly name: string;
  readonly node?: string | undefined;
  readonly runtime?: string | undefined;
}

/** One replica of a service; slot 0 is its only one. */
export interface Replica {
  readonly service: string;
  readonly slot: number;
}

/** The API path of a volume or of an operation on it, such as `/backup`. */
export function volumeCall(
  { name, node, runtime }: VolumeRef,
  verb = "",
): Required<Pick<Call, "path" | "query">> {
  return { path: `/skep/v1/volumes/${segment(name)}${verb}`, query: { node, runtime } };
}

/** A swarmd of 0.3.0 sends only the deprecated name. */
function withSkipped<T extends SwarmImages | SwarmVolumes>(list: T): T {
  return { ...list, SkippedNodes: list.SkippedNodes ?? list.Unasked };
}

/** The images of all nodes, or their copies of the one that `reference` names. */
export function listImages(api: Requests, reference?: string): Promise<SwarmImages> {
  return send(api, "GET /skep/v1/images", { query: { reference } }).then(withSkipped);
}

/** The images of services that exist only on the nodes. */
export function listKeptImages(api: Requests): Promise<readonly KeptImage[]> {
  return api.request<KeptImage[]>({ method: "GET", path: "/skep/v1/images/kept" });
}

/** Which volumes are listed, and how. */
export type VolumeQuery = {
  readonly name?: string | undefined;
  readonly node?: string | undefined;
  /** To measure them, each node reads all their directories. */
  readonly size: boolean;
  /** Answers from the records alone, without asking the nodes. */
  readonly recorded?: boolean | undefined;
  /** Only the recorded copies of volumes that need attention. */
  readonly troubled?: boolean | undefined;
};

/** The volumes of all nodes, or of one. */
export function listVolumes(api: Requests, query: VolumeQuery): Promise<SwarmVolumes> {
  return send(api, "GET /skep/v1/volumes", { query }).then(withSkipped);
}

/** Conditions for removing a volume. */
export type RemovalTerms = {
  /** Even if an existing service needs its data, or if only its record is left. */
  readonly force?: boolean | undefined;
  /** Only if it still has that class, or is outdated. */
  readonly prune?: PruneClass | undefined;
};

/** Removes a volume that nothing uses. */
export function removeVolume(
  api: Requests,
  volume: VolumeRef,
  terms: RemovalTerms = {},
): Promise<void> {
  const { path, query } = volumeCall(volume);
  return api.request({ method: "DELETE", path, query: { ...query, ...terms } });
}

/** The replicas of replicated services that use the local ones of `volumes`. */
export async function replicasUsing(
  api: Requests,
  volumes: SwarmVolumes["Volumes"],
): Promise<readonly Replica[]> {
  const replicas = new Map<string, Replica>();
  for (const { Service, Slot } of volumes.flatMap(({ IsLocal, Users }) => (IsLocal ? Users : [])))
    if ((await readService(api, Service)).Spec.Mode?.Replicated)
      replicas.set(`${Service}.${Slot}`, { service: Service, slot: Slot });
  return [...replicas.values()];
}

import type { SwarmVolumes } from "../../lib/docker-api/data-types.ts";
import { segment, type Api } from "../api.ts";
import { finish, operation, type DataWork } from "./operation.ts";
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

function callTo({ name, node, runtime }: VolumeRef, verb = "") {
  return { path: `/skep/v1/volumes/${segment(name)}${verb}`, query: { node, runtime } };
}

/** The volumes of all nodes, or of one. To measure them, each node reads all their directories. */
export function listVolumes(
  api: Api,
  query: { readonly node?: string | undefined; readonly size: boolean },
): Promise<SwarmVolumes> {
  return api.request<SwarmVolumes>({ method: "GET", path: "/skep/v1/volumes", query });
}

/** Removes a volume that nothing uses. */
export function removeVolume(api: Api, volume: VolumeRef): Promise<void> {
  return api.request({ method: "DELETE", ...callTo(volume) });
}

/** A tar archive of the volume. `command` runs in a task that uses it first; with `stop`, such tasks are stopped meanwhile. */
export function backUpVolume(
  work: DataWork,
  volume: VolumeRef,
  { stop, command }: { readonly stop?: boolean | undefined; readonly command?: string | undefined },
): AsyncIterable<Uint8Array> {
  return operation(work, { ...callTo(volume, "/backup"), body: { Stop: stop, Command: command } });
}

export interface VolumeRestore {
  readonly archive: AsyncIterable<Uint8Array>;
  /** About how large the archive is; 0 = unknown. */
  readonly sizeBytes: number;
  readonly stop?: boolean | undefined;
  readonly overwrite?: boolean | undefined;
}

/** Fills a volume from a tar archive. Its old data stays until all of the new is on the disk. */
export function restoreVolume(
  work: DataWork,
  volume: VolumeRef,
  { archive, sizeBytes, stop, overwrite }: VolumeRestore,
): Promise<void> {
  const body = { Stop: stop, Overwrite: overwrite, Size: sizeBytes };
  return finish(operation(work, { ...callTo(volume, "/restore"), body }, { bytes: archive }));
}

/** Moves a replica with its volumes to the node `to`, or else to the suitable one with the fewest tasks. */
export function moveReplica(
  work: DataWork,
  { service, slot }: Replica,
  { to, overwrite }: { readonly to?: string | undefined; readonly overwrite?: boolean | undefined },
): Promise<void> {
  const path = `/skep/v1/services/${segment(service)}/move`;
  return finish(operation(work, { path, body: { Slot: slot, Node: to, Overwrite: overwrite } }));
}

/** The replicas of replicated services that use the local ones of `volumes`. */
export async function replicasUsing(
  api: Api,
  volumes: SwarmVolumes["Volumes"],
): Promise<readonly Replica[]> {
  const replicas = new Map<string, Replica>();
  for (const { Service, Slot } of volumes.flatMap(({ IsLocal, Users }) => (IsLocal ? Users : [])))
    if ((await readService(api, Service)).Spec.Mode?.Replicated)
      replicas.set(`${Service}.${Slot}`, { service: Service, slot: Slot });
  return [...replicas.values()];
}

/** The scheduled backups of volumes on all nodes. */
import type { VolumeBackups } from "../../lib/docker-api/data-types.ts";
import { segment, type Requests } from "../api.ts";
import { finish, operation, type DataWork } from "./operation.ts";

const PATH = "/skep/v1/volume-backups";

/** A backup. `node` names one of the nodes that have its file. */
export type BackupRef = { readonly id: string; readonly node?: string | undefined };

export interface Recovery {
  /** @default the scheduler's choice */
  readonly to?: string | undefined;
  /** Whether replicas start although only some of their volumes have backups. */
  readonly partial?: boolean | undefined;
  /** @default the leader's */
  readonly passphrase?: string | undefined;
}

/** The backups of one volume, or of all. */
export function listVolumeBackups(api: Requests, volume?: string): Promise<VolumeBackups> {
  return api.request<VolumeBackups>({ method: "GET", path: PATH, query: { volume } });
}

/** Deletes a backup. Returns the nodes that have not answered, and may still have it. */
export function removeVolumeBackup(
  api: Requests,
  query: BackupRef,
): Promise<Pick<VolumeBackups, "SkippedNodes">> {
  return api.request({ method: "DELETE", path: PATH, query });
}

/** The file of a backup, as it is stored. */
export function readVolumeBackup(work: DataWork, query: BackupRef): AsyncIterable<Uint8Array> {
  return operation(work, { path: `${PATH}/read`, query });
}

/** Restores the volumes of a lost node on other nodes, and starts their replicas. Throws unless all are back. */
export function recoverVolumes(
  work: DataWork,
  node: string,
  { to, partial, passphrase }: Recovery,
): Promise<void> {
  const path = `/skep/v1/nodes/${segment(node)}/recover-volumes`;
  return finish(
    operation(work, { path, body: { To: to, Partial: partial, Passphrase: passphrase } }),
  );
}

/** The scheduled backups of volumes on all nodes, and recovery from them. The leader does the work (`manager/data/backups`). */
import { parseBackupId } from "../../lib/backup-id.ts";
import type { VolumeBackup, VolumeBackups } from "../../lib/docker-api/data-types.ts";
import type { StoredBackup, StoredBackupWork } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { json, param, type Reply, type Route } from "../route.ts";
import { unaskedJson } from "../translate/data.ts";
import { wantsUpgrade, type Takeover, type UpgradeRoute } from "../upgrades.ts";
import { inventoriesOf, takeOver } from "./data.ts";

/** One entry for each backup, with all nodes that have its file. */
function backupsJson(files: readonly StoredBackup[]): readonly VolumeBackup[] {
  const backups = new Map<string, VolumeBackup>();
  for (const file of files) {
    const name = parseBackupId(file.id);
    if (!name) continue;
    const known = backups.get(file.id)?.StoredOn ?? [];
    backups.set(file.id, {
      ID: file.id,
      Service: name.service,
      Volume: name.volume,
      CreatedAt: new Date(name.madeAtMs).toISOString(),
      Size: file.sizeBytes,
      IsEncrypted: name.isEncrypted,
      DataID: file.dataId,
      SourceNode: file.sourceHostname,
      StoredOn: [...known, { NodeID: file.nodeId, Node: file.hostname }],
    });
  }
  return [...backups.values()];
}

async function list(request: ApiRequest): Promise<Reply> {
  const listBackups = { volume: request.query.get("volume") ?? "" };
  const parts = await inventoriesOf(request, { kind: "listBackups", listBackups });
  return json({
    Backups: backupsJson(parts.flatMap(({ backups }) => backups)),
    Unasked: parts.flatMap(({ unasked }) => unasked.map(unaskedJson)),
  } satisfies VolumeBackups);
}

function backupIn({ query }: ApiRequest): StoredBackupWork {
  return { id: query.get("id") ?? "", node: query.get("node") ?? "" };
}

async function remove(request: ApiRequest): Promise<Reply> {
  const parts = await inventoriesOf(request, {
    kind: "removeBackup",
    removeBackup: backupIn(request),
  });
  return json({ Unasked: parts.flatMap(({ unasked }) => unasked.map(unaskedJson)) });
}

function read(request: ApiRequest): Promise<Takeover> {
  return takeOver(request, { kind: "readBackup", readBackup: backupIn(request) });
}

function recover(request: ApiRequest): Promise<Takeover> {
  const { body } = request;
  const asked = {
    node: param(request, "id"),
    to: body.text("To"),
    partial: body.flag("Partial") ?? false,
    passphrase: body.text("Passphrase"),
  };
  return takeOver(request, { kind: "recover", recover: asked });
}

/** Routes that take over their connection. */
export const volumeBackupUpgrades: readonly UpgradeRoute[] = [
  { method: "POST", path: "/skep/v1/volume-backups/read", open: read },
  { method: "POST", path: "/skep/v1/nodes/:id/recover-volumes", open: recover },
];

export const volumeBackupRoutes: readonly Route[] = [
  { method: "GET", path: "/skep/v1/volume-backups", untimed: true, handle: list },
  { method: "DELETE", path: "/skep/v1/volume-backups", untimed: true, handle: remove },
  ...volumeBackupUpgrades.map(({ method, path }) => ({ method, path, handle: wantsUpgrade })),
];

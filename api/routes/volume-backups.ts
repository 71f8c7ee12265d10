/** The scheduled backups of volumes on all nodes, and recovery from them. The leader does the work (`manager/data/backups`). */
import { parseBackupId } from "../../lib/backup-id.ts";
import type { VolumeBackup } from "../../lib/docker-api/data-types.ts";
import type { StoredBackup } from "../../proto/generated.ts";
import { json, type Handlers } from "../route.ts";
import { skippedJson } from "../translate/data.ts";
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

export const volumeBackupRoutes = {
  "POST /skep/v1/volume-backups/read": (request, { query }) =>
    takeOver(request, { kind: "readBackup", readBackup: query }),

  "POST /skep/v1/nodes/:id/recover-volumes": (request, { id: ref, body }) => {
    const asked = { node: ref, to: body.To, partial: body.Partial, passphrase: body.Passphrase };
    return takeOver(request, { kind: "recover", recover: asked });
  },

  "GET /skep/v1/volume-backups": async (request, { query }) => {
    const parts = await inventoriesOf(request, { kind: "listBackups", listBackups: query });
    return json({
      Backups: backupsJson(parts.flatMap(({ backups }) => backups)),
      SkippedNodes: skippedJson(parts),
    });
  },

  "DELETE /skep/v1/volume-backups": async (request, { query }) => {
    const parts = await inventoriesOf(request, { kind: "removeBackup", removeBackup: query });
    return json({ SkippedNodes: skippedJson(parts) });
  },
} satisfies Handlers;

/** The scheduled backups of volumes on all nodes, and recovery from them. The leader does the work (`manager/node-storage/backups`). */
import { parseBackupId, parseSetId } from "../../contract/backup-id.ts";
import type { BackupPlace, VolumeBackup } from "../../contract/api/data-types.ts";
import { completeAmong, setOf } from "../../model/backup-sets.ts";
import { STACK_LABEL } from "../../contract/api/labels.ts";
import { namesOf } from "../../model/former-names.ts";
import { labelOf } from "../../model/owner.ts";
import { readRecords } from "./stack-records.ts";
import { make } from "../../proto/codec.ts";
import type { StoredBackup } from "../../proto/generated.ts";
import { badRequest } from "../request-error.ts";
import { json, type Handlers } from "../route.ts";
import { dataOperationJson, skippedJson } from "../translate/data.ts";
import { inventoriesOf, takeOver } from "./data.ts";

function placeJson(file: StoredBackup): BackupPlace {
  return {
    NodeID: file.nodeId,
    Node: file.hostname,
    Added: file.isIncremental ? file.addedBytes : undefined,
    FullReason: file.fullReason || undefined,
    Damage: file.damage || undefined,
  };
}

/** One entry for each backup, with all nodes that have its file. */
function backupsJson(files: readonly StoredBackup[]): readonly VolumeBackup[] {
  const backups = new Map<string, VolumeBackup>();
  const complete = new Set(completeAmong(files));
  for (const file of files) {
    const name = parseBackupId(file.id);
    if (!name) continue;
    const known = backups.get(file.id);
    backups.set(file.id, {
      ID: file.id,
      Service: name.service,
      Volume: name.volume,
      CreatedAt: new Date(name.madeAtMs).toISOString(),
      Size: file.sizeBytes,
      IsEncrypted: name.isEncrypted,
      Set: file.setVolumes.length > 0 ? setOf(file) : undefined,
      IsSetIncomplete: !complete.has(file) || undefined,
      DataID: file.dataId,
      SourceNode: file.sourceHostname,
      StoredOn: [...(known?.StoredOn ?? []), placeJson(file)],
      IsRequested: known?.IsRequested ?? (file.requestedBy !== "" || undefined),
      KeptFor: known?.KeptFor ?? (file.keptFor || undefined),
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

  "POST /skep/v1/services/:id/backup": (request, { id: service, body }) =>
    takeOver(request, { kind: "backUpService", backUpService: { service, force: body.Force } }),

  "POST /skep/v1/services/:id/drill": (request, { id: service }) =>
    takeOver(request, { kind: "drillService", drillService: { service } }),

  "POST /skep/v1/services/:id/restore": async (request, { id, body }) => {
    const set = parseSetId(body.Set);
    if (body.Set !== "") {
      const wanted = make("GetServiceRequest", { ref: id });
      const { service } = await request.control().getService(wanted, request.call);
      const stackName = labelOf(service?.spec, STACK_LABEL);
      const [stack] = stackName ? (await readRecords(request, stackName)).stacks : [];
      if (
        !(service && set && namesOf(service, stack).includes(set.service)) ||
        !Number(set?.slot) ||
        body.At !== "" ||
        (body.Slot > 0 && body.Slot !== Number(set?.slot))
      )
        throw badRequest(
          `"${body.Set}" must be the ID of a set of this service or replica, and excludes a time. Next: swarm volume backups`,
        );
    }
    const atMs = body.At === "" ? 0 : Date.parse(body.At);
    if (body.At !== "" && !(atMs > 0))
      throw badRequest(`"${body.At}" is not a time such as 2026-01-31T08:00:00Z`);
    const which = make(
      "RestoreOperation",
      set
        ? {
            ...(/^\d{1,15}$/.test(set.slot) ? { slot: Number(set.slot) } : { place: set.slot }),
            latestMs: set.madeAtMs,
            isExact: true,
          }
        : { slot: body.Slot, latestMs: atMs },
    );
    const asked = { service: id, which, force: body.Force, passphrase: body.Passphrase };
    return takeOver(request, { kind: "restoreService", restoreService: asked });
  },

  "GET /skep/v1/volume-operations": async ({ control, consistency, call }) => {
    const { operations } = await control().listDataOperations({ consistency }, call);
    return json(operations.map(dataOperationJson));
  },

  "GET /skep/v1/volume-backups": async (request, { query }) => {
    // Whether a set is complete shows only with its other volumes.
    const parts = await inventoriesOf(request, {
      kind: "listBackups",
      listBackups: { volume: "" },
    });
    const all = backupsJson(parts.flatMap(({ backups }) => backups));
    return json({
      Backups: all.filter(({ Volume }) => query.volume === "" || Volume === query.volume),
      SkippedNodes: skippedJson(parts),
    });
  },

  "DELETE /skep/v1/volume-backups": async (request, { query }) => {
    const parts = await inventoriesOf(request, { kind: "removeBackup", removeBackup: query });
    return json({ SkippedNodes: skippedJson(parts) });
  },
} satisfies Handlers;

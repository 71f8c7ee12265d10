/** The scheduled backups of volumes on all nodes, and recovery from them. The leader does the work (`manager/backups`). */
import { parseBackupId, parseSetId, setIdOf } from "../../contract/backup-id.ts";
import type {
  BackupPlace,
  RestorePlan as PlanJson,
  VolumeBackup,
} from "../../contract/api/data-types.ts";
import { completeAmong, setOf } from "../../model/backup-sets.ts";
import { STACK_LABEL } from "../../contract/api/labels.ts";
import { namesOf } from "../../model/former-names.ts";
import { labelOf } from "../../model/owner.ts";
import { readRecords } from "./stack-records.ts";
import { make } from "../../proto/codec.ts";
import {
  ExistingFiles,
  type RestoreDataWork,
  type RestoreOperation,
  type RestorePlan,
  type StoredBackup,
} from "../../proto/generated.ts";
import { watchBackupOwner, watchServiceOwner, watchStackOwner } from "../access/volumes.ts";
import type { ApiRequest } from "../api-request.ts";
import { badRequest } from "../request-error.ts";
import type { RestoreDataRequest } from "../../contract/api/request-types.ts";
import type { Decoded } from "../route-input.ts";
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
    const StoredOn = [...(known?.StoredOn ?? []), placeJson(file)];
    // A damaged copy may have lost its metadata.
    if (known && file.damage !== "") {
      backups.set(file.id, { ...known, StoredOn });
      continue;
    }
    backups.set(file.id, {
      ID: file.id,
      Service: name.service,
      Stack: file.stack || undefined,
      Volume: name.volume,
      CreatedAt: new Date(name.madeAtMs).toISOString(),
      Size: file.sizeBytes,
      IsEncrypted: name.isEncrypted,
      Set: file.setVolumes.length > 0 ? setOf(file) : undefined,
      IsSetIncomplete: !complete.has(file) || undefined,
      DataID: file.dataId,
      SourceNode: file.sourceHostname,
      StoredOn,
      IsRequested: known?.IsRequested ?? (file.requestedBy !== "" || undefined),
      KeptFor: known?.KeptFor ?? (file.keptFor || undefined),
    });
  }
  return [...backups.values()];
}

interface SetChoice {
  readonly Set: string;
  readonly At: string;
  readonly Slot: number;
}

interface ChosenSet {
  /**
   * The replica as it is written in the IDs of backups: its slot, or the node for a global service. Empty if none is
   * chosen.
   */
  readonly place: string;
  /**
   * Set if the backup set (one backup of all volumes of a replica) was saved under another service, which shares the
   * volumes with this one: that service's replica in the set's ID.
   */
  readonly savedAt?: string;
  readonly latestMs: number;
  readonly isExact: boolean;
}

const isSlot = (place: string): boolean => /^\d{0,15}$/.test(place);

async function chosenSet(request: ApiRequest, id: string, body: SetChoice): Promise<ChosenSet> {
  const asked = body.Slot > 0 ? String(body.Slot) : "";
  if (body.Set !== "") {
    const set = parseSetId(body.Set);
    const wanted = make("GetServiceRequest", { ref: id });
    const { service, backups } = await request.control().getService(wanted, request.call);
    const stackName = labelOf(service?.spec, STACK_LABEL);
    const [stack] = stackName ? (await readRecords(request, stackName)).stacks : [];
    const isOwn = service && set && namesOf(service, stack).includes(set.service);
    if (
      !(set && (isOwn || backups?.savedWith.includes(set.service))) ||
      Number(set.slot) === 0 ||
      body.At !== "" ||
      (isOwn && body.Slot > 0 && body.Slot !== Number(set.slot))
    )
      throw badRequest(
        `"${body.Set}" must be the ID of a set of this service or replica, and excludes a time. Next: swarm backup ls`,
      );
    const time = { latestMs: set.madeAtMs, isExact: true };
    // Global services that share a set have the same node. Slots of different services are unrelated.
    const isSamePlace = isOwn || (service?.spec?.mode === "global" && !isSlot(set.slot));
    return isSamePlace
      ? { ...time, place: set.slot }
      : { ...time, place: asked, savedAt: set.slot };
  }
  const latestMs = body.At === "" ? 0 : Date.parse(body.At);
  if (body.At !== "" && !(latestMs > 0))
    throw badRequest(`"${body.At}" is not a time such as 2026-01-31T08:00:00Z`);
  return { place: asked, latestMs, isExact: false };
}

/** Which replicas of the service `id` get which sets. */
export async function restoreOf(
  request: ApiRequest,
  id: string,
  body: SetChoice,
): Promise<RestoreOperation> {
  const { place, savedAt = "", ...time } = await chosenSet(request, id, body);
  const replica = isSlot(place) ? { slot: Number(place), place: savedAt } : { place };
  return make("RestoreOperation", { ...time, ...replica });
}

async function restoreWorkOf(
  request: ApiRequest,
  body: Decoded<RestoreDataRequest>,
): Promise<RestoreDataWork> {
  const { Service: service, Stack: stack, Undo: isUndo } = body;
  const set = stack === "" ? "" : body.Set;
  if (set !== "" && body.At !== "") throw badRequest("give either Set or At");
  const which = await restoreOf(request, service, set === "" ? body : { ...body, Set: "" });
  const { Force: force, Passphrase: passphrase, Planned: planned } = body;
  return { service, which: { ...which, stack, isUndo }, force, passphrase, planned, set };
}

function planJson(plan: RestorePlan): PlanJson {
  const timeText = (ms: number): string => new Date(ms).toISOString();
  return {
    ID: plan.id,
    CreatedAt: timeText(plan.madeAtMs),
    Volumes: plan.volumes.map(({ name, hostname, service, slot, backupId, source }) => {
      const backup = parseBackupId(backupId);
      return {
        Name: name,
        Node: hostname,
        Service: service,
        Slot: slot,
        Set: backup && setIdOf(backup),
        SetCreatedAt: backup && timeText(backup.madeAtMs),
        Source: source || undefined,
      };
    }),
    Stopped: plan.stopped,
    Uncovered: plan.uncovered,
    Warnings: plan.warnings,
    UndoneAt: plan.undoneAtMs > 0 ? timeText(plan.undoneAtMs) : undefined,
    IsUndoable: plan.isUndoable,
  };
}

export const volumeBackupRoutes = {
  "POST /skep/v1/volume-backups/plan-restore": async (request, { body }) => {
    const planRestore = await restoreWorkOf(request, body);
    const [inventory] = await inventoriesOf(request, { kind: "planRestore", planRestore });
    return json(planJson(inventory?.restorePlan ?? make("RestorePlan")));
  },

  "POST /skep/v1/volume-backups/restore": async (request, { body }) => {
    const restoreData = await restoreWorkOf(request, body);
    await (body.Stack === ""
      ? watchServiceOwner(request, body.Service)
      : watchStackOwner(request, body.Stack));
    return takeOver(request, { kind: "restoreData", restoreData });
  },

  "POST /skep/v1/volume-backups/read": async (request, { query }) => {
    await watchBackupOwner(request, query.id);
    return takeOver(request, { kind: "readBackup", readBackup: query });
  },

  "POST /skep/v1/nodes/:id/recover-volumes": (request, { id: ref, body }) => {
    const asked = { node: ref, to: body.To, partial: body.Partial, passphrase: body.Passphrase };
    return takeOver(request, { kind: "recover", recover: asked });
  },

  "POST /skep/v1/services/:id/backup": (request, { id: service, body }) =>
    takeOver(request, { kind: "backUpService", backUpService: { service, force: body.Force } }),

  "POST /skep/v1/stacks/:name/backup": async (request, { name: stack, body }) => {
    await watchStackOwner(request, stack);
    return takeOver(request, { kind: "backUpStack", backUpStack: { stack, force: body.Force } });
  },

  "POST /skep/v1/services/:id/drill": (request, { id: service }) =>
    takeOver(request, { kind: "drillService", drillService: { service } }),

  "POST /skep/v1/services/:id/restore": async (request, { id, body }) => {
    const which = await restoreOf(request, id, body);
    const asked = { service: id, which, force: body.Force, passphrase: body.Passphrase };
    return takeOver(request, { kind: "restoreService", restoreService: asked });
  },

  "POST /skep/v1/services/:id/read-files": async (request, { id, body }) => {
    const asked = { service: id, path: body.Path, passphrase: body.Passphrase };
    const { savedAt: _, ...set } = await chosenSet(request, id, body);
    const readFiles = make("SetFilesWork", {
      ...asked,
      ...set,
      asArchive: body.Archive,
    });
    return takeOver(request, { kind: "readFiles", readFiles });
  },

  "POST /skep/v1/services/:id/restore-files": async (request, { id, body }) => {
    if (body.Overwrite && body.SkipExisting)
      throw badRequest("give either Overwrite or SkipExisting");
    const asked = { service: id, path: body.Path, passphrase: body.Passphrase };
    const { savedAt: _, ...set } = await chosenSet(request, id, body);
    const otherwise = body.SkipExisting ? ExistingFiles.SKIP : ExistingFiles.REFUSE;
    const restoreFiles = make("SetFilesWork", {
      ...asked,
      ...set,
      existing: body.Overwrite ? ExistingFiles.REPLACE : otherwise,
    });
    return takeOver(request, { kind: "restoreFiles", restoreFiles });
  },

  "GET /skep/v1/volume-operations": async ({ control, consistency, call }) => {
    const { operations } = await control().listDataOperations({ consistency }, call);
    return json(operations.map(dataOperationJson));
  },

  "GET /skep/v1/volume-backups": async (request, { query }) => {
    // List all volumes and filter afterwards: whether a backup set is complete depends on its other volumes too.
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

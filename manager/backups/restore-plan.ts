/** What a restore or an undo is going to replace. Planning changes nothing. */
import { sha256Hex } from "../../lib/sha256.ts";
import { chooseFiles } from "../../model/backup-sets.ts";
import { copyId } from "../../model/data/volume-copies.ts";
import { nameOf } from "../../model/owner.ts";
import { make } from "../../proto/codec.ts";
import type {
  DataOperation,
  RestoredVolume,
  Service,
  StoredBackup,
} from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import type { DataModules } from "../volumes/modules.ts";
import type { PlacedVolume } from "../volumes/records/copy-draft.ts";
import { liveAmong } from "./live-copies.ts";
import { isRemoved } from "./stack-services.ts";

const PLAN_ID_LENGTH = 16;

/** For each volume of a replica, the files that it may get, the best first. */
export type Candidates = Map<PlacedVolume, readonly StoredBackup[]>;

export interface Target {
  readonly entry: RestoredVolume;
  /** The copies of the chosen backup, and of fallbacks in case it is damaged. Empty for an undo. */
  readonly files: readonly StoredBackup[];
}

export interface Plan {
  readonly targets: readonly Target[];
  /** The data that is left out, each with the reason. The operation then fails once it has restored the rest. */
  readonly uncovered: readonly string[];
}

export function placeOfEntry({ nodeId, runtime, name }: RestoredVolume): PlacedVolume {
  return { nodeId, volume: { runtime, name } };
}

export function copyIdOf(entry: RestoredVolume): string {
  return copyId(entry.nodeId, entry);
}

/** The volumes of one replica, each with the best of its candidates. */
export function targetsOf(
  { store: { view }, nodes }: DataModules,
  { service, slot }: { readonly service: Service; readonly slot: number },
  candidates: Candidates,
): readonly Target[] {
  const live = [...candidates].flatMap(([{ nodeId, volume }, files]) => [
    ...liveAmong(view, view.volumeCopy.get(copyId(nodeId, volume)), files),
  ]);
  return [...chooseFiles(candidates, new Set(live))].map(([to, file]) => {
    const entry = make("RestoredVolume", {
      nodeId: to.nodeId,
      hostname: nodes.nameOf(to.nodeId),
      runtime: to.volume.runtime,
      name: to.volume.name,
      service: nameOf(service),
      serviceId: isRemoved(view, service) ? "" : service.id,
      slot,
      backupId: file.id,
      dataId: file.dataId,
      imagePath: file.imagePath,
      teamId: view.volumeCopy.get(copyId(to.nodeId, to.volume))?.teamId ?? file.teamId,
    });
    return { entry, files: candidates.get(to) ?? [] };
  });
}

/**
 * Two plans have the same ID if they give the same volumes the same data, and no restore has replaced one of those
 * volumes in between.
 * @param ownId the operation that carries out the plan, whose earlier attempts do not count
 */
export function planId({ targets }: Plan, view: StoreView, ownId?: string): string {
  const lastRestores = new Map<string, string>();
  for (const { id, restore } of restoresIn(view).toReversed())
    for (const entry of restore?.volumes ?? [])
      if (entry.isDone && id !== ownId) lastRestores.set(copyIdOf(entry), id);
  const parts = targets.map(({ entry }) => {
    const id = copyIdOf(entry);
    return [id, entry.backupId, entry.source, lastRestores.get(id)].join();
  });
  return sha256Hex(parts.toSorted().join("\n")).slice(0, PLAN_ID_LENGTH);
}

/** The stored restores and undos, the latest first. */
export function restoresIn(view: StoreView): readonly DataOperation[] {
  const versionOf = ({ meta }: DataOperation): number => meta?.version?.index ?? 0;
  return [...view.dataOperation.all()]
    .filter(({ restore }) => restore)
    .toSorted((a, b) => b.dueAtMs - a.dueAtMs || versionOf(b) - versionOf(a));
}

/** Whether the replacement of the volume's data has begun, and has not ended. */
export function isUnfinished({ before, isDone }: RestoredVolume): boolean {
  return before !== null && !isDone;
}

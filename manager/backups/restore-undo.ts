/** Plans how the data that a restore has replaced is put back. An undo replaces data too, so it can be undone in turn. */
import { failedPrecondition, type SwarmError } from "../../lib/errors.ts";
import { groupBy } from "../../lib/group-by.ts";
import { shellWord } from "../../lib/words.ts";
import { putsDataBack } from "../../model/capability.ts";
import { isCurrent } from "../../model/data/copy-state.ts";
import { activeClaims, isUsedBy, volumeKey } from "../../model/data/volume-copies.ts";
import { nameOf } from "../../model/owner.ts";
import { isLost } from "../../model/task-state.ts";
import type { DataOperation, RestoredVolume, Service, VolumeClaim } from "../../proto/generated.ts";
import type { Client } from "../node-work/client.ts";
import type { StoreView } from "../store/tables.ts";
import type { DataModules } from "../volumes/modules.ts";
import { copyIdOf, isUnfinished, restoresIn, type Plan } from "./restore-plan.ts";
import { isRemoved, serviceOrRemoved } from "./stack-services.ts";

/** What a request is about. */
export interface Scope {
  /** The name of the stack or the service. */
  readonly subject: string;
  readonly services: readonly Service[];
  /** 0 = all replicas. */
  readonly slot: number;
}

export interface UndoPlan extends Plan {
  /** When the operation that it undoes was asked for. */
  readonly undoneAtMs: number;
}

function refusal(name: string, why: string): SwarmError {
  return failedPrecondition(`${why}. Nothing was changed`, {
    details: { reason: "cannot-undo", name },
  });
}

/**
 * Whether the volume has moved to another node since the restore. The old node's record may be gone, so other nodes'
 * copies are checked too. A global service's replica never moves.
 */
function hasMovedAway(view: StoreView, entry: RestoredVolume): boolean {
  const copy = view.volumeCopy.get(copyIdOf(entry));
  if (copy && !isCurrent(copy)) return true;
  return (
    entry.slot !== 0 &&
    [...view.volumeCopy.named(entry.name)].some(
      (other) =>
        other.nodeId !== entry.nodeId &&
        volumeKey(other) === volumeKey(entry) &&
        isUsedBy(other, entry),
    )
  );
}

/** Throws unless the volume is still the one that was restored, and its node has the previous data. */
async function mustHavePreviousData(
  entries: readonly RestoredVolume[],
  { store, records }: DataModules,
  { signal }: Client,
): Promise<void> {
  for (const [nodeId, own] of groupBy(entries, (entry) => entry.nodeId)) {
    const [{ name: first, hostname }] = own;
    const node = store.view.node.get(nodeId);
    if (!node || isLost(node))
      throw refusal(
        first,
        `the previous data of volume ${first} is on node ${hostname}, which is down`,
      );
    if (!node.description || !putsDataBack(node.description))
      throw refusal(first, `node ${hostname} cannot put data back until its swarmd is upgraded`);
    const { volumes } = await records.refresh(nodeId, signal);
    for (const entry of own) {
      const { name, runtime, replaced, lostNodeId } = entry;
      if (lostNodeId !== "")
        throw refusal(
          name,
          `the previous data of volume ${name} was on a lost node. If that node returns, use: swarm volume choose ${shellWord(name)} --node NODE`,
        );
      if (hasMovedAway(store.view, entry))
        throw refusal(name, `volume ${name} has left node ${hostname} since it was restored`);
      const isKept = volumes.some(
        ({ volume, isEmpty }) =>
          volume?.name === replaced && volume.runtime === runtime && !isEmpty,
      );
      if (replaced !== "" && !isKept)
        throw refusal(
          replaced,
          `the previous data of volume ${name} is gone: volume ${replaced} on node ${hostname} was removed or pruned`,
        );
    }
  }
}

/** Undoes the last restore that has replaced volumes of `services`, for those volumes. */
export async function planUndo(
  { subject, services, slot }: Scope,
  modules: DataModules,
  client: Client,
): Promise<UndoPlan> {
  const { view } = modules.store;
  const byName = new Map(services.map((service) => [nameOf(service), service]));
  const activeClaimsOn = (entry: RestoredVolume): readonly VolumeClaim[] => {
    const copy = view.volumeCopy.get(copyIdOf(entry));
    return copy ? activeClaims(copy) : [];
  };
  // A stack's restore lists a shared volume under only one of its replicas.
  const isMeant = (entry: RestoredVolume): boolean =>
    [entry, ...activeClaimsOn(entry)].some(
      (user) => byName.has(user.service) && (slot === 0 || user.slot === slot),
    );
  // A team may not get back data from before it owned the volume, just as it cannot see those backups.
  const isVisible = ({ teamId }: RestoredVolume): boolean =>
    !modules.team || modules.team.id === teamId;
  const begunIn = ({ restore }: DataOperation): readonly RestoredVolume[] =>
    (restore?.volumes ?? []).filter((entry) => entry.before && isMeant(entry) && isVisible(entry));
  const isUnlisted = ({ restore, serviceId }: DataOperation): boolean =>
    restore?.isDone === true &&
    restore.volumes.length === 0 &&
    services.some(({ id }) => id === serviceId);
  const last = restoresIn(view).find((one) => isUnlisted(one) || begunIn(one).length > 0);
  if (!last) throw refusal(subject, `no restore of ${subject} is known, so there is none to undo`);
  if (isUnlisted(last))
    throw refusal(
      subject,
      `the last restore of ${last.subject} was made while a manager ran an older version, which does not record what it replaces`,
    );
  const entries = begunIn(last);
  const withService = (entry: RestoredVolume): RestoredVolume => {
    const service = serviceOrRemoved(view, entry.service);
    return { ...entry, serviceId: service && !isRemoved(view, service) ? service.id : "" };
  };
  const plan = (next: readonly RestoredVolume[]): UndoPlan => ({
    targets: next.map((entry) => ({ entry: withService(entry), files: [] })),
    uncovered: [],
    undoneAtMs: last.dueAtMs,
  });
  if (entries.some(isUnfinished)) {
    // If the last operation is an unfinished undo, finish it instead of reversing it.
    if (last.restore?.isUndo) return plan(last.restore.volumes.filter(({ isDone }) => !isDone));
    throw refusal(subject, `the restore of ${last.subject} has not ended. Next: swarm doctor`);
  }
  const undo = plan(
    entries.map((entry) => ({
      ...entry,
      backupId: "",
      source: entry.replaced,
      dataId: entry.before?.dataId ?? "",
      teamId: view.volumeCopy.get(copyIdOf(entry))?.teamId ?? entry.teamId,
      before: null,
      isDone: false,
      replaced: "",
    })),
  );
  await mustHavePreviousData(entries, modules, client);
  return undo;
}

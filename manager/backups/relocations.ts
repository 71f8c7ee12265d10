/**
 * The leader's loop that relocates backup sets (each is one backup of all volumes of a replica) from nodes that may no
 * longer read them, including the sets of removed services. A worker may read a set if it has the set's volumes, or may
 * run every service that uses them.
 */
import { parseBackupId } from "../../contract/backup-id.ts";
import { RELOCATION_LOOP } from "../../contract/api/finding-codes.ts";
import { CLOCK_LOOK_MS, sleep } from "../../lib/clock.ts";
import { failedPrecondition, isSwarmError } from "../../lib/errors.ts";
import type { Work } from "../../lib/faults.ts";
import { groupBy } from "../../lib/group-by.ts";
import { setOf } from "../../model/backup-sets.ts";
import { activeClaims } from "../../model/data/volume-copies.ts";
import { nameOf } from "../../model/owner.ts";
import {
  DataOperationPhase as Phase,
  NodeRole,
  NodeState,
  type Node,
} from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import { listNode } from "./catalog.ts";
import { isPlain, readersOf } from "./readers.ts";
import { madeAtMs } from "./retention.ts";
import { ownNamesOf } from "./retention-state.ts";
import { relocateSet, type RelocationModules } from "./relocate-set.ts";
import { unlessInUse } from "./background-work.ts";

/** The delay before a node with unfinished work is examined again doubles up to this. A failed attempt may read whole sets. */
const RETRY_MS_MAX = 600_000;

/** How long one examination may last. Copying sets can take hours, and failures that far apart must still count as repeated. */
const ROUND_MS_MAX = 86_400_000;

/** A fingerprint of the service fields that `readersOf` uses. When it changes, all workers are examined again. */
function servicesKey(view: StoreView): string {
  const users = new Set(
    [...view.volumeCopy.all()].flatMap(activeClaims).map(({ service }) => service),
  );
  const services = [...view.service.all()].filter(
    (service) => service.backupStatus || users.has(nameOf(service)),
  );
  const rules = services.map(({ id, spec }) => {
    const { constraints, scheduler } = spec?.task?.placement ?? {};
    return [id, constraints, scheduler];
  });
  return JSON.stringify(rules);
}

/** A fingerprint of what `readersOf` uses of the node. Any change that affects constraints increases the node's version. */
function nodeKey(view: StoreView, { id, meta }: Node): string {
  return `${meta?.version?.index} ${view.volumeCopy.by("node", id).size}`;
}

/**
 * Relocates the sets that the node may not read. Returns false if it has to be examined again.
 * @throws SwarmError `failed-precondition` if its sets could not be listed, or one could not be relocated
 */
export async function relocateFrom(
  node: Node,
  modules: RelocationModules,
  signal: AbortSignal,
): Promise<boolean> {
  const { store, log } = modules;
  // A running backup may have chosen this node before it lost its right to read, so examine the node again afterwards.
  const isDone = ![...store.view.dataOperation.all()].some(
    ({ backup, phase }) => backup && phase === Phase.RUNNING,
  );
  const { backups, skippedNodes = [] } = await listNode(modules, node, "", signal);
  if (!backups) {
    if (store.view.node.get(node.id)?.status?.state !== NodeState.READY) return false;
    throw failedPrecondition(`its sets could not be listed: ${skippedNodes[0]?.reason}`);
  }
  // The oldest first, so that each incremental copy shares files with the one before it.
  const plain = backups.filter(isPlain).toSorted((a, b) => madeAtMs(a) - madeAtMs(b));
  const serviceIds = new Map<string, string>();
  for (const service of plain.length > 0 ? store.view.service.all() : [])
    for (const name of ownNamesOf(store.view, service)) serviceIds.set(name, service.id);
  const failures: string[] = [];
  for (const files of groupBy(plain, setOf).values()) {
    const [file] = files;
    const serviceId = serviceIds.get(parseBackupId(file.id)?.service ?? "") ?? "";
    const service = store.view.service.get(serviceId);
    const readers = readersOf(store.view, file, service);
    if (readers.includes(store.view.node.get(node.id) ?? node)) continue;
    // Leave a set alone if this swarm knows neither its service nor its source: the node may have brought it from another
    // swarm.
    if (!service && readers.homeIds.length === 0 && !store.view.node.get(file.sourceNodeId))
      continue;
    try {
      const set = { node, files, readers, serviceId };
      await unlessInUse(set, modules, signal, (watched, client, commit) =>
        relocateSet(set, watched, client, commit),
      );
      log.info(
        { set: setOf(file), nodeId: node.id },
        "took a set from a node that may not read it",
      );
    } catch (error) {
      if (signal.aborted || !isSwarmError(error) || error.code === "not-leader") throw error;
      failures.push(`${setOf(file)} could not be moved or encrypted: ${error.message}`);
      // After a timeout, skip this node's other sets, so that a hanging node does not delay the other nodes.
      if (error.code === "deadline") break;
    }
  }
  if (failures.length === 0) return isDone;
  const more = failures.length > 1 ? `. Nor could ${failures.length - 1} more` : "";
  throw failedPrecondition(`${failures[0]}${more}`);
}

interface Examination {
  readonly services: string;
  readonly node: string;
  /** When to examine the node again, on the monotonic clock. */
  readonly againAtMs: number;
  readonly delayMs: number;
}

/**
 * Examines each worker when it is first ready under this leader, and after each change that may affect what it may
 * read. The store does not record which sets a node has, so the node is asked.
 */
export async function runRelocations(
  modules: RelocationModules,
  signal: AbortSignal,
): Promise<void> {
  const { store, clock, log, faults } = modules;
  const examined = new Map<string, Examination>();
  const workFor = (id: string): Work => ({
    loop: RELOCATION_LOOP,
    kind: "node",
    id,
    everyMs: ROUND_MS_MAX,
  });
  for (;;) {
    await sleep(clock, CLOCK_LOOK_MS, signal);
    for (const id of examined.keys())
      if (store.view.node.get(id)?.role !== NodeRole.WORKER) {
        examined.delete(id);
        faults?.passed(workFor(id));
      }
    const services = servicesKey(store.view);
    const workers = [...store.view.node.all()].filter(
      ({ role, status }) => role === NodeRole.WORKER && status?.state === NodeState.READY,
    );
    for (const node of workers) {
      const keys = { services, node: nodeKey(store.view, node) };
      const last = examined.get(node.id);
      const isSame = last?.services === keys.services && last.node === keys.node;
      if (isSame && clock.monotonic() < last.againAtMs) continue;
      let delayMs = Infinity;
      const retryMs = isSame ? Math.min(RETRY_MS_MAX, 2 * last.delayMs) : CLOCK_LOOK_MS;
      try {
        if (!(await relocateFrom(node, modules, signal))) delayMs = retryMs;
        faults?.passed(workFor(node.id));
      } catch (error) {
        if (signal.aborted || !isSwarmError(error, "failed-precondition")) throw error;
        log.warn(
          { nodeId: node.id, reason: error.message },
          "a node may have sets that it must not read",
        );
        faults?.failed(workFor(node.id), error);
        delayMs = retryMs;
      }
      examined.set(node.id, { ...keys, delayMs, againAtMs: clock.monotonic() + delayMs });
    }
  }
}

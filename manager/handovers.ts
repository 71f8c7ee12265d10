/**
 * Drives handovers. When a deployment moves a site (a domain that the swarm's proxy serves) or an ingress port from a
 * source service to a target service, the source keeps serving it. This switches it to the target once that is ready,
 * and then lets the source's tasks stop (docs/decisions/0037-stack-records.md).
 */
import { isDeepStrictEqual } from "node:util";
import { isSwarmError } from "../lib/errors.ts";
import { claims, HANDOVER_MS_MAX, isOpen, publishesAlike } from "../model/handover.ts";
import { ownerOf } from "../model/owner.ts";
import { isRolledBack } from "../model/pre-start.ts";
import { replicasOf } from "../model/scale.ts";
import { overlapping } from "../model/sites.ts";
import { serves } from "../model/task-state.ts";
import { upToDate } from "../model/up-to-date.ts";
import type { Handover, Passage, Service } from "../proto/generated.ts";
import { runController, type Controller, type WithStore } from "./store/controller.ts";
import { isPossible } from "./store/handover-lookup.ts";
import { Isolation } from "./store/isolation.ts";
import { hostsOf, proxyOf } from "./sites/site-lookup.ts";
import type { StoreView } from "./store/tables.ts";
import type { Transaction } from "./store/transaction.ts";

/**
 * The polling interval. Progress depends on tasks, nodes, services and proxies, and handovers are rare and short, so
 * events are not followed.
 */
const CHECK_MS = 250;

/** How long the source's tasks keep running after a switch, for connections that are already on their way. */
const DRAIN_MS = 2_000;

/** How long the source's tasks keep running at most, if a proxy has not loaded the new route. */
const DRAIN_MS_MAX = 30_000;

/** Whether no service has taken the item's site or port, and no other owner has taken the site's host name. */
function isUnclaimed(view: StoreView, handover: Handover, item: Passage): boolean {
  if (item.entrance !== "site")
    return ![...view.service.all()].some(({ spec }) => claims(spec, item));
  return overlapping(view.service, item.site.name).every(
    ({ spec }) => !claims(spec, item) && ownerOf(spec) === ownerOf(handover),
  );
}

/**
 * Whether the target service has a serving task, or is meant to have none. Tasks of an older spec do not count: they
 * were not created for this traffic.
 */
function isReady(view: StoreView, target: Service): boolean {
  if (target.spec?.stopped) return true;
  if (target.spec?.mode === "replicated" && replicasOf(target) === 0) return true;
  const isCurrent = upToDate(() => view);
  return [...view.task.by("running", target.id)].some(
    (task) => serves(task, (id) => view.node.get(id)) && isCurrent(task),
  );
}

function keepsWaiting(view: StoreView, handover: Handover, item: Passage): boolean {
  const target = view.service.get(item.receiverId);
  if (!target || ownerOf(target.spec) !== ownerOf(handover)) return false;
  if (claims(target.spec, item)) return publishesAlike(target.spec, item) && !isReady(view, target);
  // The rollback of a failed update has removed the site or port from the target too. No user asked for that, so the
  // source keeps serving it.
  const hasFailed = isRolledBack(target) && Boolean(target.updateStatus?.failure);
  return hasFailed && isUnclaimed(view, handover, item);
}

/**
 * Whether all proxies have loaded the current routes for the item's host name. Always true for a port: stopping tasks
 * wait for the nodes' network maps anyway.
 */
function isLoaded(view: StoreView, item: Passage): boolean {
  const proxy = proxyOf(view);
  if (!proxy || item.entrance !== "site") return true;
  const { name } = item.site;
  return (
    proxy.status?.served[name] === hostsOf(view, proxy).find((one) => one.name === name)?.digest
  );
}

/** The items of `handover` after its next step. Finished items are dropped. */
function nextItems(view: StoreView, handover: Handover, nowMs: number): readonly Passage[] {
  // The clock of an earlier leader may have been ahead.
  const since = (timeMs: number): number => Math.abs(nowMs - timeMs);
  return handover.passages.flatMap((item) => {
    if (!isPossible(view, handover.id, item)) return [];
    if (isOpen(item)) {
      const waits = since(item.beganAtMs) < HANDOVER_MS_MAX && keepsWaiting(view, handover, item);
      return waits ? item : { ...item, switchedAtMs: nowMs };
    }
    const drainedMs = since(item.switchedAtMs);
    const isOver = drainedMs >= DRAIN_MS_MAX || (drainedMs >= DRAIN_MS && isLoaded(view, item));
    return isOver ? [] : item;
  });
}

export function runHandovers(modules: WithStore<"clock">, signal: AbortSignal): Promise<void> {
  const { store, clock } = modules;
  const isolation = new Isolation({ loop: "handovers", kind: "service" }, modules);
  const step = (tx: Transaction): void => {
    for (const handover of tx.view.handover.all()) {
      const passages = isolation.attempt(handover.id, () =>
        nextItems(tx.view, handover, clock.now()),
      );
      if (!passages) continue;
      if (passages.length === 0) tx.remove("handover", handover);
      else if (!isDeepStrictEqual(passages, handover.passages))
        tx.update("handover", { ...handover, passages });
    }
  };
  const controller: Controller = {
    kinds: ["handover"],
    isolation,
    async act(inner) {
      if (store.view.handover.size === 0) return undefined;
      try {
        await store.update(step, inner);
      } catch (error) {
        // Concurrent deployments have changed the handovers. The next poll tries again.
        if (!isSwarmError(error, "out-of-sequence", "not-found")) throw error;
      }
      return CHECK_MS;
    },
  };
  return runController(controller, modules, signal);
}

/** Switches a site or port to its receiver when that is ready, and then lets the giver go (docs/decisions/0037-stack-records.md). */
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

/** A step depends on tasks, nodes, services and proxies. Hand-overs are rare and short, so they are polled instead. */
const CHECK_MS = 250;

/** How long the giver stays after a switch, for the connections that were on their way to it. */
const DRAIN_MS = 2_000;

/** How long it stays for a proxy that has not taken the new route. */
const DRAIN_MS_MAX = 30_000;

/** Whether no service has taken the passage's site or port, and no other owner its name. */
function isUnclaimed(view: StoreView, handover: Handover, passage: Passage): boolean {
  if (passage.entrance !== "site")
    return ![...view.service.all()].some(({ spec }) => claims(spec, passage));
  return overlapping(view.service, passage.site.name).every(
    ({ spec }) => !claims(spec, passage) && ownerOf(spec) === ownerOf(handover),
  );
}

/** Whether the receiver serves, or is not meant to. Its older tasks do not count: they were not made for this traffic. */
function isReady(view: StoreView, receiver: Service): boolean {
  if (receiver.spec?.stopped) return true;
  if (receiver.spec?.mode === "replicated" && replicasOf(receiver) === 0) return true;
  const isCurrent = upToDate(() => view);
  return [...view.task.by("running", receiver.id)].some(
    (task) => serves(task, (id) => view.node.get(id)) && isCurrent(task),
  );
}

function keepsWaiting(view: StoreView, handover: Handover, passage: Passage): boolean {
  const receiver = view.service.get(passage.receiverId);
  if (!receiver || ownerOf(receiver.spec) !== ownerOf(handover)) return false;
  if (claims(receiver.spec, passage))
    return publishesAlike(receiver.spec, passage) && !isReady(view, receiver);
  // The rollback of a failed update has taken the site or port from the receiver too. Nobody has asked for its end.
  const hasFailed = isRolledBack(receiver) && Boolean(receiver.updateStatus?.failure);
  return hasFailed && isUnclaimed(view, handover, passage);
}

/** Whether all proxies have the present routes of the passage's name. Tasks that stop wait for the nodes' maps by themselves. */
function isLoaded(view: StoreView, passage: Passage): boolean {
  const proxy = proxyOf(view);
  if (!proxy || passage.entrance !== "site") return true;
  const { name } = passage.site;
  return (
    proxy.status?.served[name] === hostsOf(view, proxy).find((one) => one.name === name)?.digest
  );
}

/** The passages of `handover` after its next step. */
function nextPassages(view: StoreView, handover: Handover, nowMs: number): readonly Passage[] {
  // The clock of an earlier leader may have been ahead.
  const since = (timeMs: number): number => Math.abs(nowMs - timeMs);
  return handover.passages.flatMap((passage) => {
    if (!isPossible(view, handover.id, passage)) return [];
    if (isOpen(passage)) {
      const waits =
        since(passage.beganAtMs) < HANDOVER_MS_MAX && keepsWaiting(view, handover, passage);
      return waits ? passage : { ...passage, switchedAtMs: nowMs };
    }
    const drainedMs = since(passage.switchedAtMs);
    const isOver = drainedMs >= DRAIN_MS_MAX || (drainedMs >= DRAIN_MS && isLoaded(view, passage));
    return isOver ? [] : passage;
  });
}

export function runHandovers(modules: WithStore<"clock">, signal: AbortSignal): Promise<void> {
  const { store, clock } = modules;
  const isolation = new Isolation({ loop: "handovers", kind: "service" }, modules);
  const step = (tx: Transaction): void => {
    for (const handover of tx.view.handover.all()) {
      const passages = isolation.attempt(handover.id, () =>
        nextPassages(tx.view, handover, clock.now()),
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
        // Deployments have come in between.
        if (!isSwarmError(error, "out-of-sequence", "not-found")) throw error;
      }
      return CHECK_MS;
    },
  };
  return runController(controller, modules, signal);
}

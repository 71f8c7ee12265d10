/**
 * Begins the restore drills (test restores of the latest backup) that are due, and removes the temporary "scratch"
 * volumes that earlier drills have left.
 */
import { CLOCK_LOOK_MS, sleep } from "../../lib/clock.ts";
import { nameOf } from "../../model/owner.ts";
import {
  DataOperationPhase as Phase,
  type DataOperation,
  type Service,
} from "../../proto/generated.ts";
import { decidedBy } from "../store/asker.ts";
import { Isolation } from "../store/isolation.ts";
import type { Client } from "../node-work/client.ts";
import type { DataModules } from "../volumes/modules.ts";
import { awaitsOffsiteCopy } from "./drill-source.ts";
import { drillStatusOf, isDrillDue, noteDrill } from "./drill-status.ts";
import { hasEnded } from "./operation-table.ts";
import type { Operations } from "./operations.ts";
import { notBegun, type Run } from "./schedule-loop.ts";
import { removeLeftScratch } from "./scratch-volumes.ts";

/** No further drill is begun while this many are under way, so that checks that hang leave room for backups. */
const UNDER_WAY_MAX = 8;
const LOOK_AGAIN_MS = 500;

export function drillOf(service: Service): Run {
  return { kind: "drill", subject: nameOf(service), serviceId: service.id };
}

/**
 * Waits until no drill of the service runs. A user's drill cannot use a running one's result, which may be for an
 * earlier backup set.
 */
export async function untilNoDrillRuns(
  service: Service,
  { store, clock }: DataModules,
  client: Client,
): Promise<void> {
  const isRunning = ({ kind, serviceId, phase }: DataOperation): boolean =>
    kind === "drill" && serviceId === service.id && phase === Phase.RUNNING;
  const mustWait = (): boolean => [...store.view.dataOperation.all()].some(isRunning);
  if (mustWait()) client.report({ step: "wait-drill", subject: nameOf(service) });
  while (mustWait()) await sleep(clock, LOOK_AGAIN_MS, client.signal);
}

async function beginDrill(
  service: Service,
  operations: Operations,
  { store, clock }: DataModules,
  signal: AbortSignal,
): Promise<void> {
  // Record the due time even if the drill has to wait, so that `swarm doctor` can tell when it is overdue.
  if (drillStatusOf(service).dueSinceMs === 0)
    await store.update(
      (tx) => noteDrill(tx, service, (status) => ({ ...status, dueSinceMs: clock.now() })),
      decidedBy("a restore drill", signal),
    );
  const open = operations.table.all().filter((one) => one.kind === "drill" && !hasEnded(one));
  const underWay = open.filter(({ phase, attempts }) => phase === Phase.RUNNING || attempts === 0);
  if (underWay.length >= UNDER_WAY_MAX) return;
  // A drill that waits for its retry is left waiting, unless the check command has changed.
  const kept = service.drillStatus?.check === drillStatusOf(service).check ? open : underWay;
  if (!kept.some(({ serviceId }) => serviceId === service.id))
    await operations.begin(drillOf(service), signal);
}

/** Looks at all services and scratch volumes until `signal` aborts. */
export async function runDrillSchedules(
  operations: Operations,
  modules: DataModules,
  signal: AbortSignal,
): Promise<void> {
  const { store, clock } = modules;
  const dueSince = (service: Service): number => drillStatusOf(service).dueSinceMs || clock.now();
  const isolation = new Isolation({ loop: "drill schedule", kind: "service" }, modules);
  for (;;) {
    await sleep(clock, CLOCK_LOOK_MS, signal);
    await removeLeftScratch(modules, signal);
    isolation.release();
    const due = [...store.view.service.all()].filter((one) =>
      isolation.attempt(one.id, () => isDrillDue(one, clock.now())),
    );
    for (const { id } of due.sort((a, b) => dueSince(a) - dueSince(b))) {
      // Read the service again: its drill may have ended while this loop stored the drills of other services.
      const service = store.view.service.get(id);
      if (!service || !isDrillDue(service, clock.now())) continue;
      if (awaitsOffsiteCopy(service, store, clock.now())) continue;
      await beginDrill(service, operations, modules, signal).catch((error) =>
        notBegun(error, drillOf(service), modules, signal),
      );
    }
  }
}

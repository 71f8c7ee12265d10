/** Removes the record of a removed stack once none of its volumes and backups is left. */
import { parseBackupId } from "../../contract/backup-id.ts";
import { sleep } from "../../lib/clock.ts";
import { hasUnrecordedSites } from "../../model/former-sites.ts";
import { nameOf } from "../../model/owner.ts";
import type { Stack } from "../../proto/generated.ts";
import { leavesData } from "../store/stack-data.ts";
import { versionOf } from "../store/table.ts";
import type { StoreView } from "../store/tables.ts";
import { Isolation } from "../store/isolation.ts";
import { findBackups } from "../backups/catalog.ts";
import type { DataModules } from "../volumes/modules.ts";

const LOOK_MS = 6 * 3_600_000;

/**
 * The least time for which a record is kept. The swarm cannot tell whether a removed stack's sites or bind-mounted
 * directories are still wanted.
 */
export const KEPT_MS_MIN = 30 * 24 * 3_600_000;

function isAbandoned(view: StoreView, stack: Stack, nowMs: number): boolean {
  return (
    view.service.by("stack", stack.id).size === 0 &&
    nowMs - (stack.meta?.updatedAtMs ?? nowMs) >= KEPT_MS_MIN &&
    !leavesData(view, stack) &&
    !hasUnrecordedSites(stack)
  );
}

function isolationOf(modules: DataModules): Isolation {
  return new Isolation({ loop: "stackRecords", kind: "stack", everyMs: LOOK_MS }, modules);
}

export async function forgetStacks(
  modules: DataModules,
  signal: AbortSignal,
  isolation: Isolation = isolationOf(modules),
): Promise<void> {
  const { store, clock } = modules;
  isolation.release();
  const abandoned = [...store.view.stack.all()].filter((one) =>
    isolation.attempt(one.id, () => isAbandoned(store.view, one, clock.now())),
  );
  if (abandoned.length === 0) return;
  const { backups, skippedNodes } = await findBackups(modules, "", signal);
  // A node that does not answer may have backups.
  if (skippedNodes.length > 0) return;
  const saved = new Set(backups.map(({ id }) => parseBackupId(id)?.service));
  const hasBackups = ({ removed, spec }: Stack): boolean =>
    [
      ...removed.map((one) => nameOf({ spec: one })),
      ...(spec?.services ?? []).flatMap((one) => one.formerNames),
    ].some((name) => saved.has(name));
  await store.update((tx) => {
    for (const stack of abandoned.filter((one) => !hasBackups(one))) {
      const stored = tx.view.stack.get(stack.id);
      if (
        stored &&
        versionOf(stored) === versionOf(stack) &&
        isAbandoned(tx.view, stored, clock.now())
      )
        tx.remove("stack", stored);
    }
  }, signal);
}

export async function runStackExpiry(modules: DataModules, signal: AbortSignal): Promise<void> {
  const isolation = isolationOf(modules);
  for (;;) {
    await sleep(modules.clock, LOOK_MS, signal);
    await forgetStacks(modules, signal, isolation);
  }
}

/**
 * Keeps what must outlast a service or its spec: the password and IP allowlist of sites that it gives up, and the
 * record of its damaged backups. The store adds this to every transaction, so no writer can forget it.
 */
import { DAMAGED_COPIES_MAX } from "../../model/backup-damage.ts";
import { formerSitesAfter, type ServiceChanges } from "../../model/former-sites.ts";
import { make } from "../../proto/codec.ts";
import type { FormerSite } from "../../proto/generated.ts";
import { changesIn } from "./service-guards.ts";
import type { Transaction } from "./transaction.ts";

export function writeFormerSites(
  tx: Transaction,
  name: string,
  formerSites: readonly FormerSite[],
): void {
  const old = tx.view.siteCertificate.get(name);
  if (old) tx.update("siteCertificate", { ...old, formerSites });
  else tx.create("siteCertificate", make("SiteCertificate", { id: name, formerSites }));
}

/** The backups of a removed service stay, so their damage still has to be reported and repaired. */
function keepDamage(tx: Transaction, changes: ServiceChanges): void {
  const left = [...changes].flatMap(([id, next]) =>
    next ? [] : (tx.view.service.get(id)?.backupDamage?.copies ?? []),
  );
  if (left.length === 0) return;
  for (const cluster of tx.view.cluster.all()) {
    const all = [...cluster.damagedBackups, ...left];
    tx.update("cluster", { ...cluster, damagedBackups: all.slice(0, DAMAGED_COPIES_MAX.cluster) });
  }
}

export function keepLeftBehind(tx: Transaction): void {
  const changes = changesIn(tx);
  if (changes.size === 0) return;
  for (const [name, list] of formerSitesAfter(tx.view, changes)) writeFormerSites(tx, name, list);
  keepDamage(tx, changes);
}

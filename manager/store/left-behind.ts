/** Keeps what must outlast a service or its spec. The store adds this to every transaction, so no writer can forget it. */
import { formerSitesAfter } from "../../model/former-sites.ts";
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

export function keepLeftBehind(tx: Transaction): void {
  const changes = changesIn(tx);
  if (changes.size === 0) return;
  for (const [name, list] of formerSitesAfter(tx.view, changes)) writeFormerSites(tx, name, list);
}

import { parseIdentity } from "../../ca/identity.ts";
import { parseBundle } from "../../ca/root.ts";
import { DEFAULTS } from "../../contract/defaults.ts";
import type { Cluster, Node } from "../../proto/generated.ts";
import type { Transaction } from "./transaction.ts";

/** How long a certificate stays on the blacklist after it expires; longer than clocks may differ. */
const BLACKLIST_GRACE_MS = 7 * 24 * 3600_000;
/** How many expired entries stay, the latest first. A clock that is ahead makes all look expired, and dropping them would readmit removed nodes. */
export const EXPIRED_ENTRIES_KEPT = 256;

/**
 * When the last certificate that the node may present expires, milliseconds since the epoch. A former manager has
 * the CA's key in its state and can issue itself certificates for as long as the root is valid.
 */
function certificateEndMs({ rootCa }: Cluster, node: Node, nowMs: number): number {
  const pem = node.certificate?.certificate;
  if (!pem) return nowMs + DEFAULTS.certificateExpiryMs;
  const { role, notAfterMs } = parseIdentity(pem);
  if (role !== "manager") return notAfterMs;
  const roots = [rootCa?.caCert, rootCa?.rootRotation?.caCert].flatMap((root) =>
    root ? parseBundle(root) : [],
  );
  return Math.max(notAfterMs, ...roots.map(({ validTo }) => Date.parse(validTo)));
}

/** The cluster with `node`'s certificate on the blacklist and long-expired entries removed. */
function blacklist(cluster: Cluster, node: Node, nowMs: number): Cluster {
  const all = Object.entries(cluster.blacklistedCertificates).sort(
    ([, a], [, b]) => b.expiryMs - a.expiryMs,
  );
  const current = all.filter(([, { expiryMs }]) => expiryMs + BLACKLIST_GRACE_MS > nowMs);
  const entries = all.slice(0, current.length + EXPIRED_ENTRIES_KEPT);
  entries.push([node.id, { expiryMs: certificateEndMs(cluster, node, nowMs) }]);
  return { ...cluster, blacklistedCertificates: Object.fromEntries(entries) };
}

/** Deletes a node without tasks from the store; its certificate is refused from then on. */
export function retireNode(tx: Transaction, node: Node, nowMs: number): void {
  for (const cluster of tx.view.cluster.all())
    tx.update("cluster", blacklist(cluster, node, nowMs));
  tx.remove("node", node);
}

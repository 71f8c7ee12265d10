import { createCsr } from "../../ca/csr.ts";
import { parseIdentity } from "../../ca/identity.ts";
import { KeyStore } from "../../ca/key-store.ts";
import { openIssuer, signLeaf } from "../../ca/leaf.ts";
import { systemClock, type Clock } from "../../lib/clock.ts";
import { systemRandom } from "../../lib/random.ts";
import { Store } from "../../manager/store/store.ts";
import type { Cluster } from "../../proto/generated.ts";
import { replayRaft } from "../../raft/shell/offline/replay.ts";
import { DEFAULTS } from "../../contract/defaults.ts";

const YEAR_MS = 365 * 24 * 3_600_000;

/** A clock that is a year behind. */
const THEN: Clock = { ...systemClock, now: () => systemClock.now() - YEAR_MS };

/** The cluster's state in the directory of a stopped manager. */
export async function storedCluster(
  stateDirectory: string,
  unlockKey: Uint8Array | null = null,
): Promise<Cluster> {
  const store = new Store({ clock: systemClock, random: systemRandom });
  await replayRaft(`${stateDirectory}/raft`, unlockKey, store);
  const [cluster] = store.view.cluster.all();
  if (cluster) return cluster;
  throw new Error(`no cluster is stored in ${stateDirectory}`);
}

/**
 * Gives a stopped node the certificate that it would have after a year without running: for the same key and from
 * the same CA, but issued a year ago, or at the time of `clock`.
 */
export async function ageCertificate(
  stateDirectory: string,
  { rootCa }: Cluster,
  unlockKey: Uint8Array | null = null,
  clock: Clock = THEN,
): Promise<void> {
  const keys = new KeyStore({ stateDirectory, unlockKey }, { clock: systemClock });
  const material = await keys.load();
  if (!material || !rootCa) throw new Error(`no certificate is stored in ${stateDirectory}`);
  const root = { certificate: rootCa.caCert, key: rootCa.caKey, intermediates: "" };
  const certificate = await signLeaf(
    (await createCsr(material.key)).csr,
    parseIdentity(material.certificate),
    openIssuer(root),
    DEFAULTS.certificateExpiryMs,
    { clock, random: systemRandom },
  );
  await keys.save({ ...material, certificate });
}

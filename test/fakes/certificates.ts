import { createCsr } from "../../ca/csr.ts";
import { openIssuer, signLeaf, type CertifiedRole } from "../../ca/leaf.ts";
import { createRoot, type SigningRoot } from "../../ca/root.ts";
import { systemClock, type Clock } from "../../lib/clock.ts";
import { systemRandom } from "../../lib/random.ts";
import type { TlsMaterial } from "../../proto/node-tls.ts";

const EXPIRY_MS = 24 * 3_600_000;

export interface TestLeafOptions {
  /** @default "node1" */
  readonly nodeId?: string;
  /** @default "manager" */
  readonly role?: CertifiedRole;
  /** @default the cluster of the test CA */
  readonly clusterId?: string;
  /** Relative to now; may be negative. @default one day */
  readonly expiryMs?: number;
}

/** A test CA that certifies nodes without a server. */
export interface TestCa {
  readonly root: SigningRoot;
  readonly clusterId: string;
  /** A key and certificate, with the root to trust, for `NodeTls`. */
  issue(options?: TestLeafOptions): Promise<TlsMaterial>;
}

/** Creates a root, and then certificates from it. */
export async function createTestCa(
  clusterId = "cluster1",
  clock: Clock = systemClock,
): Promise<TestCa> {
  const modules = { clock, random: systemRandom };
  const root = await createRoot(modules);
  const issuer = openIssuer({ ...root, intermediates: "" });
  return {
    root,
    clusterId,
    async issue({ nodeId = "node1", role = "manager", ...rest } = {}) {
      const { key, csr } = await createCsr();
      const subject = { nodeId, role, clusterId: rest.clusterId ?? clusterId };
      const expiryMs = rest.expiryMs ?? EXPIRY_MS;
      const certificate = await signLeaf(csr, subject, issuer, expiryMs, modules);
      return { roots: root.certificate, certificate, key };
    },
  };
}

/** A certificate for a DNS name, from a CA of its own, which is valid for a day. */
export async function serverCertificate(name: string) {
  const modules = { clock: systemClock, random: systemRandom };
  const issuer = openIssuer({ ...(await createRoot(modules)), intermediates: "" });
  const { key, csr } = await createCsr();
  return { key, chain: await signLeaf(csr, { hosts: [name] }, issuer, 86_400_000, modules) };
}

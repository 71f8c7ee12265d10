import type { Cluster, Node, RootCa } from "../proto/generated.ts";
import type { TlsMaterial } from "../proto/node-tls.ts";
import { createCsr } from "./csr.ts";
import { certificateExpiryMs, certifiedRole, openIssuer, signLeaf } from "./leaf.ts";
import type { CaModules } from "./root.ts";
import { trustedRoots } from "./rotation.ts";
import { currentIssuer } from "./signer.ts";

/**
 * Makes a new key and certificate for the local manager, signed with the CA's key, which every manager has. They
 * have the identity and role of `node`. Works without other managers. Throws `unavailable` when the cluster has no
 * signing key.
 */
export async function certifySelf(
  cluster: Cluster,
  node: Node,
  modules: CaModules,
): Promise<TlsMaterial> {
  const { rootCa, spec, id: clusterId } = cluster;
  const issuer = openIssuer(currentIssuer(cluster));
  const { key, csr } = await createCsr();
  const subject = { nodeId: node.id, role: certifiedRole(node.role), clusterId };
  const expiryMs = certificateExpiryMs(spec?.ca?.nodeCertExpiryNs ?? 0);
  const certificate = await signLeaf(csr, subject, issuer, expiryMs, modules);
  return { roots: rootCa ? trustedRoots(rootCa) : "", certificate, key };
}

/**
 * Makes a key and a certificate for the access port, where managers serve the API over TLS. The chain ends with the
 * root, which clients compare with the pin in their token.
 */
export async function certifyServer(
  { caCert, caKey }: RootCa,
  hosts: readonly string[],
  expiryMs: number,
  modules: CaModules,
): Promise<Omit<TlsMaterial, "roots">> {
  const issuer = openIssuer({ certificate: caCert, key: caKey, intermediates: caCert });
  const { key, csr } = await createCsr();
  return { key, certificate: await signLeaf(csr, { hosts }, issuer, expiryMs, modules) };
}

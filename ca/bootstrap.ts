import { make } from "../proto/codec.ts";
import { IssuanceState, NodeRole, type Certificate, type RootCa } from "../proto/generated.ts";
import type { TlsMaterial } from "../proto/node-tls.ts";
import { createCsr } from "./csr.ts";
import { openIssuer, signLeaf } from "./leaf.ts";
import { createRoot, rootDigest, type CaModules, type SigningRoot } from "./root.ts";
import { newJoinTokens } from "./tokens.ts";

export interface BootstrapOptions {
  /** The first manager. */
  readonly nodeId: string;
  readonly clusterId: string;
  /** Lifetime of the manager's certificate, milliseconds. */
  readonly expiryMs: number;
  /** A root provided by the user. @default a new one */
  readonly root?: SigningRoot;
}

export interface Bootstrap {
  /** The first manager's certificate and key, and the trusted root. */
  readonly material: TlsMaterial;
  /** For the cluster object: the root, its key, and both join tokens. */
  readonly rootCa: RootCa;
  /** For the first manager's node object. */
  readonly certificate: Certificate;
}

/** The CA state of the cluster object for a root: with its digest and new join tokens. */
export function rootCaOf(root: SigningRoot, { random }: Pick<CaModules, "random">): RootCa {
  return make("RootCa", {
    caKey: root.key,
    caCert: root.certificate,
    caCertHash: `sha256:${rootDigest(root.certificate).toString("hex")}`,
    joinTokens: newJoinTokens(root.certificate, random),
  });
}

/** Creates a new cluster's root, join tokens and first certificate. Stores nothing. */
export async function bootstrapCluster(
  options: BootstrapOptions,
  modules: CaModules,
): Promise<Bootstrap> {
  const { nodeId, clusterId, expiryMs } = options;
  const root = options.root ?? (await createRoot(modules));
  const { key, csr } = await createCsr();
  const subject = { nodeId, role: "manager", clusterId } as const;
  const issuer = openIssuer({ ...root, intermediates: "" });
  const certificate = await signLeaf(csr, subject, issuer, expiryMs, modules);
  return {
    material: { roots: root.certificate, certificate, key },
    rootCa: rootCaOf(root, modules),
    certificate: {
      role: NodeRole.MANAGER,
      csr,
      certificate,
      state: IssuanceState.ISSUED,
      err: "",
      cn: nodeId,
    },
  };
}

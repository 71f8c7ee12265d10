import { X509Certificate } from "node:crypto";
import { DEFAULTS } from "../../contract/defaults.ts";
import { issuerNamesOf } from "../../lib/der.ts";
import { OverlayEncryption, type Cluster, type RootCa } from "../../proto/generated.ts";
import { base64, metaJson, type Docker } from "./common.ts";
import { swarmSpecJson } from "./swarm-spec.ts";

/** Caches the issuer of the latest root certificate. Parsing it takes longer than the rest of a request. */
let parsed: { readonly pem: string; readonly issuer: ReturnType<typeof issuerNamesOf> } | undefined;

/**
 * The TLS information that nodes should report; `{}` when there is no root yet. During a root rotation, nodes
 * already trust the next root and get certificates from it. Clients consider a node with other values outdated.
 */
function tlsInfoJson(rootCa: RootCa | null): Docker.TlsInfo {
  if (!rootCa?.caCert) return {};
  const next = rootCa.rootRotation?.caCert ?? "";
  const pem = next || rootCa.caCert;
  if (parsed?.pem !== pem) parsed = { pem, issuer: issuerNamesOf(new X509Certificate(pem)) };
  const { issuer } = parsed;
  return {
    TrustRoot: rootCa.caCert + next,
    CertIssuerSubject: base64(issuer.name),
    CertIssuerPublicKey: base64(issuer.publicKey),
  };
}

/** The cluster as `/info` shows it: without join tokens, and with only the first default pool, as in Docker. */
export function clusterInfoJson(cluster: Cluster): Docker.Cluster {
  const pool = cluster.defaultAddressPool;
  return {
    ID: cluster.id,
    ...metaJson(cluster.meta),
    Spec: swarmSpecJson(cluster.spec),
    TLSInfo: tlsInfoJson(cluster.rootCa),
    RootRotationInProgress: Boolean(cluster.rootCa?.rootRotation),
    DefaultAddrPool: pool.length > 0 ? pool : DEFAULTS.addressPools.slice(0, 1),
    SubnetSize: cluster.subnetSize || DEFAULTS.subnetBits,
    DataPathPort: cluster.vxlanUdpPort || DEFAULTS.dataPathPort,
  };
}

export function swarmJson(cluster: Cluster): Docker.Cluster {
  const tokens = cluster.rootCa?.joinTokens;
  return {
    ...clusterInfoJson(cluster),
    JoinTokens: { Worker: tokens?.worker ?? "", Manager: tokens?.manager ?? "" },
  };
}

const ENCRYPTION_WORDS = {
  [OverlayEncryption.OFF]: "waiting",
  [OverlayEncryption.SWITCHING]: "switching",
  [OverlayEncryption.REQUIRED]: "on",
} as const;

export function encryptionJson(cluster: Cluster): Docker.SwarmInfo["OverlayEncryption"] {
  return cluster.spec?.plainOverlays ? "off" : ENCRYPTION_WORDS[cluster.overlayEncryption];
}

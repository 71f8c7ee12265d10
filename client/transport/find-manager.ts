/** Finds a manager that answers and proves its identity. Nothing but the TLS handshake is sent meanwhile. */
import { createHash, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { isIP } from "node:net";
import tls from "node:tls";
import { abortable } from "../../lib/abort.ts";
import { systemClock } from "../../lib/clock.ts";
import { deadline } from "../../lib/deadline.ts";
import { messageOf, unavailable } from "../../lib/errors.ts";
import { pinOf } from "../../contract/token-text.ts";
import type { Certificates } from "./certificates.ts";
import { parseEndpoint, type TcpEndpoint } from "./endpoint.ts";

/** How long each manager has to answer. */
const ANSWER_MS = 5_000;
/** How many certificates of a chain are compared with the pin: the SHA-256 fingerprint of the CA in an access token. */
const CHAIN_MAX = 8;

export interface FoundManager {
  readonly endpoint: TcpEndpoint;
  /** With the root that the token's pin stands for, unless a CA was given. */
  readonly certificates: Certificates;
}

async function handshake(
  { host, port }: TcpEndpoint,
  options: tls.ConnectionOptions,
  signal: AbortSignal,
): Promise<tls.DetailedPeerCertificate> {
  const socket = tls.connect({ ...options, host, port, servername: isIP(host) ? undefined : host });
  try {
    await abortable(once(socket, "secureConnect"), signal);
    return socket.getPeerCertificate(true);
  } finally {
    socket.destroy();
  }
}

/**
 * The certificate in the server's chain that matches the pin. Anybody can present it, so it proves nothing: the caller
 * still has to verify the server against it.
 */
async function pinnedRoot(
  endpoint: TcpEndpoint,
  pin: string,
  signal: AbortSignal,
): Promise<Buffer> {
  let link = await handshake(endpoint, { rejectUnauthorized: false }, signal);
  for (let at = 0; at < CHAIN_MAX && link?.raw; at++, link = link.issuerCertificate)
    if (createHash("sha256").update(link.raw).digest("hex") === pin)
      return Buffer.from(new X509Certificate(link.raw).toString());
  throw new Error("its certificate is not from the CA that the token names");
}

/** Tries `first`, then its fallbacks. Throws `unavailable` with the failure of each. */
export async function findManager(
  first: TcpEndpoint,
  certificates: Certificates,
  signal: AbortSignal,
): Promise<FoundManager> {
  const pin = certificates.ca ? "" : pinOf(certificates.token ?? "");
  const failures: string[] = [];
  for (const url of [first.url, ...(first.fallbacks ?? [])]) {
    const endpoint = { ...first, ...parseEndpoint(url, first.certificates) };
    if (endpoint.kind !== "tcp") continue;
    using limit = deadline(systemClock, ANSWER_MS, signal);
    try {
      const ca = pin === "" ? certificates.ca : await pinnedRoot(endpoint, pin, limit.signal);
      await handshake(endpoint, { ca, rejectUnauthorized: true }, limit.signal);
      return { endpoint, certificates: { ...certificates, ...(ca && { ca }) } };
    } catch (error) {
      signal.throwIfAborted();
      failures.push(`  ${url}: ${messageOf(error) || "no connection"}\n`);
    }
  }
  throw unavailable(
    `cannot reach a manager:\n${failures.join("")}An admin can check the port with "swarm access status". ` +
      'If the swarm has a new CA, ask for its certificate, and run "swarm --tlscacert FILE login --renew", or use a new token',
  );
}

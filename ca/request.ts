import { createPublicKey, X509Certificate } from "node:crypto";
import type { ChannelCredentials } from "@grpc/grpc-js";
import type { BaseModules } from "../lib/base-modules.ts";
import { sleep } from "../lib/clock.ts";
import {
  failedPrecondition,
  invalid,
  isRetryable,
  isSwarmError,
  SwarmError,
} from "../lib/errors.ts";
import { backoffMs, type Backoff } from "../lib/retry.ts";
import type { Call } from "../proto/call.ts";
import {
  IssuanceState,
  NodeCaService,
  type Certificate,
  type NodeCaApi,
  type NodeCertificateStatusResponse,
} from "../proto/generated.ts";
import type { TlsMaterial } from "../proto/node-tls.ts";
import { RpcConnection } from "../proto/rpc-client.ts";
import { verifyChain } from "./chain.ts";
import type { KeyAndCsr } from "./csr.ts";
import { invalidityOf, parseIdentity } from "./identity.ts";
import { CA_SERVER_NAME } from "./leaf.ts";
import { parseRoots } from "./root.ts";

/** Maximum duration of one call to the CA. The server answers a waiting status call earlier. */
const CALL_DEADLINE_MS = 5_000;
/** Maximum number of status calls per request: about a minute. */
const STATUS_ATTEMPTS_MAX = 20;
const STATUS_BACKOFF: Backoff = { firstMs: 200, maxMs: 5_000, factor: 2 };

export type WaitModules = Pick<BaseModules, "clock" | "random">;

export interface CaConnection extends Disposable {
  readonly api: NodeCaApi;
}

/** Connects to a manager under the server name for joining nodes. */
export function connectCa(
  addr: string,
  credentials: ChannelCredentials,
  { clock }: Pick<WaitModules, "clock">,
): CaConnection {
  const connection = new RpcConnection({
    addr,
    credentials,
    serverName: CA_SERVER_NAME,
    deadlineMs: CALL_DEADLINE_MS,
    now: () => clock.now(),
  });
  return {
    api: connection.api(NodeCaService),
    [Symbol.dispose]: () => connection.close(),
  };
}

/** A call without a named caller: the server identifies the caller by the connection's certificate. */
export function anonymousCall(signal: AbortSignal): Call {
  return { signal, caller: { nodeId: "", role: "none", clusterId: "", addr: "" } };
}

/** Whether the CA has issued a certificate for this very request. Throws when it refused the request. */
function isAnswer(certificate: Certificate | null, csr: string): certificate is Certificate {
  if (certificate === null || certificate.csr !== csr) return false;
  switch (certificate.state) {
    case IssuanceState.ISSUED:
    case IssuanceState.ROTATE:
      return certificate.certificate !== "";
    case IssuanceState.FAILED: {
      const why = certificate.err || "no reason given";
      throw failedPrecondition(`the cluster gave no certificate: ${why}`);
    }
    case IssuanceState.UNKNOWN:
    case IssuanceState.RENEW:
    case IssuanceState.PENDING:
      return false;
  }
}

/**
 * Polls a request until it is answered, for about a minute. Throws the last error, or `deadline` when the CA did
 * not answer in time.
 */
export async function awaitCertificate(
  api: NodeCaApi,
  nodeId: string,
  csr: string,
  { clock, random }: WaitModules,
  signal: AbortSignal,
): Promise<NodeCertificateStatusResponse & { readonly certificate: Certificate }> {
  let failure: unknown = new SwarmError("deadline", "the managers did not sign a certificate yet");
  for (let attempt = 0; attempt < STATUS_ATTEMPTS_MAX; attempt++) {
    if (attempt > 0) await sleep(clock, backoffMs(STATUS_BACKOFF, attempt - 1, random), signal);
    try {
      const { certificate, rootCa } = await api.nodeCertificateStatus(
        { nodeId },
        anonymousCall(signal),
      );
      if (isAnswer(certificate, csr)) return { certificate, rootCa };
    } catch (error) {
      // A manager that lags behind the leader may not know a new node yet.
      if (!isRetryable(error) && !isSwarmError(error, "not-found")) throw error;
      failure = error;
    }
  }
  throw failure;
}

/**
 * Combines key, answer and roots, after checking that the certificate is for this key and node and leads to the
 * roots. Throws `invalid`, or `failed-precondition` when this machine's clock and the leader's differ so much that
 * the certificate is not valid here.
 */
export function toMaterial(
  { key }: Pick<KeyAndCsr, "key">,
  answer: { readonly nodeId: string; readonly certificate: string; readonly roots: string },
  now: number,
): TlsMaterial {
  const { nodeId, certificate, roots } = answer;
  verifyChain(certificate, parseRoots(roots));
  const identity = parseIdentity(certificate);
  const isOurs = new X509Certificate(certificate).publicKey.equals(createPublicKey(key));
  if (!isOurs || identity.nodeId !== nodeId) {
    throw invalid("the CA returned a certificate for another request");
  }
  const invalidity = invalidityOf(identity, now);
  if (invalidity !== null) throw clocksDiffer(`the new certificate ${invalidity}`, now);
  return { roots, certificate, key };
}

/** The error for a certificate of the swarm that is not valid here. Nothing tells which of the two clocks is wrong. */
export function clocksDiffer(what: string, now: number): SwarmError {
  return failedPrecondition(
    `${what}, and this machine's clock says ${new Date(now).toISOString()}. ` +
      "Set the clock that is wrong, here or on the managers. If all are right, run on a manager: swarm doctor",
  );
}

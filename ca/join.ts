import { credentials } from "@grpc/grpc-js";
import { sleep } from "../lib/clock.ts";
import {
  invalid,
  isRetryable,
  isSwarmError,
  messageOf,
  SwarmError,
  unavailable,
} from "../lib/errors.ts";
import { backoffMs, type Backoff } from "../lib/retry.ts";
import { make } from "../proto/codec.ts";
import type { NodeAvailability } from "../proto/generated.ts";
import type { TlsMaterial } from "../proto/node-tls.ts";
import { createCsr, type KeyAndCsr } from "./csr.ts";
import { anonymousCall, awaitCertificate, clocksDiffer, connectCa, toMaterial } from "./request.ts";
import type { WaitModules } from "./request.ts";
import { parseRoots } from "./root.ts";
import { digestOfToken, isPinned } from "./tokens.ts";

/** How often every manager is tried before joining fails. */
const ROUNDS_MAX = 5;
const ROUND_BACKOFF: Backoff = { firstMs: 500, maxMs: 2_000, factor: 2 };

export interface JoinOptions {
  /** Managers to try in turn, `host:port`. */
  readonly remotes: readonly string[];
  readonly token: string;
  readonly availability: NodeAvailability;
}

export interface Joined {
  readonly nodeId: string;
  readonly material: TlsMaterial;
  /** The manager that answered. */
  readonly remote: string;
}

/** State kept across failed attempts, so that repeated requests use one key and lead to one admission. */
interface Attempt {
  readonly request: KeyAndCsr;
  /** Empty without a token. As in Docker, that is refused only when a manager answers. */
  readonly digest: string;
  nodeId: string | null;
}

/** Fetches the roots from a manager that is not trusted yet, and accepts them only if they match the token's digest. */
async function fetchRoots(
  addr: string,
  digest: string,
  modules: WaitModules,
  signal: AbortSignal,
): Promise<string> {
  const unverified = credentials.createSsl(null, null, null, { rejectUnauthorized: false });
  using connection = connectCa(addr, unverified, modules);
  const call = anonymousCall(signal);
  const { certificate } = await connection.api.getRootCaCertificate({}, call);
  if (digest === "")
    throw invalid(
      "A valid join token is necessary to join this cluster. Ask a manager for one: swarm join-token worker",
    );
  const [root] = parseRoots(certificate);
  if (root === undefined || !isPinned(certificate, digest)) {
    throw new SwarmError(
      "denied",
      "remote CA does not match fingerprint: " +
        `the root certificate of the manager at ${addr} does not match the join token. The token ` +
        "belongs to another cluster, or is older than the last root rotation, or another machine " +
        "answers at this address. Ask a manager for its token: swarm join-token worker",
    );
  }
  return certificate;
}

async function joinThrough(
  addr: string,
  attempt: Attempt,
  { token, availability }: JoinOptions,
  modules: WaitModules,
  signal: AbortSignal,
): Promise<Joined> {
  const { request, digest } = attempt;
  const roots = await fetchRoots(addr, digest, modules, signal);
  using connection = connectCa(addr, credentials.createSsl(Buffer.from(roots)), modules);
  const { api } = connection;
  if (attempt.nodeId === null) {
    const { csr } = request;
    const order = make("IssueNodeCertificateRequest", { csr, token, availability });
    try {
      attempt.nodeId = (await api.issueNodeCertificate(order, anonymousCall(signal))).nodeId;
    } catch (error) {
      if (isNotYetValid(error))
        throw clocksDiffer(`the certificate of ${addr} is not valid yet`, modules.clock.now());
      throw error;
    }
  }
  const { nodeId } = attempt;
  const answer = await awaitCertificate(api, nodeId, request.csr, modules, signal);
  const { certificate } = answer.certificate;
  // The roots that match the token, whatever roots the answer contains.
  const material = toMaterial(request, { nodeId, certificate, roots }, modules.clock.now());
  return { nodeId, material, remote: addr };
}

/** Whether TLS refused the peer's certificate as too new. grpc-js passes on only OpenSSL's message. */
function isNotYetValid(error: unknown): boolean {
  return messageOf(error).includes("certificate is not yet valid");
}

function unreachable(failures: ReadonlyMap<string, unknown>): SwarmError {
  const [addr, error] = [...failures].at(-1) ?? [];
  const list = [...failures.keys()].join(", ");
  const through = failures.size > 1 ? `any manager of ${list}; the last one, ${addr}` : list;
  return unavailable(
    `cannot join through ${through}: ${messageOf(error)}. Check that swarmd runs there as a manager ` +
      "(on one, swarm join-token worker shows the address), that its port is open to this machine, " +
      "and that both machines' clocks agree.",
    { cause: error, details: { remotes: list } },
  );
}

/**
 * Makes this machine a node of a cluster: fetches the roots that match the token, has a new key certified, and
 * returns both. Stores nothing. Tries each manager up to five times. Errors that a retry cannot fix end it at once:
 * `invalid` for a bad token, `denied` for roots that do not match the token, `failed-precondition` for clocks that
 * differ too much. `unavailable` names the managers that were tried.
 */
export async function joinCluster(
  options: JoinOptions,
  modules: WaitModules,
  signal: AbortSignal,
): Promise<Joined> {
  const digest = options.token === "" ? "" : digestOfToken(options.token);
  if (options.remotes.length === 0) {
    throw invalid("name at least one manager to join: host:port");
  }
  const attempt: Attempt = { request: await createCsr(), digest, nodeId: null };
  const remotes = new Set(options.remotes);
  const failures = new Map<string, unknown>();
  for (let round = 0; round < ROUNDS_MAX; round++) {
    if (round > 0) {
      await sleep(modules.clock, backoffMs(ROUND_BACKOFF, round - 1, modules.random), signal);
    }
    for (const addr of remotes) {
      signal.throwIfAborted();
      try {
        return await joinThrough(addr, attempt, options, modules, signal);
      } catch (error) {
        // If one of several managers presents foreign roots, the others are still tried.
        if (isSwarmError(error, "denied")) remotes.delete(addr);
        if (remotes.size === 0 || !(isRetryable(error) || isSwarmError(error, "denied")))
          throw error;
        failures.set(addr, error);
      }
    }
  }
  throw unreachable(failures);
}

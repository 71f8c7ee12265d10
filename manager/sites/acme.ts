/** The steps of an order at an ACME server (RFC 8555), and its advice on renewals (RFC 9773). Each can be repeated, by any leader. */
import { Agent } from "node:https";
import type * as Acme from "acme-client";
import { abortable } from "../../lib/abort.ts";
import { machineTrust } from "../../contract/webhook.ts";
import type { ProxySpec } from "../../proto/generated.ts";
import {
  type OrderState,
  type OpenAuthority,
  type AskAdvice,
  BusyAuthority,
  Refusal,
} from "./authority.ts";
import { certificateId } from "./certificate-id.ts";

const REQUEST_LIMIT_MS = 30_000;
const ANSWER_BYTES_MAX = 1 << 20;
const PROBLEM_CHARS_MAX = 500;
const BAD_NONCE = "urn:ietf:params:acme:error:badNonce";

/** RFC 8555 §6.7. It is another program's JSON, so any field may be missing or of another type. */
interface Problem {
  readonly type?: unknown;
  readonly detail?: unknown;
  readonly subproblems?: unknown;
}

/** The ACME problem and its subproblems as one line; empty if they have no text. */
function problemText(problem: Problem | undefined): string {
  const parts: readonly (Problem | undefined)[] = [
    problem,
    ...(Array.isArray(problem?.subproblems) ? problem.subproblems : []),
  ];
  const texts = parts.map((part) => part?.detail || part?.type);
  return [...new Set(texts.filter((text) => typeof text === "string"))]
    .join(": ")
    .replaceAll(/\s+/g, " ")
    .slice(0, PROBLEM_CHARS_MAX);
}

type Library = Pick<typeof Acme, "axios" | "Client" | "crypto">;

async function loadLibrary({ acmeRoots }: ProxySpec): Promise<Library> {
  // Loaded on demand, as only the leader of a swarm with sites needs it.
  const { default: acme } = await import("acme-client");
  const { defaults, interceptors } = acme.axios;
  const trust = acmeRoots ? { ca: acmeRoots } : { secureContext: await machineTrust(process.env) };
  Object.assign(defaults, {
    timeout: REQUEST_LIMIT_MS,
    maxContentLength: ANSWER_BYTES_MAX,
    httpsAgent: new Agent(trust),
    validateStatus: null,
  });
  // Remove the library's retries: they could create an order twice, and wait for hours without storing that for the
  // next leader.
  interceptors.request.clear();
  interceptors.response.clear();
  interceptors.response.use((response) => {
    const { status, data, headers, config } = response;
    // The library repeats a request with a bad nonce.
    if (status < 400 || data?.type === BAD_NONCE) return response;
    const text = problemText(data) || `${config.url} answers with status ${status}`;
    if (status !== 429 && status < 500) throw new Refusal(text);
    throw new BusyAuthority(text, headers["retry-after"] ?? "");
  });
  return acme;
}

/** The URL of the server's renewal information (ARI); undefined if it offers none. */
async function adviceUrl(
  { axios }: Library,
  { acmeDirectory }: ProxySpec,
  signal: AbortSignal,
): Promise<string | undefined> {
  const url: unknown = (await abortable(axios.get(acmeDirectory), signal)).data?.renewalInfo;
  return typeof url === "string" ? url.replace(/\/$/, "") : undefined;
}

export const askAdvice: AskAdvice = async (spec, chain, signal) => {
  const acme = await loadLibrary(spec);
  const url = await adviceUrl(acme, spec, signal);
  const id = certificateId(chain);
  if (!url || !id) return { window: undefined, retryAfter: "" };
  const { data, headers } = await abortable(acme.axios.get(`${url}/${id}`), signal);
  const { start, end } = data?.suggestedWindow ?? {};
  const window = { startMs: Date.parse(start), endMs: Date.parse(end) };
  if (!(window.startMs < window.endMs)) throw new Error("the answer has no valid window");
  const page: unknown = data.explanationURL;
  const more = typeof page === "string" && { explanation: page.slice(0, PROBLEM_CHARS_MAX) };
  return { window, retryAfter: headers["retry-after"] ?? "", ...more };
};

async function register(client: Acme.Client, { email, binding }: ProxySpec): Promise<unknown> {
  const account = { termsOfServiceAgreed: true, contact: email ? [`mailto:${email}`] : [] };
  if (!binding) return client.createAccount(account);
  // Many external account bindings work only once or for some days, so the binding is sent only for an account that
  // does not exist.
  return client.createAccount({ ...account, onlyReturnExisting: true }).catch((error: unknown) => {
    if (!(error instanceof Refusal)) throw error;
    return client.createAccount(account);
  });
}

export const openAuthority: OpenAuthority = async ({ spec, accountKey }, signal) => {
  const acme = await loadLibrary(spec);
  const { acmeDirectory: directoryUrl, binding } = spec;
  const client = new acme.Client({
    directoryUrl,
    accountKey,
    ...(binding && { externalAccountBinding: { kid: binding.id, hmacKey: binding.key } }),
  });
  await abortable(register(client, spec), signal).catch((error: unknown) => {
    if (!(error instanceof Refusal)) throw error;
    throw new Refusal(`the account is refused: ${error.message}`);
  });

  async function create(name: string, replaced: string): Promise<Acme.Order> {
    const plain = { identifiers: [{ type: "dns", value: name }] };
    const replaces = replaced && (await adviceUrl(acme, spec, signal)) && certificateId(replaced);
    if (!replaces) return client.createOrder(plain);
    const replacing = { ...plain, replaces };
    return client.createOrder(replacing).catch((error: unknown) => {
      // Servers refuse `replaces` for a certificate of another account, or one that is already replaced, with all
      // kinds of errors, even 500. Then order without it.
      const isRefused =
        error instanceof Refusal || (error instanceof BusyAuthority && error.retryAfter === "");
      if (!isRefused || signal.aborted) throw error;
      return client.createOrder(plain);
    });
  }

  async function advance(url: string, name: string, key: string): Promise<OrderState> {
    const order = await client
      .getOrder({ url } as Parameters<typeof client.getOrder>[0])
      .catch((error: unknown) => {
        // The server has just accepted the account, so a refusal means that it has forgotten the order.
        if (!(error instanceof Refusal)) throw error;
        return error;
      });
    if (order instanceof Refusal)
      return { kind: "ended", reason: `the order is gone: ${order.message}` };
    signal.throwIfAborted();
    if (order.status === "valid")
      return { kind: "issued", chain: await client.getCertificate(order) };
    if (order.status === "ready") {
      const [, csr] = await acme.crypto.createCsr({ altNames: [name] }, key);
      await client.finalizeOrder(order, csr);
    }
    if (order.status === "ready" || order.status === "processing") return { kind: "waiting" };
    const [authorization] = await client.getAuthorizations(order);
    const challenge = authorization?.challenges.find(({ type }) => type === "http-01");
    if (order.status === "pending" && challenge) {
      if (challenge.status === "pending" && authorization?.status === "pending")
        await client.completeChallenge(challenge).catch(async (error: unknown) => {
          // Some servers call a challenge pending while they check it, and refuse it once they have.
          const [latest] = await client.getAuthorizations(order);
          if (latest?.status === "pending") throw error;
        });
      return { kind: "waiting", error: problemText(challenge.error) };
    }
    const reason = problemText(challenge?.error) || problemText(order.error);
    return {
      kind: "ended",
      reason: reason || `the order is ${order.status}, without an HTTP challenge that has passed`,
    };
  }

  return {
    order: async (name, replaced) => (await abortable(create(name, replaced), signal)).url,
    advance: (url, name, key) => abortable(advance(url, name, key), signal),
  };
};

/** The steps of an order at an ACME server (RFC 8555). Each can be repeated, by any leader. */
import { Agent } from "node:https";
import { abortable } from "../../lib/abort.ts";
import { machineTrust } from "../../contract/webhook.ts";
import type { EnabledProxy } from "./site-lookup.ts";

const REQUEST_LIMIT_MS = 30_000;
const ANSWER_BYTES_MAX = 1 << 20;

export type OrderState =
  | { readonly kind: "waiting" }
  | { readonly kind: "issued"; readonly chain: string }
  /** The order will never give a certificate. */
  | { readonly kind: "ended"; readonly reason: string };

export interface Authority {
  /** Returns the URL of a new order. */
  order(name: string): Promise<string>;
  /** Takes the next step of an order for a certificate with that key. */
  advance(url: string, name: string, key: string): Promise<OrderState>;
}

export type OpenAuthority = (proxy: EnabledProxy, signal: AbortSignal) => Promise<Authority>;

/** The server is overloaded or limits this account, and may say for how long. */
export class BusyAuthority extends Error {
  readonly retryAfter: string;

  constructor(message: string, retryAfter: string) {
    super(message);
    this.retryAfter = retryAfter;
  }
}

export const openAuthority: OpenAuthority = async ({ spec, accountKey }, signal) => {
  // Loaded on demand, as most swarms need it once in two months.
  const { default: acme } = await import("acme-client");
  const { defaults, interceptors } = acme.axios;
  const trust = spec.acmeRoots
    ? { ca: spec.acmeRoots }
    : { secureContext: await machineTrust(process.env) };
  Object.assign(defaults, {
    timeout: REQUEST_LIMIT_MS,
    maxContentLength: ANSWER_BYTES_MAX,
    httpsAgent: new Agent(trust),
  });
  // The library's own retries would repeat a new order, and wait for hours where no other leader knows of it.
  interceptors.request.clear();
  interceptors.response.clear();
  interceptors.response.use((response) => {
    const { status, data, headers } = response;
    if (status !== 429 && status < 500) return response;
    throw new BusyAuthority(data?.detail ?? `status ${status}`, headers["retry-after"] ?? "");
  });
  const client = new acme.Client({ directoryUrl: spec.acmeDirectory, accountKey });
  const contact = spec.email ? [`mailto:${spec.email}`] : [];
  await abortable(client.createAccount({ termsOfServiceAgreed: true, contact }), signal);

  async function advance(url: string, name: string, key: string): Promise<OrderState> {
    const order = await client
      .getOrder({ url } as Parameters<typeof client.getOrder>[0])
      .catch((error: Error) => {
        // The server has just accepted the account, so any other refusal means that it has forgotten the order.
        if (error instanceof BusyAuthority || "isAxiosError" in error) throw error;
        return error;
      });
    if (order instanceof Error)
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
      return { kind: "waiting" };
    }
    const { detail } = (challenge?.error ?? order.error ?? {}) as { readonly detail?: string };
    return {
      kind: "ended",
      reason: detail ?? `the order is ${order.status}, without an HTTP challenge that has passed`,
    };
  }

  return {
    order: async (name) => {
      const identifiers = [{ type: "dns", value: name }];
      return (await abortable(client.createOrder({ identifiers }), signal)).url;
    },
    advance: (url, name, key) => abortable(advance(url, name, key), signal),
  };
};

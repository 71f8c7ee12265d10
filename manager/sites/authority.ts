/** The interface to a certificate authority, and its errors. `acme.ts` implements it. */
import type { ProxySpec } from "../../proto/generated.ts";
import type { EnabledProxy } from "./site-lookup.ts";

export type OrderState =
  /** `error` is set if a validation has failed and the server may repeat it. */
  | { readonly kind: "waiting"; readonly error?: string }
  | { readonly kind: "issued"; readonly chain: string }
  /** The order will never give a certificate. */
  | { readonly kind: "ended"; readonly reason: string };

export interface Authority {
  /**
   * Returns the URL of a new order.
   * @param replaced the chain that this authority has issued for the name before; empty if there is none
   */
  order(name: string, replaced: string): Promise<string>;
  /** Takes the next step of an order for a certificate with that key. */
  advance(url: string, name: string, key: string): Promise<OrderState>;
}

/** Registers the account, unless it exists. */
export type OpenAuthority = (proxy: EnabledProxy, signal: AbortSignal) => Promise<Authority>;

/** When the authority wants a certificate renewed. */
export interface RenewalWindow {
  readonly startMs: number;
  readonly endMs: number;
}

export interface Advice {
  /** The suggested renewal window; undefined if the authority offers none. */
  readonly window: RenewalWindow | undefined;
  /** The server's `Retry-After` header, or empty. */
  readonly retryAfter: string;
  /** The URL of a page with the reason for the window, such as a coming revocation. */
  readonly explanation?: string;
}

export type AskAdvice = (spec: ProxySpec, chain: string, signal: AbortSignal) => Promise<Advice>;

/** The server is overloaded or limits this account, and may say for how long. */
export class BusyAuthority extends Error {
  readonly retryAfter: string;

  constructor(message: string, retryAfter: string) {
    super(message);
    this.retryAfter = retryAfter;
  }
}

/** The server has understood a request, and refuses it. */
export class Refusal extends Error {}

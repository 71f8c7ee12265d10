/** When a name needs a certificate, and what its record becomes after an attempt. */
import { checkServerCertificate } from "../../ca/server-certificate.ts";
import { normalizePem } from "../../ca/root.ts";
import type { SiteCertificate } from "../../proto/generated.ts";
import type { EnabledProxy } from "./site-lookup.ts";

const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;

/** The waits double from this one. That makes five attempts in the first hour, as many as Let's Encrypt allows to fail. */
const RETRY_MIN_MS = 2 * MINUTE_MS;
const RETRY_MAX_MS = DAY_MS / 4;
const RETRY_AFTER_MAX_MS = 7 * DAY_MS;

const ERROR_CHARS_MAX = 500;

/** When the next attempt may begin, or an open order may go on. */
export function dueAt(
  record: SiteCertificate,
  { spec, setAtMs }: EnabledProxy,
  nowMs: number,
): number {
  const { chain, issuer, order, expiresAtMs, renewAtMs, failedAtMs } = record;
  const isCurrent = chain !== "" && issuer === spec.acmeDirectory && !order;
  // It was issued while the clock was far ahead, and the clock has been corrected since.
  const isMistimed = renewAtMs > expiresAtMs && expiresAtMs > nowMs;
  // An admin who sets the proxy again has probably fixed something. Another manager's clock may have been ahead then.
  const isRetried = failedAtMs < setAtMs && setAtMs <= nowMs;
  return Math.max(isCurrent && !isMistimed ? renewAtMs : 0, isRetried ? 0 : record.retryAtMs);
}

/** The record with a new certificate, which is renewed when a third of its time is left. Throws if it does not fit. */
export function issued(
  record: SiteCertificate,
  { chain, key, issuer }: Pick<SiteCertificate, "chain" | "key" | "issuer">,
  nowMs: number,
): SiteCertificate {
  const expiresAtMs = Date.parse(checkServerCertificate(chain, key, [record.id]).validTo);
  // With a clock that is far ahead, every new certificate looks expired. That must not use up the authority's limits.
  const renewAtMs =
    nowMs + (expiresAtMs > nowMs ? Math.round(((expiresAtMs - nowMs) * 2) / 3) : DAY_MS);
  const cleared = { order: null, failures: 0, failedAtMs: 0, error: "", retryAtMs: 0 };
  return { ...record, ...cleared, chain: normalizePem(chain), key, issuer, expiresAtMs, renewAtMs };
}

/** @param retryAfter the server's header: seconds, a date, or empty */
export function failed(
  record: SiteCertificate,
  reason: string,
  retryAfter: string,
  nowMs: number,
): SiteCertificate {
  const askedMs = Number(retryAfter) * 1_000 || Date.parse(retryAfter) - nowMs || 0;
  const ownMs = Math.min(RETRY_MIN_MS * 2 ** record.failures, RETRY_MAX_MS);
  const retryAtMs = nowMs + Math.round(Math.max(ownMs, Math.min(askedMs, RETRY_AFTER_MAX_MS)));
  const error = reason.slice(0, ERROR_CHARS_MAX);
  return { ...record, failures: record.failures + 1, failedAtMs: nowMs, error, retryAtMs };
}

/** When a name needs a certificate, and what its record becomes after an attempt. */
import { createHash, X509Certificate } from "node:crypto";
import { checkServerCertificate } from "../../ca/server-certificate.ts";
import { BACKDATE_MS, normalizePem } from "../../ca/root.ts";
import { isAhead } from "../../lib/schedule.ts";
import type { SiteCertificate } from "../../proto/generated.ts";
import type { RenewalWindow } from "./authority.ts";
import type { EnabledProxy } from "./site-lookup.ts";

const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;

/**
 * The first wait after a failed order; it doubles with each failure. That makes five attempts in the first hour, as
 * many as Let's Encrypt allows to fail.
 */
const RETRY_MIN_MS = 2 * MINUTE_MS;
const RETRY_MAX_MS = DAY_MS / 4;
const RETRY_AFTER_MAX_MS = 7 * DAY_MS;

const ERROR_CHARS_MAX = 500;

/**
 * Once a name has had this many certificates in a week, neither the authority's renewal window nor a team's request
 * causes an early renewal. Let's Encrypt issues five a week, which leaves two for admins.
 */
export const ISSUES_MAX = 3;
const WEEK_MS = 7 * DAY_MS;

/**
 * The authority's renewal window never delays a renewal until less than this share of the certificate's lifetime is
 * left.
 */
const LEFT_MIN = 1 / 4;

/**
 * The wait that the server asks for.
 * @param retryAfter its `Retry-After` header: seconds, a date, or empty, which gives 0
 */
export function askedWaitMs(retryAfter: string, nowMs: number): number {
  return Number(retryAfter) * 1_000 || Date.parse(retryAfter) - nowMs || 0;
}

/** Whether a user has asked for a new certificate, and no attempt has ended since. */
export function isRenewalOpen(record: SiteCertificate): boolean {
  return record.renewalsAsked > Math.max(record.renewalsDone, record.renewalsFailed);
}

/**
 * When the record's certificate was issued. `validFrom` alone is too early, since authorities backdate it, and
 * recorded times in the future are ignored as clock errors.
 */
function startOf({ chain, issuedAtMs }: SiteCertificate, nowMs: number): number {
  const known = issuedAtMs.filter((ms) => ms <= nowMs);
  return Math.max(Date.parse(new X509Certificate(chain).validFrom), ...known);
}

/**
 * The earliest time at which an early renewal stays within {@link ISSUES_MAX}. The period is a week, or the
 * certificate's lifetime if that is shorter.
 */
export function spareAt(record: SiteCertificate, nowMs: number): number {
  if (record.chain === "") return 0;
  const startMs = startOf(record, nowMs);
  const lifetimeMs = record.expiresAtMs - startMs;
  // If the clock is far ahead, the lifetime comes out as zero or less.
  const periodMs = lifetimeMs > 0 ? Math.min(WEEK_MS, lifetimeMs) : WEEK_MS;
  if (record.issuedAtMs.length === 0) return startMs + Math.round(periodMs / ISSUES_MAX);
  return Math.min(record.issuedAtMs.at(-ISSUES_MAX) ?? -Infinity, startMs) + periodMs;
}

/**
 * The record with its time of renewal moved into the authority's window, as far as that is safe. The point in the
 * window follows from the certificate, so every leader picks the same.
 */
export function advised(
  record: SiteCertificate,
  { startMs, endMs }: RenewalWindow,
  nowMs: number,
): SiteCertificate {
  const { chain, renewAtMs, expiresAtMs } = record;
  // A renewal that is already due is not postponed. If the certificate looks expired, the clock may be wrong, and
  // every window would seem past.
  if (Math.min(renewAtMs, expiresAtMs) <= nowMs) return record;
  const share = createHash("sha256").update(chain).digest().readUInt32BE() / 2 ** 32;
  const issuedMs = startOf(record, nowMs);
  const wantedMs = Math.max(startMs + share * (endMs - startMs), issuedMs, spareAt(record, nowMs));
  const latestMs = expiresAtMs - (expiresAtMs - issuedMs) * LEFT_MIN;
  return { ...record, renewAtMs: Math.round(Math.min(wantedMs, latestMs)) };
}

/** When the next attempt may begin, or an open order may go on. */
export function dueAt(
  record: SiteCertificate,
  { spec, setAtMs }: EnabledProxy,
  nowMs: number,
): number {
  const { chain, issuer, order, expiresAtMs, renewAtMs, failedAtMs } = record;
  if (isRenewalOpen(record)) return 0;
  const isAsked = record.renewalsAsked > record.renewalsDone;
  const isCurrent = chain !== "" && issuer === spec.acmeDirectory && !order && !isAsked;
  // Detects a certificate that was issued while the leader's clock was far ahead, if the clock has been corrected since.
  const isMistimed =
    (renewAtMs > expiresAtMs && expiresAtMs > nowMs) ||
    // Only the swarm's own CA dates certificates by the leader's clock, so only those may not be valid yet.
    (issuer === "" && (record.issuedAtMs.at(-1) ?? 0) - BACKDATE_MS > nowMs);
  // Changing the proxy's settings ends the back-off, since the admin has probably fixed something. A time in the
  // future, from another manager's clock, is ignored.
  const isRetried = failedAtMs < setAtMs && setAtMs <= nowMs;
  // A failure that is dated in the future would hold back the renewal until then.
  const retryAtMs = isRetried || isAhead(failedAtMs, nowMs) ? 0 : record.retryAtMs;
  return Math.max(isCurrent && !isMistimed ? renewAtMs : 0, retryAtMs);
}

/**
 * The record with a new certificate, which is renewed when a third of its time is left. Throws if the certificate does
 * not match its key or the record's name.
 */
export function issued(
  record: SiteCertificate,
  certificate: Pick<SiteCertificate, "chain" | "key" | "issuer" | "renewalsDone">,
  nowMs: number,
): SiteCertificate {
  const { chain, key, issuer } = certificate;
  const expiresAtMs = Date.parse(checkServerCertificate(chain, key, [record.id]).validTo);
  // With a clock that is far ahead, every new certificate looks expired. That must not use up the authority's limits.
  const renewAtMs =
    nowMs + (expiresAtMs > nowMs ? Math.round(((expiresAtMs - nowMs) * 2) / 3) : DAY_MS);
  const cleared = { order: null, failures: 0, failedAtMs: 0, error: "", retryAtMs: 0 };
  const earlier = issuer === record.issuer ? record.issuedAtMs : [];
  const times = { expiresAtMs, renewAtMs, issuedAtMs: [...earlier, nowMs].slice(-ISSUES_MAX) };
  return { ...record, ...cleared, ...certificate, ...times, chain: normalizePem(chain) };
}

/** @param retryAfter the server's header: seconds, a date, or empty */
export function failed(
  record: SiteCertificate,
  reason: string,
  retryAfter: string,
  nowMs: number,
): SiteCertificate {
  const askedMs = askedWaitMs(retryAfter, nowMs);
  const ownMs = Math.min(RETRY_MIN_MS * 2 ** record.failures, RETRY_MAX_MS);
  const retryAtMs = nowMs + Math.round(Math.max(ownMs, Math.min(askedMs, RETRY_AFTER_MAX_MS)));
  const error = reason.slice(0, ERROR_CHARS_MAX);
  return { ...record, failures: record.failures + 1, failedAtMs: nowMs, error, retryAtMs };
}

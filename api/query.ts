import { uint64Of } from "../lib/int64.ts";
import type { Page } from "../proto/generated.ts";
import { badRequest } from "./request-error.ts";

const FALSE_TEXTS = new Set(["", "0", "no", "false", "none"]);
/** Flags whose error message in Docker ends with the parser's own error. */
const WITH_CAUSE = new Set(["status", "verbose", "insertDefaults"]);
/** The words of Go's `ParseBool`. */
export const GO_TRUE: ReadonlySet<string> = new Set(["1", "t", "T", "TRUE", "true", "True"]);
export const GO_FALSE: ReadonlySet<string> = new Set(["0", "f", "F", "FALSE", "false", "False"]);

/** A lenient boolean (`force`, `follow`, `stdout` …): true for everything but Docker's words for false. */
export function looseFlag(query: URLSearchParams, key: string): boolean {
  return !FALSE_TEXTS.has((query.get(key) ?? "").trim().toLowerCase());
}

/** A strict boolean (`status`, `insertDefaults`, `rotate…`), parsed like Go's ParseBool. Throws 400. */
export function strictFlag(query: URLSearchParams, key: string): boolean {
  const text = query.get(key) ?? "";
  if (text === "" || GO_FALSE.has(text)) return false;
  if (GO_TRUE.has(text)) return true;
  const cause = `: strconv.ParseBool: parsing "${text}": invalid syntax`;
  throw badRequest(`invalid value for ${key}: ${text}${WITH_CAUSE.has(key) ? cause : ""}`);
}

/** The object version that an update is based on. Throws 400 unless it is a number. */
export function versionOf(query: URLSearchParams, what: string): { readonly index: number } {
  const text = query.get("version") ?? "";
  const index = /^\d+$/.test(text) ? uint64Of(Number(text)) : undefined;
  if (index !== undefined) return { index };
  if (what === "secret" || what === "config") throw badRequest(`invalid ${what} version`);
  const cause = /^\d+$/.test(text) ? "value out of range" : "invalid syntax";
  throw badRequest(
    `invalid ${what} version '${text}': strconv.ParseUint: parsing "${text}": ${cause}`,
  );
}

/**
 * `since`, in seconds since the epoch with an optional fraction, as whole milliseconds; 0 when absent. Throws 400
 * on anything else.
 */
export function sinceOf(query: URLSearchParams): number {
  const text = query.get("since") ?? "";
  if (text === "") return 0;
  const ms = Math.floor(Number(text) * 1000);
  if (!/^\d+(\.\d+)?$/.test(text) || !Number.isSafeInteger(ms))
    throw badRequest(`invalid value for "since": "${text}"`);
  return ms;
}

/** The page that `limit` and `after` ask for; null for the whole list. Throws 400. */
export function pageOf(query: URLSearchParams): Page | null {
  const text = query.get("limit") ?? "";
  const after = query.get("after") ?? "";
  if (text === "" && after === "") return null;
  if (!/^[1-9]\d{0,8}$/.test(text))
    throw badRequest(`invalid value for "limit": "${text}": use a positive number`);
  return { limit: Number(text), after };
}

/** Splits a request target into path and query. Throws 400 on a `%` that does not begin an escaped byte. */
export function splitTarget(url: string): {
  readonly path: string;
  readonly query: URLSearchParams;
} {
  const at = url.indexOf("?");
  if (at < 0) return { path: url, query: new URLSearchParams() };
  const [escape] = /%(?![0-9a-f]{2}).{0,2}/i.exec(url.slice(at)) ?? [];
  if (escape !== undefined) throw badRequest(`invalid URL escape "${escape}"`);
  return { path: url.slice(0, at), query: new URLSearchParams(url.slice(at)) };
}

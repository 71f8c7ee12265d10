/** Assertions on errors that hold when their messages are rewritten. */
import assert from "node:assert/strict";
import type { IncomingHttpHeaders } from "node:http";
import { ERROR_HEADER } from "../contract/api/extensions.ts";
import { messageOf, type ErrorCode, type ErrorReason } from "../lib/errors.ts";

/** What tells an error from the others. Every further key is one of its details. */
export interface ExpectedError {
  readonly code?: ErrorCode;
  readonly reason?: ErrorReason;
  /** Names, values and commands that the message must contain. */
  readonly mentions?: readonly string[];
  readonly [detail: string]: string | readonly string[] | undefined;
}

/** Asserts that `text` contains each of `parts`: names, values and commands, not sentences. */
export function assertMentions(text: string | undefined, ...parts: readonly string[]): void {
  const missing = parts.filter((part) => !text?.includes(part));
  assert.deepEqual(missing, [], `${JSON.stringify(missing)} is missing from: ${text}`);
}

export function assertError(error: unknown, expected: ExpectedError): void {
  assert(error instanceof Error, `expected ${JSON.stringify(expected)}, but got ${String(error)}`);
  const { code, details } = error as { code?: string; details?: object };
  assertFields({ ...details, code }, messageOf(error), expected);
}

/** {@link assertError} for `assert.rejects` and `assert.throws`. */
export function errorWith(expected: ExpectedError): (error: unknown) => true {
  return (error) => {
    assertError(error, expected);
    return true;
  };
}

/** Asserts the status of an HTTP reply, and the error in its `Skep-Error` header and its body. */
export function assertRefusal(
  reply: { readonly status: number; readonly headers: IncomingHttpHeaders; message(): string },
  status: number,
  expected: ExpectedError,
): void {
  assert.equal(reply.status, status);
  const header = new URLSearchParams(String(reply.headers[ERROR_HEADER.toLowerCase()] ?? ""));
  assertFields(Object.fromEntries(header), reply.message(), expected);
}

function assertFields(
  found: Readonly<Record<string, unknown>>,
  message: string,
  { mentions = [], ...fields }: ExpectedError,
): void {
  assert.deepEqual(
    Object.fromEntries(Object.keys(fields).map((key) => [key, found[key]])),
    fields,
    `expected ${JSON.stringify(fields)}, but got ${JSON.stringify(found)}: ${message}`,
  );
  assertMentions(message, ...mentions);
}

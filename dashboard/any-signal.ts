/** Aborts when one of `signals` does. The page cannot use `linked()` of lib/abort.ts, which needs Node.js. */
export function anySignal(...signals: AbortSignal[]): AbortSignal {
  // oxlint-disable-next-line no-restricted-properties
  return AbortSignal.any(signals);
}

import type { EncryptionKey } from "../proto/generated.ts";

/** Time between two new keys, milliseconds. */
export const KEY_PERIOD_MS = 12 * 3_600_000;
/** Keys that nodes accept at the same time. */
const KEYS_MAX = 3;

/**
 * The keys after `next`, the newest, was added. Every node accepts all of them and sends with {@link sendingKey}, so
 * a key is known to all nodes for a whole period before it is used, and accepted for another one afterwards.
 */
export function withKey(
  keys: readonly EncryptionKey[],
  next: EncryptionKey,
): readonly EncryptionKey[] {
  return [...keys, next].slice(-KEYS_MAX);
}

/** The key to send with: the second newest, or the only one. */
export function sendingKey(keys: readonly EncryptionKey[]): EncryptionKey | undefined {
  return keys.at(-2) ?? keys.at(-1);
}

/** Milliseconds until another key is due; 0 if it is due now. A clock that was set back does not delay it further. */
export function untilNextKey(keys: readonly EncryptionKey[], nowMs: number): number {
  const newest = keys.at(-1);
  if (!newest) return 0;
  return Math.min(KEY_PERIOD_MS, Math.max(0, newest.lamportTime + KEY_PERIOD_MS - nowMs));
}

import { BoundedMap } from "../../../../lib/bounded-map.ts";
import type { SwarmError } from "../../../../lib/errors.ts";

/** Pause after a failed pull; doubled by each further failure. */
const BACKOFF_FIRST_MS = 5_000;
const BACKOFF_MAX_MS = 60_000;
/** Maximum number of images whose failed pulls are remembered; the oldest is forgotten first. */
const FAILURES_MAX = 512;

/**
 * Whether `image` is immutable, because it has a digest or is an image id. Such an image is never pulled again once it
 * is local, whereas a tag may have moved in the registry.
 */
export function isPinned(image: string, presentId: string): boolean {
  if (/@[a-z0-9]+(?:[+._-][a-z0-9]+)*:[0-9a-f]{32,}$/i.test(image)) return true;
  const hex = image.replace(/^sha256:/, "");
  return /^[0-9a-f]{6,64}$/.test(hex) && presentId.startsWith(`sha256:${hex}`);
}

interface Failure {
  readonly count: number;
  readonly retryAtMs: number;
  readonly error: SwarmError;
}

/** Remembers which pulls have failed recently and when the next attempt is due. Pure. */
export class PullFailures {
  readonly #failures = new BoundedMap<string, Failure>(FAILURES_MAX);

  /** Why `key` must not be pulled at `nowMs` (monotonic); null if it may be. */
  refusal(key: string, nowMs: number): SwarmError | null {
    const failure = this.#failures.get(key);
    return failure && nowMs < failure.retryAtMs ? failure.error : null;
  }

  failed(key: string, error: SwarmError, nowMs: number): void {
    const count = (this.#failures.get(key)?.count ?? 0) + 1;
    const waitMs = Math.min(BACKOFF_MAX_MS, BACKOFF_FIRST_MS * 2 ** (count - 1));
    this.#failures.delete(key);
    this.#failures.set(key, { count, retryAtMs: nowMs + waitMs, error });
  }

  succeeded(key: string): void {
    this.#failures.delete(key);
  }
}

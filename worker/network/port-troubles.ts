import { make } from "../../proto/codec.ts";
import type { PortTrouble } from "../../proto/generated.ts";

/** Maximum problems reported to the managers; the log has all of them. */
const TOLD_MAX = 100;

/** Published ports that clients cannot properly reach through this node, with the reasons. */
export class PortTroubles {
  /** By port, as `8080/tcp`, and kind of trouble. */
  readonly #reasons = new Map<string, { readonly port: string; readonly reason: string }>();
  readonly #listeners = new Set<() => void>();

  get size(): number {
    return this.#reasons.size;
  }

  /**
   * Records a human-readable reason; an empty one clears the problem. Returns whether anything changed.
   * @param kind `holder`: another program holds the port; `listening`: no task listens
   */
  note(port: string, reason: string, kind: "holder" | "listening" = "holder"): boolean {
    const key = `${port} ${kind}`;
    if ((this.#reasons.get(key)?.reason ?? "") === reason) return false;
    if (reason === "") this.#reasons.delete(key);
    else this.#reasons.set(key, { port, reason });
    for (const listener of this.#listeners) listener();
    return true;
  }

  /** The first {@link TOLD_MAX} of them. */
  list(): readonly PortTrouble[] {
    return [...this.#reasons.values()]
      .slice(0, TOLD_MAX)
      .map((trouble) => make("PortTrouble", trouble));
  }

  /** Calls the listener after every change. Returns the unsubscriber. */
  onNews(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}

import { InvariantError } from "../../lib/assert.ts";
import type { Work } from "../../lib/faults.ts";
import { decidedBy } from "../store/asker.ts";
import { runController, type WithStore } from "../store/controller.ts";
import { isLeadershipLoss } from "../store/store.ts";
import type { Conversion } from "./conversion.ts";

/** The pause before the objects that could not be converted are tried again. */
export const RETRY_MS = 10_000;

/** Runs the conversions during one term of leadership. */
export class Converter {
  readonly #conversions: readonly Conversion[];
  readonly #modules: WithStore<"clock" | "log">;
  /** What failed in the last pass, so that each failure is logged once. */
  #failed: ReadonlySet<string> = new Set();

  constructor(conversions: readonly Conversion[], modules: WithStore<"clock" | "log">) {
    this.#conversions = conversions;
    this.#modules = modules;
  }

  /**
   * Converts every object that has an old form, each in its own transaction. A failure is reported, and stops no other object.
   * @throws only when leadership ends, or an invariant is broken
   */
  async convertAll(signal: AbortSignal): Promise<void> {
    const { store, clock, log, faults } = this.#modules;
    const failed = new Set<string>();
    for (const conversion of this.#conversions) {
      const { name, kind, notice = "converted an object to the current format" } = conversion;
      const call = decidedBy(`the conversion of ${name}`, signal);
      for (const id of conversion.pending(store.view)) {
        const work: Work = { loop: `conversion of ${name}`, kind, id, everyMs: RETRY_MS };
        try {
          // As for a user's request, a field that some manager cannot store refuses the transaction instead of being left out.
          await store.update((tx) => conversion.convert(tx, id, clock.now()), call, true);
          faults?.passed(work);
          log.info({ conversion: name, kind, id }, notice);
        } catch (error) {
          if (signal.aborted || isLeadershipLoss(error) || error instanceof InvariantError)
            throw error;
          const key = `${name}/${id}`;
          failed.add(key);
          faults?.failed(work, error);
          if (!this.#failed.has(key))
            log.error(
              { conversion: name, kind, id, err: error },
              "cannot convert an object to the current format; it is left unchanged",
            );
        }
      }
    }
    this.#failed = failed;
  }

  /** Repeats {@link convertAll} while something fails, and after changes that may bring an old form back. */
  run(signal: AbortSignal): Promise<void> {
    const watching = this.#conversions.filter(({ watches }) => watches);
    const act = async (inner: AbortSignal): Promise<number | undefined> => {
      const { view } = this.#modules.store;
      if (this.#failed.size > 0 || watching.some((one) => one.pending(view).length > 0))
        await this.convertAll(inner);
      return this.#failed.size > 0 ? RETRY_MS : undefined;
    };
    const kinds = watching.flatMap(({ watches }) => watches ?? []);
    return runController({ kinds, act }, this.#modules, signal);
  }
}

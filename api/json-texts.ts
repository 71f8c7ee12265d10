import type { Cancel, Clock } from "../lib/clock.ts";

/** The JSON of a value of type `T`. The text is generated only when it is sent. */
export class JsonText<T = unknown> {
  /** Lets the compiler compare `T` with the type of the route. */
  declare readonly value?: T;
  readonly #make: () => string;

  constructor(make: () => string) {
    this.#make = make;
  }

  get text(): string {
    return this.#make();
  }
}

/**
 * The whole cache is dropped when its texts reach `CHARS_MAX` together, or `KEPT_MS` after the first was added, so an
 * idle manager keeps none.
 */
const CHARS_MAX = 16 << 20;
const KEPT_MS = 30_000;

/** Clients poll the same lists, and most objects in them have not changed. A stored object is immutable, so its JSON can be kept. */
export class JsonTexts {
  readonly #clock: Pick<Clock, "after">;
  #texts = new WeakMap<object, { readonly variant: string; readonly text: string }>();
  #chars = 0;
  #cancel: Cancel | undefined;

  constructor(clock: Pick<Clock, "after">) {
    this.#clock = clock;
  }

  /**
   * The JSON of `object` for a list. It is not redacted: `respond.ts` does that for callers who may not see all values.
   * @param variant identifies everything besides `object` that `translate` reads
   */
  of<T>(object: object, variant: string, translate: () => T): JsonText<T> {
    return new JsonText(() => {
      const known = this.#texts.get(object);
      if (known?.variant === variant) return known.text;
      const text = JSON.stringify(translate());
      if (this.#chars >= CHARS_MAX) this.clear();
      this.#cancel ??= this.#clock.after(KEPT_MS, () => this.clear());
      this.#texts.set(object, { variant, text });
      this.#chars += variant.length + text.length;
      return text;
    });
  }

  clear(): void {
    this.#cancel?.();
    this.#cancel = undefined;
    this.#texts = new WeakMap();
    this.#chars = 0;
  }
}

/** Clients poll the same lists, and most objects in them have not changed. A stored object is immutable, so its JSON can be kept. */
import { JsonText } from "./route.ts";

/** When the texts reach this length together, all are dropped. */
const CHARS_MAX = 16 << 20;

interface Cache {
  readonly texts: WeakMap<object, { readonly variant: string; readonly text: string }>;
  chars: number;
}

/** Held weakly, so that an idle manager gets the memory back with its next full garbage collection. */
let held: WeakRef<Cache> | undefined;

function currentCache(): Cache {
  const known = held?.deref();
  if (known && known.chars < CHARS_MAX) return known;
  const cache: Cache = { texts: new WeakMap(), chars: 0 };
  held = new WeakRef(cache);
  return cache;
}

/**
 * The JSON of `object` for a list. It has all values: `respond.ts` hides them from those who may not see them.
 * @param variant identifies everything besides `object` that `translate` reads
 */
export function keptJson<T>(object: object, variant: string, translate: () => T): JsonText<T> {
  return new JsonText(() => {
    const cache = currentCache();
    const known = cache.texts.get(object);
    if (known?.variant === variant) return known.text;
    const text = JSON.stringify(translate());
    cache.texts.set(object, { variant, text });
    cache.chars += variant.length + text.length;
    return text;
  });
}

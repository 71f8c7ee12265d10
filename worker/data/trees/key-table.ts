/** A map from strings to small numbers that takes about 40 bytes for each key, outside the heap. Keys are told apart by 128 bits of their SHA-256. */
import { hash } from "node:crypto";

const KEY_WORDS = 4;
/** A slot has a key, and its value plus one. So zero marks a free slot. */
const SLOT_WORDS = KEY_WORDS + 1;
/** Each shard grows by itself, so that the table never needs its old and its new size at once. */
const SHARDS = 64;
const SLOTS_MIN = 8;
const LOAD_MAX = 0.8;

interface Shard {
  words: Uint32Array;
  count: number;
}

/** The position of the slot that has `key`, or else of the free one that it would get. */
function slotOf(words: Uint32Array, key: Uint32Array): number {
  let at = ((key[1] ?? 0) % (words.length / SLOT_WORDS)) * SLOT_WORDS;
  while (words[at + KEY_WORDS] !== 0 && key.some((word, i) => word !== words[at + i]))
    at = (at + SLOT_WORDS) % words.length;
  return at;
}

function doubled(old: Uint32Array): Uint32Array {
  const words = new Uint32Array(2 * old.length);
  for (let at = 0; at < old.length; at += SLOT_WORDS)
    if (old[at + KEY_WORDS] !== 0)
      words.set(old.subarray(at, at + SLOT_WORDS), slotOf(words, old.subarray(at, at + KEY_WORDS)));
  return words;
}

export class KeyTable {
  readonly #shards = new Map<number, Shard>();
  readonly #key = new Uint32Array(KEY_WORDS);
  readonly #keyBytes = Buffer.from(this.#key.buffer);

  get isEmpty(): boolean {
    return this.#shards.size === 0;
  }

  get(key: string): number | undefined {
    const words = this.isEmpty ? undefined : this.#shards.get(this.#digest(key))?.words;
    const stored = words?.[slotOf(words, this.#key) + KEY_WORDS];
    return stored ? stored - 1 : undefined;
  }

  has(key: string): boolean {
    return this.get(key) !== undefined;
  }

  /** Returns whether the key is new. `value` is a whole number from 0 to 2 ** 32 - 2. */
  set(key: string, value: number = 0): boolean {
    const shard = this.#shards.getOrInsertComputed(this.#digest(key), () => ({
      words: new Uint32Array(SLOTS_MIN * SLOT_WORDS),
      count: 0,
    }));
    const { words } = shard;
    const at = slotOf(words, this.#key);
    const isNew = words[at + KEY_WORDS] === 0;
    words.set(this.#key, at);
    words[at + KEY_WORDS] = value + 1;
    if (isNew && ++shard.count * SLOT_WORDS > words.length * LOAD_MAX) shard.words = doubled(words);
    return isNew;
  }

  /** Puts the digest into `#key`, and returns the number of its shard. */
  #digest(key: string): number {
    this.#keyBytes.write(hash("sha256", key, "hex"), "hex");
    return (this.#key[0] ?? 0) % SHARDS;
  }
}

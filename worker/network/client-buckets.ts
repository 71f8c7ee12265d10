import { isIPv4 } from "node:net";

/**
 * Number of buckets for client addresses; all clients in a bucket go to the same task. More buckets would spread
 * clients more evenly over many tasks, but make the rules larger.
 */
export const BUCKETS = 512;

/** Seed of the address hash; the same on every node. */
export const BUCKET_SEED = 0x5357;

/**
 * Assigns each bucket to one of `entries` by rendezvous hashing, so every node computes the same assignment regardless of
 * task order. A new task takes some buckets from each other task, and a removed task's buckets are spread over the
 * others. No other buckets move.
 * @param idOf the entry's task; a task that is listed several times gets more buckets
 */
export function assignBuckets<T>(entries: readonly T[], idOf: (entry: T) => string): readonly T[] {
  const counts = new Map<string, number>();
  const candidates = entries.map((entry) => {
    const id = idOf(entry);
    const count = counts.get(id) ?? 0;
    counts.set(id, count + 1);
    const name = `${id} ${count}`;
    return { entry, name, seed: hashText(name) };
  });
  // Tie-breaker for equal hashes.
  candidates.sort((a, b) => (a.name < b.name ? -1 : 1));
  const [first, ...others] = candidates;
  if (!first) return [];
  return Array.from({ length: BUCKETS }, (_, bucket) => {
    let best = first;
    let highest = hash(bucket, first.seed);
    for (const candidate of others) {
      const value = hash(bucket, candidate.seed);
      if (value <= highest) continue;
      highest = value;
      best = candidate;
    }
    return best.entry;
  });
}

/** The bucket of a client's IP address. For IPv4 it is the kernel's `jhash ip saddr mod 512`. */
export function bucketOf(address: string): number {
  const plain = address.replace(/^::ffff:(?=\d+\.)/i, "");
  const value = isIPv4(plain) ? hash(wordOf(plain), BUCKET_SEED) : hashText(plain);
  return Math.floor((value * BUCKETS) / 2 ** 32);
}

/** The bytes of an IPv4 address, read as a little-endian number. */
function wordOf(address: string): number {
  return address.split(".").reduceRight((word, byte) => word * 256 + Number(byte), 0);
}

function hashText(text: string): number {
  let value = 0;
  for (let i = 0; i < text.length; i++) value = hash(text.charCodeAt(i), value);
  return value;
}

const rotate = (word: number, by: number): number => (word << by) | (word >>> (32 - by));

/** Bob Jenkins' hash of one 32-bit word, as in Linux (`jhash_1word`). */
function hash(word: number, seed: number): number {
  const start = (0xdeadbeef + 4 + seed) | 0;
  let a = (start + word) | 0;
  let b = start;
  let c = start;
  c = ((c ^ b) - rotate(b, 14)) | 0;
  a = ((a ^ c) - rotate(c, 11)) | 0;
  b = ((b ^ a) - rotate(a, 25)) | 0;
  c = ((c ^ b) - rotate(b, 16)) | 0;
  a = ((a ^ c) - rotate(c, 4)) | 0;
  b = ((b ^ a) - rotate(a, 14)) | 0;
  c = ((c ^ b) - rotate(b, 24)) | 0;
  return c >>> 0;
}

import { ID_LENGTH } from "../lib/ids.ts";

/** The parameters of FNV-1a with 128 bits. */
const OFFSET = 0x6c62272e07bb014262b821756295c58dn;
const PRIME = (1n << 88n) + 0x13bn;

function canonical(_key: string, value: unknown): unknown {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  const set = Object.entries(value).filter(([, one]) =>
    one && typeof one === "object" ? Object.keys(one).length > 0 : Boolean(one),
  );
  return Object.fromEntries(set.toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

/** A hash in the form of an id. Unset fields and the order of keys do not count, so later versions get the same. */
export function specDigest(message: object | null): string {
  let hash = OFFSET;
  for (const byte of Buffer.from(JSON.stringify(message, canonical)))
    hash = BigInt.asUintN(128, (hash ^ BigInt(byte)) * PRIME);
  return hash.toString(36).padStart(ID_LENGTH, "0");
}

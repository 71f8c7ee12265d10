/** FNV-1a with 32 bits. Names of volumes contain it, so it must never change. */
export function digestOf(text: string): string {
  const hash = Buffer.from(text).reduce(
    (sum, byte) => Math.imul(sum ^ byte, 0x01000193),
    0x811c9dc5,
  );
  return (hash >>> 0).toString(16).padStart(8, "0");
}

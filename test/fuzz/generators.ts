/** Generators of input that is almost valid, which gets further into a parser than random bytes do. */
import * as fc from "fast-check";

/** Characters that parsers tend to forget. */
const ODD = ["\0", "\r", "\r\n", "\t", "\u00A0", "\u2028", "\uFEFF", "\uD800", "é", "😀", "\\"];
const INHERITED = ["__proto__", "constructor", "toString", "valueOf"];

/** A sequence of the words of a language, and a few that it does not have. */
export function soup(words: readonly string[], maxLength = 30): fc.Arbitrary<string> {
  const word = fc.oneof(
    { weight: 15, arbitrary: fc.constantFrom(...words) },
    { weight: 1, arbitrary: fc.constantFrom(...ODD, ...INHERITED) },
  );
  return fc.array(word, { maxLength, size: "max" }).map((all) => all.join(""));
}

interface Edit {
  readonly kind: "insert" | "overwrite" | "delete" | "repeat" | "cut";
  /** From 0 to {@link PLACES}. */
  readonly place: number;
  readonly length: number;
  readonly bytes: Uint8Array;
}

const PLACES = 1 << 20;

function edited(input: Buffer, { kind, place, length, bytes }: Edit): Buffer {
  const at = Math.floor((input.length * place) / PLACES);
  const [before, rest] = [input.subarray(0, at), input.subarray(at)];
  const parts = {
    insert: [bytes, rest],
    overwrite: [bytes, rest.subarray(bytes.length)],
    delete: [rest.subarray(length)],
    repeat: [rest.subarray(0, length), rest],
    cut: [],
  };
  return Buffer.concat([before, ...parts[kind]]);
}

const SOME_BYTES: fc.Arbitrary<Uint8Array> = fc.oneof(
  fc.uint8Array({ minLength: 1, maxLength: 4 }),
  fc
    .constantFrom("00", "ff", "80", "c00c", "ffffffff", "7fffffff", "37373737")
    .map((hex) => Buffer.from(hex, "hex")),
);

/** One of `samples`, after up to four edits. */
export function mutated(samples: readonly Buffer[], bytes = SOME_BYTES): fc.Arbitrary<Buffer> {
  const edit = fc.record<Edit>({
    kind: fc.constantFrom(
      "overwrite",
      "overwrite",
      "overwrite",
      "insert",
      "insert",
      "delete",
      "repeat",
      "cut",
    ),
    place: fc.noBias(fc.nat(PLACES)),
    length: fc.integer({ min: 1, max: 40 }),
    bytes,
  });
  return fc
    .tuple(fc.nat(samples.length - 1), fc.array(edit, { maxLength: 4 }))
    .map(([index, edits]) => edits.reduce(edited, samples[index] ?? Buffer.alloc(0)));
}

/** A text of a language: an edited sample, or a sequence of its words. */
export function texts(samples: readonly string[], words: readonly string[]): fc.Arbitrary<string> {
  const bytes = soup(words, 3).map((text) => Buffer.from(text));
  const encoded = samples.map((text) => Buffer.from(text));
  return fc.oneof(
    { weight: 3, arbitrary: mutated(encoded, bytes).map(String) },
    { weight: 1, arbitrary: soup(words) },
  );
}

/** `archive` with correct checksums in its tar headers, so that an edit of a header is not found at once. */
export function withTarChecksums(archive: Buffer): Buffer {
  const copy = Buffer.from(archive);
  for (let at = 0; at + 512 <= copy.length; at += 512) {
    const header = copy.subarray(at, at + 512);
    if (header.toString("latin1", 257, 262) !== "ustar") continue;
    const sum = header.fill(" ", 148, 156).reduce((all, byte) => all + byte, 0);
    header.write(`${sum.toString(8).padStart(6, "0")}\0`, 148);
  }
  return copy;
}

/** `archive` with other types, sizes and names in some of its tar headers. Blind edits rarely hit these fields. */
export function withOddHeaders(archive: Buffer): fc.Arbitrary<Buffer> {
  const field = fc.oneof(
    fc.tuple(fc.constant(156), fc.constantFrom(..."0123567xgLKS\0?".split(""))),
    fc.tuple(
      fc.constant(124),
      fc.constantFrom(
        "00000000000",
        "00000000001",
        "00000001000",
        "77777777777",
        "-0000000001",
        "\u0080\0\0\0\0\0\0\0\0\0\0\u0001",
        "\u00FF".repeat(12),
        "x",
      ),
    ),
    fc.tuple(
      fc.constant(0),
      fc.constantFrom("\0", "../", "/\0", "index.json\0", "oci-layout\0", "oci-layout/\0"),
    ),
  );
  const headers = Array.from({ length: archive.length / 512 }, (_, block) => block * 512).filter(
    (at) => archive.toString("latin1", at + 257, at + 262) === "ustar",
  );
  return fc.array(fc.tuple(fc.constantFrom(...headers), field), { maxLength: 3 }).map((edits) => {
    const copy = Buffer.from(archive);
    for (const [header, [at, text]] of edits) copy.write(text, header + at, "latin1");
    return withTarChecksums(copy);
  });
}

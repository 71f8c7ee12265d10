import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { isSwarmError } from "../../lib/errors.ts";
import { SeededRandom } from "../../lib/random.ts";
import { sealed, unsealed } from "../../contract/sealed-stream.ts";
import { errorWith } from "../assert-error.ts";

const PIECE = 64 * 1024;
const bytesOf = (chunks: AsyncIterable<Uint8Array>): Promise<Buffer> =>
  buffer(Readable.from(chunks));

/** `size` bytes in chunks that do not match the boundaries of pieces. */
function content(size: number): Buffer {
  return Buffer.from(new SeededRandom(size).bytes(size));
}

async function* inChunks(bytes: Buffer, size = 10_007): AsyncIterable<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

function seal(bytes: Buffer, passphrase = "correct horse"): Promise<Buffer> {
  return bytesOf(sealed(inChunks(bytes), passphrase, new SeededRandom("salt")));
}

function open(bytes: Buffer, passphrase = "correct horse"): Promise<Buffer> {
  return bytesOf(unsealed(inChunks(bytes, 4_099), () => Promise.resolve(passphrase)));
}

describe("a sealed stream", () => {
  it("round-trips at any length", async () => {
    for (const size of [0, PIECE, 2 * PIECE + 1]) {
      const clear = content(size);
      const closed = await seal(clear);
      if (size > 0) assert.ok(!closed.includes(clear.subarray(0, 16)), "nothing is in clear");
      assert.deepEqual(await open(closed), clear, `${size} bytes`);
    }
  });

  it("opens only with its passphrase, even if that is typed in another form", async () => {
    const closed = await seal(content(100), "caf\u00e9");
    assert.deepEqual(await open(closed, "cafe\u0301"), content(100));
    await assert.rejects(open(closed, "cafe"), (error) => isSwarmError(error, "unauthenticated"));
  });

  it("is rejected when a byte differs, it is truncated, or pieces are reordered", async () => {
    const closed = await seal(content(3 * PIECE));
    const head = closed.length - 3 * (PIECE + 16);
    const piece = (at: number): Buffer =>
      closed.subarray(head + at * (PIECE + 16), head + (at + 1) * (PIECE + 16));
    const changed = Buffer.from(closed);
    changed.writeUInt8(changed.readUInt8(changed.length - 40) ^ 1, changed.length - 40);
    const swapped = [closed.subarray(0, head), piece(0), piece(2), piece(1)];
    const cases = {
      changed,
      cut: closed.subarray(0, -(PIECE + 16)),
      moved: Buffer.concat(swapped),
    };
    for (const [name, bytes] of Object.entries(cases))
      await assert.rejects(open(bytes), /the file is damaged after \d+ bytes/, name);
  });

  it("asks for no passphrase if the stream is not encrypted", async () => {
    for (const text of ["a line\nand more", "no line", ""]) {
      const clear = unsealed(inChunks(Buffer.from(text), 3), () => assert.fail("asked"));
      assert.equal((await bytesOf(clear)).toString(), text);
    }
  });

  it("does not accept an unencrypted stream as sealed", async () => {
    const options = { mustBeSealed: true };
    const open = unsealed(
      inChunks(Buffer.from("a line\n"), 3),
      () => assert.fail("asked"),
      options,
    );
    await assert.rejects(bytesOf(open), errorWith({ reason: "not-encrypted" }));
  });
});

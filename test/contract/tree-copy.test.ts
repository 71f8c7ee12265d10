import assert from "node:assert/strict";
import { buffer } from "node:stream/consumers";
import { gzipSync } from "node:zlib";
import { decodeHeads, encodeHeads, type Head } from "../../contract/offsite/tree-copy.ts";

async function decoded(list: Buffer): Promise<readonly Head[]> {
  const heads: Head[] = [];
  for await (const head of decodeHeads(list)) heads.push(head);
  return heads;
}

describe("the list of files in an off-site copy", () => {
  const file = { type: "f", size: 1, mtime: "1.0", sum: "s", inode: "2", head: "\u0000\u00ff" };

  it("is read back whole, across chunks and with any bytes in names", async () => {
    const heads = Array.from({ length: 3_000 }, (_, at) => ({ ...file, path: `\u00e9\r\n${at}` }));
    assert.deepEqual(await decoded(await buffer(encodeHeads(heads))), heads);
  });

  it("is damaged if it ends within a line", async () => {
    await assert.rejects(decoded(gzipSync(JSON.stringify(file))), { code: "invalid" });
  });
});

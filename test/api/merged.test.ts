import assert from "node:assert/strict";
import { merged, type Source } from "../../api/local/merged.ts";

describe("merged sources", () => {
  it("end although a source yields another chunk after the reader has left", async () => {
    const readerLeft = Promise.withResolvers<void>();
    let isClosed = false;
    const prompt: Source<string> = async function* () {
      yield await Promise.resolve("first");
    };
    const late: Source<string> = async function* (signal) {
      signal.addEventListener("abort", () => readerLeft.resolve());
      try {
        await readerLeft.promise;
        yield "late";
      } finally {
        isClosed = true;
      }
    };
    const chunks = merged([prompt, late], new AbortController().signal);
    assert.equal((await chunks.next()).value, "first");
    await chunks.return(undefined);
    assert.ok(isClosed);
  });
});

import assert from "node:assert/strict";
import { mkdtemp, readdir, readFile, rm, stat, symlink, utimes, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { systemClock } from "../../lib/clock.ts";
import { SwarmError } from "../../lib/errors.ts";
import { writeProved } from "../../lib/proved-file.ts";
import { SeededRandom } from "../../lib/random.ts";
import { errorWith } from "../assert-error.ts";

describe("a verified file", () => {
  let dir: string;
  let path: string;
  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-proved-"));
    path = join(dir, "file");
  });
  afterEach(() => rm(dir, { recursive: true }));

  function written(
    content: AsyncIterable<Uint8Array> | string,
    { replace = false, signal = new AbortController().signal, prove = read } = {},
  ): Promise<{ readonly proof: string; readonly size: number }> {
    const chunks = typeof content === "string" ? Readable.from([Buffer.from(content)]) : content;
    return writeProved({ path, replace, signal }, chunks, prove, modules);
  }

  const modules = { clock: systemClock, random: new SeededRandom("file") };
  const read = (chunks: AsyncIterable<Uint8Array>): Promise<string> => text(Readable.from(chunks));

  it("gets its name after it was read back, and is private to its owner", async () => {
    const seen: string[][] = [];
    const prove = async (chunks: AsyncIterable<Uint8Array>): Promise<string> => {
      seen.push(await readdir(dir));
      return read(chunks);
    };
    assert.deepEqual(await written("hello", { prove }), { proof: "hello", size: 5 });
    assert.match(seen.flat().join(), /^file\.unproved-[0-9a-f]+$/);
    assert.deepEqual(await readdir(dir), ["file"]);
    assert.equal((await stat(path)).mode & 0o777, 0o600);
  });

  it("does not replace an existing file unless allowed to", async () => {
    await written("first");
    await assert.rejects(
      written("second"),
      errorWith({ code: "exists", mentions: [path, "--force"] }),
    );
    assert.equal(await readFile(path, "utf8"), "first");
    await written("second", { replace: true });
    assert.equal(await readFile(path, "utf8"), "second");
    const late = async (): Promise<string> => {
      await writeFile(path, "somebody else's");
      return "";
    };
    await rm(path);
    await assert.rejects(written("third", { prove: late }), /exists already/);
    assert.equal(await readFile(path, "utf8"), "somebody else's");
  });

  it("leaves nothing behind when its source or verification fails, or it is aborted", async () => {
    const broken = async function* (): AsyncIterable<Uint8Array> {
      yield Buffer.from("half");
      throw new SwarmError("unavailable", "the source broke off");
    };
    await assert.rejects(written(broken()), /the source broke off/);
    const prove = (): Promise<string> => Promise.reject(new SwarmError("invalid", "no good"));
    await assert.rejects(written("x", { prove }), /no good/);
    const stop = new AbortController();
    const interrupted = async (): Promise<string> => {
      stop.abort(new SwarmError("cancelled", "interrupted"));
      return "";
    };
    await assert.rejects(written("x", { signal: stop.signal, prove: interrupted }), /interrupted/);
    assert.deepEqual(await readdir(dir), []);
  });

  it("removes abandoned files of any writer, but none that may be in progress", async () => {
    const [old, young] = ["other.unproved-0123456789ab", "file.unproved-ba9876543210"];
    for (const name of [old, young, "old"]) await writeFile(join(dir, name), "");
    const anHourAgo = (systemClock.now() - 3_601_000) / 1000;
    for (const name of [old, "old"]) await utimes(join(dir, name), anHourAgo, anHourAgo);
    await written("whole");
    assert.deepEqual((await readdir(dir)).sort(), ["file", young, "old"].sort());
  });

  it("never replaces a device, link or directory", async () => {
    await symlink("/dev/null", path);
    for (const replace of [false, true])
      await assert.rejects(
        written("x", { replace }),
        errorWith({ code: "invalid", mentions: [path] }),
      );
    assert.deepEqual(await readdir(dir), ["file"]);
  });

  it("says that a directory is missing", async () => {
    path = join(dir, "none", "file");
    await assert.rejects(written("x"), /cannot write .*none\/file: there is no directory .*none$/);
  });
});

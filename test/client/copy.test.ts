import assert from "node:assert/strict";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { copyIn, copyOut } from "../../client/copy/copy.ts";
import { packPath } from "../../client/copy/pack.ts";
import type { TaskFiles } from "../../client/copy/task-files.ts";
import type { PathInfo } from "../../contract/api/archive-types.ts";
import { make } from "../../proto/codec.ts";
import type { TaskAccess } from "../../worker/runtime/task-access.ts";
import { archiveAnswer } from "../../worker/task-access/archive-answer.ts";
import type { TarHeader } from "../../contract/volume-archive/tar-entries.ts";
import { streamOf } from "../fakes/tar-entries.ts";

const OPTIONS = { followsLink: false, keepsOwners: false };
const file = (name: string, mode = 0o644): TarHeader => ({ name, type: "file", mode });
const dir = (name: string, mode = 0o755): TarHeader => ({ name, type: "directory", mode });
const symlink = (name: string, linkname: string): TarHeader => ({
  name,
  type: "symlink",
  linkname,
});
const link = (name: string, linkname: string): TarHeader => ({ name, type: "link", linkname });

function archiveOf(...entries: readonly TarHeader[]): Promise<Buffer> {
  return buffer(
    streamOf(
      entries.map((one) =>
        one.type === "file"
          ? { header: { ...one, size: 3 }, content: [Buffer.from("new")] }
          : { header: one },
      ),
    ),
  );
}

describe("copying files between a task and this machine", () => {
  let root = "";
  const at = (name: string): string => join(root, name);
  const read = (name: string): string => fs.readFileSync(at(name), "utf8");
  const list = (name: string): string =>
    fs.readdirSync(at(name), { recursive: true }).map(String).toSorted().join(" ");

  function fetch(
    from: string,
    to: string,
    sent: Buffer | AsyncIterable<Buffer>,
    Type: PathInfo["Type"] = "directory",
  ): Promise<void> {
    const files: TaskFiles = {
      stat: async () => ({ Type, LinkTarget: "" }),
      read: () => Readable.from(sent),
      write: () => assert.fail(),
    };
    return copyOut(files, [from, `${root}/${to}`], OPTIONS, ".partial");
  }

  beforeEach(() => {
    root = fs.mkdtempSync(join(tmpdir(), "skep-cp-"));
    for (const name of ["out", "private"]) fs.mkdirSync(at(name));
    fs.writeFileSync(at("private/key"), "old", { mode: 0o600 });
  });
  afterEach(() => fs.rmSync(root, { recursive: true }));

  it("names a copy by the rules of docker cp", async () => {
    const tree = await archiveOf(dir("d"), file("d/f"));
    const one = await archiveOf(file("f"));
    await fetch("/d", "out/new", tree);
    await fetch("/d/", "out", tree);
    await fetch("/d/.", "out", await archiveOf(dir("./"), file("./g")));
    await fetch("/d/f", "out", one, "file");
    await fetch("/d/f", "out/h", one, "file");
    assert.equal(list("out"), "d d/f f g h new new/f");
    await assert.rejects(fetch("/d/f", "none/", one, "file"), /no such directory/);
    await assert.rejects(fetch("/d", "none/deep", tree), /no such directory/);
    await assert.rejects(fetch("/d", "out/f", tree), /directory to the file/);
  });

  it("does not follow a link whose target the engine has garbled", async () => {
    const files: TaskFiles = {
      stat: async (path) => ({ Type: path === "/l" ? "link" : "missing", LinkTarget: "/\uFFFD" }),
      read: () => assert.fail(),
      write: () => assert.fail(),
    };
    await assert.rejects(copyIn(files, [at("private"), "/l"], OPTIONS), /is not UTF-8/);
  });

  it("writes nothing outside the target, whatever the task sends", async () => {
    const outside = at("private");
    const attempts = [
      [file("d/../../private/key")],
      [file(at("private/key"))],
      [file("beside")],
      [symlink("d/s", outside), file("d/s/key")],
      [symlink("d/s", "../../private"), dir("d/s"), file("d/s/key")],
      [link("d/h", "../private/key")],
      [link("d/h", at("private/key"))],
      [symlink("d/s", outside), link("d/h", "d/s/key")],
      [symlink("d/s", at("private/key")), link("d/h", "d/s")],
      [symlink("d", outside), file("d/key")],
      [{ name: "d/null", type: "character-device" as const, devmajor: 1, devminor: 3 }],
    ];
    for (const entries of attempts) {
      const copy = fetch("/d", "out", await archiveOf(dir("d"), ...entries));
      await assert.rejects(copy, /incomplete|except 1 devices/, JSON.stringify(entries));
      const { nlink, mode } = fs.statSync(at("private/key"));
      assert.deepEqual(
        [list("private"), read("private/key"), nlink, mode & 0o777],
        ["key", "old", 1, 0o600],
      );
      assert.deepEqual(fs.readdirSync(at("out")), ["d"]);
      assert.ok(fs.readdirSync(at("out/d")).every((name) => name === "s"));
      fs.rmSync(at("out/d"), { recursive: true });
    }
  });

  it("follows no link that an earlier copy has left", async () => {
    const links = [symlink("d/s", at("private")), symlink("d/k", at("private/key"))];
    await fetch("/d", "out", await archiveOf(dir("d"), ...links));
    fs.linkSync(at("private/key"), at("out/d/h"));
    await fetch("/d", "out", await archiveOf(dir("d"), file("d/k"), file("d/h")));
    await assert.rejects(fetch("/d", "out", await archiveOf(file("d/s/key"))), /real directory/);
    await assert.rejects(fetch("/f", "out/f", await archiveOf(symlink("f", "k")), "link"), /-L/);
    assert.deepEqual(["private/key", "out/d/k", "out/d/h"].map(read), ["old", "new", "new"]);
  });

  it("keeps modes and hard links, but not setuid", async () => {
    const entries = [dir("d", 0o2750), file("d/f", 0o4755), link("d/h", "d/f")];
    await fetch("/d", "out", await archiveOf(...entries));
    const modes = ["out/d", "out/d/h"].map((name) => fs.statSync(at(name)).mode & 0o7777);
    assert.deepEqual(modes, [0o750, 0o755]);
  });

  it("fails for a part of an archive, and keeps the file that it would replace", async () => {
    const whole = await archiveOf(file("key"));
    async function* cut(): AsyncIterable<Buffer> {
      yield whole.subarray(0, 514);
      throw new Error("cut");
    }
    for (const sent of [cut(), whole.subarray(0, 514), Buffer.alloc(1_024)]) {
      await assert.rejects(fetch("/key", "private", sent, "file"));
      assert.deepEqual([list("private"), read("private/key")], ["key", "old"]);
    }
    await assert.rejects(fetch("/key", "out", whole.subarray(0, 1_024), "file"));
  });

  it("sends a directory under the name of its copy, and fails if it cannot be read", async () => {
    fs.symlinkSync("key", at("private/link"));
    const files: TaskFiles = {
      stat: async (path) => ({ Type: path === "/app" ? "directory" : "missing", LinkTarget: "" }),
      read: () => assert.fail(),
      write: async (path, archive) => {
        assert.equal(path, "/app");
        await fetch("/new", "out", await buffer(Readable.from(archive)));
      },
    };
    await copyIn(files, [at("private"), "app/new"], OPTIONS);
    assert.deepEqual([list("out"), read("out/new/link")], ["new new/key new/link", "old"]);
    await assert.rejects(buffer(Readable.from(packPath(at("none"), "none"))), { code: "ENOENT" });
  });

  it("gives the engine no device from an operator", async () => {
    const write = async (_: string, archive: Readable) => {
      await buffer(archive);
    };
    const access = { files: async () => ({ write }) } as unknown as TaskAccess;
    const ask = make("ArchiveAsk", { action: "write", path: "/", isPlain: true });
    const answer = archiveAnswer(ask, () => access, new AbortController().signal);
    await answer.take({
      kind: "data",
      data: await archiveOf({ name: "sda", type: "block-device" }),
    });
    await answer.take({ kind: "end", end: true });
    await assert.rejects(Readable.from(answer.outputs()).toArray(), /is a device/);
    await answer.close();
  });
});

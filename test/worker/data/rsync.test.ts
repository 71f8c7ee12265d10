import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough, Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { copyBetween, copyLocally, pull, receive, send } from "../../../worker/data/rsync.ts";
import { runTool } from "../../../worker/data/tool.ts";

const isRoot = process.getuid?.() === 0;
const { signal } = new AbortController();

describe("rsync", () => {
  let dir: string;
  const at = (name: string): string => join(dir, name);
  const python = (code: string): string =>
    execFileSync("python3", ["-c", `import os; ${code}`], { cwd: dir, encoding: "utf8" }).trim();
  const attributesOf = (name: string): string => python(`print(*sorted(os.listxattr("${name}")))`);

  async function run(pass: "copy" | "compare" | "repair", from = "from", to = "to"): Promise<void> {
    const [requests, answers] = [new PassThrough(), new PassThrough()];
    await Promise.all([
      pipeline(send(at(from), requests, signal), answers),
      pipeline(receive({ path: at(to), pass }, answers, signal), requests),
    ]);
  }

  before(function () {
    if (["rsync", "python3"].some((name) => spawnSync(name, ["--version"]).error)) this.skip();
  });
  beforeEach(() => {
    dir = fs.mkdtempSync(join(tmpdir(), "skep-rsync-test-"));
    for (const name of ["from", "to"]) fs.mkdirSync(at(name));
    fs.writeFileSync(at("from/file"), "row");
  });
  afterEach(() => fs.rmSync(dir, { recursive: true }));

  it("copies and compares the attributes of --fake-super", async () => {
    await run("copy");
    python(`os.setxattr("from/file", "user.rsync.%stat", b"100644 0,0 1234:1234")`);
    await assert.rejects(run("compare"), /the copy differs/);
    await run("repair");
    await run("compare");
    await copyLocally(at("to"), at("local"), signal);
    assert.match(attributesOf("local/file"), /user\.rsync\.%stat/);
  });

  it("copies files that are named like the attributes that it leaves out", async () => {
    for (const name of ["security.selinux", "system.db"]) fs.writeFileSync(at(`from/${name}`), "");
    fs.writeFileSync(at("to/system.old"), "");
    await run("copy");
    assert.deepEqual(fs.readdirSync(at("to")), ["file", "security.selinux", "system.db"]);
  });

  it("leaves each node its SELinux labels, and copies other attributes of root", async function () {
    if (!isRoot || fs.existsSync("/sys/fs/selinux/enforce")) this.skip();
    fs.writeFileSync(at("from/other"), "");
    await run("copy");
    python(`os.setxattr("to/file", "security.selinux", b"a:b:c:s0")`);
    python(
      `[os.setxattr("from/other", name, b"a:b:c:s0") for name in ["security.selinux", "trusted.a"]]`,
    );
    await run("repair");
    await run("compare");
    assert.deepEqual(["to/file", "to/other"].map(attributesOf), ["security.selinux", "trusted.a"]);
  });

  it("works behind a symbolic link that another user owns", async () => {
    fs.symlinkSync(dir, at("link"));
    if (isRoot) fs.lchownSync(at("link"), 1000, 1000);
    await run("copy", "link/from", "link/to");
    fs.writeFileSync(at("list"), "file");
    const options = [`--files-from=${at("link/list")}`, `--link-dest=${at("link/to")}`];
    await copyBetween({ from: at("link/from"), to: at("link/new") }, options, signal);
    assert.equal(fs.statSync(at("new/file")).ino, fs.statSync(at("to/file")).ino);
  });

  it("writes no file names to the temporary directory, however many it logs", async () => {
    const names = Array.from({ length: 2_000 }, (_, index) => `patient-${index}`);
    fs.writeFileSync(at("list"), names.join("\n"));
    fs.mkdirSync(at("tmp"));
    const [requests, answers] = [new PassThrough(), new PassThrough()];
    const seen = new Set<string>();
    async function* watched(): AsyncIterable<Uint8Array> {
      for await (const chunk of send(at("from"), requests, signal)) {
        for (const file of fs.globSync(at("tmp/*/*")))
          if (fs.statSync(file).isFile()) seen.add(fs.readFileSync(file, "utf8"));
        yield chunk;
      }
    }
    const usual = tmpdir();
    process.env["TMPDIR"] = at("tmp");
    await Promise.all([
      pipeline(watched(), answers),
      pipeline(pull(at("to"), [`--files-from=${at("list")}`], answers, signal), requests),
    ]).finally(() => (process.env["TMPDIR"] = usual));
    assert.ok(seen.size > 0);
    assert.ok(!seen.values().some((content) => content.includes("patient")));
  });

  it("gives the reason for which the sender refuses", async () => {
    const request = Buffer.from(
      "@RSYNCD: 31.0 md5\nvolume\n--server\0--sender\0--no-such\0.\0volume/\0\0",
    );
    const sent = Array.fromAsync(send(at("from"), Readable.from([request]), signal));
    await assert.rejects(sent, /rsync failed: .*--no-such/s);
  });
});

describe("the failure of a tool", () => {
  const failing = (said: string): Promise<string> =>
    runTool(["sh", "-c", 'printf %s "$0" >&2; exit 3', said], signal);

  it("is a full disk only if that is the system's error", async () => {
    for (const end of ["", " (28)", " (os error 28)"])
      await assert.rejects(failing(`a: No space left on device${end}\nb`), { code: "exhausted" });
    await assert.rejects(failing("tar: No space left on device.txt: Input/output error"), {
      code: "failed-precondition",
    });
  });

  it("has its exit code if it says nothing", async () => {
    await assert.rejects(failing(""), /sh failed: exit code 3/);
  });
});

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { setImmediate } from "node:timers/promises";
import { plainFiles } from "../../contract/volume-archive/plain-files.ts";
import type { TarHeader } from "../../contract/volume-archive/tar-entries.ts";
import { streamOf } from "../fakes/tar-entries.ts";

const plain = (archive: Buffer) => buffer(Readable.from(plainFiles(Readable.from([archive]))));

const archiveOf = (headers: readonly TarHeader[]): Promise<Buffer> =>
  buffer(streamOf(headers.map((header) => ({ header }))));

describe("a member's archive", () => {
  it("keeps files, links, modes and times", async () => {
    const directory = fs.mkdtempSync(join(tmpdir(), "skep-plain-"));
    const run = (script: string, input?: Buffer) =>
      execFileSync("sh", ["-ec", script], { cwd: directory, ...(input && { input }) });
    try {
      const long = "ä".repeat(120);
      run(`mkdir -p a/${long} b; cd a; echo rows >${long}/f; ln ${long}/f hard; ln -s /etc/passwd soft
        : >empty; mkfifo pipe; chmod 2750 ${long}; chmod 700 .
        chmod 0 pipe; touch -d 2040-01-01 empty`);
      run("tar -xp -C b", await plain(run("tar -c -C a .")));
      const list = (root: string) =>
        run(`cd ${root}; find . -printf '%p %y %m %n %l %Ts\\n' | sort; cat hard`).toString();
      assert.match(list("a"), /hard f 644 2/);
      assert.equal(list("b"), list("a"));
    } finally {
      fs.rmSync(directory, { recursive: true });
    }
  });

  it("loses extended attributes", async () => {
    const given = await archiveOf([{ name: "f", pax: { "SCHILY.xattr.trusted.x": "1" } }]);
    assert.ok(given.includes("trusted.x"));
    assert.ok(!(await plain(given)).includes("trusted.x"));
  });

  it("keeps large owners", async () => {
    const given = await archiveOf([{ name: "f", pax: { uid: "3000000", gid: "300000" } }]);
    const listed = execFileSync("tar", ["-tv", "--numeric-owner"], { input: await plain(given) });
    assert.match(String(listed), / 3000000\/300000 /);
  });

  it("is not read further than its reader has come, also if its files are empty", async () => {
    const entry = (await archiveOf([{ name: "f" }])).subarray(0, 512);
    let taken = 0;
    async function* endless() {
      for (; taken < 20_000; taken++) yield entry;
    }
    const reader = plainFiles(endless())[Symbol.asyncIterator]();
    await reader.next();
    for (let before = -1; before !== taken;) {
      before = taken;
      for (let turn = 0; turn < 20; turn++) await setImmediate();
    }
    assert.ok(taken < 5_000, `${taken}`);
    await reader.return!();
  });

  const link: TarHeader = { name: "l", type: "symlink", linkname: "/etc" };
  for (const [what, entries, message] of [
    ["an absolute path", [{ name: "/etc/x" }], /outside/],
    ["a path upwards", [{ name: "a/../../x" }], /outside/],
    ["a file below a link", [link, { name: "./l/a/x" }], /both a directory and a link/],
    ["a link in place of a directory", [{ name: "l/x" }, link], /both a directory and a link/],
    ["a file in place of a link", [link, { name: "l" }], /twice/],
    ["a hard link to the node", [{ name: "h", type: "link", linkname: "/etc/shadow" }], /outside/],
    ["a hard link through a link", [link, { name: "h", type: "link", linkname: "l/x" }], /both/],
    ["a hard link to a link", [link, { name: "h", type: "link", linkname: "l" }], /not a file/],
    ["a sparse file", [{ name: "f", pax: { "GNU.sparse.name": "db" } }], /sparse/],
    ["a device", [{ name: "d", type: "block-device" }], /device/],
    ["a size that it does not have", [{ name: "f", pax: { size: `${8 ** 11}` } }], /incomplete/],
  ] as const)
    it(`is refused with ${what}`, async () => {
      await assert.rejects(plain(await archiveOf(entries)), { code: "invalid", message });
    });
});

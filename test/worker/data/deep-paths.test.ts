import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { Readable } from "node:stream";
import { END, paxMember, tarMember } from "../../../contract/volume-archive/tar-blocks.ts";
import { pack, unpack } from "../../../worker/data/tar.ts";
import { errorWith } from "../../assert-error.ts";

describe("an archive with paths above 4,096 bytes", () => {
  const { signal } = new AbortController();
  let root: string;
  const sh = (script: string, dir = ""): string =>
    execFileSync("bash", ["-ec", script], { cwd: path.join(root, dir), encoding: "latin1" });

  beforeEach(() => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), "deep-paths-"));
    sh("mkdir from to outside");
  });
  afterEach(() => execFileSync("rm", ["-rf", root]));

  it("is unpacked with its links, holes, modes and times", async () => {
    sh(
      `top=$PWD; n=$(printf '%0200d\\xff' 0); echo top >z
      for i in $(seq 45); do mkdir -m 750 $n; cd -P $n; echo $i >f; done 2>/dev/null
      ln $top/z first; echo leaf >leaf; ln leaf second; truncate -s 9M holes; echo end >>holes
      ln -s $(printf 'a/%.0s' $(seq 1800)) symlink`,
      "from",
    );
    sh("find . -execdir touch -h -d @1000 {} +", "from");
    const archive = pack(path.join(root, "from"), assert.fail, signal);
    await unpack(path.join(root, "to"), Readable.from(archive), signal);
    const picture = `find . -printf '%p %y %m %n %T@ %l\\n' | sort | md5sum; tar -c --sort=name . | tar -xO | md5sum`;
    assert.equal(sh(picture, "to"), sh(picture, "from"));
  });

  it("puts nothing where a link leads", async () => {
    const above = Array.from({ length: 14 }, () => "d".repeat(200)).join("/");
    const member = (type: string, records: Readonly<Record<string, string>>): Buffer[] => [
      paxMember(new Map(Object.entries(records).map(([key, text]) => [key, Buffer.from(text)]))),
      tarMember("name", type, Buffer.alloc(0)),
    ];
    const archive = [
      ...member("2", { path: `${above}/link`, linkpath: path.join(root, "outside") }),
      ...member("0", { path: `${above}/link/${"f".repeat(250)}` }),
      END,
    ];
    await assert.rejects(
      unpack(path.join(root, "to"), Readable.from(archive), signal),
      errorWith({ code: "invalid" }),
    );
    assert.deepEqual(fs.readdirSync(path.join(root, "outside")), []);
  });
});

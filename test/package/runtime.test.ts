import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { runtimeAt, type Runtime } from "../../tools/package/runtime.ts";
import { withEnv } from "../with-env.ts";

describe("the Node.js of a package", () => {
  /** Examines a program for which `ldd` lists glibc and `library`. */
  async function needing(library: string, version = "v26.0.0"): Promise<Runtime> {
    const dir = fs.mkdtempSync(path.join(os.tmpdir(), "skep-runtime-"));
    using _ = { [Symbol.dispose]: () => fs.rmSync(dir, { recursive: true }) };
    const program = (name: string, script: string): void =>
      fs.writeFileSync(path.join(dir, "bin", name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    fs.mkdirSync(path.join(dir, "bin"));
    fs.writeFileSync(path.join(dir, "LICENSE"), "Node.js is licensed for use as follows");
    program("node", `echo ${version} x64`);
    program(
      "ldd",
      String.raw`printf '\t${library} => /lib/x\n\t%s:\n\t\tlibc.so.6 (GLIBC_2.28)\n' "$2"`,
    );
    return await withEnv({ PATH: `${dir}/bin` }, async () => runtimeAt(`${dir}/bin/node`));
  }

  it("may need libatomic, but no other library that a server can lack", async () => {
    assert.equal((await needing("libatomic.so.1")).glibc, "2.28");
    await assert.rejects(needing("libuv.so.1"), /not self-contained: it needs libuv/);
  });

  it("is not older than Skep supports", async () => {
    await assert.rejects(needing("libm.so.6", "v24.1.0"), /is v24.1.0, and Skep needs Node.js 26/);
  });
});

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";

/** What `call` returns or throws while no descriptor is free, and again once some are. */
async function withoutAndWith(call: string): Promise<readonly string[]> {
  const script = `
    import { closeSync, openSync } from "node:fs";
    import { systemClock } from "./lib/clock.ts";
    import { NftShell } from "./worker/network/kernel/nft/nft-shell.ts";
    import { Tools } from "./worker/network/kernel/tools.ts";
    import { probe } from "./worker/runtime/process/health.ts";
    const tools = new Tools(systemClock);
    const nft = new NftShell(tools, systemClock, "false");
    const { signal } = new AbortController();
    const call = () => ${call}.catch((error) => error.message);
    const taken = [];
    try {
      for (;;) taken.push(openSync("/dev/null"));
    } catch {}
    const first = await call();
    for (const file of taken) closeSync(file);
    console.log(JSON.stringify([first, await call()]));
    tools.close();`;
  const node = [process.execPath, "--input-type=module", "-e", script];
  const { stdout } = await promisify(execFile)(
    "sh",
    ["-c", 'ulimit -n 256 && exec "$@"', "sh", ...node],
    { cwd: join(import.meta.dirname, "..", "..") },
  );
  return JSON.parse(stdout) as string[];
}

describe("a worker that has run out of file descriptors", () => {
  it("fails a health check with the cause, and passes the next", async () => {
    const line = '{ argv: ["/bin/echo", "well"], env: {} }';
    assert.deepEqual(
      await withoutAndWith(`probe(${line}, 60000, systemClock, signal).then((p) => p.detail)`),
      ["its health check cannot be run: spawn /bin/echo EMFILE", "well"],
    );
  });

  it("fails a network tool with the cause, and runs the next", async () => {
    assert.deepEqual(await withoutAndWith('tools.run("echo", ["done"])'), [
      "echo cannot be run: spawn /bin/sh EMFILE",
      "done\n",
    ]);
  });

  it("fails a change of rules with the cause, and starts nft for the next", async () => {
    assert.deepEqual(await withoutAndWith('nft.run(["list tables"])'), [
      "nft ended: spawn /bin/sh EMFILE",
      "nft ended: exit code 1",
    ]);
  });
});

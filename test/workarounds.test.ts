/** Checks docs/workarounds.md, and tests the workarounds that have no test file of their own. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import http2 from "node:http2";
import path from "node:path";
import { Server, ServerCredentials } from "@grpc/grpc-js";
import { systemClock } from "../lib/clock.ts";
import { StateDir } from "../node/state-dir.ts";
import type { Caller } from "../proto/call.ts";
import { codec, make } from "../proto/codec.ts";
import { NodeStreamService } from "../proto/generated.ts";
import { Listener } from "../proto/listener.ts";
import { serve } from "../proto/rpc-server.ts";
import { WINDOW_BYTES } from "../proto/window.ts";
import { Tools } from "../worker/network/kernel/tools.ts";
import { ROOT } from "./docs/blocks.ts";
import { eventually } from "./fakes/eventually.ts";

describe("workarounds", () => {
  it("are each listed with an existing place and test, and a condition for removal", () => {
    const page = fs.readFileSync(path.join(ROOT, "docs/workarounds.md"), "utf8");
    const rows = page.match(/^\| (?!workaround ).*/gm);
    assert.ok(rows);
    for (const row of rows) {
      const [, , place = "", test = "", condition = ""] = row.split("|");
      assert.match(condition, /\w/, row);
      for (const cell of [place, test]) {
        const files = cell.match(/(?<=`)[\w/-]*\.[\w./-]+(?=`)/g);
        assert.ok(files, row);
        for (const file of files) assert.ok(fs.existsSync(path.join(ROOT, file)), file);
      }
    }
  });

  it("a string with a lone surrogate can be read again, whatever its length", () => {
    const target = codec("FileTarget");
    for (const start of ["", "a".repeat(50), "a".repeat(200)]) {
      const { name } = target.decode(
        target.encode(make("FileTarget", { name: `${start}\udcfc😀` })),
      );
      assert.equal(name, `${start}\uFFFD😀`);
    }
  });

  it("widenWindow raises the windows of the connection and its streams", async () => {
    const server = new Server();
    const hooks = { authorize: () => ({}) as Caller, onError: () => {} };
    serve(server, NodeStreamService, { open: (messages) => messages }, hooks);
    const listener = new Listener(
      server.createConnectionInjector(ServerCredentials.createInsecure()),
    );
    const client = http2.connect(`http://127.0.0.1:${await listener.listen("127.0.0.1", 0)}`);
    const call = {
      ":method": "POST",
      ":path": "/skep.v1.NodeStream/Open",
      "content-type": "application/grpc",
    };
    client.request(call).on("error", () => {});
    try {
      await eventually(
        "the client knows both windows",
        () =>
          client.state.remoteWindowSize === WINDOW_BYTES &&
          client.remoteSettings.initialWindowSize === WINDOW_BYTES,
      );
    } finally {
      client.destroy();
      listener.close();
      server.forceShutdown();
    }
  });

  it("TLS works in a new process that has read a certificate's subject first", async () => {
    const { rootCertificates } = await import("node:tls");
    const contents = `import "./ca/identity.ts";
      import { X509Certificate } from "node:crypto";
      new X509Certificate(${JSON.stringify(rootCertificates[0])}).toLegacyObject();
      console.log(typeof (await import("node:tls")).createSecureContext());`;
    const options = { input: contents, cwd: ROOT, encoding: "utf8" } as const;
    assert.equal(execFileSync(process.execPath, ["--input-type=module"], options), "object\n");
  });

  it("a state directory below /proc fails instead of hanging", async () => {
    await assert.rejects(StateDir.open("/proc/self/skep/state"), { code: "denied" });
  });

  it("the tools' shell keeps the arguments, input, output and failure of programs apart", async () => {
    const tools = new Tools(systemClock);
    const text = `it's "$HOME" \\\nsecond line\n`;
    try {
      const [failed, printed, copied] = await Promise.all([
        tools.try("sh", ["-c", "printf out; printf err >&2; exit 3"]),
        tools.run("printf", ["%s", text]),
        tools.run("cat", [], text),
      ]);
      assert.deepEqual([failed, printed, copied], [{ out: "out", failure: "err" }, text, text]);
    } finally {
      tools.close();
    }
  });
});

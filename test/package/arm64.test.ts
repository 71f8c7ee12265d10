import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { OWN_ADDRESS } from "../fakes/loopback.ts";
import { debianMirror, IMAGES } from "../lab/image.ts";
import { nodeBuild, PACKAGED_NODE } from "../lab/node-build.ts";
import { until, useCluster } from "../system/cluster.ts";

const ROOT = path.join(IMAGES, "arm64-libraries");

/** A script in `dir` that runs Node.js for arm64 in QEMU. Its children use the script too, so the kernel needs no handler. */
function emulatedNode(dir: string): string {
  if (!fs.existsSync(ROOT)) {
    const partial = fs.mkdtempSync(`${ROOT}-`);
    const options = [
      "--variant=extract",
      "--architectures=arm64",
      "--include=libstdc++6,libatomic1",
      "--skip=check/qemu",
    ];
    execFileSync("mmdebstrap", [...options, "trixie", partial, debianMirror()], { stdio: "pipe" });
    if (!fs.existsSync(`${partial}/lib`)) fs.symlinkSync("usr/lib", `${partial}/lib`);
    fs.renameSync(partial, ROOT);
  }
  const script = path.join(dir, "node");
  fs.writeFileSync(`${script}.cjs`, `process.execPath = ${JSON.stringify(script)};`);
  const command = `qemu-aarch64 -cpu cortex-a72 -L ${ROOT} ${nodeBuild(PACKAGED_NODE, "arm64")} --require ${script}.cjs`;
  fs.writeFileSync(script, `#!/bin/sh\nexec ${command} "$@"\n`, { mode: 0o755 });
  return script;
}

describe("a worker on arm64, in an emulator", function () {
  this.timeout(900_000);
  const cluster = useCluster(1, 0);

  it("joins a swarm of another architecture, runs a task, and keeps it across a restart", async () => {
    const prefix = ["sh", "-c", 'shift; exec "$0" "$@"', emulatedNode(cluster.root)];
    const worker = cluster.place("arm", undefined, { address: OWN_ADDRESS, prefix });
    worker.start();
    await until("it answers", () => worker.get("/version"), 300_000);
    await cluster.join(worker, "Worker");
    const manager = await cluster.manager();
    await cluster.allReady(1);
    assert.match((await manager.swarm("node", "inspect", "arm")).out, /"Architecture": "aarch64"/);
    assert.equal((await manager.swarm("node", "update", "--availability=drain", "m1")).code, 0);
    await cluster.create("far", { script: "exec sleep 100000", replicas: 1 });
    await cluster.running("far", 1);
    const programs = await cluster.processCount(1);
    await worker.stop("SIGTERM");
    worker.start();
    await until("it has registered", async () => worker.registered || undefined, 300_000);
    await cluster.running("far", 1);
    assert.deepEqual(await cluster.processCount(1), programs);
  });
});

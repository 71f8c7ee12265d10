import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemClock } from "../../../lib/clock.ts";
import { FabricClient } from "../../../worker/network/fabric/fabric-client.ts";
import { eventually } from "../../fakes/eventually.ts";
import { needOverlays } from "./fixture.ts";

const ENTRY = join(import.meta.dirname, "../../../dist/node/fabric-entry.js");

/** Starts a fabric's process in a network namespace of its own. */
async function start() {
  const dir = await mkdtemp(join(tmpdir(), "skep-fabric-"));
  const child = spawn("unshare", ["--net", process.execPath, ENTRY, "--dir", dir]);
  const exited = once(child, "exit");
  const client = new FabricClient({ dir, hasEngine: false, userNamespace: 0 }, systemClock);
  const hello = () => client.call("hello", null);
  const greeting = await eventually("it answers", () => hello().catch(() => undefined), 20_000);
  return {
    client,
    greeting,
    exited,
    async [Symbol.asyncDispose]() {
      await client.remove();
      await exited;
      await rm(dir, { recursive: true });
    },
  };
}

describe("the fabric's process without overlays", function () {
  this.timeout(120_000);
  before(function () {
    return needOverlays(this);
  });

  it("exits by itself, except while a swarmd is setting up the first overlay", async () => {
    await using needed = await start();
    void needed.client.ended(new AbortController().signal);
    // It is started later, so its time runs out later.
    await using forgotten = await start();
    assert.deepEqual(await forgotten.exited, [0, null]);
    assert.deepEqual(await needed.client.call("hello", null), needed.greeting);
  });
});

import assert from "node:assert/strict";
import { sleep, systemClock } from "../../lib/clock.ts";
import { useCluster } from "./cluster.ts";

describe("a manager that is stopped while it starts", function () {
  this.timeout(120_000);
  const cluster = useCluster(1, 0);

  it("exits with code 0, whenever the signal comes", async () => {
    const node = cluster.node("m1");
    await node.stop("SIGTERM");
    for (let delayMs = 0; delayMs <= 800; delayMs += 100) {
      node.start();
      await cluster.answering(node);
      await sleep(systemClock, delayMs, new AbortController().signal);
      await node.stop("SIGTERM");
      assert.equal(node.stopped?.code, 0, `after ${delayMs} ms`);
    }
  });
});

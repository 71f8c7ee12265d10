import assert from "node:assert/strict";
import { sleep, systemClock } from "../../lib/clock.ts";
import { useCluster } from "./cluster.ts";

/** With factor 1, a worker is DOWN after 7 s at most (ping, its timeout, grace period) and a leader replaced after 2 s. */
const STALLS_MS = { worker: 8_000, leader: 2_500 };

describe("a swarm with a factor for its timeouts", () => {
  const cluster = useCluster(3, 1);

  for (const [role, stallMs] of Object.entries(STALLS_MS)) {
    it(`keeps its leader and its tasks while a ${role} stalls for ${stallMs} ms`, async () => {
      await cluster.create(role, { script: "exec sleep 600", mode: { Global: {} } });
      const before = await cluster.running(role, 4);
      const leaderships = (): number[] =>
        cluster.nodes.map((node) => node.log().split("this manager leads the swarm").length);
      const led = leaderships();

      const slow = role === "leader" ? await cluster.leader() : cluster.node("w1");
      slow.freeze();
      await sleep(systemClock, stallMs, new AbortController().signal);
      slow.thaw();

      await cluster.allReady(3);
      const after = await cluster.running(role, 4);
      assert.deepEqual(after.map(({ ID }) => ID).sort(), before.map(({ ID }) => ID).sort());
      assert.deepEqual(leaderships(), led);
    });
  }
});

import assert from "node:assert/strict";
import path from "node:path";
import { until, useCluster, type SystemCluster } from "./cluster.ts";
import {
  allHave,
  configs,
  create,
  doctorFinds,
  doctorSays,
  done,
  kill,
  snapshotOf,
} from "./snapshots.ts";

const DIFFERS = "manager-state-differs";

/** m2 forgets an election and a change that m3 has missed, and both go on without m1, which is left stopped. */
async function diverge(cluster: SystemCluster, elections: 1 | 2): Promise<void> {
  const [m1, m2, m3] = [cluster.node("m1"), cluster.node("m2"), cluster.node("m3")];
  await allHave(cluster, []);
  const putBack = snapshotOf(m2);
  await kill(m1, m3);
  m1.start();
  await create(m1, "acked");
  assert.match(await done(m1, "history"), /acked/);
  await kill(m1, m2);
  putBack();
  for (let round = 1; round <= elections; round++) {
    await kill(m2, m3);
    for (const node of [m2, m3]) node.start();
    await create(m3, "later");
  }
  // Their log gets longer than the one that m1 remembers of m2.
  for (let count = 0; count < 10; count++)
    await cluster.changeNode(m3, { Availability: count % 2 === 0 ? "pause" : "active" });
}

for (const [elections, term] of [
  [1, "the same"],
  [2, "a later"],
] as const)
  describe(`a manager with a change that the others have lost, who are in ${term} term`, function () {
    this.timeout(300_000);
    const cluster = useCluster(3, 0);

    it("answers no reads, until the repair that the doctor names", async () => {
      const [m1, m3] = [cluster.node("m1"), cluster.node("m3")];
      await diverge(cluster, elections);
      m1.start();
      await doctorFinds(m3, DIFFERS, "swarm node demote m1");
      await until("m1 knows", async () => (await m1.swarm("config", "ls")).code !== 0 || undefined);
      await doctorFinds(m1, DIFFERS, "swarm node demote");
      const backup = `backup state save ${path.join(cluster.root, "backup")}`;
      for (const line of ["config ls", "service logs x", "events --since 1h --until 0s", backup]) {
        const { code, err } = await m1.swarm(...line.split(" "));
        assert.match(err, /state differs.*swarm doctor/, line);
        assert.notEqual(code, 0, line);
      }
      assert.match(await done(m1, "history"), /acked/);

      await done(m3, "node demote m1");
      await until("m1 is a worker", async () => /no longer a manager/.test(m1.log()) || undefined);
      await done(m3, "node promote m1");
      await allHave(cluster, ["later"]);
      assert.doesNotMatch(await done(m1, "history"), /acked/);
      assert.equal(await done(m1, "history --verify"), await done(m3, "history --verify"));
    });
  });

describe("two managers with different states", function () {
  this.timeout(300_000);
  const cluster = useCluster(3, 0);

  it("are both named, and the one that is outvoted later gives up the lead", async () => {
    const [m1, m2, m3] = [cluster.node("m1"), cluster.node("m2"), cluster.node("m3")];
    await diverge(cluster, 1);
    // m1 compares its state a second after its start. If m2 still answered then, m1 would be outvoted for good.
    await kill(m2);
    m1.start();
    await until("m1 follows", async () => (await configs(m1)).includes("acked") || undefined);
    await doctorSays(m3, /m1 differs from that of another/);
    await doctorSays(m3, /m3 differs from that of another/);
    // Only m1 has this change when m2 is back, so m1 is elected.
    await create(m3, "last");
    await kill(m3);
    m2.start();
    await until("m1 leads", async () => (await cluster.leader()) === m1 || undefined);
    m3.start();
    await until("m1 hands over", async () => (await cluster.leader()) !== m1 || undefined, 120_000);
    await doctorFinds(m3, DIFFERS, "swarm node demote m1");
  });
});

import assert from "node:assert/strict";
import { LocalEngine } from "../../../api/local/local-engine.ts";
import { systemClock } from "../../../lib/clock.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { silentLog } from "../../../lib/log.ts";
import { FakeContainerEngine } from "../../fakes/container-engine.ts";
import { Rig } from "../rig.ts";

describe("a prune of images", () => {
  let engine: FakeContainerEngine;
  let rig: Rig;
  const changes = () => engine.seen.filter((line) => /^(?:DELETE|POST) /.test(line));

  beforeEach(async () => {
    engine = await FakeContainerEngine.open({ max: "1.51", min: "1.24", builder: "2" });
    rig = await Rig.open({
      passthrough: new LocalEngine(engine.host, { clock: systemClock, log: silentLog }),
    });
    rig.node.images = new SwarmError("unavailable", "the node is not connected to a manager");
  });
  afterEach(async () => {
    await rig.close();
    await engine.close();
  });

  it("removes nothing while the leader is unreachable", async () => {
    rig.node.activate();
    const reply = await rig.post("/images/prune");
    assert.deepEqual([reply.status, changes()], [503, []]);
    assert.match(reply.message(), /no image was removed.*not connected to a manager/);
  });

  it("is left to the engine outside a swarm", async () => {
    await rig.post("/images/prune");
    assert.match(changes().join(), /^POST \S*\/images\/prune$/);
  });
});

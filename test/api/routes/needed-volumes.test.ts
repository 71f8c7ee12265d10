import assert from "node:assert/strict";
import { LocalEngine } from "../../../api/local/local-engine.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { systemClock } from "../../../lib/clock.ts";
import { silentLog } from "../../../lib/log.ts";
import { FakeContainerEngine } from "../../fakes/container-engine.ts";
import { Rig } from "../rig.ts";
import { assertRefusal } from "../../assert-error.ts";

const local = (Name: string, more: object = {}) => ({
  Name,
  Driver: "local",
  UsageData: { Size: 5 },
  ...more,
});
const VOLUMES = [
  local("db"),
  local("cache"),
  local("labelled", { Labels: { keep: "1" } }),
  local("nfs", { Options: { type: "nfs" } }),
  local("plugin", { Driver: "ebs" }),
];

describe("volumes that services need, for Docker's clients", () => {
  let engine: FakeContainerEngine;
  let rig: Rig;
  const prune = (version: string, filters: object = {}) =>
    rig.post(`${version}/volumes/prune?filters=${encodeURIComponent(JSON.stringify(filters))}`);
  /** The paths of the requests that may have removed something. */
  const removals = () =>
    engine.seen
      .splice(0)
      .flatMap((line) => /^(?:DELETE|POST) \S*\/volumes\/([^?\s]+)/.exec(line)?.[1] ?? []);

  beforeEach(async () => {
    engine = await FakeContainerEngine.open({ max: "1.51", min: "1.24", builder: "2" });
    engine.replies["/volumes"] = engine.replies["/system/df"] = { Volumes: VOLUMES };
    for (const volume of VOLUMES) engine.replies[`/volumes/${volume.Name}`] = volume;
    rig = await Rig.open({
      passthrough: new LocalEngine(engine.host, { clock: systemClock, log: silentLog }),
    });
    rig.node.needed = [{ name: "db", neededBy: ["db.1"] }];
  });
  afterEach(async () => {
    await rig.close();
    await engine.close();
  });

  it("are removed only with force", async () => {
    rig.node.activate();
    const refused = await rig.request("DELETE", "/volumes/db");
    assert.equal(refused.status, 409);
    assert.match(refused.message(), /db\.1 may need.*--force/);
    await rig.request("DELETE", "/volumes/cache");
    assert.deepEqual(removals(), ["cache"]);
    await rig.request("DELETE", "/volumes/db?force=1");
    assert.deepEqual(removals(), ["db"]);
  });

  it("are skipped by every prune of named volumes", async () => {
    rig.node.activate();
    for (const [version, filters, deleted] of [
      ["/v1.51", { all: { true: true } }, ["cache", "labelled"]],
      ["", { all: ["T"] }, ["cache", "labelled"]],
      ["/v1.41", {}, ["cache", "labelled"]],
      ["/v1.51", { all: ["1"], label: ["keep=1"] }, ["labelled"]],
      ["/v1.51", { all: ["1"], "label!": ["keep"] }, ["cache"]],
    ] as const) {
      const reply = await prune(version, filters);
      assert.deepEqual(reply.json(), {
        VolumesDeleted: deleted,
        SpaceReclaimed: 5 * deleted.length,
      });
      assert.deepEqual(removals(), deleted);
    }
    for (const filters of [{ all: ["yes"] }, { all: ["0", "1"] }, { all: ["1"], until: ["1h"] }])
      assert.equal((await prune("/v1.51", filters)).status, 400);
    assert.deepEqual(removals(), []);
  });

  it("are kept when the leader is unreachable; anonymous volumes are still pruned", async () => {
    rig.node.activate();
    rig.node.needed = new SwarmError("no-leader", "no manager knows of a leader");
    for (const reply of [await rig.request("DELETE", "/volumes/cache"), await prune("/v1.41")]) {
      assertRefusal(reply, 503, {
        reason: "use-unknown",
        mentions: ["no manager knows of a leader"],
      });
    }
    assert.deepEqual(removals(), []);
    await prune("/v1.51");
    assert.deepEqual(removals(), ["prune"]);
  });

  it("are not protected outside a swarm", async () => {
    await rig.request("DELETE", "/volumes/db");
    await prune("/v1.51", { all: ["true"] });
    assert.deepEqual(removals(), ["db", "prune"]);
  });
});

import assert from "node:assert/strict";
import { sleep } from "../../../lib/clock.ts";
import { existingCopy } from "../../../manager/backups/find-copy.ts";
import { withStallWatch } from "../../../manager/backups/stall-watch.ts";
import { NodeCalls, volumeWork } from "../../../manager/node-work/node-calls.ts";
import { make } from "../../../proto/codec.ts";
import { errorWith } from "../../assert-error.ts";
import { BackupWorld } from "./backup-world.ts";

describe("the watch on the progress of a backup", () => {
  let world: BackupWorld;
  let outcomes: unknown[];

  /** Starts requests to m1, which never answers, and to w1, which reports activity for that many minutes. */
  function begin(minutes: number): void {
    const nodes = new NodeCalls(world.store, async function* (nodeId, ask, _, signal) {
      assert.ok(ask.reportsActivity);
      for (let left = nodeId === "w1" ? 2 * minutes : 0; left > 0; left--) {
        await sleep(world.clock, 30_000, signal);
        yield { kind: "active", active: true };
      }
      await new Promise(() => {});
    });
    const client = world.client();
    const watched = withStallWatch({ ...world.modules, nodes }, client).nodes;
    for (const nodeId of ["m1", "w1"])
      watched
        .call({ nodeId, work: volumeWork({}) }, client.signal)
        .catch((error) => outcomes.push(error));
  }

  beforeEach(async () => {
    world = new BackupWorld();
    outcomes = [];
    await world.addNodes("m1", "w1");
  });
  afterEach(() => world.close());

  it("lets slow work go on, and ends all requests a minute after the last activity", async () => {
    begin(90);
    await world.clock.advance(90 * 60_000 + 59_000);
    assert.deepEqual(outcomes, []);
    await world.clock.advance(2_000);
    assert.deepEqual(outcomes.map(errorWith({ code: "deadline", mentions: ["m1 and w1"] })), [
      true,
      true,
    ]);
  });

  /** Looks for a volume on w1, which takes ten minutes to measure it. */
  async function measure(isActive: boolean): Promise<void> {
    const volume = { runtime: "process", name: "data" };
    const nodes = new NodeCalls(world.store, async function* (_, ask, __, signal) {
      assert.ok(ask.kind === "nodeWork" && ask.nodeWork.kind === "listVolumes");
      const { withSizes } = ask.nodeWork.listVolumes;
      for (let left = withSizes ? 20 : 0; left > 0; left--) {
        await sleep(world.clock, 30_000, signal);
        if (isActive) yield { kind: "active", active: true };
      }
      const volumes = [make("NodeVolume", { volume, sizeBytes: withSizes ? 5_000 : -1 })];
      yield { kind: "inventory", inventory: make("Inventory", { volumes }) };
    });
    const client = world.client();
    const modules = withStallWatch({ ...world.modules, nodes }, client);
    existingCopy({ volume, node: "w1" }, modules, client.signal).then(
      ({ sizeBytes }) => outcomes.push(sizeBytes),
      (error) => outcomes.push(error),
    );
    await world.clock.advance(601_000);
  }

  it("waits for the size of a volume while its node measures it", async () => {
    await measure(true);
    assert.deepEqual(outcomes, [5_000]);
  });

  it("does not go on without the size if the measuring hangs", async () => {
    await measure(false);
    const isStall = errorWith({ code: "unavailable", mentions: ["no progress"] });
    assert.deepEqual(outcomes.map(isStall), [true]);
  });

  it("does not take the silence of a node of 0.6.0 for a hang", async () => {
    await world.downgrade("m1");
    begin(0);
    await world.clock.advance(600_000);
    assert.deepEqual(outcomes, []);
  });
});

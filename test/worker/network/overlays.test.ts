import assert from "node:assert/strict";
import { isSwarmError } from "../../../lib/errors.ts";
import { AssignmentDigest } from "../../../proto/assignment-digest.ts";
import { make } from "../../../proto/codec.ts";
import type { NetworkMapMessage, OverlayChange, OverlayUpdate } from "../../../proto/generated.ts";
import { overlayKey } from "../../../model/overlay-key.ts";
import { Overlays } from "../../../worker/network/overlays.ts";

const network = (id: string): OverlayChange => ({
  removed: false,
  version: 1,
  item: "network",
  network: make("OverlayNetwork", { id }),
});

const task = (taskId: string, version: number, removed = false): OverlayChange => ({
  removed,
  version,
  item: "task",
  task: make("OverlayTask", { taskId }),
});

function hashOf(changes: readonly OverlayChange[]): string {
  const digest = new AssignmentDigest();
  for (const change of changes) digest.add(overlayKey(change), change.version);
  return digest.toString();
}

const whole = (id: string, ...tasks: readonly OverlayChange[]): OverlayUpdate => {
  const changes = [network(id), ...tasks];
  const place = { appliesTo: 0, resultsIn: 1 };
  return { networkId: id, complete: true, ...place, changes, hash: hashOf(changes) };
};

const message = (fields: Partial<NetworkMapMessage>): NetworkMapMessage =>
  make("NetworkMapMessage", fields);

const isLagged = (error: unknown): boolean => isSwarmError(error, "lagged");

describe("the maps that a node holds", () => {
  it("apply changes and removals", () => {
    const overlays = new Overlays();
    overlays.apply(message({ complete: true, updates: [whole("a", task("t1", 1))] }));
    const changes = [task("t2", 2), task("t1", 2, true)];
    const hash = hashOf([network("a"), task("t2", 2)]);
    const update = make("OverlayUpdate", {
      networkId: "a",
      appliesTo: 1,
      resultsIn: 2,
      changes,
      hash,
    });
    const deltas = overlays.apply(message({ updates: [update] }));
    assert.deepEqual(deltas, [{ networkId: "a", isWhole: false, changes }]);
    assert.deepEqual([...overlays.maps.get("a")!.tasks.keys()], ["t2"]);
  });

  it("detect a lost change by its sequence position and by the hash", () => {
    const overlays = new Overlays();
    overlays.apply(message({ complete: true, updates: [whole("a")] }));
    const place = { networkId: "a", appliesTo: 2, resultsIn: 3 };
    const late = make("OverlayUpdate", { ...place, hash: hashOf([network("a")]) });
    assert.throws(() => overlays.apply(message({ updates: [late] })), isLagged);
    const wrong = make("OverlayUpdate", { ...place, appliesTo: 1, hash: hashOf([task("t1", 2)]) });
    assert.throws(() => overlays.apply(message({ updates: [wrong] })), isLagged);
    const unknown = make("OverlayUpdate", { ...place, networkId: "b" });
    assert.throws(() => overlays.apply(message({ updates: [unknown] })), isLagged);
  });

  it("report a removed overlay even if the rest of that message was rejected", () => {
    const overlays = new Overlays();
    overlays.apply(message({ complete: true, updates: [whole("a"), whole("b")] }));
    const wrong = make("OverlayUpdate", { networkId: "b", appliesTo: 7 });
    assert.throws(() => overlays.apply(message({ updates: [wrong], removed: ["a"] })), isLagged);
    const deltas = overlays.apply(message({ complete: true, updates: [whole("b")] }));
    assert.deepEqual(
      deltas.map(({ networkId, isWhole }) => [networkId, isWhole]),
      [
        ["a", true],
        ["b", true],
      ],
    );
    assert.deepEqual([...overlays.maps.keys()], ["b"]);
  });

  it("round-trip through a message", () => {
    const overlays = new Overlays();
    overlays.apply(message({ complete: true, updates: [whole("a", task("t1", 1)), whole("b")] }));
    const again = new Overlays();
    again.apply(overlays.toMessage());
    assert.deepEqual(again.toMessage(), overlays.toMessage());
    assert.equal(again.maps.get("a")?.tasks.size, 1);
  });
});

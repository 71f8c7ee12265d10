import assert from "node:assert/strict";
import { make } from "../../../proto/codec.ts";
import { NodeAvailability, TaskState, VolumeAccessModeScope } from "../../../proto/generated.ts";
import type { VolumeSpec } from "../../../proto/generated.ts";
import { FAKE_DRIVER } from "../../fakes/csi-storage.ts";
import { eventually } from "../../fakes/eventually.ts";
import type { VolumeWorld } from "./volume-world.ts";

/** The spec of the volume "data". */
export const spec = (
  scope: VolumeAccessModeScope = VolumeAccessModeScope.SINGLE_NODE,
): VolumeSpec =>
  make("VolumeSpec", {
    annotations: make("Annotations", { name: "data" }),
    driver: make("Driver", { name: FAKE_DRIVER }),
    accessMode: make("VolumeAccessMode", { scope }),
    availability: NodeAvailability.ACTIVE,
  });

/** Creates the volume and waits until its driver has made it. */
export async function created(world: VolumeWorld, of: VolumeSpec = spec()): Promise<void> {
  await world.store.update((tx) => {
    tx.create("volume", make("Volume", { id: "v1", spec: of }));
  });
  await eventually("the driver has made it", () => world.volume()?.volumeInfo?.volumeId);
}

/** Waits until the volume is published on a node. */
export async function published(world: VolumeWorld, nodeId: string): Promise<void> {
  await eventually(`it is published on ${nodeId}`, () => world.isPublished(nodeId));
}

/** Waits until the volume is published nowhere. */
export async function free(world: VolumeWorld): Promise<void> {
  await eventually("no node has it", () => world.volume()?.publishStatus.length === 0);
}

/** Creates a volume, uses it on one node, moves it to another, releases it and deletes it. */
export async function life(world: VolumeWorld): Promise<void> {
  await created(world);
  await world.use("t1", "n1", TaskState.RUNNING);
  await published(world, "n1");
  await world.use("t2", "n2", TaskState.ASSIGNED);
  assert.equal(world.isPublished("n2"), false, "one node has it at a time");
  await world.end("t1", TaskState.SHUTDOWN);
  await published(world, "n2");
  assert.equal(world.isPublished("n1"), false);
  await world.end("t2", TaskState.COMPLETE);
  await free(world);
  await world.change({ pendingDelete: true });
  await eventually("it is gone", () => world.volume() === undefined);
  assert.deepEqual(world.storage.violations, []);
  assert.ok(world.storage.isEmpty);
}

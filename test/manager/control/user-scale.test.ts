import assert from "node:assert/strict";
import { replicasOf } from "../../../model/scale.ts";
import { make } from "../../../proto/codec.ts";
import {
  UpdateServiceRequestRollback,
  type Autoscale,
  type Service,
} from "../../../proto/generated.ts";
import { aServiceSpec, ControlHarness, refused } from "./harness.ts";

const limits = (replicasMin: number, replicasMax: number): Autoscale =>
  make("Autoscale", { replicasMin, replicasMax, cpuPerCent: 70 });

describe("control: services that are scaled by load", () => {
  let harness: ControlHarness;
  let id: string;
  const stored = (): Service => harness.stored("service", id);
  const version = () => stored().meta?.version ?? null;
  /** The replica count that users have set, and the effective one. */
  const numbers = () => {
    const { spec } = stored();
    return [spec?.mode === "replicated" && spec.replicated.replicas, replicasOf(stored())];
  };
  const update = async (replicas: number, autoscale: Autoscale | null, image = "busybox") => {
    const spec = aServiceSpec("web", { mode: "replicated", replicated: { replicas }, autoscale });
    const container = make("ContainerSpec", { image });
    const task = make("TaskSpec", { runtime: "container", container });
    const request = { id, version: version(), spec: { ...spec, task } };
    await harness.api.updateService(make("UpdateServiceRequest", request), harness.call);
  };
  const loadAsksFor = (replicas: number) =>
    harness.store.update((tx) =>
      tx.update("service", { ...stored(), loadScale: make("LoadScale", { replicas }) }),
    );

  beforeEach(async () => {
    harness = new ControlHarness();
    const spec = aServiceSpec("web", {
      mode: "replicated",
      replicated: { replicas: 3 },
      autoscale: limits(2, 10),
    });
    const { service } = await harness.api.createService({ spec, imported: null }, harness.call);
    id = service?.id ?? "";
    await loadAsksFor(8);
  });

  it("keep their tasks and configured replicas when a client sends the spec back unchanged", async () => {
    await update(8, limits(2, 10), "busybox:2");
    assert.deepEqual(numbers(), [3, 8]);
    const request = { id, version: version(), rollback: UpdateServiceRequestRollback.PREVIOUS };
    await harness.api.updateService(make("UpdateServiceRequest", request), harness.call);
    assert.deepEqual(numbers(), [3, 8]);
  });

  it("reset to the replica count that a user sets, even if it is unchanged", async () => {
    await update(3, limits(2, 10));
    assert.deepEqual(numbers(), [3, 3]);
    assert.equal(stored().loadScale, null);
    await update(0, limits(2, 10));
    assert.deepEqual(numbers(), [0, 0]);
  });

  it("keep their tasks when autoscaling is turned off", async () => {
    await update(8, null);
    assert.deepEqual(numbers(), [8, 8]);
  });

  it("follow new limits, and reject a replica count outside them", async () => {
    await update(8, limits(2, 5));
    assert.deepEqual(numbers(), [5, 5]);
    await refused(
      update(9, limits(2, 5)),
      "invalid",
      /^9 replicas are not within .* max=5: change/,
    );
    assert.deepEqual(numbers(), [5, 5]);
    const spec = aServiceSpec("other", { autoscale: limits(2, 5) });
    await refused(
      harness.api.createService({ spec, imported: null }, harness.call),
      "invalid",
      /^1 replicas are not/,
    );
  });
});

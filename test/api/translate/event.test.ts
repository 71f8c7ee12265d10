import assert from "node:assert/strict";
import { toSwarmEvent } from "../../../api/translate/event.ts";
import { make } from "../../../proto/codec.ts";
import { ChangeKind, type StoreObject } from "../../../proto/generated.ts";
import { aService } from "../../fakes/objects.ts";

describe("events of the swarm", () => {
  it("report once why a service was autoscaled", () => {
    const autoscale = make("Autoscale", { replicasMin: 1, replicasMax: 9, cpuPerCent: 70 });
    const scaled = (atMs: number, after: number): StoreObject => {
      const reason = `because of ${atMs}`;
      const steps = [make("ScaleStep", { atMs, before: 2, after, reason })];
      const loadScale = make("LoadScale", { replicas: after, steps });
      const service = aService("web", { replicas: 2, spec: { autoscale } });
      return { object: "service", service: { ...service, loadScale } };
    };
    const changes = (oldObject: StoreObject, object: StoreObject) =>
      toSwarmEvent({ kind: ChangeKind.UPDATE, object, oldObject })?.attributes;
    assert.deepEqual(changes(scaled(1, 4), scaled(2, 8)), {
      name: "web",
      "replicas.old": "4",
      "replicas.new": "8",
      "replicas.reason": "because of 2",
    });
    assert.deepEqual(changes(scaled(2, 8), scaled(2, 8)), { name: "web" });
  });
});

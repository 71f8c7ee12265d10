import assert from "node:assert/strict";
import { volumesToPlace } from "../../manager/stacks/planner/linked-volumes.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";

function mounting(volumes: readonly string[], Replicas = 1): ServiceSpec {
  const Mounts = volumes.map((Source) => ({
    Type: "volume" as const,
    Source,
    Target: `/${Source}`,
  }));
  return { Mode: { Replicated: { Replicas } }, TaskTemplate: { ContainerSpec: { Mounts } } };
}

describe("the volumes that a deployment of some services places itself", () => {
  const db = mounting(["rows"]);
  const worker = mounting(["uploads"]);
  const web = mounting(["rows", "uploads"]);

  it("are new ones that a later service needs together", () => {
    assert.deepEqual(volumesToPlace([db, worker], [web], new Set()), ["rows", "uploads"]);
    assert.deepEqual(volumesToPlace([worker], [db, web], new Set(["rows"])), ["uploads"]);
  });

  it("are none where the scheduler knows enough", () => {
    assert.deepEqual(volumesToPlace([db], [worker, web], new Set()), []);
    assert.deepEqual(volumesToPlace([db, worker, web], [], new Set()), []);
    assert.deepEqual(volumesToPlace([db], [worker], new Set(["uploads"])), []);
    assert.deepEqual(volumesToPlace([db], [web], new Set(["rows", "uploads"])), []);
  });

  it("are none that stand for a directory or a device of the node", () => {
    const DriverConfig = { Name: "local", Options: { type: "none", o: "bind", device: "/srv/pg" } };
    const Mounts = [
      { Type: "volume" as const, Source: "rows", Target: "/rows", VolumeOptions: { DriverConfig } },
    ];
    const bound = { ...db, TaskTemplate: { ContainerSpec: { Mounts } } };
    assert.deepEqual(volumesToPlace([bound, worker], [web], new Set()), ["uploads"]);
  });

  it("are not linked by a service with several replicas", () => {
    assert.deepEqual(
      volumesToPlace([db, worker], [mounting(["rows", "uploads"], 2)], new Set()),
      [],
    );
  });
});

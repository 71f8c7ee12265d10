import assert from "node:assert/strict";
import type { ContainerInspectInfo } from "dockerode";
import { make } from "../../../../proto/codec.ts";
import {
  disconnectedReason,
  type Endpoints,
} from "../../../../worker/runtime/docker/disconnection.ts";
import { anOverlayTask, on } from "../../../fakes/overlays.ts";

const ADDRESSES = { ingress: "10.0.0.5", front: "10.1.0.5", back: "10.2.0.5" };
type Name = keyof typeof ADDRESSES;

function endpoints(names: readonly Name[]): Endpoints {
  const all = names.map((name) => [name, { IPAddress: ADDRESSES[name] }]);
  return Object.fromEntries(all);
}

/** The network reported as lost for a task with a published port and the overlays `wanted`; empty if none. */
function lost(wanted: readonly Name[], mode: string, now: Endpoints, earlier = now): string {
  const networks = wanted.map((name) => make("NetworkAttachmentConfig", { target: `id-${name}` }));
  const given = (["ingress", ...wanted] as const).map((name) => on(`id-${name}`, ADDRESSES[name]));
  const task = anOverlayTask("t1", "n1", given, { spec: make("TaskSpec", { networks }) });
  const container = { HostConfig: { NetworkMode: mode }, NetworkSettings: { Networks: now } };
  const reason = disconnectedReason(task, container as ContainerInspectInfo, earlier);
  return /network (.*);/.exec(reason)?.[1] ?? reason;
}

describe("disconnection of a task's container", () => {
  const both = ["front", "back"] as const;

  it("is not reported for a missing ingress network alongside overlays, or on a node without overlays", () => {
    assert.equal(lost(both, "front", endpoints(both)), "");
    assert.equal(lost([], "bridge", {}), "");
  });

  it("is reported for its main network, even if that is the ingress network", () => {
    assert.equal(lost(both, "front", endpoints(["back"])), "front");
    assert.equal(lost([], "ingress", {}), "ingress");
  });

  it("is reported for another overlay, by id if the container was never seen on it", () => {
    assert.equal(lost(both, "front", endpoints(["front"]), endpoints(both)), "back");
    assert.equal(lost(both, "front", endpoints(["front"])), "id-back");
  });

  it("is reported if the container was reconnected with another address", () => {
    const now = { front: endpoints(["back"])["back"]! };
    assert.equal(lost(["front"], "front", now, endpoints(["front"])), "front");
  });
});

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

/** The network named as lost by a task with a published port and the overlays `wanted`; empty if none is. */
function lost(wanted: readonly Name[], mode: string, now: Endpoints, earlier = now): string {
  const networks = wanted.map((name) => make("NetworkAttachmentConfig", { target: `id-${name}` }));
  const given = (["ingress", ...wanted] as const).map((name) => on(`id-${name}`, ADDRESSES[name]));
  const task = anOverlayTask("t1", "n1", given, { spec: make("TaskSpec", { networks }) });
  const container = { HostConfig: { NetworkMode: mode }, NetworkSettings: { Networks: now } };
  const reason = disconnectedReason(task, container as ContainerInspectInfo, earlier);
  return /network (.*);/.exec(reason)?.[1] ?? reason;
}

describe("a task's container counts as disconnected", () => {
  const both = ["front", "back"] as const;

  it("not for lack of the ingress network beside overlays, nor on a node without overlays", () => {
    assert.equal(lost(both, "front", endpoints(both)), "");
    assert.equal(lost([], "bridge", {}), "");
  });

  it("from its main network, also if that is the ingress network", () => {
    assert.equal(lost(both, "front", endpoints(["back"])), "front");
    assert.equal(lost([], "ingress", {}), "ingress");
  });

  it("from another overlay, which is named by its id if the container was never seen on it", () => {
    assert.equal(lost(both, "front", endpoints(["front"]), endpoints(both)), "back");
    assert.equal(lost(both, "front", endpoints(["front"])), "id-back");
  });

  it("if it was connected again with another address", () => {
    const now = { front: endpoints(["back"])["back"]! };
    assert.equal(lost(["front"], "front", now, endpoints(["front"])), "front");
  });
});

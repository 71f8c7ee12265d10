import assert from "node:assert/strict";
import { make } from "../../../proto/codec.ts";
import {
  ClientPolicyExternalPolicy,
  ClientPolicySessionAffinity,
  PortProtocol,
} from "../../../proto/generated.ts";
import { otherNodes, publishedPorts } from "../../../worker/network/proxy/published-ports.ts";
import { Rotation } from "../../../worker/network/proxy/rotation.ts";
import { SimClock } from "../../fakes/sim-clock.ts";
import { IngressMap } from "./ingress-map.ts";

describe("the published ports of a node without overlays", () => {
  const map = (): IngressMap =>
    new IngressMap().node("me", "10.0.0.1").node("you", "10.0.0.2").service("web", 8080);
  const targets = (ingress: IngressMap): readonly string[] =>
    (publishedPorts(ingress, "me", () => ({})).get("8080/tcp")?.targets ?? []).map(
      ({ taskId, host, port }) => `${taskId} ${host}:${port}`,
    );

  it("route to tasks at their node ports", () => {
    const ingress = map().task("a", "web", "me", 40_001).task("b", "web", "you", 40_002);
    assert.deepEqual(targets(ingress), ["a 10.0.0.1:40001", "b 10.0.0.2:40002"]);
  });

  it("route to the published port itself for tasks on nodes with overlays", () => {
    const ingress = map().node("kernel", "10.0.0.3", "10.255.0.4/16").task("c", "web", "kernel");
    assert.deepEqual(targets(ingress), ["c 10.0.0.3:8080"]);
  });

  it("never route to themselves, or to a task whose port is not known yet", () => {
    const ingress = map().task("a", "web", "me").task("b", "web", "you");
    assert.deepEqual(targets(ingress), []);
    assert.deepEqual(targets(ingress.node("me", "10.0.0.1", "10.255.0.2/16")), []);
  });

  it("skip tasks that are not serving, belong to another service or run on an unknown node", () => {
    const ingress = map().service("other", 9090);
    ingress.task("a", "web", "me", 40_001, false).task("b", "other", "me", 40_002);
    ingress.task("c", "web", "gone", 40_003);
    assert.deepEqual(targets(ingress), []);
  });

  it("never route to a loopback address on a node that is reached from other machines", () => {
    const ingress = map().node("you", "127.0.0.2").task("b", "web", "you", 40_002);
    assert.deepEqual(targets(ingress), []);
    assert.deepEqual(targets(ingress.node("me", "127.0.0.1")), ["b 127.0.0.2:40002"]);
  });

  it("give the new task of a release its share of the connections", () => {
    const ingress = map().task("old", "web", "me", 40_001).task("new", "web", "you", 40_002);
    const release = make("OverlayRelease", { perCent: 10, lastGoodVersion: 7 });
    ingress.services.set("web", { ...ingress.services.get("web")!, release });
    ingress.tasks.set("new", { ...ingress.tasks.get("new")!, specVersion: 9 });
    const rotation = new Rotation(new SimClock(), 0);
    rotation.replace(
      publishedPorts(ingress, "me", () => ({})).get("8080/tcp")!,
      otherNodes(ingress, "me"),
    );
    const taken = Array.from({ length: 100 }, () => rotation.take(new Set(), "192.0.2.9")?.taskId);
    assert.equal(taken.filter((id) => id === "new").length, 10);
  });

  it("route only to local tasks if the service requests that, and are closed without one", () => {
    const ingress = map().task("a", "web", "me", 40_001).task("b", "web", "you", 40_002);
    const clientPolicy = make("ClientPolicy", { externalPolicy: ClientPolicyExternalPolicy.LOCAL });
    ingress.services.set("web", { ...ingress.services.get("web")!, clientPolicy });
    assert.deepEqual(targets(ingress), ["a 10.0.0.1:40001"]);
    assert.equal(publishedPorts(ingress.stop("a"), "me", () => ({})).size, 0);
    assert.equal(publishedPorts(ingress, "you", () => ({})).size, 1);
  });

  it("route a client to the same task on every node if the service requests that", () => {
    const ingress = map().task("a", "web", "me", 40_001).task("b", "web", "you", 40_002);
    const sessionAffinity = ClientPolicySessionAffinity.CLIENT_ADDRESS;
    const clientPolicy = make("ClientPolicy", { sessionAffinity });
    ingress.services.set("web", { ...ingress.services.get("web")!, clientPolicy });
    const tasksOf = (nodeId: string): readonly (string | undefined)[] => {
      const rotation = new Rotation(new SimClock(), 7);
      const port = publishedPorts(ingress, nodeId, () => ({})).get("8080/tcp")!;
      rotation.replace(port, otherNodes(ingress, nodeId));
      const clients = Array.from({ length: 40 }, (_, at) => `192.0.2.${at >> 1}`);
      return clients.map((client) => rotation.take(new Set(), client)?.taskId);
    };
    const found = tasksOf("me");
    assert.deepEqual(tasksOf("you"), found);
    assert.deepEqual(new Set(found), new Set(["a", "b"]));
    for (let at = 0; at < found.length; at += 2) assert.equal(found[at], found[at + 1]);
  });

  it("distinguish TCP from UDP", () => {
    const ingress = map().service("dns", 8080, PortProtocol.UDP).task("a", "dns", "you", 40_001);
    const ports = publishedPorts(ingress, "me", () => ({}));
    assert.deepEqual([...ports.keys()], ["8080/tcp", "8080/udp"]);
    assert.equal(ports.get("8080/udp")?.targets.length, 1);
  });

  it("never route a forwarded client to a port that could loop back", () => {
    const clients = ["192.0.2.9", "10.0.0.1", "10.0.0.2", "::ffff:10.0.0.2", "fe80::1%eth0"];
    const served = (ingress: IngressMap): readonly string[] => {
      const rotation = new Rotation(new SimClock(), 0);
      rotation.replace(
        publishedPorts(ingress, "me", () => ({})).get("8080/tcp")!,
        otherNodes(ingress, "me"),
      );
      return clients.filter((client) => rotation.take(new Set(), client));
    };
    const ingress = map().task("b", "web", "you", 8080);
    assert.deepEqual(served(ingress), clients, "a program that runs on a node may be a client too");
    ingress.task("a", "web", "me", 8080);
    assert.deepEqual(served(ingress), ["192.0.2.9", "10.0.0.1", "fe80::1%eth0"]);
    ingress.task("c", "web", "you", 40_001);
    assert.deepEqual(served(ingress), clients);
  });
});

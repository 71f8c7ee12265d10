import assert from "node:assert/strict";
import { make } from "../../../../proto/codec.ts";
import {
  containerNetworks,
  networkMode,
} from "../../../../worker/runtime/docker/container-networks.ts";
import { engineNetwork, isFitting } from "../../../../worker/runtime/docker/engine-network.ts";
import type { TaskInterface } from "../../../../worker/runtime/runtime.ts";
import { containerTask } from "../tasks.ts";
import { errorWith } from "../../../assert-error.ts";

const on = (name: string, isInternal = false): TaskInterface => ({
  networkId: name,
  networkName: name,
  fabric: "",
  vni: 4_097,
  subnet: "10.0.1.0/24",
  otherSubnets: [],
  address: "10.0.1.9",
  gateway: "10.0.1.2",
  mtu: 1450,
  isInternal,
});

describe("a container's networks", () => {
  const joined = { interfaces: [on("back", true), on("front"), on("more")], nodePorts: [] };

  it("are all passed at creation if the engine accepts several", () => {
    const task = containerTask("t1", { image: "i" });
    const [old, several] = [43, 44].map((minor) => containerNetworks(task, joined, minor));
    assert.deepEqual(Object.keys(old?.created ?? {}), ["back"]);
    assert.deepEqual(Object.keys(old?.connected ?? {}), ["front", "more"]);
    const IPAMConfig = { IPv4Address: "10.0.1.9" };
    assert.deepEqual(several?.created, {
      back: { IPAMConfig },
      front: { IPAMConfig },
      more: { IPAMConfig },
    });
    assert.deepEqual(several.connected, {});
  });

  it("are added alongside the node-local network that the service specifies", () => {
    const { spec } = containerTask("t1", { image: "i" });
    const networks = [make("NetworkAttachmentConfig", { target: "b", nodeNetwork: "bridge" })];
    const task = containerTask("t1", {}, { spec: spec && { ...spec, networks } });
    const found = containerNetworks(task, joined, 41);
    assert.deepEqual(networkMode(task, found), { NetworkMode: "bridge" });
    assert.deepEqual(Object.keys(found.created), ["bridge"]);
    assert.equal(Object.keys(found.connected).length, 3);
  });

  it("are refused if the engine would ignore the name of an interface", () => {
    const driverOpts = { "com.docker.network.endpoint.ifname": "data" };
    const networks = [make("NetworkAttachment", { networkId: "front", driverOpts })];
    const task = containerTask("t1", { image: "i" }, { networks });
    assert.throws(
      () => containerNetworks(task, joined, 47),
      errorWith({
        code: "failed-precondition",
        reason: "engine-too-old",
        name: "front",
        mentions: ["28.0"],
      }),
    );
    assert.deepEqual(containerNetworks(task, joined, 48).created["front"]?.DriverOpts, driverOpts);
  });

  it("use the node's driver, and are replaced when unusable", () => {
    const wanted = engineNetwork(on("front"));
    const fits = (found: object): boolean =>
      isFitting(found as Parameters<typeof isFitting>[0], wanted);
    assert.equal(wanted.Driver, "skep");
    assert.ok(fits(engineNetwork({ ...on("front"), address: "10.0.1.10", mtu: 1_400 })));
    assert.ok(!fits({ ...wanted, Driver: "bridge" }));
    for (const other of [{ gateway: "10.0.1.3" }, { isInternal: true }, { networkId: "earlier" }])
      assert.ok(!fits(engineNetwork({ ...on("front"), ...other })), JSON.stringify(other));
  });

  describe("with a published port", () => {
    const ingress = { ...on("ingress"), address: "10.0.0.9", ingress: { udpPorts: [53] } };
    const option = { "skep.ingress": '{"address":"10.0.0.9","ipv6":"","udpPorts":[53]}' };
    /** The driver options of each endpoint, if the service asks for `driverOpts` on every network. */
    const optionsOn = (interfaces: readonly TaskInterface[], driverOpts = {}) => {
      const networks = interfaces.map(({ networkId }) =>
        make("NetworkAttachment", { networkId, driverOpts }),
      );
      const task = containerTask("t1", { image: "i" }, { networks });
      const { created } = containerNetworks(task, { interfaces, nodePorts: [] }, 44);
      return Object.fromEntries(
        Object.entries(created).map(([name, { DriverOpts }]) => [name, DriverOpts]),
      );
    };

    it("carry ingress as an option of the first non-internal network", () => {
      assert.deepEqual(optionsOn([...joined.interfaces, ingress]), {
        back: undefined,
        front: option,
        more: undefined,
      });
    });

    it("include ingress if all others are internal", () => {
      assert.deepEqual(optionsOn([ingress]), { ingress: option });
      assert.deepEqual(optionsOn([on("back", true), ingress]), {
        back: undefined,
        ingress: option,
      });
    });

    it("never take the ingress option from the service", () => {
      const asked = { "skep.ingress": '{"address":"10.0.0.66","ipv6":"","udpPorts":[]}', own: "1" };
      assert.deepEqual(optionsOn([on("front")], asked), { front: { own: "1" } });
      assert.deepEqual(optionsOn([on("front"), on("more"), ingress], asked), {
        front: { own: "1", ...option },
        more: { own: "1" },
      });
    });
  });
});

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { systemClock } from "../../../../lib/clock.ts";
import { NamespaceSockets } from "../../../../worker/namespace-sockets.ts";
import type { FabricNamespace } from "../../../../worker/network/fabric/namespace.ts";
import { enterNetwork, runScript } from "../../../../worker/network/fabric/run-script.ts";
import { isTaskLink } from "../../../../worker/network/kernel/names.ts";
import { NetworkNamespaces } from "../../../../worker/runtime/process/network-namespaces.ts";
import { sandboxRefusal } from "../../../../worker/runtime/process/sandbox.ts";
import type { TaskInterface } from "../../../../worker/runtime/runtime.ts";
import { FABRIC_FILE, openFabric } from "../../../fakes/fabric.ts";
import { describeInOwnNetwork } from "../../../own-network.ts";
import { eventually } from "../wait.ts";
import { errorWith } from "../../../assert-error.ts";

const TASK = "$(task) 1";
const run = promisify(execFile);

/** A link in the output of `ip -json`. */
interface Link {
  readonly ifname: string;
  readonly address: string;
  readonly mtu: number;
  readonly ifindex: number;
  readonly group: string;
  readonly addr_info: readonly { readonly local: string; readonly prefixlen: number }[];
}

const face = (number: number, more: Partial<TaskInterface> = {}): TaskInterface => ({
  networkId: `net${number}`,
  networkName: `net-${number}`,
  fabric: FABRIC_FILE,
  vni: 4_096 + number,
  subnet: `10.${number}.0.0/16`,
  otherSubnets: [],
  address: `10.${number}.1.21`,
  gateway: `10.${number}.0.3`,
  mtu: 1_400 + number,
  isInternal: false,
  ...more,
});

describeInOwnNetwork(
  "a namespace that is joined to overlays",
  import.meta.url,
  sandboxRefusal,
  () => {
    let dir: string;
    let fabric: FabricNamespace;
    let namespaces: NetworkNamespaces;

    const inside = (...command: readonly string[]): Promise<string> =>
      runScript(enterNetwork(namespaces.path(TASK)), command.join(" "));
    /** The fabric's links to tasks. */
    const own = async (): Promise<readonly Link[]> => {
      const links = JSON.parse(await runScript(fabric.enter, "ip -json addr")) as readonly Link[];
      return links.filter(({ ifname }) => isTaskLink(ifname));
    };

    before(async () => {
      fabric = await openFabric();
    });

    beforeEach(() => {
      // A path must never be interpreted as part of a command.
      dir = mkdtempSync(join(tmpdir(), "skep 'join\n\" "));
      namespaces = new NetworkNamespaces(dir);
    });

    afterEach(async () => {
      await namespaces.remove(TASK);
      rmSync(dir, { recursive: true });
    });

    it("has an interface per overlay, and a default route through the first non-internal one", async () => {
      await namespaces.open(TASK, [face(1, { isInternal: true }), face(2)]);
      const found = JSON.parse(await inside("ip", "-json", "addr")) as readonly Link[];
      assert.deepEqual(
        found.map(({ ifname, address, mtu, addr_info }) => [
          ifname,
          address,
          mtu,
          ...addr_info.map(({ local, prefixlen }) => `${local}/${prefixlen}`),
        ]),
        [
          ["lo", "00:00:00:00:00:00", 65_536, "127.0.0.1/8", "::1/128"],
          ["eth0", "02:42:0a:01:01:15", 1_401, "10.1.1.21/16"],
          ["eth1", "02:42:0a:02:01:15", 1_402, "10.2.1.21/16"],
        ],
      );
      const routes = (await inside("ip", "route")).split("\n");
      assert.deepEqual(
        routes.filter((route) => route.startsWith("default")).map((route) => route.trim()),
        ["default via 10.2.0.3 dev eth1 onlink"],
      );
      assert.deepEqual(
        (await own()).map(({ ifname, group, mtu }) => [ifname.slice(0, 2), group, mtu]),
        [
          ["si", "4097", 1_401],
          ["se", "4098", 1_402],
        ],
      );
    });

    it("sends DNS queries to the node at 127.0.0.11, with its own address as the source", async () => {
      const path = await namespaces.open(TASK, [face(1), face(2)]);
      const node = new NamespaceSockets(fabric.enter, systemClock);
      const task = new NamespaceSockets(enterNetwork(path), systemClock);
      const [server, client] = await Promise.all([node.udp("udp4", 53), task.udp("udp4")]);
      for (const sockets of [node, task]) sockets.close();
      try {
        server.on("message", (_, { address, port }) => server.send(address, port, address));
        client.send("who am I", 53, "127.0.0.11");
        const [data, from] = await once(client, "message");
        assert.deepEqual([String(data), from.address], ["10.1.1.21", "127.0.0.11"]);
      } finally {
        for (const socket of [server, client]) socket.close();
      }
    });

    it("uses the ingress network only for replies to clients of published ports", async () => {
      await namespaces.open(TASK, [face(1), face(2, { ingress: { udpPorts: [53] } })]);
      const deviceFor = async (packet: string): Promise<string | undefined> =>
        /dev (\S+)/.exec(await inside("ip route get", packet))?.[1];
      assert.equal(await deviceFor("10.2.0.9"), "eth0");
      assert.equal(await deviceFor("10.2.0.9 from 10.2.1.21"), "eth1");
      assert.equal(await deviceFor("10.2.0.9 ipproto 17 sport 53"), "eth1");
      assert.equal(await deviceFor("10.1.0.9 ipproto 17 sport 53"), "eth0");
    });

    it("has only loopback when it is on no overlay", async () => {
      await namespaces.open(TASK, []);
      assert.match(await inside("ip", "-oneline", "link"), /^1: lo: <LOOPBACK,UP,LOWER_UP>.*\n$/);
    });

    it("has no default route if every network is internal", async () => {
      await namespaces.open(TASK, [face(1, { isInternal: true })]);
      assert.doesNotMatch(await inside("ip", "route"), /default/);
    });

    it("is joined only once despite repeated requests, and a restarted swarmd completes its links", async () => {
      const interfaces = [face(1), face(2, { ingress: { udpPorts: [53] } })];
      await namespaces.open(TASK, interfaces);
      const links = async () => (await own()).map(({ ifindex, group }) => [ifindex, group]);
      const [before, rules] = [await links(), await inside("ip rule")];
      await runScript(fabric.enter, `ip link set ${(await own())[0]?.ifname} group 0`);
      await new NetworkNamespaces(dir).open(TASK, interfaces);
      assert.deepEqual([await links(), await inside("ip rule")], [before, rules]);
    });

    it("disconnects immediately on request, and leaves nothing on the node when it ends", async () => {
      await namespaces.open(TASK, [face(1), face(2)]);
      await namespaces.leave(TASK);
      assert.deepEqual(await own(), []);
      await namespaces.leave(TASK);
      await run("umount", ["--lazy", await namespaces.open(TASK, [face(1)])]);
      await eventually(async () => (await own()).length === 0);
    });

    it("gets a retryable error while the fabric is missing", async () => {
      await assert.rejects(
        namespaces.open(TASK, [face(1, { fabric: "/run/netns/gone" })]),
        errorWith({ code: "unavailable", mentions: ["/run/netns/gone", "swarm network doctor"] }),
      );
      await namespaces.open(TASK, [face(1)]);
      assert.equal((await own()).length, 1);
    });
  },
);

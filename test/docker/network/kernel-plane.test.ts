import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { parseAddress } from "../../../lib/subnet.ts";
import { make } from "../../../proto/codec.ts";
import { PortProtocol } from "../../../proto/generated.ts";
import { macOf } from "../../../worker/network/kernel/names.ts";
import { eventually } from "../../fakes/eventually.ts";
import { WrittenOverlay } from "../../fakes/written-overlay.ts";
import { capture } from "./capture.ts";
import { followMovingTask, MOVING } from "./moving-task.ts";
import type { Answers } from "./peer-program.ts";
import { needOverlays, NetworkFixture, TASK_PORT, type Peer } from "./fixture.ts";

const HOSTS = [0, 1, 2];
const WEB = { tcp: 8080, udp: 5353 } as const;
const EVENLY = { web0: 10, web1: 10, web2: 10 };
const thirty = { times: 30, parallel: 3 };

const sum = (answers: Answers): number =>
  Object.values(answers).reduce((total, count) => total + count, 0);

describe("the kernel's data plane, on three hosts", () => {
  let fixture: NetworkFixture;
  const webs: Peer[] = [];
  const clients: Peer[] = [];
  const red = new WrittenOverlay(1);
  const blue = new WrittenOverlay(2);
  const inner = new WrittenOverlay(3, { internal: true });
  const ingress = new WrittenOverlay(0, { ingress: true });
  const overlays = [red, blue, inner, ingress];
  const vip = { protocol: "tcp", address: red.address(10), port: TASK_PORT } as const;

  const client = (number: number): Peer => clients[number]!;

  before(async function () {
    await needOverlays(this);
    fixture = await NetworkFixture.open(HOSTS.length);
    const tcp = make("PortConfig", { publishedPort: WEB.tcp, targetPort: TASK_PORT });
    const udp = make("PortConfig", {
      publishedPort: WEB.udp,
      targetPort: TASK_PORT,
      protocol: PortProtocol.UDP,
    });
    red.service("web", { virtualIp: red.address(10) });
    red.service("empty", { virtualIp: red.address(11) });
    ingress.service("web", { ports: [tcp, udp] });
    ingress.service("empty", { ports: [make("PortConfig", { publishedPort: 9, targetPort: 9 })] });
    for (const node of HOSTS) {
      for (const overlay of overlays) overlay.node(node, fixture.host(node).address);
      red.task(`web${node}`, { node, address: 20 + node, serviceId: "web" });
      ingress.task(`web${node}`, { node, address: 20 + node, serviceId: "web" });
      red.task(`client${node}`, { node, address: 30 + node });
    }
    for (const node of [0, 1]) {
      blue.task(`blue${node}`, { node, address: 20 + node });
      inner.task(`inner${node}`, { node, address: 20 + node });
    }
    await fixture.tell(...overlays);
    const started = await Promise.all([
      ...HOSTS.map((node) => fixture.start(`web${node}`, red, ingress)),
      ...HOSTS.map((node) => fixture.start(`client${node}`, red)),
      ...[0, 1].map((node) => fixture.start(`blue${node}`, blue)),
      ...[0, 1].map((node) => fixture.start(`inner${node}`, inner)),
    ]);
    webs.push(...started.slice(0, HOSTS.length));
    clients.push(...started.slice(HOSTS.length));
  });

  after(() => fixture?.close());

  describe("with all tasks serving", () => {
    it("carries pings between tasks on any two hosts", async () => {
      for (const from of HOSTS)
        for (const to of HOSTS)
          assert.ok(await fixture.pings(`client${from}`, red.address(20 + to)), `${from} to ${to}`);
    });

    it("spreads connections to a virtual address evenly over the tasks", async () => {
      const answers = await client(1).call("ask", { ...vip, times: 300, parallel: 10 });
      assert.deepEqual(answers, { web0: 100, web1: 100, web2: 100 });
    });

    it("routes a task to itself when it calls its own service", async () => {
      assert.deepEqual(await webs[0]!.call("ask", { ...vip, ...thirty }), EVENLY);
    });

    for (const protocol of ["tcp", "udp"] as const)
      it(`answers published ${protocol} ports on every host, for any client`, async () => {
        const asked = { protocol, port: WEB[protocol], ...thirty };
        for (const { address, peer } of fixture.hosts)
          for (const [who, from, to] of [
            ["somebody outside", fixture.outsider, address],
            ["the host, at its loopback,", peer, "127.0.0.1"],
            ["the host", peer, address],
            ["a task", client(0), address],
            ["a task of the service", webs[1]!, address],
          ] as const) {
            const answers = await from.call("ask", { ...asked, address: to });
            assert.deepEqual(answers, EVENLY, `${who} asks ${to}`);
          }
      });
  });

  describe("with tasks in any state", () => {
    it("refuses connections immediately when no task serves", async () => {
      const once = { protocol: "tcp", times: 1 } as const;
      const refused = { ECONNREFUSED: 1 };
      const empty = { ...once, address: red.address(11), port: TASK_PORT };
      assert.deepEqual(await client(0).call("ask", empty), refused);
      assert.deepEqual(await client(0).call("ask", { ...empty, protocol: "udp" }), refused);
      const port = { ...once, address: fixture.host(0).address, port: 9 };
      assert.deepEqual(await fixture.outsider.call("ask", port), refused);
      assert.deepEqual(await fixture.host(0).peer.call("ask", port), refused);
    });

    it("isolates overlays from each other, and internal ones from everything", async () => {
      assert.ok(await fixture.pings("blue0", blue.address(21)));
      assert.ok(await fixture.pings("inner0", inner.address(21)));
      const outside = fixture.lan.address(-10);
      assert.ok(await fixture.pings("blue0", outside), "a task reaches the world");
      for (const [task, address] of [
        ["blue0", red.address(20)],
        ["blue0", red.address(21)],
        ["blue0", red.address(1)],
        ["inner0", red.address(20)],
        ["inner0", outside],
        ["inner0", fixture.host(0).address],
      ] as const)
        assert.ok(!(await fixture.pings(task, address)), `${task} reaches ${address}`);
    });

    it("carries nothing but published ports on the ingress network", async () => {
      const once = { protocol: "tcp", port: TASK_PORT, times: 1 } as const;
      const route = ["ip", "route", "add", `${ingress.address(0)}/24`, "dev", "eth1"];
      await fixture.run(fixture.namespaceOf("web0"), ...route);
      const answers = await webs[0]!.call("ask", { ...once, address: ingress.address(21) });
      await fixture.run(fixture.namespaceOf("web0"), ...route.with(2, "del"));
      assert.deepEqual(answers, { timeout: 1 });
    });

    it("does not shadow an external machine with an overlay address, for the host or for tasks off that overlay", async () => {
      // The node's own addresses on ingress and on another overlay, and that of a task there.
      const addresses = [ingress.address(1), blue.address(1), blue.address(20)];
      const onSwitch = (line: string) => fixture.run(fixture.lan.switch, "sh", "-ec", line);
      const { namespace, peer, address: node } = fixture.host(0);
      await fixture.outsider.call("serve", { name: "outside", port: 81 });
      for (const address of addresses) {
        await onSwitch(`ip address add ${address}/32 dev lo`);
        await fixture.run(
          namespace,
          "ip",
          "route",
          "add",
          address,
          "via",
          fixture.lan.address(-10),
        );
        const asked = { protocol: "tcp", address, port: 81, times: 1 } as const;
        for (const from of [peer, webs[0]!])
          assert.deepEqual(await from.call("ask", asked), { outside: 1 }, address);
        const published = { ...asked, address: node, port: WEB.tcp, from: address };
        assert.match(
          Object.keys(await fixture.outsider.call("ask", published)).join(),
          /^web\d$/,
          address,
        );
        await fixture.run(namespace, "ip", "route", "del", address);
        await onSwitch(`ip address del ${address}/32 dev lo`);
      }
    });

    it("prevents a task from entering another overlay with its own VXLAN packets", async () => {
      const inTask = (line: string): Promise<string> =>
        fixture.run(fixture.namespaceOf("client0"), "sh", "-ec", line);
      const [here, there] = [fixture.host(0).address, fixture.host(1).address];
      /** Whether the task of the other overlay on host `node` gets a ping that is sent in VXLAN between `ends`. */
      const arrives = async (node: number, ends: string): Promise<boolean> => {
        const [own, target] = [blue.address(99), blue.address(20 + node)];
        await inTask(`
          ip link add hand up type vxlan id ${blue.network.vni} ${ends} dstport 4789
          ip address add ${own}/24 dev hand
          ip neigh add ${target} lladdr ${macOf(blue.address(node + 1))} dev hand`);
        const frames = await capture(fixture.namespaceOf(`blue${node}`), () =>
          fixture.pings("client0", target),
        );
        await inTask("ip link del hand");
        return frames.some(
          (frame) => frame.length >= 34 && frame.readUInt32BE(26) === parseAddress(own),
        );
      };
      const attempts = async (): Promise<object> => {
        const asOwnNode = await arrives(1, `remote ${there}`);
        await inTask(`ip address add ${there}/32 dev lo`);
        const asOtherNode = await arrives(0, `local ${there} remote ${here}`);
        await inTask(`ip address del ${there}/32 dev lo`);
        return { asOwnNode, asOtherNode };
      };
      const nothing = { asOwnNode: false, asOtherNode: false };
      assert.deepEqual(await attempts(), nothing, "from an overlay");

      const onHost = (line: string): Promise<string> =>
        fixture.run(fixture.host(0).namespace, "sh", "-ec", line);
      await onHost(`
        ip link add docker0 up type bridge
        ip address add 172.17.0.1/16 dev docker0
        ip link add near up master docker0 type veth peer name far netns ${fixture.namespaceOf("client0")}
        nft 'table ip engine { chain out { type nat hook postrouting priority 100; iifname docker0 masquerade; }; }'`);
      try {
        await inTask(`
          ip link set far up
          ip address add 172.17.0.2/16 dev far
          for node in ${here} ${there}; do ip route add $node via 172.17.0.1; done`);
        assert.ok(await fixture.pings("client0", there), "the bridge leads outside");
        assert.deepEqual(await attempts(), nothing, "from the engine's default bridge");
      } finally {
        await onHost("ip link del near; ip link del docker0; nft delete table ip engine");
      }
    });

    it("routes a published port to a port of a node that has no overlays", async () => {
      const address = fixture.lan.address(-10);
      await fixture.outsider.call("serve", { name: "apart", port: 30_001 });
      const nodePorts = [make("PortConfig", { targetPort: 80, publishedPort: 30_001 })];
      const apart = { taskId: "apart", nodeId: "apart", serviceId: "apart", serves: true };
      ingress.nodes.set("apart", make("OverlayNode", { nodeId: "apart", underlay: address }));
      const given = ingress.address(99);
      ingress.tasks.set("apart", make("OverlayTask", { ...apart, address: given, nodePorts }));
      const ports = [make("PortConfig", { targetPort: 80, publishedPort: 8_081 })];
      ingress.service("apart", { ports });
      await fixture.tell(...overlays);
      const asked = { protocol: "tcp", port: 8_081, times: 3 } as const;
      const host = fixture.host(0);
      for (const [who, from, to] of [
        ["the host, at its loopback,", host.peer, "127.0.0.1"],
        ["another host", fixture.host(1).peer, host.address],
        ["a task", client(0), host.address],
      ] as const) {
        const answers = await from.call("ask", { ...asked, address: to });
        assert.deepEqual(answers, { apart: 3 }, `${who} asks ${to}`);
      }
    });

    it("blocks external routing into an overlay", async () => {
      const way = [`${red.address(0)}/24`, "via", fixture.host(0).address];
      await fixture.run(fixture.lan.switch, "ip", "route", "add", ...way);
      const target = {
        protocol: "tcp",
        address: red.address(20),
        port: TASK_PORT,
        times: 1,
      } as const;
      assert.deepEqual(await fixture.outsider.call("ask", target), { timeout: 1 });
      await fixture.run(fixture.lan.switch, "ip", "route", "del", ...way);
    });

    it("gives a release's new task its configured share of connections, not one third", async () => {
      const release = make("OverlayRelease", { perCent: 10, lastGoodVersion: 7 });
      const services = [red, ingress].map(
        (overlay) => [overlay, overlay.services.get("web")!] as const,
      );
      for (const [overlay, service] of services) overlay.service("web", { ...service, release });
      const web0 = { node: 0, address: 20, serviceId: "web" };
      for (const overlay of [red, ingress]) overlay.task("web0", { ...web0, specVersion: 9 });
      await fixture.tell(...overlays);
      const shares = { web0: 20, web1: 90, web2: 90 };
      const asked = { times: 200, parallel: 5 };
      assert.deepEqual(await client(1).call("ask", { ...vip, ...asked }), shares);
      const port = { protocol: "tcp", port: WEB.tcp, address: fixture.host(2).address } as const;
      assert.deepEqual(await fixture.outsider.call("ask", { ...port, ...asked }), shares);

      for (const [overlay, service] of services) overlay.service("web", service);
      await fixture.tell(...overlays);
      assert.deepEqual(await client(1).call("ask", { ...vip, ...thirty }), EVENLY);
    });

    it("counts a service's connections on request, also while its tasks change", async () => {
      const { plane, address } = fixture.host(1);
      const counted = async () => (await plane.call("connections", undefined)).get("web");
      assert.equal(await counted(), undefined);
      const services = [red, ingress].map(
        (overlay) => [overlay, overlay.services.get("web")!] as const,
      );
      for (const [overlay, service] of services)
        overlay.service("web", { ...service, counted: true });
      await fixture.tell(...overlays);
      assert.equal(await counted(), 0);
      const published = { protocol: "tcp", port: WEB.tcp, address } as const;
      await client(1).call("ask", { ...vip, ...thirty });
      await fixture.outsider.call("ask", { ...published, ...thirty });
      const web2 = { node: 2, address: 22, serviceId: "web" };
      for (const serves of [false, true]) {
        for (const overlay of [red, ingress]) overlay.task("web2", { ...web2, serves });
        await fixture.tell(...overlays);
      }
      await fixture.outsider.call("ask", { ...published, ...thirty });
      assert.equal(await counted(), 90);
      const repaired = await plane.call("repaired", undefined);
      for (const [overlay, service] of services) overlay.service("web", service);
      await fixture.tell(...overlays);
      assert.equal(await counted(), undefined);
      assert.equal(await plane.call("repaired", undefined), repaired);
    });

    it("holds clients of a published port until a task serves, if configured", async () => {
      const { plane, address, peer } = fixture.host(0);
      const ports = [make("PortConfig", { publishedPort: 8_082, targetPort: TASK_PORT })];
      ingress.service("late", { ports, holdsClients: true });
      await fixture.tell(...overlays);
      const asked = { protocol: "tcp", address, port: 8_082, times: 1 } as const;
      const answers = [fixture.outsider, client(0), peer].map((who) => who.call("hold", asked));
      await eventually("a client waits", async () => {
        return (await plane.call("awaited", undefined)).includes("late");
      });
      const late = { node: 1, address: 60, serviceId: "late" };
      for (const serves of [false, true]) {
        ingress.task("late", { ...late, serves });
        await fixture.tell(...overlays);
        if (!serves) await fixture.start("late", ingress);
      }
      const names = (await Promise.all(answers)).map(({ name }) => name);
      assert.deepEqual(names, ["late", "late", "late"]);
      assert.deepEqual(await plane.call("awaited", undefined), []);
      assert.deepEqual(await fixture.outsider.call("ask", asked), { late: 1 });
    });

    it("resets the connections to tasks of a node that is down, and no others", async () => {
      const held = await Promise.all(HOSTS.map(() => client(1).call("hold", vip)));
      const say = (task: string) =>
        client(1).call(
          "say",
          held.find(({ name }) => name === task)!,
        );
      const tell = (down: boolean): Promise<void> => {
        red.node(2, fixture.host(2).address, { down });
        red.task("web2", { node: 2, address: 22, serviceId: "web", serves: !down });
        return fixture.tell(...overlays);
      };
      await fixture.lan.cut(2);
      try {
        await tell(true);
        assert.equal(await say("web2"), "ECONNRESET");
        assert.equal(await say("web0"), "still there");
      } finally {
        await fixture.lan.heal(2);
        await tell(false);
      }
      await eventually("the host is back", () => fixture.pings("client1", red.address(22)));
    });

    it("resets connections whose conntrack entry is lost, instead of balancing them again", async () => {
      const held = [];
      while (held.length < HOSTS.length) held.push(await client(1).call("hold", vip));
      await fixture.inFabric(1, "conntrack", "-F");
      // In this order, round-robin would pick each connection's own task.
      for (const one of held) assert.equal(await client(1).call("say", one), "ECONNRESET");
    });

    it("keeps the connections of a draining task and resets those of a removed one", async () => {
      const held = await Promise.all(HOSTS.map(() => client(1).call("hold", vip)));
      const { id } = held.find(({ name }) => name === "web2")!;
      const web2 = { node: 2, address: 22, serviceId: "web" };
      red.task("web2", { ...web2, serves: false });
      ingress.task("web2", { ...web2, serves: false });
      await fixture.tell(...overlays);
      assert.deepEqual(await client(1).call("ask", { ...vip, ...thirty }), { web0: 15, web1: 15 });
      assert.equal(await client(1).call("say", { id }), "still there");

      await fixture.kill("web2");
      for (const overlay of [red, ingress]) overlay.tasks.delete("web2");
      await fixture.tell(...overlays);
      assert.equal(await client(1).call("say", { id }), "ECONNRESET");
    });

    it("refuses new connections to a task that is gone, also before the managers know", async () => {
      const direct = {
        protocol: "tcp",
        times: 1,
        address: red.address(29),
        port: TASK_PORT,
      } as const;
      const assertRefused = async (): Promise<void> => {
        const answers = await Promise.all(HOSTS.map((host) => client(host).call("ask", direct)));
        assert.deepEqual(
          answers,
          HOSTS.map(() => ({ ECONNREFUSED: 1 })),
        );
      };
      await assertRefused();
      // Its runtime has deleted its link, but it is still on the map.
      red.task("ended", { node: 2, address: 29, serviceId: "web", serves: false });
      await fixture.tell(...overlays);
      await assertRefused();
      red.tasks.delete("ended");
      await fixture.tell(...overlays);
    });

    it("deletes all tracked connections to a removed task, even while some are closing", async () => {
      const gone = red.address(45);
      red.task("gone", { node: 1, address: 45 });
      await fixture.tell(...overlays);
      const entries = (port: number): string =>
        Array.from(
          { length: 2_000 },
          (_, i) => `-I -p udp -s 10.9.0.1 -d ${gone} --sport ${i + 1} --dport ${port} -t 100`,
        ).join("\n");
      const inKernel = (script: string): Promise<string> => fixture.inFabric(0, "sh", "-c", script);
      await inKernel(`conntrack -R - <<end\n${entries(80)}\nend`);
      const counted = `conntrack -L -p udp --reply-src ${gone} --orig-port-dst`;
      const left = (): Promise<string> => inKernel(`${counted} 80 2>/dev/null | wc -l`);
      assert.equal((await left()).trim(), "2000");

      let isOver = false;
      const ending = (async () => {
        while (!isOver)
          await inKernel(
            `conntrack -R - <<end\n${entries(81)}\nend\nconntrack -D -p udp --orig-port-dst 81 >/dev/null 2>&1; true`,
          );
      })();
      red.tasks.delete("gone");
      await fixture.tell(...overlays);
      try {
        await eventually("no connection is left", async () => (await left()).trim() === "0");
      } finally {
        isOver = true;
        await ending;
      }
    });

    it("routes to an address immediately after it moves to another host", async () => {
      const target = { protocol: "tcp", address: red.address(MOVING), port: TASK_PORT } as const;
      await followMovingTask(fixture, overlays, [client(1), client(2)], target);
    });

    it("loses no traffic while the Docker Engine moves its jump to DOCKER-USER", async () => {
      const { namespace, address } = fixture.host(0);
      const iptables = (rule: string) =>
        fixture.run(namespace, "iptables", "-w", ...rule.split(" "));
      await iptables("-N DOCKER-USER");
      await iptables("-A DOCKER-USER -j RETURN");
      await iptables("-I FORWARD -j DOCKER-USER");
      await iptables("-P FORWARD DROP");
      // The last rule that the plane adds.
      await eventually("the plane has added its rules", async () =>
        (await iptables("-S FORWARD")).includes("-o skep0"),
      );
      // Lost datagrams are not sent again, unlike the packets of a TCP connection.
      const asked = { protocol: "udp", address, port: WEB.udp, ...thirty } as const;
      for (const change of ["-D FORWARD -j DOCKER-USER", "-I FORWARD -j DOCKER-USER"]) {
        await iptables(change);
        const answers = await fixture.outsider.call("ask", asked);
        assert.equal(answers["timeout"], undefined, change);
        assert.equal(sum(answers), thirty.times);
      }
      await iptables("-P FORWARD ACCEPT");
    });

    it("repairs a setting, which changes without an event of the kernel", async () => {
      const { namespace, plane } = fixture.host(0);
      await plane.call("examine", { isRepair: true });
      await pause(1_500); // the events of earlier tests end
      const setting = "net.ipv4.conf.skep0.route_localnet";
      await fixture.run(namespace, "sysctl", `${setting}=0`);
      const isRepaired = async () => /= 1/.test(await fixture.run(namespace, "sysctl", setting));
      await eventually("the setting is back", isRepaired, 10_000);
    });

    it("repairs external changes", async () => {
      const { namespace, plane } = fixture.host(0);
      const onHost = (...command: string[]) => fixture.run(namespace, ...command);
      const inFabric = (...command: string[]) => fixture.inFabric(0, ...command);
      const changes = [
        [onHost, "nft flush ruleset"],
        [onHost, "ip link del skep0"],
        [inFabric, "nft flush ruleset"],
        [inFabric, "ip link del ovvx4097"],
        [inFabric, "ip link set ovvx4097 address 02:00:00:00:00:01"],
        [inFabric, `ip neigh del ${red.address(21)} dev ovvx4097`],
        [inFabric, "ip rule del pref 10"],
        [inFabric, "ip route del default table 83"],
        [inFabric, "ip address flush dev uplink"],
        [onHost, "ip route del 169.254.83.0/30"],
        [inFabric, "ip route del 169.254.83.0/30"],
        [inFabric, "ip route flush proto kernel dev ovvx4097"],
        [onHost, "nft add table ip skep { flags dormant; }"],
        [onHost, "sysctl net.ipv4.ip_forward=0"],
        [inFabric, "nft flush chain ip skep filter-forward"],
      ] as const;
      const published = {
        protocol: "tcp",
        port: WEB.tcp,
        address: fixture.host(0).address,
      } as const;
      // Repairs what earlier tests have changed, which would be counted below.
      await plane.call("examine", { isRepair: true });
      for (const [where, change] of changes) {
        const before = await plane.call("repaired", undefined);
        await where(...change.split(" "));
        await eventually("the plane has repaired it", async () => {
          return (await plane.call("repaired", undefined)) > before;
        });
        const answers = await client(0).call("ask", { ...vip, ...thirty });
        assert.deepEqual(answers, { web0: 15, web1: 15 }, change);
        assert.deepEqual(
          await fixture.outsider.call("ask", { ...published, ...thirty }),
          answers,
          change,
        );
      }
    });
  });
});

describe("the kernel's data plane, with eight overlays from the start", () => {
  it("adds its routing rules, although the uplink's index equals a rule's preference", async function () {
    await needOverlays(this);
    const fixture = await NetworkFixture.open(1);
    try {
      const overlays = Array.from({ length: 8 }, (_, at) => new WrittenOverlay(at + 1));
      await fixture.tell(...overlays.map((one) => one.node(0, fixture.host(0).address)));
      assert.match(await fixture.inFabric(0, "ip", "rule"), /^10:.* fwmark .*\n20:.* local/);
    } finally {
      await fixture.close();
    }
  });
});

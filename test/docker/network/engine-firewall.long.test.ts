import assert from "node:assert/strict";
import { make } from "../../../proto/codec.ts";
import { eventually } from "../../fakes/eventually.ts";
import { WrittenOverlay } from "../../fakes/written-overlay.ts";
import { engineFirewall, FIREWALL_BACKENDS, type EngineNetwork } from "./engine-firewall.ts";
import { needOverlays, NetworkFixture, TASK_PORT, type Peer } from "./fixture.ts";

const HOSTS = [0, 1];
/** Published by the nodes, and by the engine for a single task. */
const PORTS = { swarm: 8080, engine: 9090 } as const;
const ten = { protocol: "tcp", times: 10 } as const;
const EVENLY = { web0: 5, web1: 5 };
const NOBODY = { timeout: 1 };
/** The addresses of the host and of its container on the engine network that provides external access. */
const [GATEWAY, CONTAINER] = ["172.18.0.1", "172.18.0.2"];
const GATEWAY_NETWORK: EngineNetwork = {
  bridge: "docker_gwbridge",
  subnet: "172.18.0.0/16",
  ports: [{ published: PORTS.engine, address: CONTAINER, target: TASK_PORT }],
};

for (const backend of FIREWALL_BACKENDS)
  describe(`overlays under the firewall of a Docker Engine with ${backend}`, () => {
    let fixture: NetworkFixture;
    const red = new WrittenOverlay(1);
    const blue = new WrittenOverlay(2);
    const inner = new WrittenOverlay(3, { internal: true });
    const ingress = new WrittenOverlay(0, { ingress: true });
    const overlays = [red, blue, inner, ingress];
    const tasks = new Map<string, Peer>();
    const vip = { address: red.address(10), port: TASK_PORT };

    /** Sets up the engine's rules, as its start does. */
    const startEngine = async (node: number): Promise<void> => {
      const script = engineFirewall(backend, [GATEWAY_NETWORK]);
      await fixture.run(fixture.host(node).namespace, "sh", "-c", script);
    };

    /** Published ports and outbound traffic of processes need these rules, which the next comparison restores. */
    const untilForwarded = async (): Promise<void> => {
      for (const { namespace } of backend === "iptables" ? fixture.hosts : [])
        await eventually("the plane has added its rules", async () =>
          (await fixture.run(namespace, "iptables", "-S", "FORWARD")).includes("-o skep0"),
        );
    };

    const startTasks = async (node: number): Promise<void> => {
      for (const [name, ...on] of [
        ["web", red, ingress],
        ["client", red],
        ["blue", blue],
        ["inner", inner],
      ] as const)
        tasks.set(`${name}${node}`, await fixture.start(`${name}${node}`, ...on));
      // The tasks of `web` get external access as containers do; the others as processes do.
      const { bridge } = GATEWAY_NETWORK;
      const container = fixture.namespaceOf(`web${node}`);
      const onHost = `
        ip link show ${bridge} || ip link add ${bridge} up type bridge
        ip address replace ${GATEWAY}/16 dev ${bridge}
        ip link add up master ${bridge} type veth peer name out netns ${container}`;
      await fixture.run(fixture.host(node).namespace, "sh", "-ec", onHost);
      const inside = `
        ip link set out up
        ip address add ${CONTAINER}/16 dev out
        ip route replace default via ${GATEWAY}`;
      await fixture.run(container, "sh", "-ec", inside);
    };

    const ask = (task: string, target: { address: string; port: number; times?: number }) =>
      tasks.get(task)!.call("ask", { ...ten, ...target });

    /** Checks one example of each path through the data plane, and of each path that must stay closed. */
    const checkTraffic = async (): Promise<void> => {
      const { lan, outsider } = fixture;
      const [one, other] = HOSTS.map((node) => fixture.host(node).address) as [string, string];
      const outside = (address: string, port: number) =>
        outsider.call("ask", { ...ten, address, port });
      const swarm = { port: PORTS.swarm };
      const once = { port: TASK_PORT, times: 1 };
      const [open, closed] = await Promise.all([
        Promise.all([
          fixture.pings("client0", red.address(21)),
          fixture.pings("inner0", inner.address(21)),
          fixture.pings("client0", lan.gateway),
          fixture.pings("web0", lan.gateway),
        ]),
        Promise.all([
          fixture.pings("inner0", lan.gateway),
          fixture.pings("client0", blue.address(20)),
          fixture.pings("client0", blue.address(21)),
        ]),
      ]);
      assert.deepEqual(open, [true, true, true, true], "to other hosts, and out");
      assert.deepEqual(closed, [false, false, false], "out of an internal overlay, to others");
      assert.deepEqual(await ask("client0", vip), EVENLY, "virtual address");
      assert.deepEqual(await ask("web0", vip), EVENLY, "a task asks its own service");
      assert.deepEqual(await outside(one, PORTS.swarm), EVENLY, "published port, from outside");
      assert.deepEqual(await outside(other, PORTS.swarm), EVENLY, "the same on the other host");
      for (const task of ["client0", "web0"])
        for (const address of [one, other]) {
          const what = `${task} asks ${address}`;
          assert.deepEqual(await ask(task, { address, ...swarm }), EVENLY, what);
        }
      const local = { ...ten, address: "127.0.0.1", ...swarm };
      assert.deepEqual(await fixture.host(0).peer.call("ask", local), EVENLY, "from the host");
      assert.deepEqual(await outside(one, PORTS.engine), { web0: 10 }, "a port of the engine's");
      const ofEngine = { address: one, port: PORTS.engine };
      assert.deepEqual(await ask("client0", ofEngine), { web0: 10 }, "the same, from a process");
      const routed = { ...ten, ...once, address: red.address(20) };
      assert.deepEqual(await outsider.call("ask", routed), NOBODY, "routed from outside");
    };

    before(async function () {
      await needOverlays(this);
      fixture = await NetworkFixture.open(HOSTS.length);
      const port = make("PortConfig", { publishedPort: PORTS.swarm, targetPort: TASK_PORT });
      red.service("web", { virtualIp: red.address(10) });
      ingress.service("web", { ports: [port] });
      for (const node of HOSTS) {
        for (const overlay of overlays) overlay.node(node, fixture.host(node).address);
        for (const overlay of [red, ingress])
          overlay.task(`web${node}`, { node, address: 20 + node, serviceId: "web" });
        red.task(`client${node}`, { node, address: 30 + node });
        blue.task(`blue${node}`, { node, address: 20 + node });
        inner.task(`inner${node}`, { node, address: 20 + node });
      }
      for (const node of HOSTS) await startEngine(node);
      await fixture.tell(...overlays);
      for (const node of HOSTS) await startTasks(node);
      const way = ["ip", "route", "add", red.network.subnets[0] ?? "", "via"];
      await fixture.run(fixture.lan.switch, ...way, fixture.host(0).address);
    });

    after(() => fixture?.close());

    it("carry only permitted traffic", checkTraffic);

    it("still work after an engine restart", async () => {
      for (const node of HOSTS) await startEngine(node);
      await checkTraffic();
    });

    it("still work after a host firewall reload, when the engine adds its rules again", async () => {
      const empty = "printf '*filter\\nCOMMIT\\n*nat\\nCOMMIT\\n' | iptables-restore";
      for (const node of HOSTS) {
        await fixture.run(fixture.host(node).namespace, "sh", "-c", empty);
        await startEngine(node);
        assert.deepEqual(await ask("client0", vip), EVENLY, "between tasks, at once");
      }
      await untilForwarded();
      await checkTraffic();
    });

    it("still work after the whole ruleset is flushed", async () => {
      for (const node of HOSTS) {
        const { namespace, plane } = fixture.host(node);
        const before = await plane.call("repaired", undefined);
        await fixture.run(namespace, "nft", "flush", "ruleset");
        await startEngine(node);
        await eventually("the plane has repaired its table", async () => {
          return (await plane.call("repaired", undefined)) > before;
        });
      }
      await untilForwarded();
      await checkTraffic();
    });

    it("still work after a reboot in which the engine starts first", async () => {
      for (const name of ["web", "client", "blue", "inner"]) await fixture.kill(`${name}0`);
      await fixture.run(fixture.host(0).namespace, "ip", "link", "del", GATEWAY_NETWORK.bridge);
      await fixture.reboot(0, () => startEngine(0));
      await fixture.tell(...overlays);
      await startTasks(0);
      await checkTraffic();
    });
  });

import assert from "node:assert/strict";
import type { TaskContainer } from "../../../lab/container-mismatches.ts";
import { forgetNeighbours } from "../../../lab/kernel-state.ts";
import {
  addressesOf,
  allAnswered,
  WHOAMI_PORT,
  type OverlayLab,
} from "../../../lab/overlay-lab.ts";
import { systemClock } from "../../../../lib/clock.ts";
import { until } from "../../../system/cluster.ts";
import { IDLE } from "./address-scenario.ts";

const PORT = 8090;
const FARM = "farm";
const WEB = `web:${WHOAMI_PORT}`;
/** Time after which a lost host must not receive requests any more. */
const GONE_MS = 4_000;
/** Requests to send during a fault. */
const REQUESTS = 1_000;
const PARALLEL = 4;
/** Maximum time until the cluster has recovered on a busy machine. */
const WHOLE_MS = 120_000;
/** Rounds in which the leader is lost while services are created and addresses assigned. */
const ELECTIONS = 2;
const SERVICES = 6;

/** How traffic continues when hosts, links, engines and daemons fail. */
export function faultScenario(overlayLab: OverlayLab): void {
  const { lab } = overlayLab;
  const { cluster } = lab;
  const size = (): number => lab.members.length;

  const ports = (except = ""): readonly string[] =>
    lab.members
      .filter(({ swarmd }) => swarmd.name !== except)
      .map(({ swarmd }) => `${swarmd.address}:${PORT}`);

  const askers = (): Promise<readonly TaskContainer[]> => lab.containers("asker");

  /** Every task answers every node by name, and outside clients on every port; no other task does. */
  const isWhole = async (): Promise<void> => {
    await until(
      "every task answers on every node",
      async () => {
        const running = await cluster.running("web", size(), 1_000);
        const wanted = running.flatMap(addressesOf);
        const targets = ports();
        const count = targets.length * size();
        const { hosts } = await allAnswered(overlayLab.sendFromOutside({ targets, count }));
        assert.equal(Object.keys(hosts).length, size());
        const all = await askers();
        assert.equal(all.length, size());
        for (const one of all) {
          const { "tasks.web": found } = await overlayLab.lookup(one, "tasks.web");
          assert.equal(found?.addresses.length, size(), `addresses on ${one.host}`);
          for (const address of found.addresses) assert.ok(wanted.includes(address));
          const answers = await allAnswered(overlayLab.sendFrom(one, { targets: [WEB], count }));
          assert.equal(Object.keys(answers.hosts).length, size(), `answers on ${one.host}`);
        }
        return true;
      },
      WHOLE_MS,
    );
  };

  /**
   * Sends requests to the other hosts while `harm` is applied to one; none that starts later than GONE_MS may fail.
   */
  const withoutHost = async (name: string, harm: () => Promise<void>): Promise<void> => {
    const outside = overlayLab.sendFromOutside({
      targets: ports(name),
      count: REQUESTS,
      parallel: PARALLEL,
    });
    const [asker] = (await askers()).filter(({ host }) => host !== name);
    assert.ok(asker);
    const inside = overlayLab.sendFrom(asker, {
      targets: [WEB],
      count: REQUESTS,
      parallel: PARALLEL,
    });
    const from = systemClock.now();
    await harm();
    await until("the cluster has noticed", async () => {
      await cluster.running("web", size() - 1, 1_000);
      return true;
    });
    for (const visitor of [outside, inside]) {
      const { failures } = await visitor.tally();
      const late = failures.filter(({ at }) => at > from + GONE_MS);
      assert.deepEqual(late, [], `the host was killed at ${new Date(from).toISOString()}`);
    }
  };

  describe("traffic during failures", () => {
    before(async () => {
      const Ports = [{ Protocol: "tcp", TargetPort: WHOAMI_PORT, PublishedPort: PORT }];
      await overlayLab.network(FARM);
      await overlayLab.create("asker", { networks: [FARM], isGlobal: true, command: IDLE });
      await overlayLab.serve(
        "web",
        { networks: [FARM], isGlobal: true, endpoint: { Ports } },
        size(),
      );
      await lab.settled("asker", size());
      await isWhole();
    });

    after(async () => {
      await overlayLab.remove("web", "asker");
      await lab.cleared("web");
      await lab.cleared("asker");
      await overlayLab.removeNetwork(FARM);
    });

    it("forwarding entries that were lost are restored (moby/moby#52661)", async () => {
      for (const { host } of lab.members) await forgetNeighbours(host);
      await isWhole();
    });

    it("a blocking firewall: other nodes report the unreachable node and the port to open", async () => {
      const { host, swarmd } = lab.member("w1");
      const rule = "INPUT -p udp -m udp --dport 4790 -j DROP";
      const manager = await cluster.manager();
      await host.run(`iptables -I ${rule}`);
      try {
        const { code, out } = await manager.swarm("network", "doctor");
        assert.equal(code, 2);
        assert.match(out, /^ {2}broken {3}node w1 does not answer over networks? .*farm/m);
        assert.match(out, /must allow 4790\/udp.*Next: on w1: ufw allow 4790\/udp/);
      } finally {
        await host.run(`iptables -D ${rule}`);
      }
      assert.match((await swarmd.swarm("network", "doctor")).out, /^ok /);
    });

    it("a swarmd that was killed while services changed catches up", async () => {
      const { swarmd } = lab.member("w1");
      await swarmd.stop("SIGKILL");
      await overlayLab.serve("late", { networks: [FARM], constraints: ["node.role==manager"] });
      await swarmd.start();
      await cluster.allReady();
      await isWhole();
      const [asker] = (await askers()).filter(({ host }) => host === "w1");
      assert.ok(asker);
      const targets = [`late:${WHOAMI_PORT}`];
      await allAnswered(overlayLab.sendFrom(asker, { targets, count: 10 }));
      await overlayLab.remove("late");
    });

    it("a killed engine: its node recovers", async () => {
      const { host } = lab.member("w1");
      await host.stopService("docker", "SIGKILL");
      await host.startService("docker");
      await isWhole();
    });

    it("a cut link: no traffic is routed to that host, and routing recovers with the link", async () => {
      await lab.cut("w1");
      try {
        await until("its task is given up", async () => {
          await cluster.running("web", size() - 1, 1_000);
          return true;
        });
        const visits = { targets: ports("w1"), count: 100, parallel: PARALLEL };
        await allAnswered(overlayLab.sendFromOutside(visits));
      } finally {
        await lab.heal("w1");
      }
      await cluster.allReady();
      await isWhole();
    });

    it("no request fails four seconds after a host was killed", async () => {
      try {
        await withoutHost("w1", () => lab.kill("w1"));
      } finally {
        await lab.boot("w1");
      }
      await cluster.allReady();
      await isWhole();
    });

    it("no address is allocated twice across a leader change (moby/moby#33795)", async () => {
      const names: string[] = [];
      for (let election = 1; election <= ELECTIONS; election++) {
        const leader = await cluster.leader();
        for (let i = 1; i <= SERVICES; i++) {
          const name = `heir-${election}-${i}`;
          names.push(name);
          await overlayLab.create(name, { networks: [FARM], replicas: 2, command: IDLE });
        }
        await leader.stop("SIGKILL");
        await cluster.leader();
        await leader.start();
      }
      const addresses: string[] = [];
      for (const name of [...names, "web", "asker"]) {
        const count = names.includes(name) ? 2 : size();
        addresses.push(...(await lab.settled(name, count)).flatMap(addressesOf));
        const { Endpoint } = await cluster.service(name);
        const virtual = Endpoint?.VirtualIPs ?? [];
        addresses.push(...virtual.map(({ Addr = "" }) => Addr.replace(/\/.*$/, "")));
      }
      const twice = addresses.filter((address, at) => addresses.indexOf(address) !== at);
      assert.deepEqual(twice, []);
      await overlayLab.remove(...names);
      await isWhole();
    });
  });
}

import assert from "node:assert/strict";
import type { TaskContainer } from "../../../lab/container-mismatches.ts";
import {
  addressesOf,
  allAnswered,
  WHOAMI_PORT,
  type OverlayLab,
} from "../../../lab/overlay-lab.ts";
import { until } from "../../../system/cluster.ts";

const REQUESTS = 300;
/** Highest TTL of a name, seconds: tasks move. */
const TTL_MAX = 5;
/** From the address range for documentation (RFC 5737). */
const OUTSIDE_ADDRESS = "192.0.2.7";
const YARD = "yard";
const WHO = `who:${WHOAMI_PORT}`;
/** An idle program, as a client to run lookups from. */
export const IDLE = ["sh", "-c", 'trap "exit 0" TERM; sleep 100000 & wait'];

/** How services are discovered and reached. */
export function addressScenario(overlayLab: OverlayLab): void {
  const { lab } = overlayLab;
  const { cluster } = lab;
  let askers: readonly TaskContainer[];

  const asker = (host: string): TaskContainer => {
    const found = askers.find((one) => one.host === host);
    assert.ok(found, `nobody asks on ${host}`);
    return found;
  };

  describe("services on an overlay", () => {
    before(async () => {
      await overlayLab.network(YARD, { Attachable: true });
      await overlayLab.create("asker", { networks: [YARD], isGlobal: true, command: IDLE });
      const constraints = ["node.role==manager"];
      await overlayLab.serve("who", { networks: [YARD], isGlobal: true, constraints }, 3);
      askers = await overlayLab.containers("asker", lab.members.length);
    });

    after(async () => {
      await overlayLab.remove("who", "asker");
      await overlayLab.removeNetwork(YARD);
    });

    it(`${REQUESTS} requests to a virtual address are spread evenly over three hosts`, async () => {
      const visits = { targets: [WHO], count: REQUESTS, parallel: 10 };
      const { hosts } = await allAnswered(overlayLab.sendFrom(asker("w1"), visits));
      const answers = Object.values(hosts);
      assert.equal(answers.length, 3, "tasks that answered");
      const share = REQUESTS / answers.length;
      for (const count of answers)
        assert.ok(Math.abs(count - share) < share / 2, answers.join(", "));
    });

    it("a task reaches its own service's virtual address, even when it is the backend", async () => {
      const [one] = await lab.containers("who");
      assert.ok(one);
      const { hosts } = await allAnswered(overlayLab.sendFrom(one, { targets: [WHO], count: 30 }));
      assert.equal(Object.keys(hosts).length, 3);
    });

    it("a virtual address answers a ping", async () => {
      assert.match(
        await overlayLab.runIn(asker("w1"), "ping", "-c", "3", "who"),
        /, 0% packet loss/,
      );
    });

    it("datagrams reach a virtual address", async () => {
      const visits = { targets: [WHO], protocol: "udp", count: 60 } as const;
      const { hosts } = await allAnswered(overlayLab.sendFrom(asker("w1"), visits));
      assert.equal(Object.keys(hosts).length, 3);
    });

    it("a process is resolved and reached like a container", async () => {
      const constraints = ["node.hostname==m1"];
      await overlayLab.create("bare", { networks: [YARD], isProcess: true, constraints });
      await cluster.running("bare", 1);
      for (const one of askers)
        await until(`it answers ${one.host}`, async () => {
          const visits = { targets: [`bare:${WHOAMI_PORT}`], count: 10 };
          assert.deepEqual((await allAnswered(overlayLab.sendFrom(one, visits))).services, [
            "bare",
          ]);
          return true;
        });
      await overlayLab.remove("bare");
    });

    it("a process with its own root names the package that its node lacks", async () => {
      const { host } = lab.member("m1");
      const spec = overlayLab.spec("rooted", {
        networks: [YARD],
        isProcess: true,
        constraints: ["node.hostname==m1"],
        labels: { "skep.root-fs": "/app" },
      });
      await host.run("rm -f /usr/sbin/pivot_root");
      await (await cluster.manager()).post("/services/create", spec);
      await until("its task says what is missing", async () => {
        const errors = (await cluster.tasks("rooted")).map(({ Status }) => Status.Err);
        assert.match(errors.join("\n"), /needs \/usr\/sbin\/pivot_root.*util-linux-extra/);
        return true;
      });
      await overlayLab.remove("rooted");
    });

    it("names resolve identically on every node, with a short TTL (moby/moby#28836)", async () => {
      const tasks = await cluster.running("who", 3);
      const [service] = (await cluster.service("who")).Endpoint?.VirtualIPs ?? [];
      const expected = {
        who: [service?.Addr?.replace(/\/.*/, "")],
        "tasks.who": tasks.flatMap(addressesOf).toSorted(),
      };
      for (const one of askers) {
        const answers = await overlayLab.lookup(one, "who", "tasks.who");
        for (const [name, addresses] of Object.entries(expected)) {
          assert.deepEqual(answers[name]?.addresses, addresses, `${name} on ${one.host}`);
          assert.ok((answers[name]?.ttl ?? Infinity) <= TTL_MAX, `${name} on ${one.host}`);
        }
      }
    });

    it("a service without a virtual address resolves to the addresses of its tasks", async () => {
      const endpoint = { Mode: "dnsrr" };
      await overlayLab.serve("round", { networks: [YARD], replicas: 3, endpoint });
      const wanted = (await cluster.running("round", 3)).flatMap(addressesOf).toSorted();
      for (const one of askers)
        await until(`all are known on ${one.host}`, async () => {
          const { round } = await overlayLab.lookup(one, "round");
          assert.deepEqual(round?.addresses, wanted);
          return true;
        });
      await allAnswered(
        overlayLab.sendFrom(asker("w1"), { targets: [`round:${WHOAMI_PORT}`], count: 30 }),
      );
      await overlayLab.remove("round");
    });

    it("external names are forwarded to the task's own resolvers", async () => {
      const endWorld = overlayLab.serveOutside("resolver", OUTSIDE_ADDRESS);
      try {
        const networks = [YARD];
        const [one] = await overlayLab.serve("curious", { networks, resolvers: [lab.outsider] });
        assert.ok(one);
        await until("a name of outside is found", async () => {
          const answers = await overlayLab.lookup(one, "www.example.com", "who");
          assert.deepEqual(answers["www.example.com"]?.addresses, [OUTSIDE_ADDRESS]);
          assert.equal(answers["who"]?.addresses.length, 1);
          return true;
        });
      } finally {
        await endWorld();
      }
      await overlayLab.remove("curious");
    });

    it("no stale name or virtual address after a task has moved (moby/moby#30134)", async () => {
      const at = (host: string) => ({ networks: [YARD], constraints: [`node.hostname==${host}`] });
      await overlayLab.serve("mover", at("w1"));
      for (const host of ["m1", "m2", "w1"]) {
        await overlayLab.change("mover", at(host));
        await until(`mover runs on ${host} alone`, async () => {
          const [one, ...others] = await overlayLab.containers("mover", 1);
          return one?.host === host && others.length === 0 ? true : undefined;
        });
        const wanted = (await cluster.running("mover", 1)).flatMap(addressesOf);
        for (const one of askers) {
          const answers = await overlayLab.lookup(one, "tasks.mover");
          assert.deepEqual(answers["tasks.mover"]?.addresses, wanted, `on ${one.host}`);
          await allAnswered(
            overlayLab.sendFrom(one, { targets: [`mover:${WHOAMI_PORT}`], count: 10 }),
          );
        }
      }
      await overlayLab.remove("mover");
    });

    it("an address never routes to another service's task (moby/moby#26733)", async () => {
      const blue = (replicas: number) => ({ networks: [YARD], replicas, command: IDLE });
      await overlayLab.serve("blue", blue(2));
      const visitor = overlayLab.sendFrom(asker("w1"), {
        targets: [WHO],
        count: REQUESTS,
        parallel: 2,
      });
      try {
        // Addresses are released and reassigned.
        for (const replicas of [6, 1, 5, 2]) {
          await overlayLab.change("blue", blue(replicas));
          await lab.settled("blue", replicas);
        }
      } finally {
        assert.deepEqual((await allAnswered(visitor)).services, ["who"]);
      }
      await overlayLab.remove("blue");
      await lab.cleared("blue");
    });

    it("a container of `docker run --network` and services resolve each other", async () => {
      const options = ["--detach", "--rm", "--name", "guest", "--network", YARD];
      const command = ["skep-app:test", "node", "/app/whoami.js"];
      const id = await overlayLab.docker(["run", ...options, ...command], "m2");
      const guest = { id, host: "m2", taskId: "" };
      try {
        await allAnswered(overlayLab.sendFrom(guest, { targets: [WHO], count: 30 }));
        await until("the guest answers by its name", async () => {
          const targets = [`guest:${WHOAMI_PORT}`];
          await allAnswered(overlayLab.sendFrom(asker("w1"), { targets, count: 3 }));
          return true;
        });
      } finally {
        await overlayLab.docker(["rm", "--force", "guest"], "m2");
      }
    });

    it("host-mode ports preserve the client's address (moby/moby#25526)", async () => {
      const Ports = [
        { Protocol: "tcp", TargetPort: WHOAMI_PORT, PublishedPort: 8070, PublishMode: "host" },
      ];
      const count = lab.members.length;
      await overlayLab.serve(
        "door",
        { networks: [YARD], isGlobal: true, endpoint: { Ports } },
        count,
      );
      const targets = lab.members.map(({ swarmd }) => `${swarmd.address}:8070`);
      const tally = await allAnswered(overlayLab.sendFromOutside({ targets, count: count * 5 }));
      assert.deepEqual(tally.sources, [lab.outsider]);
      assert.equal(Object.keys(tally.hosts).length, count, "each node answers by its own task");
      await overlayLab.remove("door");
    });

    it("nodes that run a service's tasks preserve the client's address, and no request is lost", async () => {
      const gate = (resolver: string) => ({
        networks: [YARD],
        replicas: 2,
        constraints: ["node.hostname==w1"],
        labels: { "skep.network.external-policy": "local" },
        endpoint: { Ports: [{ Protocol: "tcp", TargetPort: WHOAMI_PORT, PublishedPort: 8071 }] },
        resolvers: [resolver],
      });
      const first = await overlayLab.serve("gate", gate("192.0.2.1"), 2);
      const at = (host: string): string => `${lab.member(host).swarmd.address}:8071`;
      await until("the node answers", async () => {
        await allAnswered(overlayLab.sendFromOutside({ targets: [at("w1")], count: 1 }));
        return true;
      });
      const visits = { targets: [at("w1")], count: REQUESTS, parallel: 2 };
      const visitor = overlayLab.sendFromOutside(visits);
      // The resolvers are a property of the tasks, so both are replaced, one after the other.
      await overlayLab.change("gate", gate("192.0.2.2"));
      await until("both tasks are others", async () => {
        const now = await overlayLab.containers("gate", 2);
        return now.every(({ id }) => first.every((one) => one.id !== id)) || undefined;
      });
      assert.deepEqual((await allAnswered(visitor)).sources, [lab.outsider]);
      const others = { targets: [at("m1"), at("m2")], count: 2 };
      const { hosts, failures } = await overlayLab.sendFromOutside(others).tally();
      assert.deepEqual(hosts, {}, "the other nodes refuse");
      assert.deepEqual(new Set(failures.map(({ target }) => target)), new Set(others.targets));
      for (const { reason } of failures) assert.match(reason, /ECONNREFUSED/);
      await overlayLab.remove("gate");
    });

    it("datagrams reach a published port through every node", async () => {
      const Ports = [{ Protocol: "udp", TargetPort: WHOAMI_PORT, PublishedPort: 8053 }];
      await overlayLab.serve("radio", { networks: [YARD], replicas: 2, endpoint: { Ports } });
      const targets = lab.members.map(({ swarmd }) => `${swarmd.address}:8053`);
      await until("every node answers", async () => {
        const visits = { targets, protocol: "udp", count: targets.length * 5 } as const;
        await allAnswered(overlayLab.sendFromOutside(visits));
        return true;
      });
      await overlayLab.remove("radio");
    });

    it("a full network gets an additional subnet while its tasks serve", async () => {
      // The containers' default route leads to the other network.
      const [small, networks] = ["zoo", [YARD, "zoo"]];
      await overlayLab.network(small, { IPAM: { Config: [{ Subnet: "10.200.0.0/29" }] } });
      await overlayLab.create("crowd", { networks, replicas: 4 });
      const manager = await cluster.manager();
      await until("a task finds no address", async () => {
        const tasks = await cluster.tasks("crowd");
        return tasks.some(({ Status }) => /no address left/.test(Status.Err ?? ""));
      });
      const targets = [`crowd.${small}:${WHOAMI_PORT}`];
      const first = await until("a task serves", async () => {
        const [one] = await lab.containers("crowd");
        if (one) await allAnswered(overlayLab.sendFrom(one, { targets, count: 1 }));
        return one;
      });
      const visitor = overlayLab.sendFrom(first, { targets, count: REQUESTS });
      const AddSubnets = [{ Subnet: "10.200.1.0/24" }];
      await manager.post(`/skep/v1/networks/${small}/update`, { AddSubnets });
      const crowd = await overlayLab.containers("crowd", 4);
      await allAnswered(visitor);
      const tasks = await cluster.running("crowd", 4);
      const newest = tasks.find((task) =>
        addressesOf(task).some((at) => at.startsWith("10.200.1.")),
      );
      const last = crowd.find(({ taskId }) => taskId === newest?.ID);
      assert.ok(last, "a container has an address of the new subnet");
      for (const from of [first, last]) {
        const all = tasks.flatMap(addressesOf).filter((address) => address.startsWith("10.200."));
        assert.equal(all.length, 4);
        const each = all.map((address) => `${address}:${WHOAMI_PORT}`);
        await allAnswered(overlayLab.sendFrom(from, { targets: each, count: all.length }));
        await allAnswered(overlayLab.sendFrom(from, { targets, count: 30 }));
      }
      await overlayLab.remove("crowd");
      await overlayLab.removeNetwork(small);
    });

    it("an internal network reaches its services, but nothing external", async () => {
      const endWorld = overlayLab.serveOutside("whoami");
      const targets = [`${lab.outsider}:${WHOAMI_PORT}`];
      try {
        await until("a task on an open network reaches the world", async () => {
          await allAnswered(overlayLab.sendFrom(asker("w1"), { targets, count: 1 }));
          return true;
        });
        await overlayLab.network("cellar", { Internal: true });
        const hidden = await overlayLab.serve("hidden", { networks: ["cellar"], replicas: 2 });
        const [one] = hidden;
        assert.ok(one);
        const visits = { targets: [`hidden:${WHOAMI_PORT}`], count: 20 };
        await allAnswered(overlayLab.sendFrom(one, visits));
        const { hosts, failures } = await overlayLab.sendFrom(one, { targets, count: 1 }).tally();
        assert.deepEqual(hosts, {}, "a task on an internal network reaches the world");
        assert.notEqual(failures.length, 0);
      } finally {
        await endWorld();
      }
      await overlayLab.remove("hidden");
      await overlayLab.removeNetwork("cellar");
    });
  });
}

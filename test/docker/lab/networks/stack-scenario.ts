import assert from "node:assert/strict";
import path from "node:path";
import { allAnswered, type OverlayLab } from "../../../lab/overlay-lab.ts";
import { until } from "../../../system/cluster.ts";

const STACK_FILES = ["stack.yml", "nginx.conf", "etcd.yml"].map((name) =>
  path.join(import.meta.dirname, "../../../lab/app", name),
);
const SERVICES = { proxy: 2, page: 2, redis: 1 } as const;
const PORT = 8080;
/** Minimum number of requests during a change. */
const REQUESTS = 5_000;
/** Concurrent requests. */
const PARALLEL = 8;
/** Maximum time that a change may take on a busy machine. */
const CHANGE_MS = 120_000;

/** A typical application: a proxy, a page, and Redis on its own network. */
export function stackScenario(overlayLab: OverlayLab): void {
  const { lab } = overlayLab;
  const { cluster } = lab;
  const everyNode = (): readonly string[] =>
    lab.members.map(({ swarmd }) => `${swarmd.address}:${PORT}`);

  const settled = async (): Promise<void> => {
    for (const [name, replicas] of Object.entries(SERVICES))
      await lab.settled(`shop_${name}`, replicas);
  };

  /** Sends requests to every node in turn during `change`; all must be answered. */
  const unnoticed = async (change: () => Promise<void>): Promise<void> => {
    const visits = { targets: everyNode(), count: REQUESTS, parallel: PARALLEL };
    const visitor = overlayLab.sendFromOutside(visits);
    try {
      await change();
    } finally {
      await allAnswered(visitor);
    }
  };

  describe("an application of a stack", () => {
    it("is deployed by the stock command, and every node answers its port", async () => {
      await lab.member("m1").host.copy(STACK_FILES);
      await overlayLab.docker(["stack", "deploy", "--compose-file", "stack.yml", "shop"], "m1");
      await settled();
      const targets = everyNode();
      await until("every node answers", async () => {
        await allAnswered(overlayLab.sendFromOutside({ targets, count: targets.length }));
        return true;
      });
      const tally = await allAnswered(
        overlayLab.sendFromOutside({ targets, count: 100, parallel: 4 }),
      );
      assert.equal(Object.keys(tally.hosts).length, SERVICES.page, "pages that answered");
    });

    for (const name of Object.keys(SERVICES))
      it(`drops no connection while ${name} is updated (moby/moby#30321)`, async () => {
        await unnoticed(async () => {
          await overlayLab.docker(["service", "update", "--detach", "--force", `shop_${name}`]);
          await until(
            "the update is complete",
            async () => {
              const { UpdateStatus } = await cluster.service(`shop_${name}`);
              return UpdateStatus?.State === "completed" ? true : undefined;
            },
            CHANGE_MS,
          );
        });
        await settled();
      });

    it("drops no connection while a node is drained", async () => {
      const { swarmd } = lab.member("w1");
      try {
        await unnoticed(async () => {
          await cluster.changeNode(swarmd, { Availability: "drain" });
          await settled();
          for (const name of Object.keys(SERVICES))
            await until(
              `w1 has no container of ${name}`,
              async () => {
                const left = await lab.containers(`shop_${name}`);
                return left.some(({ host }) => host === "w1") ? undefined : true;
              },
              CHANGE_MS,
            );
        });
      } finally {
        await cluster.changeNode(swarmd, { Availability: "active" });
      }
    });

    it("is removed by the stock command with its networks", async () => {
      await overlayLab.docker(["stack", "rm", "shop"]);
      for (const name of Object.keys(SERVICES)) await lab.cleared(`shop_${name}`);
      const names = await overlayLab.docker(["network", "ls", "--format", "{{.Name}}"]);
      assert.doesNotMatch(names, /^shop_/m);
    });
  });

  describe("a stack of three etcd members", () => {
    it("finds its peers by host name, and every node answers its port", async () => {
      await lab.member("m1").host.copy(STACK_FILES);
      await overlayLab.docker(["stack", "deploy", "--compose-file", "etcd.yml", "store"], "m1");
      await lab.settled("store_etcd", 3);
      const call = async (at: number, what: string, body: object) => {
        const { host } = lab.members[at]!;
        const url = `http://${host.address}:2379/v3/${what}`;
        return JSON.parse(await host.run(`curl -fsS -m 10 -d '${JSON.stringify(body)}' ${url}`));
      };
      const { members } = await call(0, "cluster/member/list", {});
      const names = members.map(({ name }: { name: string }) => name).toSorted();
      assert.deepEqual(names, ["etcd-1", "etcd-2", "etcd-3"]);
      const entry = { key: btoa("key"), value: btoa("value") };
      await call(0, "kv/put", entry);
      for (const at of lab.members.keys())
        assert.equal((await call(at, "kv/range", { key: entry.key })).kvs[0].value, entry.value);
      await overlayLab.docker(["stack", "rm", "store"]);
      await lab.cleared("store_etcd");
    });
  });
}

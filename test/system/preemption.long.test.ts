import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { until, useCluster } from "./cluster.ts";

for (const [strategy, killsLeader] of [
  ["spread", true],
  ["binpack", false],
  ["random", false],
] as const)
  describe(`losing one of two full nodes (${strategy})`, function () {
    this.timeout(180_000);
    const cluster = useCluster(killsLeader ? 3 : 1, 0);
    async function swarm(line: string, ...rest: readonly string[]): Promise<string> {
      const { code, out, err } = await (await cluster.manager()).swarm(...line.split(" "), ...rest);
      assert.equal(code, 0, err);
      return out;
    }

    it(`lets a web task displace batch tasks${killsLeader ? ", across a change of leader" : ""}`, async () => {
      for (const name of ["a", "b"])
        await cluster.join(
          await cluster.add(name, ["--runtime", "process", "--generic-resource", "unit=4"]),
          "Worker",
        );
      await cluster.allReady();
      const create =
        "service create --detach --runtime process --replace-after 3s --generic-resource";
      await swarm(
        `${create} unit=2 --name web --replicas 1 --priority 9 --strategy ${strategy} -- sleep 3600`,
      );
      const [web] = await cluster.running("web", 1);
      // A batch task ends only when the test lets it.
      const gate = path.join(cluster.root, "gate");
      await swarm(
        `${create} unit=1 --name batch --replicas 6 --restart-condition none --stop-grace-period 3m --env SLOT={{.Task.ID}} -- sh -c`,
        `trap "" TERM; until [ -e ${gate}$SLOT ]; do sleep 0.2; done`,
      );
      const batch = (await cluster.running("batch", 6)).filter(
        ({ NodeID }) => NodeID !== web!.NodeID,
      );
      await swarm("service update --detach --preemptible batch");
      await swarm(`${create} unit=5 --name huge --priority 99 -- sleep 3600`);
      assert.match(await swarm("service update --plan --replicas 2 web"), /\b2 tasks .*preempted/);
      assert.match(await swarm(`node what-if --down ${web!.NodeID}`), /batch .* 2 preempted/);

      const lost = (await cluster.list()).find(({ ID }) => ID === web!.NodeID)!;
      await cluster.node(lost.Description.Hostname).stop("SIGKILL");
      const stopped = async () =>
        (await cluster.tasks("batch", { "desired-state": ["shutdown"] })).filter(({ ID }) =>
          batch.some((one) => one.ID === ID),
        );
      const [first, second] = await until("two victims are stopping", async () => {
        const all = await stopped();
        return all.length === 2 ? all : undefined;
      });
      // The task that has tried whether the service can start is being removed.
      const wanted = await cluster.tasks("web", { "desired-state": ["running", "ready"] });
      const waiting = wanted.find(({ ID }) => ID !== web!.ID)!;
      assert.match(await swarm(`task why ${waiting.ID}`), /room is held on node/);
      assert.match(
        await swarm(`task why ${first!.ID}`),
        new RegExp(`preempted by task ${waiting.ID}`),
      );
      fs.writeFileSync(gate + first!.ID, "");
      await until("one victim has ended", async () =>
        (await stopped()).find(({ Status }) => Status.State === "shutdown"),
      );
      if (killsLeader) await (await cluster.leader()).stop("SIGKILL");
      await cluster.leader();
      fs.writeFileSync(gate + second!.ID, "");
      await cluster.running("web", 1);
      assert.equal((await stopped()).length, 2);
      const all = await cluster.tasks("batch");
      assert.equal(
        all.filter(({ NodeID }) => NodeID === first!.NodeID).length,
        4,
        "no replacement took the held room",
      );
      assert.equal(all.filter(({ Status }) => Status.State === "pending").length, 2);
    });
  });

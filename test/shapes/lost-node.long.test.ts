/** A project in Compose mode loses the node with its data. */
import assert from "node:assert/strict";
import { send } from "../../client/api.ts";
import type { Mount } from "../../contract/api/service-types.ts";
import {
  BACKUPS,
  DIRECTORY,
  job,
  LOGS,
  plain,
  service,
  spread,
  story,
  times,
  VOLUME,
  withStep,
} from "./story.ts";

/** The advice for the volume of a removed node, if it has no backup. */
const JOIN_AGAIN = /swarm join-token worker/;

describe("a project whose node is lost", () => {
  for (const mount of [VOLUME, DIRECTORY]) {
    story(`holds its migration until the node with the ${mount.Type} returns`, async (project) => {
      await project.begin(service("web", mount), job("migrate", mount));
      await project.lose();
      await project.deploy(job("migrate", mount, {}, 2));
      assert.deepEqual(await project.starts(), []);
      project.cluster.node("w1-0").worker.start();
      assert.deepEqual(await project.starts(), ["migrate@w1-0", "web@w1-0"]);
    });

    story(
      `waits for its ${mount.Type} after node rm, until it is told to start empty`,
      async (project) => {
        await project.begin(service("web", mount), job("migrate", mount));
        await project.lose();
        const { startsEmpty, outcomes } = await project.removal();
        assert.equal(startsEmpty, false);
        assert.match(outcomes.join("\n"), /\bweb\b/);
        await project.removeNode();
        await project.deploy(job("nightly", mount, { "skep.schedule": "* * * * *" }));
        await project.deploy(service("worker", mount));
        assert.deepEqual([await project.starts(), await project.starts()], [[], []]);
        const way = mount === VOLUME ? JOIN_AGAIN : /volume choose \/srv\/uploads --node/;
        for (const name of ["web", "worker", "nightly"]) assert.match(await project.why(name), way);
        assert.match(Object.values(await project.advice()).join("\n"), way);
        await project.startEmpty(mount.Source);
        assert.deepEqual(await project.starts(), ["nightly@w3-0", "web@w3-0", "worker@w3-0"]);
        await project.deploy(job("migrate", mount, {}, 2));
        assert.deepEqual(await project.starts(), ["migrate@w3-0", "nightly@w3-0"]);
      },
    );
  }

  for (const mount of [VOLUME, DIRECTORY])
    story(
      `ends a release that waits for its migration on an empty ${mount.Type}`,
      async (project) => {
        const after = { "skep.depends-on": "migrate:completed" };
        await project.begin(job("migrate", mount), service("web", mount, after));
        await project.lose();
        await project.deploy(job("migrate", mount, {}, 2));
        await project.deploy(service("web", mount, after, 2));
        assert.deepEqual(await project.starts(), []);
        await project.startEmpty(mount.Source);
        assert.deepEqual(await project.starts(), ["migrate@w3-0", "web@w3-0"]);
      },
    );

  for (const isRemoved of [false, true]) {
    const state = isRemoved ? "removed" : "down";

    story(
      `goes on from its backup with all that waited, if the node is ${state}`,
      async (project) => {
        await project.begin(service("web", VOLUME, BACKUPS), job("migrate", VOLUME));
        const saved = project.rows("w1-0");
        await project.backUp("web");
        await project.starts();
        await project.lose();
        if (isRemoved) await project.removeNode();
        await project.deploy(job("migrate", VOLUME, {}, 2));
        await project.deploy(service("admin", VOLUME, withStep({ PerReplica: true })));
        assert.deepEqual(await project.starts(), []);
        await project.recover();
        const expected = ["admin", "migrate", "web"].map((name) => `${name}@w2-0`);
        assert.deepEqual(await project.starts(), expected);
        assert.deepEqual(project.rows("w2-0").slice(0, saved.length), saved);
      },
    );

    story(`recovers the volume for a renamed service, if the node is ${state}`, async (project) => {
      await project.begin(service("db", VOLUME, BACKUPS));
      await project.backUp("db");
      await project.starts();
      await project.lose();
      if (isRemoved) await project.removeNode();
      await send(project.api, "DELETE /services/:id", { id: "db" });
      await project.deploy(service("postgres", VOLUME, BACKUPS));
      assert.deepEqual(await project.starts(), []);
      assert.match(Object.values(await project.advice()).join("\n"), /backup recover w1$/m);
      await project.recover();
      assert.deepEqual(await project.starts(), ["postgres@w2-0"]);
      assert.equal(project.rows("w2-0")[0], 1);
    });

    story(`can be deployed anew without its data, if the node is ${state}`, async (project) => {
      await project.begin(service("db", VOLUME));
      await project.lose();
      if (isRemoved) await project.removeNode();
      await send(project.api, "DELETE /services/:id", { id: "db" });
      await project.deploy(service("postgres", VOLUME));
      assert.deepEqual(await project.starts(), []);
      await project.startEmpty("uploads");
      assert.deepEqual(await project.starts(), ["postgres@w3-0"]);
    });
  }

  story(
    "keeps the first of several spread replicas for the data of a removed node",
    async (project) => {
      await project.begin(service("db", VOLUME));
      await project.lose();
      await project.removeNode();
      await project.deploy(spread(times(2, service("cache", VOLUME))));
      assert.equal((await project.starts()).length, 1);
      assert.match(await project.why("cache"), JOIN_AGAIN);
    },
  );

  story(
    "holds an init step for its directory, and runs it where a user has put that",
    async (project) => {
      await project.begin(service("web", DIRECTORY, withStep()));
      await project.lose();
      await project.deploy(service("web", DIRECTORY, withStep(), 2));
      assert.deepEqual(await project.starts(), []);
      await project.startEmpty(DIRECTORY.Source);
      assert.deepEqual(await project.starts(), ["web-step@w3-0", "web@w3-0"]);
    },
  );

  story("lets services go that have no data, or whose label says so", async (project) => {
    const own = (Source: string): Mount => ({ ...VOLUME, Source });
    const leaves = { "skep.volume": "start-empty" };
    await project.begin(
      service("api", null),
      service("cache", own("a"), leaves),
      service("logs", { ...own("b"), Target: "/var/log/app" }),
      times(2, service("mirror", DIRECTORY, { "skep.volume": "shared" })),
      job("warm", own("c"), leaves),
    );
    await project.lose();
    await project.deploy(job("warm", own("c"), leaves, 2));
    const names = (await project.starts()).map((one) => one.split("@")[0]);
    assert.deepEqual(names, ["api", "cache", "logs", "mirror", "mirror", "warm"]);
  });

  story(
    "is advised to remove the node only once a sticky replica has its data",
    async (project) => {
      await project.begin(plain("db", VOLUME, { ...BACKUPS, "skep.volume": "sticky" }));
      await project.backUp("db");
      await project.lose();
      const advice = await project.advice();
      assert.match(advice["node-away"]!, /do not remove it yet.*: swarm backup recover w1$/);
      assert.match(advice["tasks-unscheduled"]!, /: swarm backup recover w1$/);
      assert.match(await project.why("db"), /swarm backup recover w1$/);
      assert.equal((await project.removal()).startsEmpty, true);
      await project.recover();
      assert.match((await project.advice())["node-away"]!, /: swarm node rm w1$/);
    },
    "start-empty",
  );

  story("is not advised to remove a node with a directory, or a job's volume", async (project) => {
    await project.begin(plain("db", DIRECTORY, { "skep.volume": "sticky" }), job("dump", VOLUME));
    await project.lose();
    assert.match(
      (await project.advice())["node-away"]!,
      /do not remove it yet.* backup recover w1\. Then .* volume choose \/srv\/uploads --node NODE$/,
    );
  });
});

describe("the label skep.data", () => {
  const DECLARED = { "skep.data": "/var/log/kafka/" };

  story("makes a replica wait for a bind mount that would hold nothing", async (project) => {
    await project.begin(
      plain("kafka", LOGS, DECLARED),
      plain("other", { ...LOGS, Source: "/var/log" }),
    );
    await project.lose();
    await project.removeNode();
    const names = (await project.starts()).map((one) => one.split("@")[0]);
    assert.deepEqual(names, ["other"]);
  });

  story("keeps a running service with its files when it is added", async (project) => {
    await project.begin(service("kafka", LOGS), plain("neighbour", null));
    await project.deploy(plain("kafka", LOGS, { ...DECLARED, "skep.compose": "true" }, 2));
    assert.deepEqual(await project.starts(), ["kafka@w1-0"]);
    await project.lose();
    await project.removeNode();
    assert.deepEqual(
      (await project.starts()).filter((one) => one.startsWith("kafka")),
      [],
    );
  });

  story(
    "keeps a service with its files even if no policy makes it wait",
    async (project) => {
      await project.begin(plain("kafka", LOGS), plain("neighbour", null));
      await project.deploy(plain("kafka", LOGS, DECLARED));
      assert.deepEqual(await project.starts(), ["kafka@w1-0"]);
    },
    "start-empty",
  );

  story("is refused for anything but a volume or a writable bind mount", async (project) => {
    for (const mount of [{ ...LOGS, ReadOnly: true }, VOLUME, DIRECTORY])
      await assert.rejects(project.deploy(plain("kafka", mount, DECLARED)), {
        code: "invalid",
        message: /skep\.data\b.* \/var\/log\/kafka\//,
      });
  });

  it("makes Compose mode stop the old task first", () => {
    const orders = [{}, DECLARED].map(
      (labels) => service("kafka", LOGS, labels).UpdateConfig?.Order,
    );
    assert.deepEqual(orders, ["start-first", "stop-first"]);
  });
});

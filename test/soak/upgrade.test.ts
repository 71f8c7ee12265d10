import assert from "node:assert/strict";
import fs from "node:fs";
import { until } from "../system/cluster.ts";
import { LAST_RELEASE, REFUSED_RELEASE, useRelease } from "../system/releases.ts";
import { THIS_BUILD, type Run, type SwarmProcess } from "../system/swarm-process.ts";
import { buildIn, useMixedSwarm } from "./upgrade/mixed-swarm.ts";
import { useProjects } from "./upgrade/projects.ts";
import { useServices } from "./upgrade/services.ts";
import { useVolumes } from "./upgrade/volumes.ts";
import { Writer } from "./upgrade/writer.ts";

/** How often the swarm is upgraded and downgraded again in each order. */
const ROUNDS = Number(process.env["SKEP_UPGRADES"] ?? 1);
const MANAGERS = ["m1", "m2", "m3"];
const WORKERS = ["w1", "w2"];
const REPLICAS = 10;
const TEST_LIMIT_MS = 900_000;

describe(`rolling upgrades from ${LAST_RELEASE} under load, and back`, function () {
  this.timeout(TEST_LIMIT_MS);
  const mixed = useMixedSwarm([...MANAGERS, ...WORKERS]);
  const { cluster } = mixed;
  let writers: readonly Writer[] = [];
  let programs: readonly number[] = [];

  const ORDERS: Readonly<Record<string, (leader: string, followers: string[]) => string[]>> = {
    "workers first, the leader last": (leader, followers) => [...WORKERS, ...followers, leader],
    "managers first, beginning with the leader": (leader, followers) => [
      leader,
      ...followers,
      ...WORKERS,
    ],
  };

  before(async () => {
    await cluster.create("web", { script: "exec sleep 100000", replicas: REPLICAS });
    await cluster.running("web", REPLICAS);
    programs = await cluster.processCount(REPLICAS);
    writers = MANAGERS.map((name) => new Writer(cluster.node(name)));
  });

  after(() => Promise.all(writers.map((writer) => writer.stop())));

  for (let round = 1; round <= ROUNDS; round++)
    for (const [title, order] of Object.entries(ORDERS))
      for (const direction of ["upgrade", "downgrade"] as const)
        it(`${direction} ${round} restarts no task: ${title}`, async () => {
          const { name: leader } = await cluster.leader();
          const followers = MANAGERS.filter((name) => name !== leader);
          for (const name of order(leader, followers)) {
            await mixed[direction](name);
            await cluster.running("web", REPLICAS);
            assert.deepEqual(await cluster.processCount(REPLICAS), programs, `after ${name}`);
          }
          await until("no manager waits for another's upgrade", async () => {
            for (const name of MANAGERS) {
              const { Swarm } = await cluster
                .node(name)
                .get<{ Swarm: { Warnings?: string[] | null } }>("/info");
              assert.deepEqual(Swarm.Warnings ?? [], []);
            }
            return true;
          });
        });

  it("has lost no write", async () => {
    await Promise.all(writers.map((writer) => writer.stop()));
    const wanted = writers.flatMap(({ acknowledged }) => acknowledged);
    for (const { acknowledged } of writers) assert.notEqual(acknowledged.length, 0);
    for (const name of MANAGERS) {
      const configs = await cluster.node(name).get<readonly { ID: string }[]>("/configs");
      const there = new Set(configs.map(({ ID }) => ID));
      const lost = wanted.filter((id) => !there.has(id));
      assert.deepEqual(lost, [], `writes that ${name} lacks`);
    }
  });
});

describe(`a swarm of ${LAST_RELEASE} that is used while it is upgraded`, function () {
  this.timeout(TEST_LIMIT_MS);
  const mixed = useMixedSwarm([...MANAGERS, ...WORKERS]);
  const services = useServices(mixed);
  const projects = useProjects(mixed);
  const volumes = useVolumes(mixed);

  describe("with old nodes", () => {
    projects.itAsksForUpgrade();
    volumes.itKeepsRows("new", "m1");
  });

  describe("with an old leader, a new manager and a new worker", () => {
    it("has restarted no task", async () => {
      await services.upgrade("w1", "m1");
      await mixed.lead("m2");
    });
    services.itOperates();
    projects.itAsksForUpgrade();
    volumes.itKeepsRows("new", "m1");
    services.itChangesLeaders();
  });

  describe("with a new leader, and old managers", () => {
    before(() => mixed.lead("m1"));
    services.itOperates();
    projects.itDeploys();
    volumes.itKeepsRows("old", "m2");
  });

  describe("with new managers, and an old worker", () => {
    it("has restarted no task", () => services.upgrade("m3", "m2"));
    services.itOperates();
    volumes.itKeepsRows("new", "m1");
  });

  describe("when all nodes are new", () => {
    it("has restarted no task", () => services.upgrade("w2"));
    services.itGoesOn();
    projects.itGoesOn();
    volumes.itKeepsRows("old", "m1");
    volumes.itGoesOn();
  });
});

describe(`a swarm of ${REFUSED_RELEASE} whose manager skips ${LAST_RELEASE}`, function () {
  this.timeout(TEST_LIMIT_MS);
  const WAY = new RegExp(`upgrade .*to ${LAST_RELEASE} first`, "i");
  const last = useRelease();
  const mixed = useMixedSwarm(["m1", "w1"], useRelease(REFUSED_RELEASE));
  const { cluster } = mixed;
  let programs: readonly number[] = [];

  function assertRefused({ code, err }: Run): void {
    assert.match(err, WAY);
    assert.equal(code, 1);
  }

  before(async () => {
    const template = { Placement: { Constraints: ["node.hostname==w1"] } };
    await cluster.create("web", { script: "exec sleep 100000", template });
    await cluster.running("web", 1);
    programs = await cluster.processCount(1);
  });

  it("the new command refuses the old manager", async () =>
    assertRefused(await mixed.attempt("new", "m1", "service ls")));

  it("the new manager refuses the old worker, and names the way", async () => {
    const m1 = cluster.node("m1");
    await m1.stop("SIGTERM");
    m1.build = THIS_BUILD;
    m1.start();
    await until("the worker is refused", async () => {
      const { Status } = await m1.get<{ Status: { State: string; Message: string } }>("/nodes/w1");
      assert.match(Status.Message, WAY);
      assert.notEqual(Status.State, "ready");
      return true;
    });
  });

  it("the new manager refuses the old command's deployment, which changes nothing", async () => {
    const file = mixed.file("compose.yaml");
    fs.writeFileSync(file, JSON.stringify({ services: { app: { image: "app:1" } } }));
    const deploy = `stack deploy --detach --resolve-image never -c ${file} shop`;
    assertRefused(await mixed.attempt("old", "m1", deploy));
    assert.equal(await mixed.swarm("new", "m1", "service ls --format {{.Name}}"), "web\n");
  });

  it(`the worker is taken back with ${LAST_RELEASE}, and its task has kept running`, async () => {
    await mixed.replace("w1", buildIn(last));
    await cluster.running("web", 1);
    assert.deepEqual(await cluster.processCount(1), programs);
  });
});

describe(`managers of ${REFUSED_RELEASE} beside one that skips ${LAST_RELEASE}`, function () {
  this.timeout(TEST_LIMIT_MS);
  const last = useRelease();
  const mixed = useMixedSwarm(MANAGERS, useRelease(REFUSED_RELEASE));
  const { cluster } = mixed;
  let upgraded: SwarmProcess;
  let older: readonly SwarmProcess[];

  interface Listed {
    readonly Status: { readonly State: string };
    readonly ManagerStatus?: { readonly Leader?: boolean; readonly Reachability: string };
  }
  const nodes = (): Promise<readonly Listed[]> => upgraded.get<readonly Listed[]>("/nodes");

  it("get no changes from it while one of them leads", async () => {
    const leader = await cluster.leader();
    upgraded = cluster.nodes.find((node) => node !== leader)!;
    older = [leader, ...cluster.nodes.filter((node) => node !== leader && node !== upgraded)];
    await mixed.upgrade(upgraded.name);
    const { code, err } = await mixed.attempt("new", upgraded.name, "network create early");
    assert.deepEqual([code, err.includes(`${LAST_RELEASE} first`)], [1, true], err);
  });

  it("leave the Raft group when it leads", async () => {
    const [leader, follower] = older as [SwarmProcess, SwarmProcess];
    // The follower's log falls behind, so only the upgraded manager can be elected.
    await follower.stop("SIGTERM");
    await mixed.index(leader);
    await leader.stop("SIGKILL");
    follower.start();
    await until("it leads", async () => {
      const own = await upgraded.get<Listed>(`/nodes/${upgraded.name}`);
      return own.ManagerStatus?.Leader || undefined;
    });
    leader.start();
    await until("it is the only member, and the doctor names the others", async () => {
      assert.equal((await nodes()).filter(({ ManagerStatus }) => ManagerStatus).length, 1);
      const { Findings } = await upgraded.get<{ Findings: { Code: string }[] }>("/skep/v1/health");
      assert.equal(Findings.filter(({ Code }) => Code === "node-unsupported").length, 2);
      return true;
    });
  });

  it(`join again with ${LAST_RELEASE}, and have what was written meanwhile`, async () => {
    await upgraded.post("/configs/create", { Name: "meanwhile", Data: "aGk=" });
    for (const node of older) {
      await node.stop("SIGTERM");
      node.build = buildIn(last);
      node.start();
    }
    await until("all are managers", async () => {
      const states = (await nodes()).map((one) => [
        one.Status.State,
        one.ManagerStatus?.Reachability,
      ]);
      assert.deepEqual(
        states,
        MANAGERS.map(() => ["ready", "reachable"]),
      );
      for (const node of older) await node.get("/configs/meanwhile");
      return true;
    });
  });
});

describe(`the volume policy while managers of ${LAST_RELEASE} are upgraded`, function () {
  this.timeout(TEST_LIMIT_MS);
  const mixed = useMixedSwarm(MANAGERS);
  const optOut = "update --volume-policy start-empty";
  const shows = (node: string, policy: string) =>
    until(`${node} shows ${policy}`, async () => {
      const text = await mixed.swarm("new", node, "info");
      return text.includes(`Volume Policy: ${policy}\n`) || undefined;
    });

  it("is shown as wait only when every manager applies it, and start-empty is refused until all can store it", async () => {
    const { name: leader } = await mixed.cluster.leader();
    const [first = "", second = ""] = MANAGERS.filter((name) => name !== leader);
    await shows(leader, "start-empty");
    await mixed.upgrade(first);
    await shows(first, "start-empty");
    await mixed.swarm("new", first, "update --task-history-limit 3");
    assert.match((await mixed.attempt("new", first, optOut)).err, /cannot be stored yet/);
    await mixed.upgrade(second);
    await mixed.upgrade(leader);
    await shows(first, "wait");
    await mixed.swarm("new", first, optOut);
    await mixed.swarm("old", second, "update --task-history-limit 4");
    await shows(second, "start-empty");
  });
});

import assert from "node:assert/strict";
import { send, type Api } from "../../client/api.ts";
import type { Status, StatusFacts } from "../../client/views/status.ts";
import type { Service } from "../../contract/api/service-types.ts";
import { systemClock } from "../../lib/clock.ts";
import { splitWords } from "../../lib/words.ts";
import type { Facts } from "../../manager/health/facts.ts";
import { containersOf } from "../../model/containers.ts";
import { TaskState } from "../../proto/generated.ts";
import { blocksOf } from "../docs/blocks.ts";
import { assertShows } from "../docs/example.ts";
import { attempts } from "../fakes/attempts.ts";
import { FakeDockerApi, type Reply } from "../fakes/docker-api.ts";
import { MINUTE, node, NOW, SECOND, task } from "../fakes/lists.ts";
import { answersOf, BAD_MORNING, crashes, member, MORNING } from "../fakes/morning.ts";
import { runSwarm, words, type Run } from "./harness.ts";
import { openProjectRig, type ProjectRig } from "./project-rig.ts";

type Operation = NonNullable<Facts["operations"]>[number];

const SHOWN_WITHIN_MS = 30_000;

describe("swarm status", () => {
  let api: FakeDockerApi;
  beforeEach(async () => (api = await FakeDockerApi.open()));
  afterEach(() => api.close());

  function run(line: string, facts: StatusFacts, other: Record<string, Reply> = {}): Promise<Run> {
    const answers: Record<string, unknown> = {
      "/info": { Swarm: MORNING.swarm },
      "/services": facts.services,
      "/nodes": facts.nodes,
      "/skep/v1/health": facts.health,
      "/skep/v1/sites": facts.sites,
      "/skep/v1/stacks": facts.stacks,
      "/skep/v1/offsite/contents": facts.offsite,
      "/skep/v1/whoami": { Role: "admin" },
    };
    api.script(({ path }) => other[path] ?? { json: answers[path] });
    const clock = Object.assign(Object.create(systemClock) as typeof systemClock, {
      now: () => NOW,
    });
    return runSwarm(words(line), api, { clock });
  }

  it("prints what docs/monitoring.md shows", async () => {
    const blocks = blocksOf("docs/monitoring.md#top,check-one-project");
    const cases = [[MORNING, 0] as const, [BAD_MORNING, 2] as const];
    assert.equal(blocks.length, cases.length);
    for (const [n, [facts, expected]] of cases.entries()) {
      const { status, out, err } = await run(blocks[n]!.text.slice(6), answersOf(facts));
      assertShows(out, blocks[n]!.output!);
      assert.deepEqual([status, err], [expected, ""]);
    }
  });

  it("judges only the project that is named, and refuses one that does not exist", async () => {
    const facts = answersOf(BAD_MORNING);
    assert.equal((await run("status blog", facts)).status, 0);
    const { status, err } = await run("status shpo", facts);
    assert.equal(status, 1);
    assert.match(err, /there is no project shpo\. You can see blog, shop\./);
  });

  it("exits with 0 during the first start of a service, unless that takes long", async () => {
    const after = (agoMs: number): Promise<Run> => {
      const [blog, db, web] = MORNING.services as [Service, Service, Service];
      const ServiceStatus = { RunningTasks: 0, DesiredTasks: 1 };
      const facts = answersOf({
        services: [blog, { ...db, ServiceStatus }, web],
        tasks: [task("starting", agoMs, { ServiceID: "shop_db", NodeID: "m1" })],
      });
      return run("status shop", facts);
    };
    const { status, out } = await after(SECOND);
    assert.match(out, /^shop_db +starting +0\/1$/m);
    assert.equal(status, 0, out);
    assert.equal((await after(5 * MINUTE)).status, 2);
  });

  it("exits with 0 while a backup has stopped a database, unless that takes long", async () => {
    const during = (agoMs: number): Promise<Run> => {
      const [blog, db, web] = MORNING.services as [Service, Service, Service];
      const ServiceStatus = { RunningTasks: 0, DesiredTasks: 1 };
      const stopped = { ServiceID: "shop_db", NodeID: "m1", DesiredState: "shutdown" } as const;
      const facts = answersOf({
        services: [blog, { ...db, ServiceStatus, HeldSlots: [1] }, web],
        tasks: [task("shutdown", agoMs, stopped)],
        operations: [{ Phase: "running", Stopped: ["shop_db.1"] } as unknown as Operation],
      });
      return run("status shop", facts);
    };
    const { status, out } = await during(SECOND);
    assert.match(out, /^shop_db +copying data +0\/1$/m);
    assert.equal(status, 0, out);
    assert.equal((await during(5 * MINUTE)).status, 2);
  });

  it("stays short for a large swarm, with the worst first, and has everything as JSON", async () => {
    const names = Array.from({ length: 300 }, (_, n) => `p${n}_web`);
    const facts = answersOf({
      services: names.flatMap((name) => [member(name), member(name.replace("_", "-"))]),
      stacks: [],
      tasks: names.slice(290).flatMap((name) => crashes(name)),
      nodes: [...MORNING.nodes, ...names.map((name) => node(name))],
    });
    const { status, out } = await run("status", facts);
    assert.equal(status, 1);
    assert.ok(out.split("\n").length <= 45, out);
    assert.match(out, /^PROJECT.*\np290 +failing/);
    assert.match(out, /^and 288 more: 288 healthy\. See: swarm stack ls$/m);
    const json = JSON.parse((await run("status --format json", facts)).out) as Status;
    assert.deepEqual([json.Projects.length, json.IsWell], [300, false]);
  });

  it("shows the rest if one list cannot be read, and does not exit with 0", async () => {
    const failure = { status: 500, json: { message: "boom" } };
    const { status, out } = await run("status", answersOf(), { "/skep/v1/sites": failure });
    assert.equal(status, 1);
    assert.match(out, /^shop +unknown +#31[^]*^unknown +sites \(could not be read: boom\)/m);
  });

  it("shows the last known state without a quorum", async () => {
    const nodes = MORNING.nodes.map((one) => ({ ...one, ManagerStatus: {} }));
    const { status, out } = await run("status", answersOf({ nodes, isLeaderless: true }));
    assert.equal(status, 1);
    assert.match(out, /^shop +unknown +#31.* 6 hours ago/m);
    assert.doesNotMatch(out, /healthy|ready|is well/);
    const lists = api.requests.filter(({ path }) => !/info|health|whoami|ping/.test(path));
    assert.deepEqual([...new Set(lists.map(({ query }) => query["consistency"]))], ["local"]);
  });

  it("says where to go outside a swarm, on a worker, and without a swarmd", async () => {
    const on = (LocalNodeState: string) =>
      run("status shop", answersOf(), { "/info": { json: { Swarm: { LocalNodeState } } } });
    const runs = [await on("inactive"), await on("active"), await runSwarm(["status"], undefined)];
    assert.deepEqual(
      runs.map(
        ({ status, out }) =>
          `${status} ${/(?:Next|To start one here|On a manager): [a-z ]*/.exec(out)?.[0]}`,
      ),
      [
        "1 To start one here: swarm init",
        "1 On a manager: swarm status",
        "2 Next: systemctl status swarmd",
      ],
    );
  });

  it("escapes control characters", async () => {
    const { out } = await run("status", answersOf({ services: [member("a\u001b[2J_web")] }));
    assert.match(out, /^a\\u001b\[2J +healthy/m);
  });
});

// It has no nodes and so no leader, which leaves the health of its projects unknown.
describe("swarm status in a cluster", function () {
  this.timeout(60_000);
  let rig: ProjectRig;
  beforeEach(async () => (rig = await openProjectRig()));
  afterEach(() => rig.close());

  const ask = (line: string, api: Api = rig.admin): Promise<Run> =>
    runSwarm(splitWords(line), undefined, { connect: async () => api });
  async function shows(line: string, pattern: RegExp, api?: Api): Promise<string> {
    let out = "";
    for await (const _ of attempts(SHOWN_WITHIN_MS, 100)) {
      ({ out } = await ask(line, api));
      if (pattern.test(out)) break;
    }
    assert.match(out, pattern);
    return out;
  }
  /** Runs the advice of the finding that matches. */
  async function follow(finding: RegExp): Promise<string> {
    const text = await shows("status shop", finding);
    const [, next = ""] = /Next: swarm (.*)/.exec(text.slice(text.search(finding))) ?? [];
    return rig.swarm(next);
  }

  it("leads from an empty swarm to a project with a backup schedule", async () => {
    assert.match((await ask("status")).out, /^No projects yet\. .*: swarm up$/m);
    await rig.up("  db: { image: db, volumes: [data:/data] }\nvolumes: { data: {} }");
    await shows("status", /^shop +\D+ #1, .* ago by \S+ +none yet, first in /m);
    await rig.swarm("update --backup-schedule off");
    await follow(/some volumes have no backup schedule/);
    assert.doesNotMatch((await ask("status shop")).out, /no backup schedule/);
  });

  it("leads from a paused update back to the release that worked", async () => {
    const quick = "{ monitor: 50ms, failure_action: pause }";
    const web = (tag: number) =>
      `  web: { image: "web:${tag}", deploy: { update_config: ${quick}, rollback_config: ${quick} } }`;
    rig.cluster.fate = ({ spec }) =>
      containersOf(spec)[0]?.image === "web:2"
        ? { ends: { state: TaskState.REJECTED, afterMs: 0 } }
        : undefined;
    await rig.up(web(1));
    await shows("status shop", /^shop_web .* 1\/1$/m);
    await rig.up(web(2));
    await follow(/the update of service shop_web is paused/);
    assert.match(await follow(/was rolled back/), /web:1/);
    await shows("status shop", /^shop_web .* 1\/1$/m);
  });

  it("shows a viewer every project, and a member only the team's", async () => {
    await rig.up("  web: { image: web }");
    const red = await rig.as("operator", "red");
    const Labels = { "com.docker.stack.namespace": "wiki" };
    const body = { Name: "wiki_web", Labels, TaskTemplate: { ContainerSpec: { Image: "web" } } };
    await send(red, "POST /services/create", { body });
    await shows("status", /^shop [^]*^wiki /m, await rig.as("viewer"));
    assert.doesNotMatch(await shows("status", /^wiki /m, red), /shop/);
    assert.match((await ask("status shop", red)).err, /no project shop\. You can see wiki\./);
  });
});

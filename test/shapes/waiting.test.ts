/** What the commands say about replicas that wait for their data. Each advised command is run, and has to end the wait. */
import assert from "node:assert/strict";
import { foldConsequences } from "../../manager/health/consequences.ts";
import { withComposeDefaults } from "../../compose/compose-mode.ts";
import { leaderAlertInput } from "../../manager/health/notices/alert-input.ts";
import { EMPTY_NOTIFICATION_LOG, Tracker } from "../../manager/health/notices/tracker.ts";
import type { Facts } from "../../manager/health/facts.ts";
import { send } from "../../client/api.ts";
import type { ReplicaWait, ServiceSpec } from "../../contract/api/service-types.ts";
import { STACK_LABEL } from "../../contract/api/labels.ts";
import { OPT_OUT } from "../../contract/lost-data.ts";
import { hasReason } from "../../lib/errors.ts";
import { splitWords } from "../../lib/words.ts";
import { Departure, NodeState } from "../../proto/generated.ts";
import { assertMentions } from "../assert-error.ts";
import { swarmCommand } from "./sim/swarm-command.ts";
import {
  BACKUPS,
  DIRECTORY,
  plain,
  service,
  spread,
  story,
  times,
  VOLUME,
  type Project,
} from "./story.ts";

const test = (title: string, run: (project: Project) => Promise<void>): void =>
  story(title, run, "wait");

/** Runs a command, on a terminal if there is an answer. Returns its output, and whether it succeeded. */
async function attempt({ cluster }: Project, line: string, answer?: string) {
  const user = answer === undefined ? {} : { answer, terminal: { isInputTTY: true } };
  return await cluster.command((client) => swarmCommand(cluster, client, splitWords(line), user));
}

async function swarm(project: Project, line: string, answer?: string): Promise<string> {
  const { isDone, text } = await attempt(project, line, answer);
  assert.ok(isDone, `${line}: ${text}`);
  return text;
}

/** Runs the command at the end of a piece of advice. */
function follow(project: Project, advice: string | undefined): Promise<string> {
  const line = /swarm ((?:(?!swarm ).)*)$/.exec(advice ?? "")?.[1];
  assert.ok(line, `no command in: ${advice}`);
  return swarm(project, line.replace("service update", "service update -d"));
}

async function waitsOf({ api }: Project): Promise<readonly ReplicaWait[]> {
  const services = await send(api, "GET /services", { query: { status: true } });
  return services.flatMap(({ ServiceStatus }) => ServiceStatus?.Waits ?? []);
}

/** The one wait, after checking that the doctor, the notifications, `service ps` and `task why` all have it. */
async function shownWait(project: Project, cause: string): Promise<ReplicaWait> {
  await project.cluster.sleep(3_000);
  const [wait, ...others] = await waitsOf(project);
  assert.deepEqual([wait?.Cause, wait?.Hostname, others], [cause, "w1", []]);
  assert.ok(wait);
  const finding = (await project.findings()).find(({ TaskID }) => TaskID === wait.TaskID);
  assert.deepEqual([finding?.Level, finding?.Next], ["broken", wait.Next]);
  const services = await send(project.api, "GET /services", { query: { status: true } });
  const { nowMs } = project.cluster;
  const facts = { nowMs, swarm: project.cluster.client().swarm, failures: {}, services };
  const { queue } = new Tracker().next(
    EMPTY_NOTIFICATION_LOG,
    leaderAlertInput(facts as unknown as Facts),
    0,
  );
  assert.deepEqual(
    queue.map(({ Next }) => Next),
    [wait.Next],
  );
  assertMentions(await swarm(project, "service ps db"), wait.Reason, wait.Next);
  const why = await swarm(project, "task why db");
  assertMentions(why, wait.Next, ...wait.Alternatives);
  assert.doesNotMatch(why, /w1-0|sticky/);
  return wait;
}

/** The node on which the database has started since the last look, with the row that its first task wrote. */
async function assertRunsWithData(project: Project, node: RegExp): Promise<void> {
  const starts = (await project.starts()).filter((one) => one.startsWith("db@"));
  const [, nodeId = ""] = starts.join().split("@");
  assert.match(nodeId, node);
  assert.equal(project.rows(nodeId)[0], 1);
  assert.deepEqual(await waitsOf(project), []);
}

function constrained(spec: ServiceSpec, ...Constraints: string[]): ServiceSpec {
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, Placement: { Constraints } } };
}

function reserving(spec: ServiceSpec, MemoryBytes: number): ServiceSpec {
  const Resources = { Reservations: { MemoryBytes } };
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, Resources } };
}

const DB = plain("db", VOLUME);
const ELSEWHERE = /^(?!w1)./;

describe("a replica that waits for its data", function () {
  this.timeout(60_000);

  test("is not said to have files if it only runs beside a service that has", async (project) => {
    const web = plain("web", null);
    const onHost = {
      ...web,
      TaskTemplate: { ...web.TaskTemplate, Networks: [{ Target: "host" }] },
    };
    const Labels = { [STACK_LABEL]: "shop" };
    const specs = [DB, onHost].map((spec) => ({ ...spec, Labels }));
    await project.begin(...withComposeDefaults(specs, "shop"));
    await project.lose();
    const findings = (await project.findings()).filter(({ Subject }) => Subject.Name === "web");
    const text = findings.map(({ Cause, Evidence, Next }) => [Cause, Evidence, Next]).join();
    assertMentions(text, "runs beside");
    assert.doesNotMatch(text, /its files|its data on|volumes of the replica|node rm/);
  });

  for (const [way, pick, node] of [
    ["activation", (wait: ReplicaWait) => wait.Next, /^w1/],
    ["a move", (wait: ReplicaWait) => wait.Alternatives.at(-1), ELSEWHERE],
  ] as const)
    test(`on a drained node runs again after ${way}`, async (project) => {
      await project.begin(DB);
      await swarm(project, "node drain w1");
      await follow(project, pick(await shownWait(project, "drained")));
      await assertRunsWithData(project, node);
    });

  test("starts elsewhere after the advised opt-out", async (project) => {
    await project.begin(DB);
    await swarm(project, "node drain w1");
    const { Alternatives } = await shownWait(project, "drained");
    await follow(
      project,
      Alternatives.find((text) => text.includes(OPT_OUT)),
    );
    assert.match((await project.starts()).join(), /^db@(?!w1)/);
  });

  test("on a paused node runs again after its activation", async (project) => {
    await project.begin(DB);
    assertMentions(await swarm(project, "node update --availability pause w1", "n"), "db.1");
    assert.deepEqual(await waitsOf(project), []);
    await swarm(project, "service scale -d db=0");
    await project.starts();
    await swarm(project, "service scale -d db=1");
    await follow(project, (await shownWait(project, "paused")).Next);
    await assertRunsWithData(project, /^w1/);
  });

  for (const hasOtherNode of [false, true])
    test(`for a label runs again, ${hasOtherNode ? "on another node that has it" : "on its node"}`, async (project) => {
      for (const node of hasOtherNode ? ["w1", "w2"] : ["w1"])
        await swarm(project, `node update --label-add disk=ssd ${node}`);
      await project.begin(constrained(DB, "node.labels.disk==ssd"));
      assertMentions(await swarm(project, "node update --label-rm disk w1"), "db.1", "uploads");
      await follow(project, (await shownWait(project, "constraint")).Next);
      await assertRunsWithData(project, hasOtherNode ? /^w2/ : /^w1/);
    });

  test("on a full node runs again after a move", async (project) => {
    const memory = project.cluster.view.node.get("w1-0")?.description?.resources?.memoryBytes ?? 0;
    await project.begin(reserving(DB, memory));
    await swarm(project, "service scale -d db=0");
    await project.deploy(reserving(constrained(plain("big", null), "node.hostname==w1"), memory));
    await project.starts();
    await swarm(project, "service scale -d db=1");
    await follow(project, (await shownWait(project, "full")).Next);
    await assertRunsWithData(project, ELSEWHERE);
  });

  for (const cause of ["down", "removed"])
    test(`on a node that is ${cause} runs again after a recovery`, async (project) => {
      await project.begin(plain("db", VOLUME, BACKUPS));
      await project.backUp("db");
      await project.starts();
      await project.lose();
      if (cause === "removed")
        assertMentions(await swarm(project, "node rm w1"), "db.1", "uploads");
      await follow(project, (await shownWait(project, cause)).Next);
      await assertRunsWithData(project, ELSEWHERE);
    });

  test("without a backup starts empty after the command that the recovery names", async (project) => {
    await project.begin(DB);
    await project.lose();
    const { isDone, text } = await attempt(project, "backup recover w1");
    assert.equal(isDone, false);
    const [advice = ""] = /swarm volume choose .*--empty/.exec(text) ?? [];
    await follow(project, advice.replace("NODE", "w2"));
    assert.match((await project.starts()).join(), /^db@w2/);
  });

  test("without a backup is not advised a recovery first, once its node is removed", async (project) => {
    await project.begin(DB);
    await project.lose();
    await project.removeNode();
    const { Next, Alternatives } = await shownWait(project, "removed");
    assert.doesNotMatch(Next, /backup recover/);
    assertMentions(Next, "swarm join-token");
    await follow(project, Alternatives.at(-1)?.replace("NODE", "w2"));
    assert.match((await project.starts()).join(), /^db@w2/);
  });

  test("for a directory runs again on the removed machine that has joined again", async (project) => {
    const machine = project.cluster.node("w1-0");
    await project.begin(plain("db", DIRECTORY));
    await project.lose();
    await project.removeNode();
    await project.cluster.joinAgain(machine);
    await project.starts();
    const Next = (await waitsOf(project))[0]?.Next ?? "";
    assertMentions(Next, "swarm volume choose /srv/uploads --node w1");
    await follow(project, Next);
    assert.match((await project.starts()).join(), /^db@w1-again/);
  });

  for (const hasLeft of [true, false])
    test(`on a directory is told of the machine that has joined again after a ${hasLeft ? "leave" : "loss"}`, async (project) => {
      const machine = project.cluster.node("w1-0");
      await project.begin(plain("db", DIRECTORY));
      if (hasLeft) machine.worker.stop(Departure.LEAVE, () => machine.worker.crash(true));
      else await project.lose();
      await project.starts();
      await project.cluster.joinAgain(machine);
      await project.starts();
      const Next = (await waitsOf(project))[0]?.Next ?? "";
      assertMentions(Next, "has joined again as node w1-again");
      assert.equal((await project.advice())["node-away"], Next);
      await follow(project, Next);
      assert.match((await project.starts()).join(), /^db@w1-again/);
    });

  test("on a node that has left runs again once its machine has joined again", async (project) => {
    const { cluster } = project;
    const machine = cluster.node("w1-0");
    await project.begin(DB);
    machine.worker.stop(Departure.LEAVE, () => machine.worker.crash(true));
    assertMentions((await shownWait(project, "down")).Next, "swarm join-token");
    assert.match((await project.advice())["node-away"] ?? "", /^[^.]*swarm join-token/);
    await cluster.joinAgain(machine);
    await assertRunsWithData(project, /^w1/);
    assert.equal((await project.advice())["node-away"], "swarm node rm w1-0");
  });

  test("on a node that is shut down is told that the opt-out takes an eviction", async (project) => {
    const { worker } = project.cluster.node("w1-0");
    await project.begin(DB);
    worker.stop(Departure.SHUTDOWN, () => worker.crash(true));
    await project.starts();
    const [wait] = await waitsOf(project);
    assertMentions(wait?.Alternatives[0] ?? "", OPT_OUT, "--reboot-grace", "swarm node evict w1");
    await swarm(project, `service update -d --label-add ${OPT_OUT} db`);
    assert.deepEqual(await project.starts(), []);
    assertMentions(await swarm(project, "task why db"), "--reboot-grace", "swarm node evict w1");
    await swarm(project, "node evict --yes w1");
    assert.match((await project.starts()).join(), /^db@(?!w1)/);
  });

  test("is told of an eviction only while that would end its wait", async (project) => {
    const { worker } = project.cluster.node("w1-0");
    const evidence = async (): Promise<string> => {
      await project.starts();
      const findings = foldConsequences(await project.findings(), await project.facts());
      return findings.find(({ Code }) => Code === "node-away")?.Evidence ?? "";
    };
    await project.begin(DB);
    worker.stop(Departure.SHUTDOWN, () => worker.crash(true));
    assertMentions(await evidence(), OPT_OUT, "swarm node evict");
    await swarm(project, "node evict --yes w1");
    assertMentions(await evidence(), OPT_OUT);
    assert.doesNotMatch(await evidence(), /node evict/);
  });

  test("is not advised a backup when its machine has joined again after a restore", async (project) => {
    const { cluster } = project;
    const machine = cluster.node("w1-0");
    await project.begin(plain("db", VOLUME, BACKUPS));
    machine.worker.crash(true);
    await cluster.goBack(cluster.saveState(), true, () => {});
    await cluster.joinAgain(machine);
    // After a restore, a node has minutes to report before it counts as down.
    while (cluster.view.node.get("w1-0")?.status?.state !== NodeState.UNKNOWN)
      await cluster.sleep(500);
    const text = await swarm(project, "node rm --force w1-0");
    assertMentions(text, "has joined again as node w1-again");
    assert.doesNotMatch(text, /backup recover|cannot reach|will be down/);
    await assertRunsWithData(project, /^w1-again/);
  });

  test("is the only one that a recovery names, after another was scaled away", async (project) => {
    await project.begin(times(2, service("db", VOLUME, BACKUPS)));
    await project.deploy(service("db", VOLUME, BACKUPS));
    await project.starts();
    await project.backUp("db");
    await project.lose();
    const text = await swarm(project, "backup recover w1");
    const causes = (await project.findings()).map(({ Cause }) => Cause).join("\n");
    assertMentions(text, "Starting db.1");
    assertMentions(causes, "db.1 goes on from a backup");
    assert.doesNotMatch(text + causes, /db\.2/);
  });

  test("is reported before the grace period of its node is over", async (project) => {
    await project.begin(plain("db", VOLUME, { "skep.replace-after": "1h" }));
    await project.lose();
    await shownWait(project, "down");
  });

  test("is notified once, although its code changes with the end of the grace period", async (project) => {
    const spec = plain("db", VOLUME, { "skep.replace-after": "1h" });
    await project.begin(constrained(spec, "node.hostname==w1"));
    await project.lose();
    const tracker = new Tracker();
    let notificationLog = EMPTY_NOTIFICATION_LOG;
    const codeNow = async (): Promise<string | undefined> => {
      const input = leaderAlertInput(await project.facts());
      for (let turn = 0; turn < 3; turn++)
        notificationLog = tracker.next(notificationLog, input, 60_000);
      return input.findings.find(({ Subject }) => Subject.Name === "db")?.Code;
    };
    assert.equal(await codeNow(), "task-on-down-node");
    await swarm(project, "node evict --yes w1");
    await project.starts();
    assert.equal(await codeNow(), "tasks-unscheduled");
    const sent = notificationLog.queue.filter(({ Subject }) => Subject.Name === "db");
    assert.deepEqual(
      sent.map(({ State, Code }) => `${State} ${Code}`),
      ["new task-on-down-node"],
    );
  });

  test("on shared storage runs again after an eviction", async (project) => {
    await project.begin(plain("db", DIRECTORY, { "skep.volume": "shared" }));
    assert.match(await swarm(project, "node what-if --down w1"), /db +after evict/);
    await project.lose();
    await follow(project, (await shownWait(project, "shared-storage")).Next);
    assert.match((await project.starts()).join(), /^db@(?!w1)/);
  });

  test("on shared storage runs again after its node is retired as gone", async (project) => {
    await project.begin(plain("db", DIRECTORY, { "skep.volume": "shared" }));
    await project.lose();
    assert.equal((await attempt(project, "node rm --force w1")).isDone, false);
    await swarm(project, "node retire --yes --gone w1");
    assert.match((await project.starts()).join(), /^db@(?!w1)/);
  });

  test("is none if its service has opted out, and needs no recovery", async (project) => {
    const labels = { "skep.volume": "start-empty", "skep.replace-after": "1h" };
    await project.begin(plain("db", VOLUME, labels));
    assert.match(await swarm(project, "node what-if --down w1"), /db +without data/);
    await project.lose();
    assert.deepEqual(await waitsOf(project), []);
    const advice = await project.advice();
    assert.doesNotMatch(
      advice["task-on-down-node"] + (await swarm(project, "task why db")),
      /recover/,
    );
    assert.equal((await attempt(project, "node evict w1", "n")).isDone, false);
    await follow(project, advice["task-on-down-node"]);
    assert.match((await project.starts()).join(), /^db@(?!w1)/);
  });
});

describe("a mount over the volume of an image", function () {
  this.timeout(60_000);
  const ADD = "service update -d --mount-add source=uploads,target=/data/ db";

  /** Starts the service, and returns the name of its volume, which then has files. */
  async function filled(project: Project): Promise<string> {
    await swarm(project, "service create -d --name db --no-resolve-image redis:1");
    await project.starts();
    const [{ name = "" } = {}] = project.cluster.view.volumeCopy.all();
    return name;
  }

  test("is refused until the service opts out, and then names the volume", async (project) => {
    const name = await filled(project);
    const ContainerSpec = { Image: "redis:1", Mounts: [{ ...DIRECTORY, Target: "/data" }] };
    await assert.rejects(project.deploy({ ...DB, TaskTemplate: { ContainerSpec } }), (error) =>
      hasReason(error, "data-elsewhere"),
    );
    const { isDone, text } = await attempt(project, ADD);
    assert.equal(isDone, false);
    assertMentions(text, `save ${name}`, "restore uploads", OPT_OUT);
    assert.deepEqual(await project.starts(), []);
    assertMentions(await swarm(project, `${ADD} --label-add ${OPT_OUT}`), name, "rollback db");
    assert.equal((await project.starts()).length, 1);
    assert.ok(!(await swarm(project, `service update -d --env-add A=1 db`)).includes(name));
  });

  test("is refused at 0 replicas too, until the volume is deleted", async (project) => {
    await filled(project);
    await swarm(project, "service scale -d db=0");
    await project.starts();
    await follow(project, (await attempt(project, ADD)).text.split("\n")[0]);
    await swarm(project, `${ADD} --replicas 1`);
    assert.equal((await project.starts()).length, 1);
  });

  test("is accepted as a tmpfs, and is none at another path or without a source", async (project) => {
    const name = await filled(project);
    const add = (mount: string) => swarm(project, `service update -d --mount-add ${mount} db`);
    for (const mount of ["source=uploads,target=/other", "type=volume,target=/data"])
      assert.ok(!(await add(mount)).includes(name));
    assertMentions(await add("type=tmpfs,target=/data"), name);
  });
});

describe("a command that stops a replica with data", function () {
  this.timeout(60_000);

  for (const line of [
    "node drain w1",
    "node update --availability drain w1",
    "node update --role manager w1",
    "node promote w1",
    "node rm --force w1",
  ])
    test(`asks first: ${line}`, async (project) => {
      await project.begin(constrained(DB, "node.role==worker"), plain("web", null));
      const before = project.cluster.view.node.get("w1-0")?.spec;
      const { isDone, text } = await attempt(project, line, "");
      assertMentions(text, "db.1", "uploads");
      assert.doesNotMatch(text, /\bweb\b/);
      assert.deepEqual([isDone, project.cluster.view.node.get("w1-0")?.spec], [false, before]);
    });

  test("moves the data if the user agrees", async (project) => {
    await project.begin(DB, plain("worker", VOLUME));
    await swarm(project, "node update --availability drain w1", "y");
    await assertRunsWithData(project, ELSEWHERE);
  });

  for (const [line, answer] of [
    ["node drain w1", "n"],
    ["node drain --yes w1", ""],
  ] as const)
    test(`lets it wait if the user says so: ${line}`, async (project) => {
      await project.begin(DB);
      await swarm(project, line, answer);
      await shownWait(project, "drained");
    });

  test("tells a script the command that moves the data", async (project) => {
    await project.begin(DB);
    const lines = (await swarm(project, "node update --availability drain w1")).split("\n");
    await project.starts();
    await follow(
      project,
      lines.find((one) => one.includes("--with-data")),
    );
    await assertRunsWithData(project, ELSEWHERE);
  });

  for (const [obstacle, spec] of [
    ["a copy with the same name", times(4, DB)],
    ["no room", spread(times(4, plain("db", { ...VOLUME, Source: "db-{{.Task.Slot}}" })))],
  ] as const)
    test(`offers no move if each other node has ${obstacle}`, async (project) => {
      await project.deploy(spec);
      await project.starts();
      assert.doesNotMatch(await swarm(project, "node drain w1"), /--with-data/);
      await project.starts();
      const [wait] = await waitsOf(project);
      assert.equal(wait?.Cause, "drained");
      assert.doesNotMatch(wait.Alternatives.join(), /service move/);
    });

  test("offers no move of a directory", async (project) => {
    await project.begin(plain("db", DIRECTORY));
    assert.match(await swarm(project, "node what-if --down w1"), /db +no /);
    const text = await swarm(project, "node drain w1");
    assertMentions(text, "db.1", `swarm volume choose ${DIRECTORY.Source}`);
    assert.doesNotMatch(text, /--with-data/);
  });

  test("names a replica with files in its image's volume, as its creation has", async (project) => {
    const create =
      "service create --name db --no-resolve-image --constraint node.role==worker redis:1";
    assertMentions(await swarm(project, create), "image's volume", OPT_OUT);
    await project.starts();
    const [{ nodeId = "" } = {}] = project.cluster.view.task.all();
    const lines = (await swarm(project, `node drain --wait -q ${nodeId}`)).split("\n");
    assertMentions(lines.join(), "db.1 will be down", "db.1 waits for");
    await follow(
      project,
      lines.find((one) => one.includes("--with-data")),
    );
    assert.match((await project.starts()).join(), new RegExp(`^db@(?!${nodeId})`));
  });

  test("says nothing of a change that stops nothing", async (project) => {
    await project.begin(DB, plain("web", null));
    assert.equal(await swarm(project, "node update --label-add a=b w1", ""), "w1");
    assert.equal(await swarm(project, "node drain w2", ""), "w2");
  });
});

describe("the warnings about a service's data", () => {
  const LOG_VOLUME = { ...VOLUME, Target: "/var/log" };

  test("come once, when it gets its first data", async (project) => {
    assert.deepEqual(await project.deploy(plain("db", null)), []);
    assertMentions((await project.deploy(DB)).join(), "db", OPT_OUT);
    assert.deepEqual(await project.deploy(plain("db", VOLUME, {}, 2)), []);
    assertMentions((await project.deploy(plain("wiki", DIRECTORY))).join(), "wiki", OPT_OUT);
    const shared = plain("nas", { ...DIRECTORY, Source: "/mnt/nas" }, { "skep.volume": "shared" });
    assertMentions((await project.deploy(shared)).join(), "nas", "swarm node evict");
  });

  test("take one line for all services of a deployment", async (project) => {
    const Writes = ["db", "wiki"].map((name) => ({
      Action: "create" as const,
      Spec: plain(`shop_${name}`, { ...VOLUME, Source: name }, { [STACK_LABEL]: "shop" }),
    }));
    const input = { name: "shop", body: { Version: 0, Writes } };
    const { Warnings } = await send(project.api, "POST /skep/v1/stacks/:name/commit", input);
    assert.equal(Warnings.length, 1);
    assertMentions(Warnings.join(), "shop_db, shop_wiki", OPT_OUT);
  });

  test("leave out services that do not wait", async (project) => {
    for (const spec of [
      plain("cache", VOLUME, { "skep.volume": "start-empty" }),
      plain("logs", { ...LOG_VOLUME, Source: "logs" }),
      plain("reader", { ...DIRECTORY, ReadOnly: true }),
      { ...plain("agent", { ...VOLUME, Source: "own" }), Mode: { Global: {} } },
    ])
      assert.deepEqual(await project.deploy(spec), [], spec.Name);
  });

  test("name replicas that get separate copies under one name", async (project) => {
    const separate = async (spec: ServiceSpec): Promise<number> =>
      (await project.deploy(spec)).filter((text) => text.includes("{{.Task.Slot}}")).length;
    assert.deepEqual([await separate(DB), await separate(times(2, DB))], [0, 1]);
    assert.equal(await separate(times(3, DB)), 0);
    assert.equal(await separate(times(2, plain("wiki", DIRECTORY))), 1);
    assert.equal(
      await separate(times(2, plain("own", { ...VOLUME, Source: "a{{.Task.Slot}}" }))),
      0,
    );
    const pinned = constrained(plain("one", { ...VOLUME, Source: "b" }), "node.hostname==w1");
    assert.equal(await separate(times(2, pinned)), 0);
  });
});

import assert from "node:assert/strict";
import { recoveredText } from "../../../client/hosts/availability.ts";
import type { Swarm } from "../../../contract/views/swarm.ts";
import { LEFT_VOLUMES_LABEL } from "../../../contract/api/labels.ts";
import type { Task } from "../../../contract/api/types.ts";
import { node as upNode, service as listed, task as listedTask } from "../../fakes/lists.ts";
import { service, task } from "../../cli/objects.ts";
import type { Json } from "../../fakes/docker-api.ts";
import { assertMentions, type ExpectedError } from "../../assert-error.ts";
import { assertEnding } from "../../cli/harness.ts";
import { RebootingSwarm } from "./rebooting-swarm.ts";

const three = (): RebootingSwarm => new RebootingSwarm("m1", "m2", "m3");
const reboots = (...names: readonly string[]): readonly string[] =>
  names.map((name) => `reboot ${name}`);
const fate = (Name: string, more: Json): Json => ({
  Name,
  Untouched: 0,
  Moved: 0,
  Lost: 0,
  ...more,
});

describe("swarm node reboot", () => {
  it("takes workers first and the leader last, one at a time, despite stale task states", async () => {
    const swarm = new RebootingSwarm("m1", "m2", "m3", "w1");
    const { status, out, err } = await swarm.reboot("--all");
    assert.deepEqual([status, err], [0, ""]);
    assert.deepEqual(swarm.events, reboots("w1", "m2", "m3", "m1"));
    assert.equal(swarm.missingMax, 1);
    assert.match(
      out,
      /m1: waiting: service store has 3 of its 4 tasks ready again\n[^]*back: 4\n$/,
    );
    assert.deepEqual(swarm.labels, { own: "label" });
  });

  it("says how to continue after Ctrl-C", async () => {
    const swarm = three();
    swarm.clock.after(5_000, () => (swarm.killAt = swarm.calls + 1));
    const { status, err } = await swarm.reboot("--all");
    assert.notEqual(status, 0);
    assert.match(err, /No further node is rebooted\. Repeat the command to continue\./);
  });

  it("follows the leadership when it changes", async () => {
    const swarm = three();
    swarm.clock.after(20_000, () => (swarm.leader = "m3"));
    await swarm.reboot("--all");
    assert.deepEqual(swarm.events, reboots("m2", "m1", "m3"));
  });

  it("refuses unclear requests, and nodes that are down, before it changes anything", async () => {
    const swarm = new RebootingSwarm("m1", "w1");
    swarm.machine("w1").state = "off";
    for (const [line, error] of [
      ["", /either name the nodes to reboot, or use --all/],
      ["--all m1", /either name/],
      ["m1 --run ' '", /--run needs a command/],
      ["m1 --timeout 0s", /--timeout must be more than 0/],
      ["m1 m9", /m9 not found/],
      ["--all", /nothing was changed.*\n {2}w1: the node is down/],
    ] as const) {
      const { status, err } = await swarm.reboot(line);
      assert.notEqual(status, 0);
      assert.match(err, error);
    }
    assert.deepEqual([swarm.events, swarm.labels], [[], { own: "label" }]);
  });

  it("runs the command first, waits for an engine that it restarts, and reboots only if required", async () => {
    const swarm = three();
    swarm.command.restartsEngine = true;
    swarm.machine("m2").required = "no";
    const { out } = await swarm.reboot("--all --if-required --run patch");
    assert.deepEqual(swarm.events, ["run m2", "run m3", "reboot m3", "run m1", "reboot m1"]);
    assert.equal(swarm.missingMax, 1);
    assert.match(out, /m2: \| patching \\u001bm2\n[^]*m2: needs no reboot\n/);
  });

  it("stops at a command that fails, and continues there", async () => {
    const swarm = three();
    swarm.command.failsOn = "m3";
    const { status, err } = await swarm.reboot("--all --run patch");
    assert.equal(status, 1);
    assertMentions(err, "at m3", "--run", "exit status 100", "Next: tail ");
    assert.deepEqual(swarm.events.splice(0), ["run m2", "reboot m2", "run m3"]);
    swarm.command.failsOn = "";
    assert.match((await swarm.reboot("--all --run patch")).out, /m2: done by an earlier run/);
    assert.deepEqual(swarm.events, ["run m3", "reboot m3", "run m1", "reboot m1"]);
  });

  it("counts the node that an earlier run has left rebooting", async () => {
    const swarm = three();
    swarm.machine("m2").bootMs = 90_000;
    assert.equal((await swarm.reboot("m2 --timeout 1m")).status, 1);
    assert.match((await swarm.reboot("m2")).out, /Nodes rebooted and back: 1\n/);
    assert.deepEqual(swarm.events, reboots("m2"));
  });

  for (const [what, line, laterMs] of [
    ["another command", "--all --run other", 0],
    ["--start-over", "--all --run patch --start-over", 0],
    ["the next day", "--all --run patch", 13 * 3_600_000],
  ] as const)
    it(`skips no machine for ${what}`, async () => {
      const swarm = three();
      swarm.command.failsOn = "m3";
      await swarm.reboot("--all --run patch");
      swarm.command.failsOn = "";
      await swarm.clock.advance(laterMs);
      assert.equal((await swarm.reboot(line)).status, 0);
      assert.deepEqual(
        swarm.machines.map(({ boots }) => boots),
        [1, 2, 1],
      );
    });

  const late = (...mentions: readonly string[]): ExpectedError => ({
    code: "deadline",
    mentions: ["60 s", ...mentions],
  });
  const stops: Readonly<
    Record<string, readonly [(swarm: RebootingSwarm) => unknown, ExpectedError]>
  > = {
    "a machine that stays off": [
      (swarm) => (swarm.machine("m2").bootMs = Infinity),
      late("No route to host"),
    ],
    "a swarmd that does not start": [
      (swarm) => (swarm.machine("m2").startsSwarmd = false),
      late("journalctl -u swarmd, there"),
    ],
    "a task that does not return": [
      (swarm) => (swarm.machine("m2").startMs = Infinity),
      late("2 of its 3", "swarm service ps store"),
    ],
    "an engine that does not start": [
      (swarm) => (swarm.machine("m2").conditionsAfterBoot = [{ Reason: "engine-down" }]),
      late("Docker Engine", "swarm doctor"),
    ],
    "a share that is not mounted again": [
      (swarm) => (swarm.machine("m2").mountsShareAtBoot = false),
      late("/mnt/share", "/etc/fstab"),
    ],
    "a command that does not end": [
      (swarm) => (swarm.command.ms = Infinity),
      late("--run", "--timeout"),
    ],
    "a machine that refuses": [
      (swarm) => (swarm.machine("m2").refusal = "Operation inhibited"),
      { mentions: ["m2: Operation inhibited\n"] },
    ],
    "a machine that cannot tell whether it needs a reboot": [
      (swarm) => (swarm.machine("m2").required = "dnf: not found"),
      { code: "failed-precondition", mentions: ["dnf: not found", "--if-required"] },
    ],
  };
  for (const [what, [spoil, error]] of Object.entries(stops))
    it(`stops with the cause at ${what}`, async () => {
      const swarm = three();
      spoil(swarm);
      const run = await swarm.reboot("--all --run patch --if-required --timeout 1m");
      assertMentions(assertEnding(run, error), "at m2: ", "--start-over");
      assert.deepEqual(
        swarm.events.filter((event) => !event.endsWith("m2")),
        [],
      );
    });

  it("takes down no other machine while a task is missing, until the user gives it up", async () => {
    const swarm = three();
    swarm.machine("m2").startMs = Infinity;
    for (const line of ["--all", "--all", "m3", "--all --force"]) {
      await swarm.clock.advance(13 * 3_600_000);
      assert.match((await swarm.reboot(`${line} --timeout 1m`)).err, /stopped at m2: .*store/);
    }
    assert.deepEqual(swarm.events, reboots("m2"));
    assert.equal((await swarm.reboot("m3 --start-over")).status, 0);
  });

  it("finishes after a kill before and after each change and in each wait, and reboots each machine once", async () => {
    const line = "--all --run patch";
    const make = (): RebootingSwarm => {
      const swarm = new RebootingSwarm("m1", "w1");
      swarm.command.restartsEngine = true;
      return swarm;
    };
    const whole = make();
    await whole.reboot(line);
    assert.equal(whole.changes.length, 11);
    const inWaits = Array.from({ length: Math.floor(whole.calls / 17) }, (_, n) => 17 * n + 1);
    const aroundChanges = whole.changes.flatMap((call) => [call, Math.min(call + 1, whole.calls)]);
    for (const killAt of new Set([...aroundChanges, ...inWaits])) {
      const swarm = make();
      swarm.killAt = killAt;
      assert.notEqual((await swarm.reboot(line)).status, 0);
      await swarm.clock.until(() => swarm.machine("m1").isReady, 60_000);
      const { status, err } = await swarm.reboot(line);
      assert.deepEqual(
        [status, swarm.missingMax, swarm.machines.map(({ boots }) => boots), swarm.labels],
        [0, 1, [1, 1], { own: "label" }],
        `killed at ${killAt}: ${err}`,
      );
    }
  });

  it("stops when another run has taken over", async () => {
    const swarm = three();
    swarm.clock.after(5_000, () => (swarm.labels = { "skep-reboot": "{}" }));
    assertEnding(await swarm.reboot("--all"), { reason: "taken-over" });
    assert.deepEqual(swarm.events, reboots("m2"));
  });

  describe("waits for", () => {
    const onM3 = (name: string, slot: number, state: string, more?: Json): Json =>
      task(`${name}${slot}`, { service: name, slot, node: "m3" }, state, more);
    const inMode = (name: string, Mode: Json): Json =>
      service(name, name, 0, { Spec: { Name: name, Mode } });
    /** The error of a reboot of m2, after which a service `app` has other tasks. */
    async function outcome(
      app: Json,
      before: readonly Json[],
      after: readonly Json[],
      appAfter = app,
    ): Promise<string> {
      const swarm = three();
      swarm.more = () =>
        swarm.machine("m2").boots === 0
          ? { services: [app], tasks: before }
          : { services: [appAfter], tasks: after };
      const { status, err } = await swarm.reboot("m2 --timeout 1m");
      return `${status} ${err}`;
    }
    const two = service("app", "app", 2);
    const both = [onM3("app", 1, "running"), onM3("app", 2, "running")];
    const first = both.slice(0, 1);

    it("tasks on other nodes that are no longer ready", async () => {
      const unready = onM3("app", 2, "running", { NotReady: "connection refused" });
      assert.match(
        await outcome(two, both, [...first, unready]),
        /^1 .*1 of its 2 .*\(connection refused\)/,
      );
    });

    it("each slot, however many tasks another has", async () => {
      assert.match(await outcome(two, both, [...first, ...first]), /^1 .*app has 1 of its 2/);
    });

    it("a global service whose task waits for its restart", async () => {
      const waiting = onM3("app", 0, "ready", { DesiredState: "ready" });
      const global = inMode("app", { Global: {} });
      assert.match(
        await outcome(global, [onM3("app", 0, "running")], [waiting]),
        /^1 .*app has 0 of its 1/,
      );
    });

    it("no task that was missing before, was scaled away, or belongs to a job", async () => {
      assert.equal(
        await outcome(two, first, first),
        "0 WARNING: service app has only 1 of 2 tasks ready\n",
      );
      assert.equal(await outcome(two, both, first, service("app", "app", 1)), "0 ");
      assert.equal(await outcome(inMode("app", { ReplicatedJob: {} }), both, []), "0 ");
    });

    it("a task that keeps failing soon after its start", async () => {
      const swarm = three();
      const isUp = (): boolean =>
        swarm.machine("m2").boots === 0 || swarm.clock.now() % 12_000 < 8_000;
      swarm.more = () => ({ services: [two], tasks: isUp() ? both : first });
      assert.match((await swarm.reboot("m2 --timeout 1m")).err, /app has 1 of its 2/);
    });
  });

  it("needs --force to take a service below its minimum, also for the command", async () => {
    const swarm = three();
    const BelowMinimum =
      "service etcd would have 1 available task, and needs 2 (skep.min-available)";
    swarm.forecast = (name) => [
      fate("etcd", { Untouched: 1, BelowMinimum: name === "m3" ? BelowMinimum : "" }),
    ];
    const { status, err } = await swarm.reboot("--all --run patch");
    assert.equal(status, 1);
    assert.ok(
      err.includes(`stopped at m3: ${BelowMinimum}. Next: swarm service ls, or add --force`),
      err,
    );
    assert.deepEqual(swarm.events.splice(0), ["run m2", "reboot m2"]);
    assert.equal(
      (await swarm.reboot("--all --run patch --force")).err,
      `WARNING: ${BelowMinimum}\n`,
    );
    assert.deepEqual(swarm.events, ["run m3", "reboot m3", "run m1", "reboot m1"]);
  });

  it("says before the first reboot which services will be unavailable", async () => {
    const swarm = three();
    swarm.machine("m2").refusal = "no";
    const fates = [
      fate("sticky", { Lost: 1 }),
      fate("db", { Moved: 1, Volumes: ["data"] }),
      fate("stateless", { Moved: 1 }),
      fate("etcd", { Untouched: 2, Lost: 1, Volumes: ["etcd-1"] }),
    ];
    swarm.forecast = (name) => (name === "m1" ? fates : []);
    assert.deepEqual((await swarm.reboot("--all --yes")).err.match(/^WARNING: .*/gm), [
      "WARNING: service sticky is unavailable while m1 reboots",
      "WARNING: service db is unavailable while m1 reboots",
    ]);
  });

  it("needs --yes with --all in a script if a service with data would be down", async () => {
    const swarm = three();
    const Replicas = [{ Slot: 1, Data: ["data"], Stops: true, Waits: true }];
    swarm.forecast = (name) => (name === "m1" ? [fate("db", { Lost: 1, Replicas })] : []);
    const refused = await swarm.reboot("--all --run patch");
    assertMentions(refused.err, "db", "--yes");
    assert.deepEqual([refused.status, swarm.events], [1, []]);
    assert.equal((await swarm.reboot("--all --yes")).status, 0);
    swarm.forecast = () => [fate("etcd", { Untouched: 2, Lost: 1, Replicas })];
    assert.equal((await swarm.reboot("--all")).status, 0);
  });

  it("asks on a terminal before a replica goes down, unless there is --yes", async () => {
    const swarm = three();
    const Replicas = [{ Slot: 2, Data: ["etcd-2"], Stops: true, Waits: true }];
    swarm.forecast = (name) =>
      name === "m1" ? [fate("etcd", { Untouched: 2, Lost: 1, Replicas })] : [];
    const declined = await swarm.reboot("--all", "n", true);
    assertMentions(declined.err, "etcd.2", "m1");
    assert.deepEqual([declined.status, swarm.events], [1, []]);
    assert.equal((await swarm.reboot("m2", "n", true)).status, 0);
    assert.equal((await swarm.reboot("--all --yes", "n", true)).status, 0);
    assert.deepEqual(swarm.events, reboots("m2", "m2", "m3", "m1"));
  });

  it("does not call services available that lack tasks, or run without their data", () => {
    const lists = (tasks: readonly Task[]): Swarm => ({
      nodes: [upNode("n1")],
      services: [
        listed("web", {
          Spec: { Name: "web", Mode: { Replicated: { Replicas: 1 } }, TaskTemplate: {} },
        }),
      ],
      tasks,
    });
    const running = listedTask("running", 0, { ServiceID: "web" });
    const left = { ...running, Labels: { [LEFT_VOLUMES_LABEL]: "n2" } };
    const names = [[running], [], [left]].map((tasks) =>
      recoveredText(lists(tasks)).includes("web"),
    );
    assert.deepEqual(names, [false, true, true]);
  });

  for (const names of [
    ["m1", "m2", "m3"],
    ["m1", "m2", "m3", "m4"],
  ])
    it(`never ends the quorum of ${names.length} managers`, async () => {
      const swarm = new RebootingSwarm(...names);
      swarm.machine("m3").state = "off";
      assert.match(
        (await swarm.reboot("m2 --force")).err,
        /would lose its quorum: only \d of \d managers/,
      );
      assert.deepEqual(swarm.events, []);
    });

  it("announces the pause of a swarm with two managers", async () => {
    const { status, err } = await new RebootingSwarm("m1", "m2", "w1").reboot("--all");
    assert.equal(status, 0);
    assert.deepEqual(err.match(/no quorum while \w+/g), [
      "no quorum while m1",
      "no quorum while m2",
    ]);
  });

  it("unlocks managers, but only for a user who has the key", async () => {
    const swarm = three();
    swarm.hasAutolock = true;
    assert.match((await swarm.reboot("--all", "wrong")).err, /nothing was changed[^]*unlock key/);
    assert.deepEqual(swarm.events, []);
    const { status, out } = await swarm.reboot("--all");
    assert.deepEqual([status, out.match(/unlocking/g)?.length], [0, 3]);
  });

  it("reboots its own machine last, and leaves the check to a repeat", async () => {
    const swarm = three();
    swarm.own = "m2";
    const first = await swarm.reboot("--all");
    assert.equal(first.status, 0);
    assert.match(first.out, /back: 2\n$/);
    assert.match(first.err, /m2 runs this command, so nothing waits for its reboot/);
    await swarm.clock.until(() => swarm.machine("m2").boots === 1, 60_000);
    assert.match((await swarm.reboot("--all")).out, /m2: ready, and all services/);
    assert.deepEqual([swarm.events, swarm.labels], [reboots("m3", "m1", "m2"), { own: "label" }]);
  });
});

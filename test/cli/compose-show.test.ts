import assert from "node:assert/strict";
import { onAbort } from "../../lib/abort.ts";
import { systemClock, type Clock } from "../../lib/clock.ts";
import { make } from "../../proto/codec.ts";
import {
  LogStream,
  NodeState,
  TaskState,
  type LogMessage,
  type Task,
} from "../../proto/generated.ts";
import { eventually } from "../fakes/eventually.ts";
import { openComposeRig, type ComposeRig } from "./compose-rig.ts";

const PROJECT = `
  web:
    image: web:1
    command: serve
    ports: ["8080:80"]
    healthcheck: { test: [CMD, "true"] }
    deploy: { replicas: 2 }
  shell: { image: "shell:1", tty: true }
  agent: { image: "agent:1", network_mode: "service:shell" }
  broken: { image: "broken:1", deploy: { restart_policy: { condition: none } } }
  tool: { image: "tool:1", profiles: [tools] }`;

/** Waits a hundredth of the time. */
const HASTY: Clock = { ...systemClock, after: (ms, run) => systemClock.after(ms / 100, run) };

describe("swarm compose: the commands that show a project", function () {
  this.timeout(30_000);
  let rig: ComposeRig;
  /** What the nodes have. A follower gets what is there when it asks, so later lines are still on their way. */
  let written: LogMessage[];
  let warning: string;
  let followers: number;

  const tasksOf = (key: string): readonly Task[] =>
    [...rig.cluster.store.view.task.all()]
      .filter(({ serviceAnnotations }) => serviceAnnotations?.name === `shop_${key}`)
      .toSorted((a, b) => a.slot - b.slot);
  const states = (flags = "") => rig.compose(`ps --format "{{.Name}}={{.State}}" ${flags}`);
  const settled = (flags: string, expected: RegExp) =>
    eventually(`${expected}`, async () => expected.test(await states(flags)));

  function log(task: Task | undefined, time: string, text: string, container = ""): void {
    const { id: taskId = "", serviceId = "", nodeId = "" } = task ?? {};
    const context = { taskId, serviceId, nodeId, container };
    const stream = text.startsWith("!") ? LogStream.STDERR : LogStream.STDOUT;
    const timestamp = time.length > 1 ? time : `2020-01-01T00:00:0${time}Z`;
    written.push(make("LogMessage", { context, timestamp, stream, data: Buffer.from(text) }));
  }

  async function end({ id }: Task, exitCode: number): Promise<void> {
    await rig.cluster.store.update((tx) => {
      const state = exitCode === 0 ? TaskState.COMPLETE : TaskState.FAILED;
      const container = make("ContainerStatus", { exitCode });
      const status = make("TaskStatus", { state, container, timestampMs: systemClock.now() });
      tx.update("task", { ...tx.view.task.get(id)!, status });
    });
  }

  async function open(): Promise<void> {
    rig = await openComposeRig();
    [written, warning, followers] = [[], "", 0];
    rig.cluster.logs = {
      async *subscribeLogs({ selector, options }, { signal }) {
        const own = written.filter(
          ({ context, timestamp }) =>
            selector?.serviceIds.includes(context!.serviceId) &&
            Date.parse(timestamp) >= options!.sinceMs,
        );
        const messages = options?.tail ? own.slice(-options.tail.value) : own;
        if (options?.follow) followers++;
        yield make("SubscribeLogsMessage", { messages, warning });
        if (options?.follow) await new Promise<void>((resolve) => onAbort(signal, resolve));
      },
    };
    rig.project(PROJECT);
    await rig.deploy();
    await settled("", /broken-1=running\n.*shell-1=running\n.*web-1=running\n.*web-2=running/);
    await end(tasksOf("broken")[0]!, 3);
  }

  describe("as it is", () => {
    before(async () => {
      await open();
      const [one, two] = tasksOf("web");
      log(two, "2", "!two");
      log(one, "1", "one");
      log(one, "3", "three");
      log(tasksOf("shell")[0], "4", "prompt\rover");
      log(tasksOf("shell")[0], "5", "beside", "agent");
      log(tasksOf("broken")[0], "6", "last words");
    });
    after(() => rig.close());

    it("ps has Compose's columns and fields, and the node", async () => {
      const table = await rig.compose("ps web");
      assert.match(table, /^NAME +IMAGE +COMMAND +SERVICE +CREATED +STATUS +PORTS +NODE\n/);
      assert.match(
        table,
        /\nshop-web-2 +web:1 +"serve" +web .* Up .* \(healthy\) +0.0.0.0:8080->80\/tcp +\w+\n$/,
      );
      const [line = ""] = (await rig.compose("ps --format json --no-trunc web")).split("\n");
      const { Name, Project, Service, State, Health, ExitCode, Publishers, ID } = JSON.parse(line);
      assert.deepEqual(
        [Name, Project, Service, State, Health, ExitCode],
        ["shop-web-1", "shop", "web", "running", "healthy", 0],
      );
      assert.deepEqual(Publishers, [
        { URL: "0.0.0.0", TargetPort: 80, PublishedPort: 8080, Protocol: "tcp" },
      ]);
      assert.equal(await rig.compose("ps --quiet web"), `${ID}\n${tasksOf("web")[1]?.id}\n`);
    });

    it("ps shows what has ended only with --all, --status or --filter", async () => {
      assert.equal(await rig.compose("ps -q broken"), "");
      assert.match(await rig.compose("ps --all broken"), /shop-broken-1 .* Exited \(3\) /);
      for (const flags of ["--status exited", "--filter status=exited"])
        assert.equal(await states(flags), "shop-broken-1=exited\n");
      assert.equal(await rig.compose("ps --services --status running"), "shell\nweb\n");
      assert.match(await rig.compose("ps --filter source=image", 1), /unknown filter/);
    });

    it("ps knows a service that is not deployed, and no other name", async () => {
      assert.equal(await rig.compose("ps -q tool"), "");
      assert.match(await rig.compose("ps wbe", 1), /no such service: wbe/);
    });

    it("logs has Compose's prefixes, in the order of time, also with a terminal, a sidecar or an ended task", async () => {
      assert.equal(
        await rig.compose("logs"),
        "web-1     | one\nweb-2     | !two\nweb-1     | three\nshell-1   | prompt\rover\nagent-1   | beside\nbroken-1  | last words\n",
      );
      assert.equal(await rig.compose("logs agent"), "agent-1  | beside\n");
    });

    for (const [flags, expected] of Object.entries({
      "--no-log-prefix": "one\n!two\nthree\n",
      "--index 2": "web-2  | !two\n",
      "--tail 1 --timestamps": "web-1  | 2020-01-01T00:00:03.000000000Z three\n",
      "--tail 0": "",
      "--since 2020-01-01T00:00:02Z --until 2020-01-01T00:00:02.5Z": "web-2  | !two\n",
    }))
      it(`logs takes ${flags}`, async () => {
        assert.equal(await rig.compose(`logs ${flags} web`), expected);
      });

    it("logs is coloured on a terminal, unless --no-color is given", async () => {
      const terminal = { isTTY: true };
      assert.equal(
        await rig.compose("logs agent", 0, terminal),
        "\u001b[36magent-1  | \u001b[0mbeside\n",
      );
      assert.equal(await rig.compose("logs --no-color agent", 0, terminal), "agent-1  | beside\n");
    });

    it("follows --ansi and --progress, and refuses Compose's other commands with the reason", async () => {
      assert.equal(
        await rig.compose("--ansi never logs agent", 0, { isTTY: true }),
        "agent-1  | beside\n",
      );
      assert.ok((await rig.compose("--ansi always logs agent")).startsWith("\u001b[36m"));
      assert.match(await rig.compose("--progress quiet ps web"), /^NAME /);
      assert.match(await rig.compose("scale web=2", 1), /not supported: use "swarm service scale/);
    });

    it("ls counts the containers of each project", async () => {
      assert.match(
        await rig.compose("ls"),
        /^NAME +STATUS +CONFIG FILES\nshop +.*running\(3\) +.*compose.yaml\n$/,
      );
      assert.match(
        JSON.parse(await rig.compose("ls --all --format json"))[0].Status,
        /exited\(1\)/,
      );
      assert.equal(await rig.compose("ls --quiet --filter name=^sh"), "shop\n");
      assert.equal(await rig.compose("ls --quiet --filter name=other"), "");
    });

    it("port prints the published address, and fails without one", async () => {
      assert.equal(await rig.compose("port --index 2 web 80"), "0.0.0.0:8080\n");
      assert.match(await rig.compose("port --protocol udp web 80", 1), /no port 80\/udp/);
      assert.match(await rig.compose("port broken 80", 1), /"broken" is not running/);
    });

    it("wait exits with the status of the service", async () => {
      assert.match(
        await rig.compose("wait broken", 3, { clock: HASTY }),
        /exited with status code 3/,
      );
      assert.match(await rig.compose("wait tool", 1, { clock: HASTY }), /no containers/);
    });

    it("images and volumes list those of the project", async () => {
      await rig.fill("shop_data", "", { "com.docker.stack.namespace": "shop" });
      await rig.fill("other_data");
      assert.equal(await rig.compose("volumes --quiet"), "shop_data\n");
      assert.equal(await rig.compose("volumes --format {{.Name}} web"), "");
      const [{ ContainerName, Repository, Tag }] = JSON.parse(
        await rig.compose("images --format json web"),
      );
      assert.deepEqual([ContainerName, Repository, Tag], ["shop-web-1", "web", "1"]);
    });

    it("version prints one line", async () => {
      const version = (await rig.compose("version --short")).trim();
      assert.deepEqual(JSON.parse(await rig.compose("version --format json")), { version });
    });

    it("logs --follow returns at once if nothing runs", async () => {
      assert.equal(await rig.compose("logs --follow broken"), "broken-1  | last words\n");
    });

    it("logs fails for a replica that does not exist, and if a node's lines are missing", async () => {
      assert.match(await rig.compose("logs --index 3 web", 1), /web has no replica 3/);
      warning = "node a is not available";
      for (const key of ["web", "shell"])
        assert.match(
          await rig.compose(`logs ${key}`, 1),
          /\| .*swarm: node a is not available\n$/s,
        );
      warning = "";
    });
  });

  describe("while it changes", () => {
    beforeEach(open);
    afterEach(() => rig.close());

    it("ps includes orphans, unless --orphans=false is given, and does not call a lost task running", async () => {
      rig.project('  web: { image: "web:1" }');
      assert.match(await states(), /shop-shell-1=running/);
      assert.doesNotMatch(await states("--orphans=false"), /shell/);
      rig.cluster.fate = () => ({ stuckAt: TaskState.ASSIGNED });
      await rig.cluster.store.update((tx) => {
        for (const node of tx.view.node.all())
          tx.update("node", { ...node, status: { ...node.status!, state: NodeState.UNKNOWN } });
      });
      assert.equal(await states("web"), "shop-web-1=unknown\nshop-web-2=unknown\n");
    });

    it("ps and wait give the status of a crash, before its restart and after that is called off", async () => {
      rig.project(
        `${PROJECT}\n  crash: { image: crash, deploy: { restart_policy: { delay: 1h } } }`,
      );
      await rig.deploy("crash");
      await settled("crash", /running/);
      await end(tasksOf("crash")[0]!, 9);
      await settled("crash", /restarting/);
      await rig.compose("wait crash", 9, { clock: HASTY });
      await rig.compose("stop crash");
      assert.match(await rig.compose("ps --all crash"), /Exited \(9\)/);
      await rig.compose("wait crash", 9, { clock: HASTY });
    });

    it("build accepts only false for --provenance and --sbom", async () => {
      await rig.compose("build --provenance=false --sbom=false");
      assert.match(await rig.compose("build --sbom=true", 125), /without attestations/);
    });

    it("wait --down-project removes the project, and still exits with the status", async () => {
      rig.project(
        `${PROJECT}\n  tests: { image: tests, deploy: { restart_policy: { condition: none } } }`,
      );
      await rig.deploy("tests");
      await settled("tests", /running/);
      await end(tasksOf("tests")[0]!, 3);
      await rig.compose("wait --down-project tests", 3, { clock: HASTY });
      const left = [...rig.cluster.store.view.service.all()];
      assert.deepEqual(
        left.map(({ spec }) => spec?.annotations?.name),
        ["skep-proxy"],
      );
    });

    it("logs -f follows a service that starts later, prints each line once, and ends with the last task", async () => {
      rig.project(
        `${PROJECT}\n  late: { image: "late:1", deploy: { restart_policy: { condition: none } } }`,
      );
      const now = new Date(systemClock.now()).toISOString();
      log(tasksOf("shell")[0], now, "old");
      const output = rig.compose("logs -f --tail 0 shell late", 0, { clock: HASTY });
      await eventually("a follower", () => followers === 1);
      await rig.deploy("late");
      await settled("late", /running/);
      await eventually("a follower", () => followers === 2);
      for (const text of ["same", "same"]) log(tasksOf("late")[0], now, text);
      await rig.swarm("service rm shop_shell");
      await end(tasksOf("late")[0]!, 7);
      const lines = (await output).split("\n").toSorted();
      assert.deepEqual(lines, [
        "",
        "late-1   | same",
        "late-1   | same",
        "late-1 exited with code 7",
      ]);
    });

    it("ps shows a stopped service only with -a", async () => {
      await rig.compose("stop web");
      assert.equal(await states("web"), "");
      assert.equal(await states("-a web"), "shop-web-1=exited\nshop-web-2=exited\n");
    });

    it("works for the operator of a team", async () => {
      const api = await rig.as("operator", "red");
      const world = { connect: async () => api };
      rig.project('  web: { image: "web:1", volumes: ["/data"] }');
      await rig.deploy("-p mine", 0, world);
      await eventually("web runs", async () =>
        /mine-web-1 .* Up /.test(await rig.compose("-p mine ps", 0, world)),
      );
      log(
        [...rig.cluster.store.view.task.all()].find(
          (task) => task.serviceAnnotations?.name === "mine_web",
        ),
        "1",
        "mine",
      );
      assert.equal(await rig.swarm("compose -p mine logs", 0, world), "web-1  | mine\n");
    });
  });
});

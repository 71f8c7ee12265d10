import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import { make } from "../../../proto/codec.ts";
import {
  ImageVolumeUse,
  ContainerSpecSidecarStop,
  MountType,
  TaskState,
  type Task,
} from "../../../proto/generated.ts";
import { saysNeverRan } from "../../../worker/runtime/interruption.ts";
import type { Runtime, TaskFacts } from "../../../worker/runtime/runtime.ts";
import { noFiles, taskOf } from "../../worker/runtime/tasks.ts";
import { eventually, linesOf } from "../../worker/runtime/wait.ts";
import { IMAGE } from "../busybox-image.ts";
import { openEngineRuntime } from "../engine-runtime.ts";
import { useEngine } from "../engine.ts";

const signal = new AbortController().signal;
const note = (text: string) => `echo ${text} >>/notes/all`;
const until = (file: string) => `until test -e /notes/${file}; do sleep 0.05; done`;
const serve = (name: string) => `trap '${note(`${name}-stops`)}; exit' TERM; sleep 1000 & wait`;
const hook = (script: string) => make("Hook", { command: ["sh", "-c", script] });

describe("a task with sidecars, init steps and hooks", function () {
  this.timeout(60_000);
  const engine = useEngine();
  let dir: string;
  let runtime: Runtime;
  let number = 0;

  beforeEach(async () => {
    dir = await mkdtemp(join(engine().dir, "sidecars-"));
    writeFileSync(join(dir, "all"), "");
    runtime = await openEngineRuntime(engine().host, dir);
  });

  afterEach(async () => {
    await runtime.adopt(new Set(), signal);
    await runtime.close();
    await rm(dir, { recursive: true });
  });

  const notes = () => readFileSync(join(dir, "all"), "utf8").split("\n").filter(Boolean);
  // The list lags behind: an engine reports the end of a container before it updates the list.
  async function running() {
    const { docker } = engine();
    const listed = await docker.listContainers();
    const found = await Promise.all(listed.map(({ Id }) => docker.getContainer(Id).inspect()));
    return found.filter(({ State }) => State.Running).length;
  }
  const container = (script: string, more = {}) =>
    make("ContainerSpec", {
      image: IMAGE,
      args: ["sh", "-c", script],
      mounts: [
        make("Mount", { type: MountType.BIND, source: dir, target: "/notes" }),
        make("Mount", { type: MountType.VOLUME, target: "/shared" }),
      ],
      ...more,
    });
  const sidecar = (name: string, script: string, more = {}) =>
    make("ExtraContainer", { name, container: container(script, more) });
  const step = (name: string, script: string, perReplica = true) =>
    make("ExtraContainer", {
      name,
      perReplica,
      container: make("ContainerSpec", { args: ["sh", "-c", script] }),
    });
  const task = (script: string, extras: object, more = {}) =>
    taskOf(`t${++number}`, {
      imageVolumeUse: ImageVolumeUse.ANONYMOUS,
      spec: make("TaskSpec", {
        runtime: "container",
        container: container(script, more),
        ...extras,
      }),
    });

  async function prepared(given: Task) {
    const controller = runtime.controller(given, noFiles);
    await controller.prepare(signal);
    return controller;
  }

  async function assertNothingLeft() {
    assert.deepEqual(await engine().docker.listContainers({ all: true }), []);
    assert.deepEqual((await engine().docker.listVolumes()).Volumes, []);
  }

  it("starts and stops in order, and repeats nothing when swarmd restarts in each phase", async () => {
    const waiting = (name: string) => `${note(name)}; ${until(name)}`;
    const given = task(
      `busybox httpd -p 127.0.0.1:80 -h /shared; touch /notes/up; ${serve("main")}`,
      {
        preStart: [
          step("once", note("once"), false),
          step("first", `echo page >/shared/index.html; ${note("first")}`),
          step("second", waiting("second")),
        ],
        sidecars: [
          sidecar(
            "proxy",
            `busybox wget -qO- 127.0.0.1 | cat - /shared/index.html >>/notes/all; ${serve("proxy")}`,
            { preStop: [hook(note("proxy-hook"))] },
          ),
        ],
      },
      {
        postStart: [hook(`${until("up")}; ${note("done")}`), hook(waiting("post"))],
        preStop: [hook(waiting("pre")), hook("echo no luck; exit 3")],
      },
    );
    await prepared(given);
    const fresh = () => runtime.controller(given, noFiles);
    const interrupt = async (method: "start" | "shutdown", phase: string) => {
      const swarmd = new AbortController();
      const cut = assert.rejects(fresh()[method](swarmd.signal));
      await eventually(() => notes().includes(phase));
      swarmd.abort();
      await cut;
      writeFileSync(join(dir, phase), "");
    };
    await interrupt("start", "second");
    await interrupt("start", "post");
    await fresh().start(signal);
    await eventually(() => notes().length === 6);
    await interrupt("shutdown", "pre");
    const last = fresh();
    await last.shutdown(signal);
    assert.equal(
      notes().join(" "),
      "first second done post page page pre main-stops proxy-hook proxy-stops",
    );
    assert.equal(
      (await last.facts(signal))?.warning,
      "pre_stop hook 2 failed: exit code 3: no luck",
    );
    await last.remove(signal);
    await assertNothingLeft();
  });

  it("restarts a sidecar in place, is not ready meanwhile, and ends with its main container", async () => {
    const sidecars = [sidecar("proxy", `echo hello; ${serve("proxy")}`)];
    const controller = await prepared(task(until("end"), { sidecars }));
    await controller.start(signal);
    const followed = linesOf(controller, { container: "proxy", follow: true });
    const seen: TaskFacts[] = [(await controller.facts(signal))!];
    const exit = controller.wait(signal, undefined, async (facts) => void seen.push(facts));
    await engine().docker.getContainer(seen[0]!.extras![0]!.containerId).kill();
    await eventually(() => seen.at(-1)!.extras![0]!.restarts === 1 && seen.at(-1)!.notReady === "");
    assert.ok(seen.some(({ notReady }) => notReady === "sidecar proxy failed: exit code 137"));
    assert.equal(seen.at(-1)!.pid, seen[0]!.pid);
    writeFileSync(join(dir, "end"), "");
    assert.deepEqual(await exit, { code: 0, error: "" });
    assert.equal(await running(), 0);
    await controller.remove(signal);
    assert.deepEqual(await followed, ["stdout hello", "stdout hello"]);
  });

  describe("stops", () => {
    const endpoint = make("Endpoint", { ports: [make("PortConfig", { targetPort: 80 })] });
    const server = (name: string, port: number) =>
      `trap '${note(name)}; exit' TERM; busybox httpd -p ${port} -h /notes; touch /notes/${name}; sleep 1000 & wait`;

    async function started(given: Task, ...servers: string[]) {
      const controller = await prepared(given);
      await controller.start(signal);
      await eventually(() => servers.every((name) => existsSync(join(dir, name))));
      return controller;
    }

    it("the proxy at its published port first and a database proxy last, also under a new swarmd", async () => {
      const drain = `kill $!; ${note("draining")}; ${until("drained")}; ${note("proxy")}; exit`;
      const proxy = `busybox httpd -f -p 80 & trap '${drain}' TERM; until busybox nc 127.0.0.1 80 </dev/null; do sleep 0.05; done; touch /notes/proxy; wait`;
      const query = `busybox wget -qO/dev/null 127.0.0.1:5432/db && ${note("saved")}; exit`;
      const main = `trap '${query}' TERM; touch /notes/main; sleep 1000 & wait`;
      const sidecars = [sidecar("proxy", proxy), sidecar("db", server("db", 5432))];
      const given = { ...task(main, { sidecars }), endpoint };
      const swarmd = new AbortController();
      const controller = await started(given, "main", "proxy", "db");
      const cut = assert.rejects(controller.shutdown(swarmd.signal));
      await eventually(() => notes().includes("draining"));
      swarmd.abort();
      await cut;
      // The proxy no longer listens.
      const hooked = sidecar("proxy", proxy, { preStop: [hook("touch /notes/drained")] });
      const spec = { ...given.spec!, sidecars: [hooked, sidecars[1]!] };
      await runtime.controller({ ...given, spec }, noFiles).shutdown(signal);
      assert.deepEqual([...new Set(notes())], ["draining", "proxy", "saved", "db"]);
      assert.equal(await running(), 0);
    });

    it("a sidecar first that has a connection to the main container", async () => {
      const connect = `${until("main")}; sleep 1000 | busybox nc 127.0.0.1 8000 &`;
      const connected = "until grep -q ':1F40 01' /proc/net/tcp; do sleep 0.05; done";
      const sidecars = [sidecar("tunnel", `${connect} ${connected}; ${server("tunnel", 9000)}`)];
      await (await started(task(server("main", 8000), { sidecars }), "tunnel")).shutdown(signal);
      assert.deepEqual(notes(), ["tunnel", "main"]);
    });

    it("each sidecar when its setting says", async () => {
      const { BEFORE, AFTER } = ContainerSpecSidecarStop;
      const sidecars = [
        sidecar("early", server("early", 81), { sidecarStop: BEFORE }),
        sidecar("late", server("late", 80), { sidecarStop: AFTER }),
      ];
      const given = { ...task(server("main", 82), { sidecars }), endpoint };
      await (await started(given, "main", "early", "late")).shutdown(signal);
      assert.deepEqual(notes(), ["early", "main", "late"]);
    });
  });

  it("starts and stays ready without sidecars that are not essential, restarts them, and says why", async () => {
    const optional = { sidecarEssential: { value: false }, stopSignal: "SIGKILL" };
    const healthcheck = make("HealthConfig", {
      test: ["CMD-SHELL", "test -e /notes/well || { echo no server; exit 1; }"],
      intervalNs: 1e8,
      retries: 1,
    });
    const sidecars = [
      sidecar("exits", "test -e /notes/well || exit 3; sleep 1000", optional),
      sidecar("sick", "sleep 1000", { ...optional, healthcheck }),
      sidecar("absent", "true", { ...optional, image: `sha256:${"0".repeat(64)}` }),
    ];
    const controller = await prepared(task(until("end"), { sidecars }));
    await controller.start(signal);
    const seen: TaskFacts[] = [(await controller.facts(signal))!];
    const exit = controller.wait(signal, undefined, async (facts) => void seen.push(facts));
    const errors = () => (seen.at(-1)!.extras ?? []).map(({ err }) => err).join("\n");
    await eventually(() => /exit code 3\n.*no server\nsidecar absent failed/.test(errors()));
    writeFileSync(join(dir, "well"), "");
    await eventually(() => errors().startsWith("\n\n"));
    assert.deepEqual(
      seen.filter(({ notReady }) => notReady),
      [],
    );
    writeFileSync(join(dir, "end"), "");
    assert.deepEqual(await exit, { code: 0, error: "" });
    const states = (await controller.facts(signal))?.extras?.map(({ state }) => state);
    assert.deepEqual(states, Array(3).fill(TaskState.SHUTDOWN));
    await controller.remove(signal);
    await assertNothingLeft();
  });

  it("fails with its step, keeps the step's output, and counts as having used its volumes", async () => {
    const preStart = [step("bad", "echo no database; exit 4"), step("next", note("next"))];
    const controller = await prepared(task(note("main"), { preStart }));
    const error = await controller.start(signal).catch((thrown) => thrown);
    assert.equal(error.message, "init step bad failed: exit code 4");
    assert.equal(saysNeverRan(error), false);
    const facts = await controller.facts(signal);
    assert.deepEqual(
      [facts?.exitCode, facts?.extras?.map(({ state }) => state)],
      [4, [TaskState.FAILED]],
    );
    const logs = ["bad", "next", ""].map((name) =>
      linesOf(controller, { container: name, endedAtMs: 1 }),
    );
    assert.deepEqual(await Promise.all(logs), [["stdout no database"], [], []]);
    assert.deepEqual(notes(), []);
    await controller.remove(signal);
    await assertNothingLeft();
  });

  it("stops when a post_start hook fails, and the next swarmd knows that too", async () => {
    const script = `trap exit TERM; touch /notes/up; sleep 1000 & wait`;
    const given = task(script, {}, { postStart: [hook(`${until("up")}; echo why; exit 2`)] });
    const message = "post_start hook 1 failed: exit code 2: why";
    await assert.rejects((await prepared(given)).start(signal), { message });
    assert.equal(await running(), 0);
    await assert.rejects(runtime.controller(given, noFiles).start(signal), { message });
  });

  const leak = "echo $PASSWORD; exit 2";
  for (const [what, fields] of Object.entries({
    hook: { postStart: [hook(leak)] },
    "health check": {
      healthcheck: make("HealthConfig", { test: ["CMD-SHELL", leak], intervalNs: 1e8, retries: 1 }),
    },
  }))
    it(`keeps a secret variable out of the error of a failed ${what}`, async () => {
      const file = make("FileTarget", { name: "password", uid: "0", gid: "0", mode: 0o444 });
      const secrets = [make("SecretReference", { secretId: "s1", secretName: "password", file })];
      const secretEnv = ["PASSWORD=password"];
      const given = task(
        "sleep 1000",
        {},
        { ...fields, secrets, secretEnv, stopSignal: "SIGKILL" },
      );
      const spec = make("SecretSpec", { data: Buffer.from("the-value") });
      const secret = () => make("Secret", { id: "s1", spec });
      const controller = runtime.controller(given, { ...noFiles, secret });
      await controller.prepare(signal);
      const error = await controller.start(signal).catch((thrown) => thrown);
      assert.match(error.message, /2: output not shown/);
      assert.doesNotMatch(error.message, /the-value/);
      await controller.remove(signal);
    });

  it("fails when its main container is restarted, which would leave the sidecar without a network", async () => {
    const quick = { stopSignal: "SIGKILL" };
    const sidecars = [sidecar("proxy", "sleep 1000", quick)];
    const controller = await prepared(task("sleep 1000", { sidecars }, quick));
    await controller.start(signal);
    await engine().docker.getContainer(controller.createdId!).restart();
    assert.match((await controller.wait(signal)).error, /restarted outside the swarm/);
    assert.equal(await running(), 0);
  });
});

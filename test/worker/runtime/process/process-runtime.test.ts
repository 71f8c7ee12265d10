import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { existsSync, readdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { linked } from "../../../../lib/abort.ts";
import { systemClock } from "../../../../lib/clock.ts";
import { isSwarmError } from "../../../../lib/errors.ts";
import { silentLog } from "../../../../lib/log.ts";
import { sandboxRefusal } from "../../../../worker/runtime/process/sandbox.ts";
import { make } from "../../../../proto/codec.ts";
import type { Runtime, TaskController, TaskFiles } from "../../../../worker/runtime/runtime.ts";
import { processTree, COMMAND_MARK, readStat, TASK_MARK } from "../../../../worker/runtime/proc.ts";
import { openProcessRuntime } from "../../../../worker/runtime/process/process-runtime.ts";
import { taskFileDirOf } from "../../../../worker/runtime/task-files.ts";
import { containerTask, noFiles, processTask } from "../tasks.ts";
import { eventually, linesOf } from "../wait.ts";
import { skipWhere } from "../../../skip-where.ts";
import { TaskState } from "../../../../proto/generated.ts";

const NODE = { nodeId: "node1", hostname: "host-a", architecture: "x86_64", os: "linux" };
/** Many tasks wait on this signal at once. */
const { signal } = linked(new AbortController().signal);

/** Whether there is a process with these arguments, in any pid namespace. */
function runs(args: string): boolean {
  return readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name))
    .some((pid) => commandOf(pid) === args);
}

function commandOf(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, "latin1").replaceAll("\0", " ").trim();
  } catch {
    return "";
  }
}

for (const sandbox of [true, false])
  describe(sandbox ? "process runtime" : "process runtime without namespaces", () => {
    let dir: string;
    let runtime: Runtime;
    const started: TaskController[] = [];

    const open = (): Promise<Runtime> =>
      openProcessRuntime({ dir, node: NODE, sandbox }, { clock: systemClock, log: silentLog });

    before(function () {
      if (sandbox) skipWhere(this, sandboxRefusal());
    });

    beforeEach(async () => {
      dir = await mkdtemp(join(tmpdir(), "skep-process-"));
      runtime = await open();
      await runtime.adopt(new Set(), signal);
    });

    afterEach(async () => {
      for (const controller of started.splice(0)) await controller.remove(signal);
      await runtime.close();
      await rm(dir, { recursive: true });
    });

    async function run(id: string, ...command: string[]): Promise<TaskController> {
      const controller = runtime.controller(processTask(id, { command }), noFiles);
      started.push(controller);
      await controller.prepare(signal);
      await controller.start(signal);
      return controller;
    }

    async function output(controller: TaskController): Promise<string[]> {
      await controller.wait(signal);
      return linesOf(controller, { follow: true });
    }

    it("keeps a process from gaining privileges, if the service asks for that", async () => {
      const command = ["grep", "NoNewPrivs", "/proc/self/status"];
      const controller = runtime.controller(
        processTask("t1", { command, noNewPrivileges: true }),
        noFiles,
      );
      started.push(controller);
      await controller.prepare(signal);
      await controller.start(signal);
      assert.match((await output(controller)).join(""), /NoNewPrivs:\s+1/);
    });

    it("gives a task its own environment, directory and arguments", async () => {
      const task = processTask("t1", {
        command: ["sh", "-c", 'echo "$NAME|$1|$(pwd)|$HOME|${PATH:+path}"', "x", "{{.Kept}}"],
        env: ["NAME={{.Service.Name}}@{{.Node.Hostname}}"],
        dir: "/tmp",
      });
      const controller = runtime.controller(task, noFiles);
      started.push(controller);
      await controller.prepare(signal);
      await controller.start(signal);
      assert.deepEqual(await output(controller), ["stdout web@host-a|{{.Kept}}|/tmp||path"]);
    });

    it("does not block the event loop while starting many tasks", async () => {
      const count = 20;
      let turns = 0;
      let busy = true;
      const turn = (): void => {
        turns++;
        if (busy) setImmediate(turn);
      };
      setImmediate(turn);
      await Promise.all(Array.from({ length: count }, (_, i) => run(`t${i}`, "true")));
      busy = false;
      assert.ok(turns >= count / 2, `${turns} turns for ${count} starts`);
    });

    it("gives a task its own namespaces only in a sandbox", async () => {
      const names = ["mnt", "uts", "ipc", "pid"];
      const links = names.map((name) => `/proc/self/ns/${name}`);
      const lines = await output(await run("t1", "readlink", ...links));
      assert.equal(lines.length, names.length);
      for (const [i, line] of lines.entries())
        assert.equal(line !== `stdout ${readlinkSync(links[i] ?? "")}`, sandbox, line);
    });

    it("reports how a program exited", async () => {
      assert.equal((await (await run("t0", "true")).wait(signal)).code, 0);
      assert.equal((await (await run("t3", "sh", "-c", "exit 3")).wait(signal)).code, 3);
      const killed = await run("t9", "sh", "-c", "kill -9 $$");
      assert.equal((await killed.wait(signal)).code, 137);
      assert.deepEqual(await killed.facts(signal), {
        containerId: "",
        pid: 0,
        exitCode: 137,
        ports: [],
        outdatedVolumes: [],
      });
    });

    it("keeps both streams, and an unfinished last line", async () => {
      const lines = await output(await run("t1", "sh", "-c", "echo a; echo b >&2; printf c"));
      assert.deepEqual(lines.toSorted(), ["stderr b", "stdout a", "stdout c"]);
    });

    it("ends a followed log with the task, however it ends", async () => {
      const finished = await run("t1", "echo", "one");
      assert.deepEqual(await linesOf(finished, { follow: true }), ["stdout one"]);
      const stopped = await run("t2", "sleep", "1000");
      const lines = linesOf(stopped, { follow: true });
      await stopped.shutdown(signal);
      assert.deepEqual(await lines, []);
      const early = linesOf(stopped, { follow: true });
      await stopped.remove(signal);
      const late = linesOf(stopped, { follow: true, tail: 5 });
      await stopped.remove(signal);
      assert.deepEqual([await early, await late], [[], []]);
      assert.equal(existsSync(join(dir, "logs", "t2.out")), false);
    });

    it("starts in a session of its own", async () => {
      const controller = await run("t1", "sleep", "1000");
      const facts = await controller.facts(signal);
      const stat = readStat(facts?.pid ?? 0);
      assert.notEqual(stat?.session, readStat(process.pid)?.session);
      assert.equal(stat?.session, stat?.group);
    });

    it("ignores a repeated start", async () => {
      const controller = await run("t1", "sleep", "1000");
      const before = await controller.facts(signal);
      await controller.start(signal);
      const again = runtime.controller(processTask("t1", { command: ["sleep", "1000"] }), noFiles);
      await again.start(signal);
      assert.deepEqual(await again.facts(signal), before);
    });

    it("stops with the stop signal and reports the program's own status", async () => {
      const script = 'trap "exit 7" USR1; echo up; while :; do sleep 0.01; done';
      const task = processTask("t1", { command: ["sh", "-c", script], stopSignal: "usr1" });
      const controller = runtime.controller(task, noFiles);
      started.push(controller);
      await controller.start(signal);
      await eventually(async () => (await linesOf(controller)).length === 1);
      await controller.shutdown(signal);
      assert.equal((await controller.wait(signal)).code, 7);
    });

    it("does not lose a stop signal that comes right after the start", async () => {
      for (let i = 0; i < 20; i++) {
        const controller = await run(`t${i}`, "sleep", "1000");
        await controller.shutdown(signal);
        assert.equal((await controller.wait(signal)).code, 143);
      }
    });

    it("kills the whole group after the grace period", async () => {
      const script = 'trap "" TERM; (trap "" TERM; sleep 1001) & echo up; wait';
      const task = processTask("t1", {
        command: ["sh", "-c", script],
        stopGracePeriodNs: { value: 50e6 },
      });
      const controller = runtime.controller(task, noFiles);
      started.push(controller);
      await controller.start(signal);
      await eventually(async () => (await linesOf(controller)).length === 1);
      await eventually(() => runs("sleep 1001"));
      await controller.shutdown(signal);
      assert.equal((await controller.wait(signal)).code, 137);
      await eventually(() => !runs("sleep 1001"));
    });

    it("leaves no process in a group whose leader has exited", async () => {
      const controller = await run("t1", "sh", "-c", "sleep 1002 & echo up");
      await output(controller);
      await eventually(() => !runs("sleep 1002"));
    });

    it("adopts a task after a restart, and still gets its exit status", async () => {
      const flag = join(dir, "go");
      const controller = await run(
        "t1",
        "sh",
        "-c",
        `echo one; until [ -e ${flag} ]; do sleep 0.02; done; echo two; exit 5`,
      );
      const before = await controller.facts(signal);
      await runtime.close();
      runtime = await open();
      await runtime.adopt(new Set(["t1"]), signal);
      const again = runtime.controller(processTask("t1", { command: ["sh"] }), noFiles);
      started.splice(0, 1, again);
      assert.equal((await again.facts(signal))?.pid, before?.pid);
      await writeFile(flag, "");
      assert.equal((await again.wait(signal)).code, 5);
      assert.deepEqual(await linesOf(again, { follow: true }), ["stdout one", "stdout two"]);
    });

    it("reports that a task runs again, if the last swarmd has reported it as paused", async () => {
      await run("t1", "sleep", "1000");
      await runtime.close();
      runtime = await open();
      await runtime.adopt(new Set(["t1"]), signal);
      const container = make("ContainerStatus", { paused: true });
      const status = make("TaskStatus", { state: TaskState.RUNNING, container });
      const task = { ...processTask("t1", { command: ["sleep"] }), status };
      const again = runtime.controller(task, noFiles);
      started.splice(0, 1, again);
      const reported: boolean[] = [];
      const ended = again.wait(signal, undefined, async ({ isPaused = false }) => {
        reported.push(isPaused);
      });
      await eventually(() => reported.length > 0);
      await again.shutdown(signal, 0);
      await ended;
      assert.deepEqual(reported, [false]);
    });

    it("does not take an exit with 0 that it has missed for the completion of a service", async () => {
      await (await run("t1", "true")).wait(signal);
      await runtime.close();
      runtime = await open();
      await runtime.adopt(new Set(["t1"]), signal);
      const serviceAnnotations = make("Annotations", { labels: { "skep.compose": "true" } });
      const task = { ...processTask("t1", { command: ["true"] }), serviceAnnotations };
      const job = runtime.controller({ ...task, jobIteration: { index: 1 } }, noFiles);
      assert.equal((await job.wait(signal)).code, 0);
      // A controller keeps the task as it first saw it, which for a successor is before it may start.
      const server = runtime.controller({ ...task, desiredState: TaskState.READY }, noFiles);
      started.splice(0, 1, server);
      await assert.rejects(server.wait(signal), /ended while swarmd was down/);
    });

    it("kills unknown tasks at startup, and deletes their files", async () => {
      const controller = await run("t1", "sleep", "1000");
      const pid = (await controller.facts(signal))?.pid ?? 0;
      await runtime.close();
      runtime = await open();
      await runtime.adopt(new Set(["other"]), signal);
      await eventually(async () => (readStat(pid)?.state ?? "Z") === "Z");
      assert.equal(existsSync(join(dir, "records", "t1.json")), false);
      assert.equal(existsSync(join(dir, "logs", "t1.out")), false);
      started.splice(0);
    });

    it("adopts a process whose record was never written", async () => {
      const controller = await run("t1", "sleep", "1000");
      const pid = (await controller.facts(signal))?.pid;
      await rm(join(dir, "records", "t1.json"));
      await runtime.close();
      runtime = await open();
      await runtime.adopt(new Set(["t1"]), signal);
      const again = runtime.controller(processTask("t1", { command: ["sleep"] }), noFiles);
      started.splice(0, 1, again);
      assert.equal((await again.facts(signal))?.pid, pid);
    });

    it("kills exec commands left by an earlier swarmd, and does not mistake them for the task", async () => {
      const controller = await run("t1", "sleep", "1000");
      const pid = (await controller.facts(signal))?.pid ?? 0;
      // A process shows no environment while the kernel loads its program.
      let environ: string[] = [];
      await eventually(() => {
        environ = readFileSync(`/proc/${pid}/environ`, "utf8").split("\0").filter(Boolean);
        return environ.includes(`${TASK_MARK}=t1`);
      });
      const env = Object.fromEntries(environ.map((entry) => entry.split(/=(.*)/s, 2)));
      // In its own session, and orphaned.
      const script = 'setsid sh -c "sleep 1000; true" & echo $!';
      const starter = spawn("sh", ["-c", script], { env: { ...env, [COMMAND_MARK]: "1" } });
      let told = "";
      for await (const chunk of starter.stdout.iterator({ destroyOnReturn: false })) {
        told += String(chunk);
        if (told.endsWith("\n")) break;
      }
      const lost = Number(told);
      starter.stdout.destroy();
      const mine = await controller
        .taskAccess()
        .exec(
          { command: ["sleep", "1000"], env: [], user: "", dir: "", stdin: false, terminal: null },
          signal,
        );
      await eventually(() => readStat(lost)?.session === lost && processTree(lost).length === 2);
      const [, child] = processTree(lost);
      await rm(join(dir, "records", "t1.json"));
      await runtime.close();
      runtime = await open();
      await runtime.adopt(new Set(["t1"]), signal);
      for (const gone of [lost, child?.pid ?? 0])
        await eventually(() => (readStat(gone)?.state ?? "Z") === "Z");
      const again = runtime.controller(processTask("t1", { command: ["sleep"] }), noFiles);
      started.splice(0, 1, again);
      assert.equal((await again.facts(signal))?.pid, pid);
      // A command whose session is still open keeps running.
      await mine.signal("SIGTERM");
      assert.equal(await mine.wait(signal), 143);
    });

    it("does not mistake a process with a reused pid for the task", async () => {
      const stranger = spawn("sleep", ["1000"]);
      await (await run("t1", "true")).wait(signal);
      await runtime.close();
      const path = join(dir, "records", "t1.json");
      const record = JSON.parse(readFileSync(path, "utf8"));
      await writeFile(path, JSON.stringify({ ...record, pid: stranger.pid }));
      runtime = await open();
      await runtime.adopt(new Set(["t1"]), signal);
      const again = runtime.controller(processTask("t1", { command: ["sleep"] }), noFiles);
      await again.remove(signal);
      assert.equal(readStat(stranger.pid ?? 0)?.state, "S");
      stranger.kill();
      started.splice(0);
    });

    const healthOf = (script: string, retries: number) =>
      make("HealthConfig", { test: ["CMD-SHELL", script], intervalNs: 20e6, retries });

    it("is started only when healthy", async () => {
      const flag = join(dir, "healthy");
      const healthcheck = healthOf(`test -e ${flag}`, 1_000);
      const task = processTask("t1", { command: ["sleep", "1000"], healthcheck });
      const controller = runtime.controller(task, noFiles);
      started.push(controller);
      let done = false;
      const start = controller.start(signal).then(() => {
        done = true;
      });
      await eventually(async () => (await controller.facts(signal)) !== null);
      assert.equal(done, false);
      await writeFile(flag, "");
      await start;
    });

    it("has ordinary resource limits, not those of swarmd", async () => {
      const score = "/proc/self/oom_score_adj";
      const before = readFileSync(score, "utf8");
      try {
        writeFileSync(score, "-500");
      } catch {
        // Only root may lower the score; the rest of the test works for any user.
      }
      const lines = await output(await run("t1", "sh", "-c", `ulimit -n; cat ${score}`));
      writeFileSync(score, before);
      assert.deepEqual(lines, ["stdout 1024", `stdout ${Math.max(0, Number(before))}`]);
    });

    it("fails to start when it becomes unhealthy or exits before it is healthy", async () => {
      const check = (script: string, more: object = {}) => ({
        command: ["sleep", "1000"],
        healthcheck: { ...healthOf(script, 2), ...more },
      });
      const ended = { command: ["sh", "-c", "exit 3"], healthcheck: healthOf("sleep 1000", 9) };
      for (const [id, spec, text] of [
        ["t1", check("exit 3"), /^unhealthy process: its health check exited with 3$/],
        ["t3", check("echo no >&2; echo database >&2; false"), /^unhealthy process: no database$/],
        ["t4", check("yes | head -c 9999999; false"), /^unhealthy process: (y ){99}y ?$/],
        ["t5", check("sleep 1000", { timeoutNs: 20e6 }), /^unhealthy process: .* 20 ms$/],
        ["t2", ended, /non-zero exit \(3\)/],
      ] as const) {
        const controller = runtime.controller(processTask(id, spec), noFiles);
        started.push(controller);
        await assert.rejects(controller.start(signal), { message: text });
        assert.equal((await controller.facts(signal))?.pid, 0);
      }
    });

    it("fails when it becomes unhealthy later, regardless of its exit code", async () => {
      const flag = join(dir, "sick");
      const script = 'trap "exit 0" TERM; while :; do sleep 0.01; done';
      const healthcheck = healthOf(`echo is it?; test ! -e ${flag}`, 1);
      const task = processTask("t1", { command: ["sh", "-c", script], healthcheck });
      const controller = runtime.controller(task, noFiles);
      started.push(controller);
      await controller.start(signal);
      await writeFile(flag, "");
      const told: unknown[] = [];
      const exit = await controller.wait(signal, async (reason) => {
        told.push([reason, (await controller.facts(signal))?.pid !== 0]);
      });
      const error = "unhealthy process: is it?";
      assert.deepEqual(exit, { code: 0, error });
      assert.deepEqual(told, [[error, true]], "it still runs when that is told");
    });

    it("provides secrets and configs as files with the specified mode, and deletes them", async () => {
      const spec = make("SecretSpec", { data: Buffer.from("pa{{.Task.Slot}}ss") });
      const templated = { ...spec, templating: make("Driver", { name: "golang" }) };
      const files: TaskFiles = {
        ...noFiles,
        secret: (id) =>
          make("Secret", { id, spec: id === "s2" ? make("SecretSpec", templated) : spec }),
        config: (id) =>
          make("Config", { id, spec: make("ConfigSpec", { data: Buffer.from("conf") }) }),
      };
      const target = (name: string, mode = 0) =>
        make("FileTarget", { name, mode, uid: "0", gid: "0" });
      const task = processTask("t1", {
        command: ["sh", "-c", "cd $SKEP_SECRETS_DIR; cat a; echo; cat b/c; stat -c %a a . b/c"],
        secrets: [
          make("SecretReference", { secretId: "s1", file: target("a", 0o400) }),
          make("SecretReference", { secretId: "s2", file: target("/b/c") }),
        ],
        configs: [make("ConfigReference", { configId: "c1", target: "file", file: target("d") })],
      });
      const controller = runtime.controller(task, files);
      started.push(controller);
      await controller.prepare(signal);
      await controller.start(signal);
      assert.deepEqual(await output(controller), [
        "stdout pa{{.Task.Slot}}ss",
        "stdout pa3ss400",
        "stdout 700",
        "stdout 444",
      ]);
      await controller.remove(signal);
      assert.equal(existsSync(taskFileDirOf(dir)), false);
    });

    // Without a sandbox, all tasks run as swarmd's user.
    if (sandbox)
      it("runs as another user, who alone can read the secrets, when sandboxed", async () => {
        const target = make("FileTarget", {
          name: "a",
          mode: 0o400,
          uid: "nobody",
          gid: "nogroup",
        });
        const task = processTask("t1", {
          command: ["sh", "-c", "echo $(id -un):$(id -gn) $(cat $SKEP_SECRETS_DIR/a); exit 4"],
          user: "nobody:nogroup",
          secrets: [make("SecretReference", { secretId: "s1", file: target })],
        });
        const spec = make("SecretSpec", { data: Buffer.from("pass") });
        const files: TaskFiles = { ...noFiles, secret: (id) => make("Secret", { id, spec }) };
        const controller = runtime.controller(task, files);
        started.push(controller);
        await controller.prepare(signal);
        await controller.start(signal);
        assert.equal((await controller.wait(signal)).code, 4);
        assert.deepEqual(await linesOf(controller), ["stdout nobody:nogroup pass"]);
      });

    it("waits for a secret that has not arrived yet", async () => {
      const secrets = [
        make("SecretReference", { secretId: "s1", file: make("FileTarget", { name: "a" }) }),
      ];
      const controller = runtime.controller(
        processTask("t1", { command: ["true"], secrets }),
        noFiles,
      );
      await assert.rejects(controller.prepare(signal), (error) =>
        isSwarmError(error, "unavailable"),
      );
    });

    const refused = [
      ["an unknown user", { command: ["true"], user: "nobody-like-this" }, "invalid"],
      ["a relative directory", { command: ["true"], dir: "x" }, "invalid"],
      ["an unknown stop signal", { command: ["true"], stopSignal: "SIGNOPE" }, "invalid"],
      ["no command", { command: [] }, "invalid"],
      ["a template of an unknown field", { command: ["true"], env: ["A={{.B}}"] }, "invalid"],
    ] as const;
    for (const [what, spec, code] of refused) {
      it(`refuses ${what} before it starts`, async () => {
        const controller = runtime.controller(processTask("t1", spec), noFiles);
        await assert.rejects(controller.prepare(signal), (error) => isSwarmError(error, code));
      });
    }

    it("fails to start a missing program", async () => {
      const controller = runtime.controller(processTask("t1", { command: ["nope-nope"] }), noFiles);
      await controller.prepare(signal);
      await assert.rejects(controller.start(signal), /executable "nope-nope" not found in \$PATH/);
    });

    it("does not blame PATH for an explicit path that does not exist", async () => {
      const controller = runtime.controller(processTask("t1", { command: ["/no/pe"] }), noFiles);
      await controller.prepare(signal);
      await assert.rejects(controller.start(signal), /executable "\/no\/pe" not found$/);
    });

    it("refuses a container", () => {
      assert.throws(
        () => runtime.controller(containerTask("t1", { image: "nginx" }), noFiles),
        (error) => isSwarmError(error, "failed-precondition"),
      );
    });
  });

import assert from "node:assert/strict";
import { abortable } from "../../../../lib/abort.ts";
import { make } from "../../../../proto/codec.ts";
import { PortProtocol, TaskState, type TaskSpec } from "../../../../proto/generated.ts";
import type { TableSocket } from "../../../../worker/runtime/listened-ports.ts";
import { ProbeFaults } from "../../../../worker/runtime/probes/faults.ts";
import { ProbedController } from "../../../../worker/runtime/probes/probed-controller.ts";
import type { ProbeResult } from "../../../../worker/runtime/probes/probe-state.ts";
import type { TaskController, TaskExit, TaskFacts } from "../../../../worker/runtime/runtime.ts";
import { SimClock } from "../../../fakes/sim-clock.ts";

const probe = make("Probe", { target: "http:80/?token=x", intervalNs: 1e9, retries: 2 });
const UNREADY = "readiness probe http:80/: 503";
const KINDS = { "+": "passed", "-": "failed", "?": "unknown" } as const;

function open(step: "start" | "wait", spec: Partial<TaskSpec>, notReady = "") {
  const clock = new SimClock();
  const seen = {
    notReady,
    events: [] as string[],
    outcome: "pending" as unknown,
    sockets: [] as TableSocket[],
    own: {} as Partial<TaskFacts>,
    isFrozen: false,
  };
  let kind: ProbeResult["kind"] = "failed";
  let end!: (exit: TaskExit) => void;
  const ended = new Promise<TaskExit>((resolve) => (end = resolve));
  const inner: Partial<TaskController> = {
    start: async () => {},
    wait: (signal) => abortable(ended, signal),
    facts: async () => ({ pid: 1, ...seen.own }) as TaskFacts,
    wasFrozenSince: () => seen.isFrozen,
    async shutdown() {
      seen.events.push("stop");
      end({ code: 0, error: "" });
    },
  };
  const status = make("TaskStatus", {
    state: step === "start" ? TaskState.STARTING : TaskState.RUNNING,
    container: make("ContainerStatus", { notReady }),
  });
  const ports = [
    make("PortConfig", { targetPort: 80 }),
    make("PortConfig", { targetPort: 443 }),
    make("PortConfig", { targetPort: 53, protocol: PortProtocol.UDP }),
  ];
  const endpoint = make("Endpoint", { ports });
  const task = make("Task", { spec: make("TaskSpec", spec), status, endpoint });
  const prober = {
    of: () => ({
      probe: async () => ({ kind, reason: "503" }),
      sockets: async () => seen.sockets,
      release() {},
    }),
  };
  const faults = new ProbeFaults();
  const controller = new ProbedController(task, inner as TaskController, {
    clock,
    prober,
    faults,
  });
  const { signal } = new AbortController();
  const onFacts = async (facts: TaskFacts) => void (seen.notReady = facts.notReady ?? "");
  const leave = async () => void seen.events.push("leave");
  const note = (outcome: unknown) => (seen.outcome = outcome);
  (step === "start"
    ? controller.start(signal, onFacts)
    : controller.wait(signal, leave, onFacts)
  ).then(note, note);
  /** Plays one result per second. Returns `r` for each second after which the task was ready, otherwise `.`. */
  async function play(results: string): Promise<string> {
    let states = "";
    await clock.advance(0);
    for (const sign of results) {
      kind = KINDS[sign as keyof typeof KINDS];
      await clock.advance(1_000);
      states += seen.notReady === "" ? "r" : ".";
    }
    return states;
  }
  return { seen, play, end, faults, facts: () => controller.facts(signal) };
}

describe("a task with probes", () => {
  it("reports a probe that cannot run, until it runs again or the task ends", async () => {
    const { play, end, faults } = open("wait", { readiness: probe });
    const details: string[] = [];
    faults.onChange(() => details.push(faults.detail));
    await play("+??-?");
    end({ code: 0, error: "" });
    await play("?");
    const fault = "readiness probe http:80/ of task : 503";
    assert.deepEqual(details, [fault, "", fault, ""]);
  });

  it("starts until it is first ready, and says why after its start period", async () => {
    const { seen, play, facts } = open("start", { readiness: { ...probe, startPeriodNs: 5e9 } });
    assert.equal(await play("--------"), "rrrrrr..");
    assert.deepEqual([seen.outcome, seen.notReady], ["pending", UNREADY]);
    await play("+");
    assert.deepEqual([seen.outcome, (await facts())?.notReady], [undefined, ""]);
  });

  it("fails to start if it exits before it is ready", async () => {
    const exits = open("start", { readiness: probe });
    exits.end({ code: 3, error: "" });
    await exits.play("-");
    assert.match(String(exits.seen.outcome), /exit \(3\): it ended before it was ready/);
  });

  it("is not stopped by its liveness probe before it is first ready, and says so", async () => {
    const { seen, play } = open("start", { readiness: probe, liveness: probe });
    await play("-".repeat(30));
    assert.deepEqual([seen.outcome, seen.events], ["pending", []]);
    assert.equal(seen.notReady, `${UNREADY}; the liveness probe waits until it is first ready`);
    await play("+");
    assert.equal(seen.outcome, undefined);
  });

  it("is stopped by its liveness probe once it has been ready, even if a new swarmd finds it unready", async () => {
    const { seen, play } = open("wait", { readiness: probe, liveness: probe }, UNREADY);
    await play("--");
    assert.deepEqual(seen.events, ["leave", "stop"]);
  });

  it("turns unready without being stopped, and returns more slowly while it flaps", async () => {
    const { seen, play } = open("wait", { readiness: probe });
    assert.equal(await play("-+--+--++--++++"), "rrr.rr..rr....r");
    await play("+".repeat(30));
    assert.equal(await play("--+"), "r.r");
    assert.deepEqual(seen.events, []);
  });

  it("keeps its verdict across a restart of swarmd and faults of the prober", async () => {
    const { seen, play } = open("wait", { readiness: probe, liveness: probe }, UNREADY);
    assert.equal(await play("???+???"), "...rrrr");
    assert.deepEqual(seen.events, []);
  });

  it("stays unready for its runtime's reason", async () => {
    const { seen, play, facts } = open("wait", { readiness: probe });
    seen.own = { notReady: "a sidecar restarts" };
    await play("+");
    assert.equal((await facts())?.notReady, "a sidecar restarts");
  });

  it("does not count probes that overlap the pause for a backup, even as faults of the node", async () => {
    const { seen, play, faults } = open("wait", { readiness: probe, liveness: probe });
    seen.isFrozen = true;
    assert.equal(await play("----?"), "rrrrr");
    assert.deepEqual([seen.events, faults.detail], [[], ""]);
    seen.isFrozen = false;
    await play("--");
    assert.deepEqual(seen.events, ["leave", "stop"]);
  });

  it("is stopped by its liveness probe, but not while it starts, is paused or lacks a sidecar", async () => {
    const { seen, play } = open("wait", { liveness: { ...probe, startPeriodNs: 60e9 } });
    await play("----+");
    for (const own of [{ isPaused: true }, { notReady: "a sidecar restarts" }]) {
      seen.own = own;
      await play("---");
    }
    assert.deepEqual(seen.events, []);
    seen.own = {};
    await play("--");
    assert.deepEqual(seen.events, ["leave", "stop"]);
    assert.deepEqual(seen.outcome, { code: 0, error: "liveness probe http:80/: 503" });
  });
});

describe("a task that listens at a published port only on loopback", () => {
  const local = (port: number) => ({ port, listens: true, isOnLoopback: true }) as TableSocket;
  const open80 = { ...local(80), isOnLoopback: false };

  it("does not become ready until some container of it listens on another address", async () => {
    const { seen, play } = open("start", { readiness: probe, liveness: probe });
    seen.sockets = [local(80)];
    await play("++++");
    assert.equal(seen.outcome, "pending");
    assert.match(seen.notReady, /port 80 is published.* only on loopback.* listen on 0\.0\.0\.0/);
    seen.sockets = [local(80), open80];
    await play("+");
    assert.equal(seen.outcome, undefined);
  });

  it("is not confused with a port that is unpublished, for UDP, or not listened on", async () => {
    const { seen, play } = open("start", { readiness: probe });
    seen.sockets = [local(9000), local(53), { ...local(443), listens: false }];
    await play("+");
    assert.equal(seen.outcome, undefined);
  });

  it("turns unready if it opens that port late, and stays live", async () => {
    const { seen, play } = open("wait", { readiness: probe, liveness: probe }, UNREADY);
    seen.sockets = [open80];
    assert.equal(await play("++"), "rr");
    seen.sockets = [open80, local(443)];
    assert.equal(await play("+++++"), "r....");
    assert.deepEqual(seen.events, []);
  });

  it("is ready if it may redirect its clients, or if an earlier swarmd has found it ready", async () => {
    const container = make("ContainerSpec", { capabilityAdd: ["CAP_NET_ADMIN"] });
    const meshed = open("start", { readiness: probe, runtime: "container", container });
    const adopted = open("wait", { readiness: probe });
    for (const { seen, play } of [meshed, adopted]) {
      seen.sockets = [local(80)];
      assert.equal(await play("++++"), "rrrr");
    }
    assert.equal(meshed.seen.outcome, undefined);
  });
});

import assert from "node:assert/strict";
import { SwarmError } from "../../../lib/errors.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { GATES_PAUSE_MS, runGates } from "../../../manager/gates/gates.ts";
import { Store } from "../../../manager/store/store.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  GateReportVerdict,
  TaskState,
  UpdateStatusState,
  type AccessInput,
  type AccessOutput,
  type Release,
} from "../../../proto/generated.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { aService, aTask } from "../../fakes/objects.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

const { OPEN, CLOSED, UNKNOWN } = GateReportVerdict;
const ASKED_AT = 1_000;

describe("the gates of releases", () => {
  let clock: SimClock;
  let store: Store;
  let abort: AbortController;
  let running: Promise<void>;
  /** The commands that were run, each with its task. */
  let commands: string[];
  let exit: () => number;
  let metric: () => string;

  const start = () => {
    abort = new AbortController();
    const modules = {
      nodeId: "m1",
      store,
      clock,
      readMetric: async () => metric(),
      taskAccess: {
        async *open(inputs: AsyncIterable<AccessInput>): AsyncIterable<AccessOutput> {
          for await (const input of inputs) {
            assert(input.kind === "ask" && input.ask.kind === "exec");
            const { command, user } = input.ask.exec;
            commands.push(`${input.ask.taskIds.join()}: ${command.join("|")} ${user}`.trim());
          }
          yield { kind: "started", started: true };
          yield { kind: "stdout", stdout: Buffer.from(`${" ".repeat(400)}3 checks\n`) };
          yield { kind: "stderr", stderr: Buffer.from("no database\n") };
          yield { kind: "exit", exit: exit() };
        },
      },
    };
    running = runGates(modules, abort.signal);
  };
  beforeEach(() => {
    clock = new SimClock();
    store = new Store({ clock, random: new SeededRandom("gates") });
    store.attach(new LocalRaft(store));
    commands = [];
    exit = () => 0;
    metric = () => "0";
    start();
  });
  afterEach(async () => {
    abort.abort();
    await running;
  });

  const ask = async (release: Fields<Release>) => {
    const service = aService("web", { spec: { release: make("Release", release) } });
    const progress = make("ReleaseProgress", { gatesSinceMs: ASKED_AT });
    const updateStatus = make("UpdateStatus", {
      state: UpdateStatusState.UPDATING,
      release: progress,
    });
    const status = make("TaskStatus", { state: TaskState.RUNNING });
    await store.update((tx) => {
      tx.create("service", { ...service, updateStatus });
      tx.create(
        "task",
        aTask("old", service, { status, specVersion: { index: 0 }, spec: make("TaskSpec") }),
      );
      tx.create("task", aTask("new", service, { status, slot: 2 }));
    });
  };
  const report = () => store.view.service.get("web")?.gateReport;
  const verdict = async (wanted: GateReportVerdict) => {
    await clock.until(() => report()?.verdict === wanted, 600_000);
    assert.equal(report()?.gatesSinceMs, ASKED_AT);
    return report()?.reason;
  };

  it("open when the command succeeds in a new task and the metric is within its limit", async () => {
    const gateMetric = make("MetricGate", { url: "http://monitoring.example", limit: 1 });
    await ask({ gateCommand: "test -f '/tmp/a b'", gateMetric });
    assert.equal(await verdict(OPEN), "");
    assert.deepEqual(commands, ["new: test|-f|/tmp/a b"]);
  });

  it("are closed with the evidence when one of them fails", async () => {
    exit = () => 3;
    await ask({ gateCommand: "false" });
    assert.equal(
      await verdict(CLOSED),
      "its gate's command failed with exit status 3 in task new: 3 checks no database",
    );
  });

  it("report the value that exceeds the limit", async () => {
    metric = () => "7.5";
    await ask({ gateMetric: make("MetricGate", { url: "http://monitoring.example", limit: 1 }) });
    assert.equal(await verdict(CLOSED), "its gate's metric is 7.5, not < 1");
  });

  it("are retried while undecided, even by the next leader", async () => {
    let asked = 0;
    metric = () => {
      asked++;
      throw new SwarmError("unavailable", "no reply");
    };
    await ask({ gateMetric: make("MetricGate", { url: "http://monitoring.example", limit: 1 }) });
    assert.equal(await verdict(UNKNOWN), "its gate's metric is unknown: no reply");
    await clock.advance(3 * GATES_PAUSE_MS);
    assert.equal(asked, 4);
    abort.abort();
    await running;
    metric = () => "0";
    start();
    await verdict(OPEN);
  });
});

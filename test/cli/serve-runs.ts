import { linked } from "../../lib/abort.ts";
import { systemClock } from "../../lib/clock.ts";
import { silentLog } from "../../lib/log.ts";
import { systemRandom } from "../../lib/random.ts";
import { runChecks } from "../../manager/control/one-off.ts";
import { DetachedRuns } from "../../manager/one-off/detached-runs.ts";
import { Leases } from "../../manager/node-work/leases.ts";
import type { DataModules } from "../../manager/volumes/modules.ts";
import { operate } from "../../manager/node-work/operation.ts";
import { runSpec } from "../../manager/one-off/run-spec.ts";
import { runController } from "../../manager/store/controller.ts";
import { make } from "../../proto/codec.ts";
import { type ExecAsk, type Task } from "../../proto/generated.ts";
import type { RaftStatus } from "../../raft/index.ts";
import type { ComposeRig } from "./compose-rig.ts";

/** The leader's real work on a run. Its command prints `done`. */
export function serveRuns(
  { cluster }: ComposeRig,
  onRun: (task: Task, ask: ExecAsk) => Promise<unknown>,
) {
  const { store } = cluster;
  const life = linked(new AbortController().signal);
  const base = { store, clock: systemClock, random: systemRandom, log: silentLog };
  const leases = new Leases(store);
  const nodes = {
    async *ask(_: string, { taskIds, attach }: { taskIds: string[]; attach: ExecAsk }) {
      await onRun(store.view.task.resolve(taskIds[0]!), attach);
      yield { kind: "started", started: true };
      yield { kind: "stdout", stdout: Buffer.from("done") };
      yield { kind: "exit", exit: 0 };
    },
  };
  const modules = {
    ...base,
    leases,
    nodes,
  } as unknown as DataModules;
  const checks = runChecks({ raft: { status: () => ({ members: [] }) as unknown as RaftStatus } });
  cluster.access = {
    async *open(inputs, { caller, signal }) {
      const { value: first } = await inputs[Symbol.asyncIterator]().next();
      if (first.ask.kind !== "runSpec")
        return yield {
          kind: "inventory",
          inventory: make("Inventory", { volumes: cluster.volumes }),
        };
      yield* operate(
        (client) => runSpec(first.ask.runSpec, modules, checks, { ...client, caller }),
        inputs,
        systemClock,
        signal,
      );
    },
  };
  const running = Promise.all(
    [leases, new DetachedRuns(store)].map((one) => runController(one, base, life.signal)),
  );
  return () => (life.abort(), running);
}

import assert from "node:assert/strict";
import { InvariantError } from "../../lib/assert.ts";
import { SwarmError } from "../../lib/errors.ts";
import { silentLog } from "../../lib/log.ts";
import { runAllocator } from "../../manager/allocator/allocator.ts";
import { shownVolumes } from "../../manager/volumes/inventory.ts";
import { salvagedList } from "../../manager/volumes/salvaged-list.ts";
import { runReplicated } from "../../manager/orchestrator/service-modes.ts";
import { WorkQueue } from "../../manager/orchestrator/work-queue.ts";
import { runScheduler } from "../../manager/scheduler/scheduler.ts";
import { runController, type Controller } from "../../manager/store/controller.ts";
import { Isolation } from "../../manager/store/isolation.ts";
import { runLeadership } from "../../manager/store/leader-loops.ts";
import type { Transaction } from "../../manager/store/transaction.ts";
import { make } from "../../proto/codec.ts";
import { PruneClass, TaskState } from "../../proto/generated.ts";
import { aConfig, aService, aTask } from "../fakes/objects.ts";
import { RecordCluster } from "./volumes/record-cluster.ts";
import { Harness, type Loop } from "./orchestrator/harness.ts";

/** Makes a field of a stored object throw, as a damaged record makes its readers. Returns the repair. */
function spoil(object: object | null | undefined, field: string): () => void {
  assert.ok(object);
  const before = Object.getOwnPropertyDescriptor(object, field);
  assert.ok(before);
  const get = (): never => {
    throw new TypeError("the record is damaged");
  };
  Object.defineProperty(object, field, { get });
  return () => void Object.defineProperty(object, field, before);
}

const supervised =
  (loop: Loop): Loop =>
  (modules, signal) =>
    runLeadership({ whole: (inner) => loop(modules, inner) }, modules, signal);

describe("a bad record", () => {
  let harness: Harness;
  afterEach(() => harness.stop());
  const shown = (): readonly string[] =>
    harness.faults?.list.map(({ loop, kind, id }) => `${loop} ${kind} ${id}`.trim()) ?? [];
  const open = async (loop: Loop, hasScheduler = false): Promise<void> => {
    harness = await Harness.open({ loops: [loop], hasFaults: true, hasScheduler });
  };

  it("does not keep the orchestrator from the other services, and is served once it is repaired", async () => {
    await open(runReplicated);
    await harness.stop();
    const ids = ["a", "b", "c", "bad", "d", "e"];
    await harness.add(...ids.map((id) => aService(id, { replicas: 2 })));
    const repair = spoil(harness.service("bad").spec, "replicated");
    harness.start();
    await harness.clock.until(() => shown().length > 0, 60_000);
    await harness.clock.advance(60_000);
    assert.deepEqual(
      ids.map((id) => harness.tasks(id).length),
      [2, 2, 2, 0, 2, 2],
    );
    assert.deepEqual(shown(), ["replicated orchestrator service bad"]);
    assert.ok(Number(harness.faults?.list[0]?.times) <= 12, "the attempts get rarer");
    repair();
    await harness.converged("bad", 2, 11_000);
    assert.deepEqual(shown(), []);
  });

  it("of a large service does not keep a new leader's orchestrator from the other services", async () => {
    await open(supervised(runReplicated));
    await harness.stop();
    const large = aService("bad", { replicas: 2_001 });
    const status = make("TaskStatus", { state: TaskState.RUNNING });
    await harness.add(large, aService("a", { replicas: 2 }));
    await harness.store.update((tx) => {
      for (let slot = 1; slot <= 2_000; slot++)
        tx.create("task", aTask(`t${slot}`, large, { slot, nodeId: "node1", status }));
    });
    const repair = spoil(harness.store.view.task.get("t1000"), "preemption");
    harness.start();
    await harness.clock.until(() => shown().length > 0, 60_000);
    assert.equal(harness.tasks("a").length, 2);
    assert.deepEqual(shown(), ["replicated orchestrator service bad"]);
    repair();
    await harness.clock.until(
      () => harness.tasks("bad").some(({ slot }) => slot === 2_001),
      11_000,
    );
    assert.equal(harness.tasks("bad").length, 2_001);
  });

  it("does not keep the scheduler from the other services", async () => {
    await open(runScheduler, true);
    await harness.stop();
    const services = ["a", "bad", "b"].map((id) => {
      const task = make("TaskSpec", { ...aService(id).spec?.task, placement: make("Placement") });
      return aService(id, { spec: { task } });
    });
    await harness.add(...services);
    const status = make("TaskStatus", { state: TaskState.PENDING });
    await harness.store.update((tx) => {
      for (const one of services) tx.create("task", aTask(one.id, one, { status }));
    });
    const placed = (): readonly boolean[] =>
      services.map(({ id }) => harness.tasks(id)[0]?.nodeId !== "");
    const repair = spoil(harness.tasks("bad")[0]?.spec?.placement, "constraints");
    harness.start();
    await harness.clock.advance(30_000);
    assert.deepEqual(placed(), [true, false, true]);
    assert.deepEqual(shown(), ["scheduler service bad"]);
    repair();
    await harness.clock.advance(31_000);
    assert.deepEqual(placed(), [true, true, true]);
    assert.deepEqual(shown(), []);
  });

  for (const kind of ["service", "task"] as const)
    it(`of a ${kind} does not keep the allocator from the other tasks`, async () => {
      // Without the agents, which would allocate the tasks by themselves.
      await open(() => Promise.resolve());
      await harness.stop();
      const life = new AbortController();
      const ids = ["a", "bad", "b"];
      await harness.add(...ids.map((id) => aService(id)));
      const status = make("TaskStatus", { state: TaskState.NEW });
      await harness.store.update((tx) => {
        for (const id of ids) tx.create("task", aTask(id, aService(id), { status }));
      });
      const areNew = (): readonly boolean[] =>
        ids.map((id) => harness.tasks(id)[0]?.status?.state === TaskState.NEW);
      const spec =
        kind === "task" ? harness.tasks("bad")[0]?.spec : harness.service("bad").spec?.task;
      const repair = spoil(spec, "networks");
      const { store, clock, faults } = harness;
      const running = runAllocator({ store, clock, faults, log: silentLog }, life.signal);
      await clock.advance(30_000);
      assert.deepEqual(areNew(), [false, true, false]);
      assert.deepEqual(shown(), ["allocator service bad"]);
      repair();
      await clock.advance(31_000);
      assert.deepEqual(areNew(), [false, false, false]);
      assert.deepEqual(shown(), []);
      life.abort();
      await running;
    });

  describe("in a work queue", () => {
    let acts = 0;
    /** Creates two configs for each key, and calls `between` after the first. */
    const pairs =
      (between: (key: string) => string): Loop =>
      (modules, signal) => {
        const queue = new WorkQueue<true>("pairs", "key", modules);
        for (const key of ["a", "bad", "b"]) queue.add(key, true);
        acts = 0;
        const controller: Controller = {
          kinds: [],
          isolation: queue.isolation,
          retry: (key) => queue.retry(key),
          act: async (inner) => {
            acts++;
            await queue.process(
              modules,
              (tx) => {
                for (const [key] of queue) {
                  tx.create("config", aConfig(`${key}1`));
                  tx.create("config", aConfig(`${key}2`, between(key)));
                  queue.take(key);
                }
              },
              inner,
            );
            // The timer of the bad key is overdue.
            return 0;
          },
        };
        return runController(controller, modules, signal);
      };
    const written = (): readonly string[] =>
      [...harness.store.view.config.all()].map(({ id }) => id).toSorted();
    const throwing = (error: Error): Loop =>
      pairs((key) => {
        if (key === "bad") throw error;
        return `${key}2`;
      });

    for (const [what, loop] of [
      ["throws", throwing(new TypeError("half way"))],
      ["is refused", pairs((key) => (key === "bad" ? "bad1" : `${key}2`))],
    ] as const)
      it(`has nothing written of a plan that ${what}, and does not make the controller spin`, async () => {
        await open(loop);
        await harness.clock.until(() => written().length > 0, 1_000);
        await harness.clock.advance(10_000);
        assert.deepEqual(written(), ["a1", "a2", "b1", "b2"]);
        assert.deepEqual(shown(), ["pairs key bad"]);
        assert.ok(acts <= 41, `${acts} calls`);
      });

    for (const error of [new InvariantError("broken"), new SwarmError("not-leader", "lost")])
      it(`is not blamed for the error "${error.message}", which ends the loop`, async () => {
        let ended: unknown;
        await open((...args) =>
          throwing(error)(...args).catch((cause: unknown) => void (ended = cause)),
        );
        await harness.clock.advance(10_000);
        assert.equal(ended, error);
        assert.deepEqual([written(), shown()], [[], []]);
      });
  });

  it("restarts a controller that cannot mark it, without failing the commit", async () => {
    const controller: Controller = {
      kinds: ["config"],
      mark: () => {
        throw new TypeError("cannot mark");
      },
      act: () => Promise.resolve(undefined),
    };
    await open(supervised((modules, signal) => runController(controller, modules, signal)));
    for (const id of ["a", "b", "c"]) {
      await harness.store.update((tx) => tx.create("config", aConfig(id)));
      await harness.clock.advance(2_000);
    }
    assert.equal(harness.store.view.config.size, 3);
    assert.deepEqual(shown(), ["whole"]);
    await harness.clock.advance(15_000);
    assert.deepEqual(shown(), []);
  });

  for (const when of ["before its next plan", "while a plan is refused"] as const)
    it(`that cannot be marked ${when} keeps the controller from writing without it`, async () => {
      await open(() => Promise.resolve());
      const { store, clock } = harness;
      await store.update((tx) => tx.create("config", aConfig("shared")));
      const touch = (tx: Transaction): void => {
        const shared = tx.view.config.get("shared");
        assert.ok(shared);
        tx.update("config", { ...shared });
      };
      const error = new TypeError("cannot mark");
      let hasFailed = false;
      const controller: Controller = {
        kinds: ["config"],
        mark: () => {
          hasFailed = true;
          throw error;
        },
        act: async (signal) => {
          const other = store.update(touch);
          if (when === "before its next plan") await other;
          await store.update((tx) => {
            if (hasFailed) tx.create("config", aConfig("blind"));
            touch(tx);
          }, signal);
          return undefined;
        },
      };
      const { signal } = new AbortController();
      await assert.rejects(runController(controller, { store, clock }, signal), error);
      assert.deepEqual([hasFailed, store.view.config.get("blind")], [true, undefined]);
    });

  it("is no longer waited for if it passes before it is due", async () => {
    await open(() => Promise.resolve());
    const isolation = new Isolation({ loop: "some" }, { faults: harness.faults });
    isolation.setAside("bad", new TypeError("damaged"));
    isolation.passed("bad");
    assert.deepEqual([isolation.has("bad"), isolation.waitMs], [false, undefined]);
  });

  it("of a volume is reported, and leaves the other volumes listed and protected", async () => {
    const cluster = await RecordCluster.open({ nodes: 1, hasFaults: true });
    harness = cluster.harness;
    await cluster.create("db", { volumes: ["good"] });
    await cluster.create("other", { volumes: ["bad"] });
    const bad = [...harness.store.view.volumeCopy.all()].find(({ name }) => name === "bad");
    const repair = spoil(bad, "claims");
    const { signal } = new AbortController();
    const request = make("ListVolumesWork", { partial: true });
    const list = await shownVolumes(cluster.modules, request, signal).catch((error: unknown) =>
      salvagedList(cluster.modules, request, error, signal),
    );
    assert.deepEqual(
      list.volumes.map((one) => [
        one.volume?.name,
        one.users.length,
        one.isProtected,
        one.pruneClass,
      ]),
      [
        ["good", 1, true, PruneClass.KEPT],
        ["bad", 0, true, PruneClass.KEPT],
      ],
    );
    assert.match(list.skippedNodes[0]?.reason ?? "", /on node1 cannot be read/);
    for (let beat = 0; beat < 3; beat++) {
      cluster.modules.records.onHeartbeat("node1", "changed");
      await harness.clock.advance(5_000);
    }
    assert.deepEqual(shown(), ["volumeRecords node node1"]);
    repair();
    cluster.modules.records.onHeartbeat("node1", "changed");
    await harness.clock.advance(100);
    assert.deepEqual(shown(), []);
  });
});

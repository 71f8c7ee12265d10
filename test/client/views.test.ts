import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { BEHIND_MS, followSwarm, type Followed } from "../../client/follow/follow.ts";
import { BURST_MS, waitMs } from "../../client/follow/pacer.ts";
import { fullestNode } from "../../client/views/room.ts";
import { steering } from "../../contract/views/rollout.ts";
import { dependencyText, startOrder } from "../../contract/views/stacks.ts";
import type {
  DependencyStatus,
  ReleaseStatus,
  Service,
  ServiceSpec,
} from "../../contract/api/service-types.ts";
import type { Task } from "../../contract/api/types.ts";
import { MINUTE, node, service, task } from "../fakes/lists.ts";
import { SimClock } from "../fakes/sim-clock.ts";

describe("the set of actions for a rollout", () => {
  const possible = (State: string, Release?: ReleaseStatus): string =>
    steering(service("web", { UpdateStatus: { State, Release } })).join(" ");

  it("depends on its state, as docs/services.md says", () => {
    assert.equal(possible("updating"), "pause abort");
    const inPause = { Step: 1, Steps: 1, Phase: "pause" } as const;
    assert.equal(possible("updating", inPause), "continue pause abort");
    assert.equal(possible("paused"), "continue abort");
    assert.equal(possible("rollback_started"), "pause");
    assert.equal(possible("rollback_paused"), "continue");
    assert.equal(possible("completed"), "");
  });
});

describe("the capacity of a swarm", () => {
  it("names the ready node with the most reservations", () => {
    const services = [service("web", {}, 400), service("light")];
    const on = (NodeID: string, ServiceID: string): Task =>
      task("running", MINUTE, { NodeID, ServiceID });
    const tasks = [on("n1", "light"), on("n1", "light"), on("n2", "web")];
    assert.equal(fullestNode({ nodes: [node("n1"), node("n2")], services, tasks })?.ID, "n2");
    assert.equal(
      fullestNode({ nodes: [node("n1"), node("n2", "down")], services, tasks })?.ID,
      "n1",
    );
  });
});

describe("refresh pacing", () => {
  it("coalesces a burst of events, and uses at most a tenth of the time", () => {
    assert.equal(waitMs(0, undefined), 0);
    assert.equal(waitMs(100, { endedAt: 0, tookMs: 1 }), 900);
    assert.equal(waitMs(60_000, { endedAt: 0, tookMs: 1 }), BURST_MS);
    assert.equal(waitMs(0, { endedAt: 0, tookMs: 500 }), 5_000);
  });

  it("says when a change is unread, and reads the next one soon after a slow refresh", async () => {
    const [clock, life, events] = [new SimClock(), new AbortController(), new PassThrough()];
    let delayMs = 0;
    let reads = 0;
    const request = async <T>({ path }: { readonly path: string }): Promise<T> => {
      if (path === "/services") {
        reads++;
        await new Promise<void>((resolve) => clock.after(delayMs, resolve));
      }
      return (path.endsWith("/health") ? { Findings: [] } : []) as T;
    };
    let known: Followed | undefined;
    const api = { request, stream: async () => events };
    followSwarm({ api, clock, signal: life.signal }, (next) => (known = next));
    const changeAndWait = async (ms: number): Promise<unknown[]> => {
      events.write(`${JSON.stringify({ Type: "service", Actor: { ID: "web" } })}\n`);
      await setImmediate();
      await clock.advance(ms);
      return [reads, known?.isBehind];
    };
    await clock.advance(3_000);
    delayMs = 8_000;
    assert.deepEqual(await changeAndWait(BEHIND_MS - 1), [2, false]);
    await clock.advance(1);
    assert.equal(known?.isBehind, true);
    delayMs = 0;
    assert.deepEqual(await changeAndWait(6_000), [3, false]);
    life.abort();
  });

  it("tries again soon after a refresh that took long to fail", async () => {
    const [clock, life] = [new SimClock(), new AbortController()];
    const api = {
      request: () =>
        new Promise<never>(
          (_, reject) => void clock.after(5_000, () => reject(new Error("no leader"))),
        ),
      stream: async () => new PassThrough(),
    };
    const failedAt = new Set<number>();
    followSwarm({ api, clock, signal: life.signal }, () => failedAt.add(clock.monotonic()));
    await clock.advance(15_000);
    life.abort();
    assert.equal(failedAt.size, 2);
  });
});

describe("the stacks of a swarm", () => {
  const member = (name: string, needs = "", Mode?: ServiceSpec["Mode"]): Service => {
    const one = service(`shop_${name}`);
    const Labels = { "com.docker.stack.namespace": "shop", "skep.depends-on": needs };
    return { ...one, Spec: { ...one.Spec, Labels, Mode: Mode ?? { Replicated: { Replicas: 1 } } } };
  };
  const services = [
    member("web", "shop_migrate:completed, shop_db"),
    member("migrate", "shop_db:healthy", { ReplicatedJob: { TotalCompletions: 1 } }),
    member("db"),
  ];
  /** The service as a manager lists it while the dependencies in `met` are met. */
  const judged = (one: Service, met: readonly string[] = []): Service => {
    const needs = one.Spec.Labels?.["skep.depends-on"]?.split(", ").filter(Boolean) ?? [];
    const Dependencies = needs.map((need) => {
      const [name = "", Condition = "started"] = need.split(":");
      return { Service: name, Condition, Met: met.includes(name) } as DependencyStatus;
    });
    return { ...one, ServiceStatus: { RunningTasks: 0, DesiredTasks: 0, Dependencies } };
  };
  const shop = (...met: readonly string[]) => {
    const steps = startOrder(services.map((one) => judged(one, met)));
    return {
      steps: steps.map((step) => step.map(({ Spec }) => Spec.Name).join()),
      needs: steps
        .flat()
        .flatMap(({ ServiceStatus }) => ServiceStatus?.Dependencies ?? [])
        .map((one) => dependencyText(one, "shop")),
    };
  };

  it("order their services by dependency", () => {
    assert.deepEqual(shop(), {
      steps: ["shop_db", "shop_migrate", "shop_web"],
      needs: [
        "waits until db is healthy",
        "waits until migrate has completed",
        "waits until db has started",
      ],
    });
  });

  it("show the dependencies that are met, but take none for a job's result", () => {
    assert.deepEqual(shop("shop_db", "shop_migrate").needs, [
      "db is healthy",
      "no longer waits for migrate",
      "db has started",
    ]);
  });
});

import assert from "node:assert/strict";
import { send } from "../../client/api.ts";
import { runIntent } from "../../client/stack/intents.ts";
import type { IntentRequest } from "../../contract/api/intent-types.ts";
import { isPending } from "../../model/intent.ts";
import { nameOf } from "../../model/owner.ts";
import { isAvailable, isOnNode, isWanted } from "../../model/task-state.ts";
import type { Task } from "../../proto/generated.ts";
import { fateOf, Machines } from "./machines.ts";
import type { Fate } from "../sim/cluster/fate.ts";
import { SimCluster } from "./sim/cluster.ts";

type Action = IntentRequest["Action"];
type Victim = "client" | "leader";

/** Each depends on the one before it. They have only the stack's label, as after `docker stack deploy`. */
const CHAIN = ["app_db", "app_worker", "app_web"];
const STACK = { "com.docker.stack.namespace": "app" };
/** A client only reads after its request, so few of those moments differ. */
const STRIDES: Readonly<Record<Victim, number>> = { client: 7, leader: 1 };
const SETTLE_MS = 120_000;

function openCluster({ onPropose = () => {}, fate = (): Partial<Fate> => ({}) }): SimCluster {
  const machines: Machines = new Machines(() => cluster.nodes);
  const cluster = new SimCluster(
    { seed: 1, policy: "wait" },
    {
      onChange: () => {},
      onRequest: () => {},
      onRead: () => {},
      onPropose,
      commandHangs: () => false,
      fateOf: (task, random) => ({
        ...fateOf(task, random, false),
        prepareMs: 100,
        stopMs: 700,
        ...fate(),
      }),
      hostPathsOf: (nodeId) => machines.hostPathsOf(nodeId),
    },
  );
  return cluster;
}

type Outcome = Awaited<ReturnType<SimCluster["command"]>>;

function ask(cluster: SimCluster, body: IntentRequest, killed?: AbortSignal): Promise<Outcome> {
  return cluster.command(
    ({ api, clock, signal, lines }) =>
      runIntent({ api, clock, signal, onWarning: (text) => lines.push(text) }, body, () => {}),
    killed && { signal: killed },
  );
}

/** Returns the IDs of the tasks, once they run. */
async function deploy(cluster: SimCluster, Placement = {}): Promise<ReadonlySet<string>> {
  const { api } = cluster.client();
  const object = { Name: "app_one", Labels: STACK };
  await send(api, "POST /networks/create", { body: { ...object, Driver: "overlay" } });
  await send(api, "POST /secrets/create", { body: { ...object, Data: "eA==" } });
  await send(api, "POST /configs/create", { body: { ...object, Data: "eA==" } });
  for (const [at, Name] of CHAIN.entries()) {
    const Labels = { ...STACK, ...(at > 0 && { "skep.depends-on": `${CHAIN[at - 1]}:healthy` }) };
    const TaskTemplate = {
      ContainerSpec: { Image: "app:1-good" },
      Networks: [{ Target: "app_one" }],
      ...(at === 0 && { Placement }),
    };
    await send(api, "POST /services/create", { body: { Name, Labels, TaskTemplate } });
  }
  while (!tasksOf(cluster, "app_web").some(isAvailable)) await cluster.sleep(500);
  return new Set([...cluster.view.task.all()].map(({ id }) => id));
}

function tasksOf({ view }: SimCluster, name: string): readonly Task[] {
  return [...view.task.all()].filter((task) => task.serviceAnnotations?.name === name);
}

/** For each service whether its first task runs, another one, or none; and what else is left. */
function stateOf(cluster: SimCluster, first: ReadonlySet<string>): string {
  const { service, network, secret, config } = cluster.view;
  const runs = CHAIN.map((name) => {
    const running = tasksOf(cluster, name).filter(isOnNode);
    const ages = running.map(({ id }) => (first.has(id) ? "old" : "new"));
    return ages.join("+") || (service.named(name).size > 0 ? "stopped" : "gone");
  });
  const objects = [network, secret, config].filter((table) => table.named("app_one").size > 0);
  const pending = [...service.all()].filter(isPending).map(nameOf);
  return [...runs, objects.length, ...pending].join(" ");
}

/** No task is told to stop while a dependent runs, or gets a successor before its dependency's is healthy. */
function checkOrder(cluster: SimCluster, action: Action, first: ReadonlySet<string>): void {
  for (const [at, name] of CHAIN.slice(1).entries()) {
    const [needed, own] = [tasksOf(cluster, CHAIN[at]!), tasksOf(cluster, name)];
    const isNew = ({ id }: Task): boolean => !first.has(id);
    if (action === "stop" || action === "remove")
      assert.ok(needed.some(isWanted) || !own.some(isOnNode), `${name} has lost its dependency`);
    else if (own.some(isNew))
      assert.ok(needed.filter(isNew).some(isAvailable), `${name} starts before its dependency`);
  }
}

const OUTCOMES: Readonly<Record<Action, readonly [before: string, after: string]>> = {
  stop: ["old old old 3", "stopped stopped stopped 3"],
  start: ["stopped stopped stopped 3", "new new new 3"],
  restart: ["old old old 3", "new new new 3"],
  remove: ["old old old 3", "gone gone gone 0"],
};

/** Kills the victim at the leader's write with that number. Returns false if the request is complete before that. */
async function killAt(Action: Action, victim: Victim, moment: number): Promise<boolean> {
  let onPropose: (() => void) | undefined;
  const cluster = openCluster({ onPropose: () => onPropose?.() });
  const client = new AbortController();
  const run = (body: IntentRequest): Promise<Outcome> => ask(cluster, body, client.signal);
  let fault: Promise<void> | undefined;
  await cluster.drive(async () => {
    const first = await deploy(cluster);
    if (Action === "start") await run({ Action: "stop", Stack: "app" });
    const [before, after] = OUTCOMES[Action];
    assert.equal(stateOf(cluster, first), before);
    let moments = 0;
    onPropose = (): void => {
      try {
        checkOrder(cluster, Action, first);
      } catch (error) {
        cluster.fail(error);
      }
      if (moments++ !== moment) return;
      // The caller is the leader itself, which cannot be ended in the middle of a function.
      fault = cluster
        .sleep(0)
        .then(() => (victim === "leader" ? cluster.changeLeader(true) : client.abort()));
    };
    const { isDone } = await run({ Action, Stack: "app" });
    assert.ok(isDone || fault, "the command has failed without a fault");
    if (!fault) onPropose = undefined;
    await fault;
    for (let ms = 0; !isDone && ms < SETTLE_MS && stateOf(cluster, first) !== after; ms += 500)
      await cluster.sleep(500);
    // The first write is the request itself, which may be lost.
    const allowed = moment === 0 ? [before, after] : [after];
    const state = stateOf(cluster, first);
    assert.ok(allowed.includes(state), `after moment ${moment}: ${state}`);
  });
  return fault !== undefined;
}

describe("a stop, start, restart or removal of a stack", function () {
  this.timeout(120_000);
  for (const action of ["stop", "start", "restart", "remove"] as const)
    for (const victim of ["client", "leader"] as const)
      it(`ends in order as it was or as asked, if the ${victim} of a ${action} is killed`, async () => {
        let moment = 0;
        while (await killAt(action, victim, moment)) moment += STRIDES[victim];
        assert.ok(moment > 2 * CHAIN.length, `it has only ${moment} moments`);
      });

  async function untilState(cluster: SimCluster, first: ReadonlySet<string>, state: string) {
    for (let ms = 0; ms < SETTLE_MS && stateOf(cluster, first) !== state; ms += 500)
      await cluster.sleep(500);
    assert.equal(stateOf(cluster, first), state);
  }
  const errorsIn = ({ view }: SimCluster): readonly string[] =>
    CHAIN.filter((name) => view.service.resolve(name).intent?.error);

  it("leaves the dependents running while a restarted dependency does not become healthy", async () => {
    let unhealthy = false;
    const cluster = openCluster({ fate: () => ({ unhealthy }) });
    await cluster.drive(async () => {
      const first = await deploy(cluster);
      unhealthy = true;
      const body = { Action: "restart", Stack: "app" } as const;
      await send(cluster.client().api, "POST /skep/v1/intents", { body });
      await cluster.sleep(2 * SETTLE_MS);
      assert.match(cluster.view.service.resolve("app_db").intent!.error, /unhealthy/);
      assert.match(stateOf(cluster, first), /^\w+ old old 3 /);
      assert.deepEqual(errorsIn(cluster), CHAIN);
      unhealthy = false;
      // A task that keeps failing is replaced at longer and longer intervals.
      await cluster.sleep(3 * SETTLE_MS);
      await untilState(cluster, first, "new new new 3");
      assert.deepEqual(errorsIn(cluster), []);
    });
  });

  it("still restarts every service if a start joins a restart that is stuck", async () => {
    let unhealthy = false;
    const cluster = openCluster({ fate: () => ({ unhealthy }) });
    await cluster.drive(async () => {
      const first = await deploy(cluster);
      unhealthy = true;
      const request = (Action: Action) =>
        send(cluster.client().api, "POST /skep/v1/intents", { body: { Action, Stack: "app" } });
      await request("restart");
      await cluster.sleep(2 * SETTLE_MS);
      assert.deepEqual(errorsIn(cluster), CHAIN);
      unhealthy = false;
      await request("start");
      await cluster.sleep(3 * SETTLE_MS);
      await untilState(cluster, first, "new new new 3");
    });
  });

  it("does not wait for a dependency whose part in an earlier request has failed", async () => {
    let unhealthy = false;
    const cluster = openCluster({ fate: () => ({ unhealthy }) });
    await cluster.drive(async () => {
      const first = await deploy(cluster);
      unhealthy = true;
      const restart = (name: string) =>
        send(cluster.client().api, "POST /skep/v1/intents", {
          body: { Action: "restart", Services: [name] },
        });
      await restart("app_db");
      await cluster.sleep(2 * SETTLE_MS);
      assert.deepEqual(errorsIn(cluster), ["app_db"]);
      await restart("app_worker");
      await cluster.sleep(5_000);
      assert.equal(cluster.view.service.resolve("app_worker").intent!.phase, "begun");
      assert.ok(tasksOf(cluster, "app_worker").some(({ id }) => !first.has(id)));
    });
  });

  it("stops services whose specs together exceed the size of a transaction", async () => {
    const cluster = openCluster({});
    await cluster.drive(async () => {
      const Env = Array.from({ length: 8 }, (_, at) => `A${at}=${"x".repeat(100_000)}`);
      const TaskTemplate = { ContainerSpec: { Image: "app:1-good", Env } };
      for (let at = 0; at < 6; at++) {
        const Mode = { Replicated: { Replicas: 0 } };
        const body = { Name: `app_${at}`, Labels: STACK, TaskTemplate, Mode };
        await send(cluster.client().api, "POST /services/create", { body });
      }
      const body = { Action: "stop", Stack: "app" } as const;
      await send(cluster.client().api, "POST /skep/v1/intents", { body });
      await cluster.sleep(5_000);
      assert.deepEqual([...cluster.view.service.all()].filter(isPending).map(nameOf), []);
    });
  });

  it("fails if a network stays, because it has come into use during the removal", async () => {
    const cluster = openCluster({ fate: () => ({ stopMs: 3_000 }) });
    await cluster.drive(async () => {
      await deploy(cluster);
      const { api } = cluster.client();
      const removal = send(api, "DELETE /skep/v1/stacks/:name", { name: "app" });
      const refusal = assert.rejects(removal, /network app_one stays, because it was changed/);
      await cluster.sleep(1_000);
      const Networks = [{ Target: "app_one" }];
      const TaskTemplate = { ContainerSpec: { Image: "app:1-good" }, Networks };
      await send(api, "POST /services/create", { body: { Name: "other", TaskTemplate } });
      await refusal;
      assert.deepEqual([...cluster.view.service.all()].map(nameOf), ["other"]);
    });
  });

  it("stops without a node that is down, and starts when that is back", async () => {
    const cluster = openCluster({});
    await cluster.drive(async () => {
      const { id, hostname } = cluster.nodes.at(-1)!;
      const first = await deploy(cluster, { Constraints: [`node.id==${id}`] });
      cluster.setCut(id, true);
      const stop = await ask(cluster, { Action: "stop", Stack: "app" });
      assert.ok(stop.isDone, stop.text);
      assert.match(stop.text, new RegExp(`node ${hostname} is down`));
      const start = await ask(cluster, { Action: "start", Stack: "app" });
      assert.match(start.text, /app_db did not start/);
      assert.deepEqual([start.isDone, errorsIn(cluster)], [false, CHAIN]);
      cluster.setCut(id, false);
      await untilState(cluster, first, "new new new 3");
      cluster.setCut(id, true);
      assert.ok((await ask(cluster, { Action: "remove", Stack: "app" })).isDone);
      assert.equal(cluster.view.service.size, 0);
    });
  });
});

import assert from "node:assert/strict";
import { actingPerson } from "../../api/access/acting.ts";
import { withoutValues } from "../../api/access/hidden-values.ts";
import { LOCAL, type Person } from "../../api/access/person.ts";
import { managersFor } from "../../api/routes/status.ts";
import { send, type Api } from "../../client/api.ts";
import { onlyHealth } from "../../client/calls/status.ts";
import { followSwarm } from "../../client/follow/follow.ts";
import { statusOf, type Status } from "../../client/views/status.ts";
import type { Finding, Health, Manager } from "../../contract/api/skep-types.ts";
import { TROUBLED_FILTER } from "../../contract/api/extensions.ts";
import { STACK_LABEL } from "../../contract/api/labels.ts";
import type { Role } from "../../contract/routes/route.ts";
import { linked } from "../../lib/abort.ts";
import { systemClock } from "../../lib/clock.ts";
import { isSwarmError } from "../../lib/errors.ts";
import {
  leaderlessAlertInput,
  leaderAlertInput,
} from "../../manager/health/notices/alert-input.ts";
import { healthFamilies } from "../../node/metrics/findings.ts";
import { make } from "../../proto/codec.ts";
import { NodeState, TaskState, UpdateStatusState } from "../../proto/generated.ts";
import { runSwarm } from "../cli/harness.ts";
import { attempts } from "../fakes/attempts.ts";
import { serviceOf } from "./rights/trials.ts";
import { openTeamCluster, type TeamCluster } from "./team-cluster.ts";

const { signal } = linked(new AbortController().signal);
const personOf = (role: Role, ...teams: string[]): Person =>
  actingPerson(
    "x",
    (teams.length > 0 ? teams : [""]).map((team) => ({ role, team })),
    "",
  )!;

describe("GET /skep/v1/health", function () {
  this.timeout(60_000);
  let swarm: TeamCluster;
  beforeEach(async () => (swarm = await openTeamCluster()));
  afterEach(() => swarm.close());

  const pauseAll = () =>
    swarm.cluster.store.update((tx) => {
      const updateStatus = make("UpdateStatus", { state: UpdateStatusState.PAUSED });
      for (const one of tx.view.service.all()) tx.update("service", { ...one, updateStatus });
    });

  it("reports a damaged backup of a removed service, but not to a team", async () => {
    swarm.cluster.volumes = [];
    await swarm.cluster.store.update((tx) => {
      const damagedBackups = [make("DamagedCopy", { text: "db.1/data on m1: it differs" })];
      for (const one of tx.view.cluster.all()) tx.update("cluster", { ...one, damagedBackups });
    });
    const damageFor = async (api: Api) =>
      (await send(api, "GET /skep/v1/health")).Findings.filter(
        ({ Code }) => Code === "volume-backup-damaged",
      ).map(({ Evidence }) => Evidence);
    assert.match(
      (await damageFor(swarm.admin)).join(),
      /^db.1\/data on m1: it differs\. Its repair/,
    );
    assert.deepEqual(await damageFor(await swarm.as("operator", "red")), []);
  });

  it("tells a team neither to remove a node, nor where the state is backed up", async () => {
    swarm.cluster.volumes = [];
    await swarm.cluster.store.update((tx) => {
      const node = tx.view.node.resolve("w".repeat(25));
      tx.update("node", { ...node, status: make("NodeStatus", { state: NodeState.DOWN }) });
    });
    const read = async (api: Api) => JSON.stringify(await send(api, "GET /skep/v1/health"));
    assert.match(await read(swarm.admin), /swarm node rm/);
    assert.doesNotMatch(await read(await swarm.as("operator", "red")), /swarm node rm/);
    const managers = [{ Report: { StateBackup: { Path: "/backups/1" } } } as Manager];
    assert.deepEqual(
      [LOCAL, personOf("operator", "red")].map(
        (person) => managersFor(person, managers)[0]?.Report?.StateBackup?.Path,
      ),
      ["/backups/1", undefined],
    );
  });

  it("finds a node without a key on an encrypted overlay, also if encryption is off", async () => {
    const { store } = swarm.cluster;
    const nodeId = "w".repeat(25);
    const body = { Name: "closed", Driver: "overlay", Options: { encrypted: "" } };
    await send(swarm.admin, "POST /networks/create", { body });
    await store.update((tx) => {
      const [cluster] = tx.view.cluster.all();
      assert(cluster?.spec);
      tx.update("cluster", { ...cluster, spec: { ...cluster.spec, plainOverlays: true } });
      const networking = make("NodeNetworking", {
        overlays: true,
        address: "192.0.2.7",
        lacksEncryption: "install it",
      });
      const description = make("NodeDescription", { hostname: "keyless", networking });
      tx.update("node", { ...tx.view.node.resolve(nodeId), description });
    });
    const read = async () => JSON.stringify(await send(swarm.admin, "GET /skep/v1/health"));
    assert.doesNotMatch(await read(), /node-cannot-encrypt/);
    await store.update((tx) => {
      const task = make("Task", {
        id: "t".repeat(25),
        nodeId,
        desiredState: TaskState.RUNNING,
        spec: make("TaskSpec", {
          runtime: "container",
          container: make("ContainerSpec", { image: "a" }),
        }),
        status: make("TaskStatus", { state: TaskState.RUNNING }),
        networks: [make("NetworkAttachment", { networkId: tx.view.network.resolve("closed").id })],
      });
      tx.create("task", task);
    });
    assert.match(await read(), /node keyless cannot encrypt/);
  });

  /** Each owner gets a network, a receiver that fails, and a service with findings. */
  async function plant(): Promise<Record<string, Api>> {
    swarm.cluster.fate = () => ({ ends: { state: TaskState.REJECTED, afterMs: 0 } });
    const [red, blue] = [await swarm.as("operator", "red"), await swarm.as("operator", "blue")];
    for (const [owner, api] of Object.entries({ red, blue, admin: swarm.admin })) {
      const URL = `https://${owner}.test/hook`;
      if (owner !== "admin")
        await send(swarm.admin, "POST /skep/v1/teams/:name/notify", {
          name: owner,
          body: { Address: URL },
        });
      await send(api, "POST /skep/v1/receivers", {
        body: { Name: `planted-${owner}-receiver`, URL },
      });
      await send(api, "POST /networks/create", {
        body: { Name: `planted-${owner}-network`, Driver: "overlay" },
      });
      const { TaskTemplate, ...spec } = serviceOf(`planted-${owner}-service`);
      const body = {
        ...spec,
        TaskTemplate: { ...TaskTemplate, RestartPolicy: { Condition: "none" } },
      };
      await send(api, "POST /services/create", { body });
    }
    const { store } = swarm.cluster;
    for await (const _ of attempts(20_000, 20)) {
      const tasks = [...store.view.task.all()];
      if (tasks.filter(({ status }) => status?.state === TaskState.REJECTED).length === 3) break;
    }
    await pauseAll();
    await store.update((tx) => {
      for (const one of tx.view.receiver.all()) {
        const { delivery } = make("Receiver", {
          delivery: { error: "refused", failures: 99, sinceMs: 1, lost: 0 },
        });
        tx.update("receiver", { ...one, delivery });
      }
    });
    const [viewer, operator] = [await swarm.as("viewer"), await swarm.as("operator")];
    return {
      admin: swarm.admin,
      viewer,
      operator,
      red,
      "red viewer": await swarm.as("viewer", "red"),
    };
  }

  it("shows concurrent callers only what their role and team may see", async () => {
    const callers = Object.entries(await plant()).map(async ([who, api]) => {
      const health = await send(api, "GET /skep/v1/health", { query: { grouped: true } });
      const names = JSON.stringify(health).match(/(?<=planted-)\w+-\w+/g) ?? [];
      return [who, [...new Set(names)].toSorted().join(" ")];
    });
    assert.deepEqual(Object.fromEntries(await Promise.all(callers)), {
      admin: "admin-receiver admin-service blue-receiver blue-service red-receiver red-service",
      viewer: "admin-service blue-service red-service",
      operator: "admin-service blue-service red-service",
      red: "red-receiver red-service",
      "red viewer": "red-service",
    });
    const { examiner } = swarm.cluster.server;
    const labelled = { ...LOCAL, role: "operator", label: "owner=nobody" } as const;
    for (const person of [labelled, personOf("viewer", "red", "blue")]) {
      const { health } = await examiner.examine(person, signal);
      assert.doesNotMatch(JSON.stringify(health), /planted/);
      assert.match(health.Unknown!.join(), /the sites.*not allowed for your role/);
    }
  });

  it("gives the status, the doctor, the dashboard, the metrics and the receivers the same findings", async () => {
    const { store, server } = swarm.cluster;
    await plant();
    await store.update((tx) => {
      const updateStatus = make("UpdateStatus", {
        state: UpdateStatusState.ROLLBACK_COMPLETED,
        failure: "exit",
        completedAtMs: 1,
      });
      tx.update("service", { ...tx.view.service.resolve("planted-red-service"), updateStatus });
    });
    const keysOf = (findings: readonly Finding[]): readonly string[] => {
      const all = findings.flatMap((one) => [one, ...(one.Effects ?? [])]);
      return all.map(({ Code, Subject }) => `${Code} ${Subject.Name}`).toSorted();
    };
    const printed = async <T>(command: string): Promise<T> => {
      const world = { connect: async () => swarm.admin };
      return JSON.parse((await runSwarm([command, "--format", "json"], undefined, world)).out) as T;
    };
    const { Findings } = await printed<Health>("doctor");
    const expected = keysOf(Findings);
    assert.ok(expected.includes("update-rolled-back planted-red-service"), expected.join());
    assert.deepEqual(keysOf((await printed<Status>("status")).Attention), expected);

    using page = linked(signal);
    const shown = Promise.withResolvers<Health>();
    const modules = { api: swarm.admin, clock: systemClock, signal: page.signal };
    followSwarm(modules, ({ health }) => health && shown.resolve(health));
    assert.deepEqual(keysOf(statusOf(onlyHealth(await shown.promise)).Attention), expected);
    page.abort();

    const { health, facts } = await server.examiner.examine(LOCAL, signal);
    const series = healthFamilies(health)[0]!.values.flatMap(({ labels, value }) =>
      Array.from({ length: value }, () => `${labels?.["code"]} ${labels?.["name"]}`),
    );
    assert.deepEqual(series.toSorted(), expected);

    // Receivers get no notes, and each manager reports a missing leader by itself.
    const sent = [leaderAlertInput(facts), leaderlessAlertInput(facts)].flatMap(
      ({ findings }) => findings,
    );
    assert.deepEqual(keysOf(sent), keysOf(Findings.filter(({ Level }) => Level !== "note")));
  });

  it("examines exactly what the routes show to the same caller", async () => {
    const apis = await plant();
    const people = {
      admin: LOCAL,
      viewer: personOf("viewer"),
      operator: personOf("operator"),
      red: personOf("operator", "red"),
      "red viewer": personOf("viewer", "red"),
    };
    for (const [who, person] of Object.entries(people)) {
      const api = apis[who]!;
      const routes = {
        services: send(api, "GET /services", { query: { status: true } }),
        tasks: send(api, "GET /tasks", { query: { filters: { [TROUBLED_FILTER]: ["true"] } } }),
        addressUsage: send(api, "GET /skep/v1/networks/usage"),
        receivers: send(api, "GET /skep/v1/receivers"),
        keptImages: send(api, "GET /skep/v1/images/kept"),
        operations: send(api, "GET /skep/v1/volume-operations"),
        offsite: send(api, "GET /skep/v1/offsite"),
        sites: send(api, "GET /skep/v1/sites"),
        stacks: send(api, "GET /skep/v1/stacks"),
        exceptions: send(api, "GET /skep/v1/rule-exceptions"),
      };
      const answers = await Promise.allSettled(Object.values(routes));
      const { facts } = await swarm.cluster.server.examiner.examine(person, signal);
      const read = JSON.parse(JSON.stringify(facts)) as Record<string, unknown>;
      assert.ok(facts.tasks?.length, who);
      for (const [n, fact] of Object.keys(routes).entries()) {
        const answer = answers[n]!;
        if (answer.status === "rejected") assert.ok(isSwarmError(answer.reason, "denied"));
        // The checks get whole specs also for a viewer, who is to get the same findings.
        const hasSpecs = person.role === "viewer" && (fact === "services" || fact === "tasks");
        assert.deepEqual(
          hasSpecs ? withoutValues(read[fact]) : read[fact],
          "value" in answer ? answer.value : undefined,
          `${who} ${fact}`,
        );
      }
    }
  });

  it("shares its work among 500 callers, and lets other work run between its parts", async () => {
    const { store, server, node } = swarm.cluster;
    for (let n = 0; n < 200; n++) {
      const body = { ...serviceOf(`p${n}_web`), Labels: { [STACK_LABEL]: `p${n}` } };
      await send(swarm.admin, "POST /services/create", { body });
    }
    await pauseAll();
    let probes = 0;
    const askManagers = node.askManagers.bind(node);
    node.askManagers = (...args) => (probes++, askManagers(...args));
    let [answered, atLastRound, mostInRound, rounds] = [0, 0, 0, 0];
    const replies = Promise.all(
      Array.from({ length: 500 }, async () => {
        const examination = await server.examiner.examine(LOCAL, signal, true);
        answered++;
        return examination.json(true);
      }),
    );
    while (answered < 500) {
      await new Promise(setImmediate);
      mostInRound = Math.max(mostInRound, answered - atLastRound);
      atLastRound = answered;
      if (answered === 0) rounds++;
    }
    const distinct = [...new Set(await replies)];
    assert.deepEqual([probes, distinct.length, mostInRound], [1, 1, 1]);
    assert.ok(rounds >= 15, `${rounds} rounds`);
    const paused = Buffer.from(distinct[0]!)
      .toString()
      .match(/"update-paused"/g);
    assert.equal(paused?.length, store.view.service.size);
  });

  it("runs the other reads of its callers one at a time, although they arrive together", async () => {
    let [inRound, mostInRound] = [0, 0];
    swarm.cluster.node.askManagers = async () => {
      mostInRound = Math.max(mostInRound, ++inRound);
      setImmediate(() => inRound--);
      return [];
    };
    const read = () => send(swarm.admin, "GET /skep/v1/managers");
    // The first time opens the connections.
    for (let n = 0; n < 2; n++) await Promise.all(Array.from({ length: 50 }, read));
    assert.ok(mostInRound <= 2, `${mostInRound} reads in two rounds of the event loop`);
  });

  it("shows a change to its maker, although an examination is under way", async () => {
    const { server, node } = swarm.cluster;
    await send(swarm.admin, "POST /services/create", { body: serviceOf("web") });
    const [probing, probed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    node.askManagers = () => (probing.resolve(), probed.promise.then(() => []));
    const early = server.examiner.examine(LOCAL, signal);
    await probing.promise;
    for (let n = 0; n < 50; n++) await systemClock.turn();
    await pauseAll();
    const late = server.examiner.examine(LOCAL, signal);
    probed.resolve();
    const hasPause = (await Promise.all([early, late])).map(({ health }) =>
      health.Findings.some(({ Code }) => Code === "update-paused"),
    );
    assert.deepEqual(hasPause, [false, true]);
  });

  it("reports what it cannot read as unknown, and passes no check of the stored state", async () => {
    swarm.cluster.node.askManagers = () => Promise.reject(new Error("a secret of the node"));
    const health = await send(swarm.admin, "GET /skep/v1/health");
    assert.ok(health.Findings.some(({ Code }) => Code === "check-failed"));
    assert.match(health.Unknown!.join(), /managers \(could not be read\)/);
    assert.doesNotMatch(health.Passed.join(), /services|nodes|quorum/);
    assert.doesNotMatch(JSON.stringify(health), /secret/);
    const { status, out } = await runSwarm(["status"], undefined, {
      connect: async () => swarm.admin,
    });
    assert.match(out, /^unknown .*managers \(could not be read\)$/m);
    assert.deepEqual([status > 0, out.includes("All is well")], [true, false]);
    assert.equal(healthFamilies(health)[1]!.values[0]!.value, 1);
  });
});

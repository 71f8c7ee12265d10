import assert from "node:assert/strict";
import type { Passthrough } from "../../api/local/passthrough.ts";
import { send, type Api, type Call } from "../../client/api.ts";
import { listServices } from "../../client/calls/services.ts";
import { loadStack } from "../../compose/load.ts";
import { removeInOrder } from "../../client/stack/intents.ts";
import { askRollback, rollBack } from "./roll-back.ts";
import { readStackObjects, stackFilters } from "../../client/stack/stack-objects.ts";
import { refused } from "../../client/transport/errors.ts";
import { TEAM_LABEL } from "../../contract/api/labels.ts";
import { WRITES_MAX, type StackWrite } from "../../contract/api/stack-record-types.ts";
import { linked } from "../../lib/abort.ts";
import { systemClock } from "../../lib/clock.ts";
import { hasReason, unavailable } from "../../lib/errors.ts";
import { STAGED_MS_MAX, stagedFileCollector } from "../../manager/control/stacks/staged-files.ts";
import { make } from "../../proto/codec.ts";
import { eventually } from "../fakes/eventually.ts";
import { errorWith } from "../assert-error.ts";
import { openTeamCluster, type TeamCluster } from "./team-cluster.ts";
import {
  deployStack,
  planStack,
  type DeployOptions,
  readKeptFiles,
} from "../../client/stack/deploy.ts";

const isTooLarge = (error: unknown): boolean => hasReason(error, "too-large");
const DENIED = { code: "denied" };
const service = (name: string, tag: number, more = "") =>
  `  ${name}: { image: "${name}:${tag}", deploy: { replicas: 0 }, ${more} }\n`;
const specOf = (Name: string, stack = "app", task: object = {}) => ({
  Name,
  Labels: { "com.docker.stack.namespace": stack },
  TaskTemplate: { ContainerSpec: { Image: "x:1", ...task } },
});

describe("a deployment that is stored as a whole", function () {
  this.timeout(60_000);
  let swarm: TeamCluster;
  let warnings: string[];

  beforeEach(async () => {
    swarm = await openTeamCluster();
    warnings = [];
  });
  afterEach(() => swarm.close());

  const workOf = (api: Api) => ({
    api,
    clock: systemClock,
    signal: linked(new AbortController().signal).signal,
    onStep() {},
    onWarning: (text: string) => void warnings.push(text),
  });
  function load(services: string) {
    const files = [
      {
        path: "c",
        bytes: Buffer.from(`services:
${services}`),
      },
    ];
    return loadStack(files, {
      stack: "app",
      variables: {},
      directory: "/p",
      profiles: [],
      readFile: (path) => (path.endsWith(".big") ? Buffer.alloc(450_000, path) : undefined),
    });
  }
  const deploy = (services: string, api = swarm.admin, options: DeployOptions = {}) =>
    deployStack(workOf(api), load(services), { resolveImage: "never", ...options });
  const plan = (services: string) =>
    planStack(workOf(swarm.admin), load(services), { resolveImage: "never" });
  /** Lets `other` happen between the planning of the next deployments and their transactions. Counts those. */
  function interfere(other: () => Promise<unknown>, times = 1) {
    const { control } = swarm.cluster;
    const store = control.deployStack.bind(control);
    const seen = { transactions: 0 };
    let isInside = false;
    const deployStack: typeof store = async (request, call) => {
      if (!isInside && ++seen.transactions <= times) {
        isInside = true;
        await other();
        isInside = false;
      }
      return store(request, call);
    };
    Object.assign(control, { deployStack });
    return seen;
  }
  async function objectNames() {
    const { networks, secrets, configs } = await readStackObjects(swarm.admin, "app");
    return [...networks, ...[...secrets, ...configs].map(({ Spec }) => Spec)].map(
      ({ Name }) => Name,
    );
  }
  const takePort = () => {
    const EndpointSpec = { Ports: [{ TargetPort: 1, PublishedPort: 8080 }] };
    const body = { ...specOf("other", "other"), EndpointSpec };
    return send(swarm.admin, "POST /services/create", { body });
  };
  const services = () => listServices(swarm.admin, stackFilters("app"), false);
  const images = async () =>
    (await services())
      .map(({ Spec }) => Spec.TaskTemplate.ContainerSpec?.Image ?? "")
      .toSorted()
      .join(" ");
  const kept = async (api = swarm.admin) =>
    atob((await readKeptFiles(api, "app"))[0]!.Data).replace("services:\n", "");
  const recordOf = async (api = swarm.admin) =>
    (await send(api, "GET /skep/v1/stacks/:name", { name: "app" })).Record;
  const commit = async (api: Api, Writes: readonly StackWrite[]) =>
    send(api, "POST /skep/v1/stacks/:name/commit", {
      name: "app",
      body: { Version: (await recordOf(api))?.Version ?? 0, Record: {}, Writes },
    });
  const intercepting = (before: (call: Call) => Promise<unknown> | void): Api => ({
    ...swarm.admin,
    request: async <T>(call: Call): Promise<T> => {
      await before(call);
      return swarm.admin.request<T>(call);
    },
  });

  it("leaves the old release or the new one, wherever its client is killed", async () => {
    const file = (tag: number) =>
      `${service("a", tag, "configs: [c]")}${service(`b${tag}`, tag)}configs: { c: { content: v${tag} } }\n`;
    const seen = new Set<string>();
    for (let last = 1, isKilled = true; isKilled; last++) {
      await deploy(file(1), swarm.admin, { prune: true });
      let writes = 0;
      const api = intercepting(({ method }) => {
        if (method !== "GET" && ++writes >= last) throw new Error("killed");
      });
      isKilled = await deploy(file(2), api, { prune: true }).then(
        () => false,
        (error: Error) => (assert.equal(error.message, "killed"), true),
      );
      seen.add(`${await images()} ${await kept()}`);
    }
    assert.deepEqual([...seen], [`a:1 b1:1 ${file(1)}`, `a:2 b2:2 ${file(2)}`]);
  });

  it("is planned again if another one comes first, and never mixes with it", async () => {
    await deploy(service("a", 1) + service("b", 1));
    const seen = interfere(() =>
      deploy(service("a", 1) + service("c", 3), swarm.admin, { prune: true }),
    );
    const mine = service("a", 2) + service("b", 2);
    await deploy(mine, swarm.admin, { prune: true });
    assert.deepEqual([await images(), await kept(), seen.transactions], ["a:2 b:2", mine, 2]);
  });

  it("is refused if another one comes first three times", async () => {
    await deploy(service("a", 1));
    let tag = 10;
    interfere(() => deploy(service("a", ++tag)), Infinity);
    await assert.rejects(deploy(service("a", 2)), /changed by something else/);
    assert.equal(await images(), "a:13");
  });

  it("is not rolled back if another one comes first, and says why", async () => {
    for (const tag of [1, 2]) await deploy(service("a", tag));
    const { ID: Planned } = await askRollback(swarm.admin, "app", { Force: true });
    interfere(() => deploy(service("a", 3)));
    await assert.rejects(askRollback(swarm.admin, "app", { Planned, Force: true }), {
      message: /^stack app was changed by something else/,
    });
    assert.equal(await images(), "a:3");
  });

  it("is refused if another one has changed the plan that it names", async () => {
    await deploy(service("a", 1));
    const { ID: planned } = await plan(service("a", 2));
    interfere(() => deploy(service("a", 3)));
    await assert.rejects(deploy(service("a", 2), swarm.admin, { planned }), /review the new plan/);
    assert.equal(await images(), "a:3");
  });

  it("has the same plan and no conflict after the status of a service has changed", async () => {
    await deploy(service("a", 1));
    const { ID: planned } = await plan(service("a", 2));
    const report = (message: string) =>
      swarm.cluster.store.update((tx) => {
        const updateStatus = make("UpdateStatus", { message });
        tx.update("service", { ...tx.view.service.resolve("app_a"), updateStatus });
      });
    await report("first");
    const seen = interfere(() => report("second"));
    await deploy(service("a", 2), swarm.admin, { planned });
    assert.deepEqual([await images(), seen.transactions], ["a:2", 1]);
  });

  it("changes nothing if the leader refuses one service", async () => {
    await deploy(service("a", 1) + service("b", 1));
    interfere(takePort);
    await assert.rejects(
      deploy(service("a", 2) + service("b", 2, 'ports: ["8080:80"]')),
      /service app_b: port '8080' is already in use/,
    );
    assert.equal(await images(), "a:1 b:1");
  });

  it("leaves no network, secret or config if it is refused, or only planned", async () => {
    const file = (more: string) =>
      service("a", 1, `secrets: [s], configs: [c], networks: [n], ${more}`) +
      "networks: { n: }\nsecrets: { s: { file: s.big } }\nconfigs: { c: { content: x } }";
    await takePort();
    for (const attempt of [plan, deploy])
      await assert.rejects(attempt(file('ports: ["8080:80"]')), /already in use/);
    await assert.rejects(deploy(file('ports: ["81:80", "81:81"]')), { code: "invalid" });
    assert.equal((await plan(file(""))).Objects.length, 3);
    assert.deepEqual(await objectNames(), []);
    await deploy(file(""));
    assert.deepEqual(await objectNames(), ["app_n", "app_s", "app_c"]);
  });

  describe("with more secrets than fit into a transaction", () => {
    const keys = Array.from({ length: 12 }, (_, at) => `s${at}`);
    const file =
      service("a", 1, `secrets: [${keys.join()}], ports: ["8080:80"]`) +
      `secrets: { ${keys.map((key) => `${key}: { file: ${key}.big }`).join()} }`;

    it("is planned and stored", async () => {
      assert.equal((await plan(file)).Objects.length, 13);
      await deploy(file);
      assert.deepEqual([await images(), (await objectNames()).length], ["a:1", 13]);
    });

    it("removes them again if it is refused after its dry run", async () => {
      interfere(takePort);
      await assert.rejects(deploy(file), /already in use/);
      assert.deepEqual(await objectNames(), []);
    });

    /** Deploys `file` while the leader is lost at the last transaction, before or after it is stored. */
    async function deployCut(isStored: boolean, text = file) {
      const { control } = swarm.cluster;
      const store = control.deployStack.bind(control);
      let isLost = false;
      const deployStack: typeof store = async (request, call) => {
        if (isLost && !isStored) throw unavailable("no leader");
        if (!request.spec) return store(request, call);
        isLost = true;
        if (isStored) await store(request, call);
        throw unavailable("no leader");
      };
      Object.assign(control, { deployStack });
      await assert.rejects(deploy(text), /no leader/);
      Object.assign(control, { deployStack: store });
    }
    /** The stack's secrets after a new leader has looked at them, `afterMs` from now. */
    async function secretsAfter(afterMs: number) {
      const clock = { ...systemClock, now: () => systemClock.now() + afterMs };
      const { store } = swarm.cluster;
      await stagedFileCollector({ store, clock }).act(new AbortController().signal);
      return (await objectNames()).filter((name) => name.startsWith("app_s"));
    }
    const unused = file.replace(`secrets: [${keys.join()}], `, "");

    it("leaves none if the leader is lost before the last transaction", async () => {
      await deployCut(false);
      assert.equal((await secretsAfter(0)).length, 12);
      assert.deepEqual(await secretsAfter(STAGED_MS_MAX), []);
    });

    it("keeps even those that no service uses if only the reply is lost", async () => {
      await deployCut(true, unused);
      assert.equal((await secretsAfter(STAGED_MS_MAX)).length, 12);
    });

    it("keeps those that the next deployment has too", async () => {
      await deployCut(false, unused);
      await deploy(unused.replace("s0: { file: s0.big },", ""));
      const kept = keys.slice(1).map((key) => `app_${key}`);
      assert.deepEqual((await secretsAfter(STAGED_MS_MAX)).toSorted(), kept.toSorted());
    });

    it("keeps one that another service has begun to use", async () => {
      await deployCut(false);
      const [secret] = swarm.cluster.store.view.secret.named("app_s0");
      const File = { Name: "s", UID: "0", GID: "0", Mode: 0o444 };
      const Secrets = [{ SecretID: secret!.id, SecretName: "app_s0", File }];
      const body = specOf("other", "other", { Secrets });
      await send(swarm.admin, "POST /services/create", { body });
      assert.deepEqual(await secretsAfter(STAGED_MS_MAX), ["app_s0"]);
      assert.equal(swarm.cluster.store.view.secret.get(secret!.id)?.isStaged, false);
    });
  });

  it("answers a chain of dependencies, and refuses one of 5,000", async () => {
    const chain = (length: number) =>
      Array.from({ length }, (_, at) =>
        service(`s${at}`, 1, at ? `depends_on: [s${at - 1}]` : ""),
      ).join("");
    assert.equal((await plan(chain(100))).Services.at(-1)?.Name, "app_s99");
    const body = {
      Files: [{ Path: "c", Data: btoa(`services:\n${chain(5_000)}`) }],
      ComposeFiles: ["c"],
    };
    for (const route of ["POST /skep/v1/stacks/:name", "POST /skep/v1/stacks/:name/plan"] as const)
      await assert.rejects(send(swarm.admin, route, { name: "app", body }), isTooLarge);
  });

  it("is refused by the planner if it has too many networks, secrets or values", async () => {
    const stack = load(`${service("a", 1, "secrets: [s]")}secrets: { s: { file: s.big } }`);
    const [spec, network, secret] = [stack.services[0]!, stack.networks[0]!, stack.secrets[0]!];
    const many = <T>(length: number, one: (name: string) => T) =>
      Array.from({ length }, (_, at) => one(`app_n${at}`));
    const withArgs = (Name: string, Args: string[]) => ({
      ...spec,
      Name,
      TaskTemplate: { ContainerSpec: { Image: "a:1", Args } },
    });
    for (const [more, message] of [
      [{ networks: many(201, (name) => ({ ...network, name })) }, /200 new networks/],
      [{ secrets: many(10_001, (name) => ({ ...secret, name, data: Buffer.of(1) })) }, /10000 sec/],
      [{ services: [withArgs("app_a", many(30_000, String))] }, /app_a has more than 85000/],
      [{ services: many(7, (name) => withArgs(name, many(25_000, String))) }, /its specs have/],
      [{ services: [withArgs("app_a", ["x".repeat(13 << 20)])] }, /its specs have/],
    ] as const)
      await assert.rejects(
        planStack(workOf(swarm.admin), { ...stack, ...more }, { resolveImage: "never" }),
        (error: Error) => isTooLarge(error) && message.test(error.message),
      );
  });

  it("removes no service whose volumes are being restored", async () => {
    await deploy(service("a", 1));
    const holds = [make("SlotHold", { slot: 1, isPinned: true })];
    await swarm.cluster.store.update((tx) =>
      tx.update("service", { ...tx.view.service.resolve("app_a"), holds }),
    );
    await assert.rejects(
      deploy(service("b", 1), swarm.admin, { prune: true }),
      errorWith({ reason: "busy", name: "app_a" }),
    );
  });

  it("lets two services exchange their ports", async () => {
    const file = (a: number, b: number) =>
      service("a", 1, `ports: ["${a}:80"]`) + service("b", 1, `ports: ["${b}:80"]`);
    const allocated = (wanted: string) =>
      eventually(`the ports are ${wanted}`, async () => {
        const all = (await services()).map(
          ({ Spec, Endpoint }) => `${Spec.Name}:${Endpoint?.Ports?.[0]?.PublishedPort}`,
        );
        return all.toSorted().join() === wanted;
      });
    await deploy(file(81, 82));
    await allocated("app_a:81,app_b:82");
    await deploy(file(82, 81));
    await allocated("app_a:82,app_b:81");
    await rollBack(swarm.admin, "app");
    await allocated("app_a:81,app_b:82");
  });

  it("keeps all leases if the store refuses it halfway", async () => {
    await deploy(service("a", 1, 'ports: ["81:80"]') + service("b", 1, 'ports: ["82:80"]'));
    const { store } = swarm.cluster;
    const portsOf = (name: string) => store.view.service.resolve(name).spec!.endpoint;
    const refused = store.update((tx) => {
      const [a, b] = [tx.view.service.resolve("app_a"), tx.view.service.resolve("app_b")];
      tx.update("service", {
        ...a,
        endpoint: null,
        spec: { ...a.spec!, endpoint: portsOf("app_b") },
      });
      tx.create("stack", make("Stack", { id: "app" }));
      tx.update("service", b);
    });
    await assert.rejects(refused, { code: "exists" });
    for (const name of ["app_a", "app_b"]) {
      const spec = make("ServiceSpec", {
        annotations: { name: "new", labels: {} },
        endpoint: portsOf(name),
      });
      assert.match(
        store.view.refusal("service", make("Service", { id: "new", spec }))!.message,
        /already held/,
      );
    }
  });

  it("is refused if it closes a cycle of dependencies with a service that stays", async () => {
    const waiting = (name: string, other: string) =>
      `  ${name}: { image: x, deploy: { labels: { skep.depends-on: app_${other} } } }\n`;
    await deploy(waiting("a", "b") + service("b", 1));
    await assert.rejects(deploy(waiting("b", "a")), /wait for each other: app_b → app_a → app_b/);
  });

  it("counts the tasks of the swarm, and finds a port that two new services want, by its end state", async () => {
    const large = (name: string) => `  ${name}: { image: x, deploy: { replicas: 200000 } }\n`;
    await assert.rejects(plan(["a", "b", "c"].map(large).join("")), /would have 600000 tasks/);
    const EndpointSpec = { Ports: [{ TargetPort: 1, PublishedPort: 8080 }] };
    const writes = ["app_a", "app_b"].map((name): StackWrite => ({
      Action: "create",
      Spec: { ...specOf(name), EndpointSpec },
    }));
    await assert.rejects(
      commit(swarm.admin, writes),
      /app_a: port '8080' is already in use by service 'app_b'/,
    );
  });

  it("counts a quota by its end state", async () => {
    const red = await swarm.as("operator", "red");
    await send(swarm.admin, "POST /skep/v1/teams/:name/quota", {
      name: "red",
      body: { tasks: "2" },
    });
    const create = (name: string): StackWrite => ({ Action: "create", Spec: specOf(name) });
    await assert.rejects(commit(red, ["app_a", "app_b", "app_c"].map(create)), /quota/);
    await commit(red, ["app_a", "app_b"].map(create));
    const { ID, Version } = (await services())[0]!;
    await commit(red, [create("app_c"), { Action: "remove", ID, Version: Version.Index }]);
    assert.equal((await services()).length, 2);
  });

  it("asks the engine about no image whose name leads to another route", async () => {
    const asked: string[] = [];
    const reply = { status: 200, body: {} };
    swarm.cluster.passthrough = {
      glance: async () => reply,
      call: async ({ path }: { path: string }) => (asked.push(path), reply),
    } as unknown as Passthrough;
    const file = `${service("a", 1)}  b: { image: "../images/b" }`;
    const operator = await swarm.as("operator");
    await assert.rejects(deploy(file, operator, { resolveImage: "always" }), /not a valid repo/);
    assert.deepEqual(asked, ["/distribution/a:1/json"]);
  });

  it("has the checks of each of its writes", async () => {
    const [red, blue, operator] = [
      await swarm.as("operator", "red"),
      await swarm.as("operator", "blue"),
      await swarm.as("operator"),
    ];
    await deploy(service("a", 1), red);
    const { ID, Version, Spec } = (await services())[0]!;
    const root = specOf("app_root", "app", {
      Mounts: [{ Type: "bind", Source: "/", Target: "/host" }],
    });
    for (const api of [red, operator])
      await assert.rejects(commit(api, [{ Action: "create", Spec: root }]), DENIED);
    for (const Action of ["update", "remove"] as const)
      await assert.rejects(commit(blue, [{ Action, ID, Version: Version.Index, Spec }]), DENIED);
    await assert.rejects(commit(blue, [{ Action: "create", Spec: specOf("app_b") }]), DENIED);
    await assert.rejects(commit(await swarm.as("viewer"), []), DENIED);
    await assert.rejects(
      commit(red, [{ Action: "create", Spec: specOf("x", "other") }]),
      /is not in stack app/,
    );
    assert.equal((await commit(blue, [])).IsRecorded, false);
    assert.deepEqual(
      [await recordOf(blue), await send(blue, "GET /skep/v1/stacks")],
      [undefined, []],
    );
    assert.deepEqual([await images(), await kept(red)], ["a:1", service("a", 1)]);
  });

  it("keeps the record of a removed stack from another team for as long as it leads to data", async () => {
    const [red, blue] = [await swarm.as("operator", "red"), await swarm.as("operator", "blue")];
    await deploy(
      `${service("a", 1, 'volumes: ["rows:/r"], environment: [PW=private]')}volumes: { rows: }`,
      red,
    );
    const copy = make("VolumeCopy", {
      id: "n/docker/app_rows",
      runtime: "docker",
      name: "app_rows",
    });
    await swarm.cluster.store.update((tx) => tx.create("volumeCopy", copy));
    await removeInOrder(workOf(red), { Stack: "app", Immediately: true });
    await deploy(service("b", 1), blue);
    assert.match(warnings.join(), /services or data of another owner/);
    await deploy(service("b", 2), blue);
    await removeInOrder(workOf(blue), { Stack: "app", Immediately: true });
    assert.deepEqual(
      (await recordOf(red))?.Removed?.map(({ Name }) => Name),
      ["app_a"],
    );
    await swarm.cluster.store.update((tx) =>
      tx.remove("volumeCopy", tx.view.volumeCopy.get(copy.id)!),
    );
    await deploy(service("b", 1), blue);
    assert.doesNotMatch(JSON.stringify(await recordOf(blue)), /private/);
    assert.equal(await recordOf(red), undefined);
  });

  it("uses no volume of another stack because a record says so", async () => {
    const file = `${service("a", 1, 'volumes: ["rows:/r"]')}volumes: { rows: }`;
    await deploy(file);
    for (const Volume of ["bank_rows", "app_bank_rows"]) {
      const copy = make("VolumeCopy", {
        id: `n/docker/${Volume}`,
        runtime: "docker",
        name: Volume,
      });
      await swarm.cluster.store.update((tx) => tx.create("volumeCopy", copy));
      const Record = { Volumes: [{ Name: "app_rows", Volume }] };
      const body = { Version: (await recordOf())!.Version, Record };
      await send(swarm.admin, "POST /skep/v1/stacks/:name/commit", { name: "app", body });
      await deploy(file, swarm.admin, { data: { "*": "leave" } });
      assert.equal(
        (await services())[0]!.Spec.TaskTemplate.ContainerSpec!.Mounts![0]!.Source,
        "app_rows",
      );
    }
  });

  it("shows a team that gets the stack no removed service of another owner", async () => {
    const [red, blue] = [await swarm.as("operator", "red"), await swarm.as("operator", "blue")];
    await deploy(
      `${service("a", 1, 'volumes: ["rows:/r"], environment: [PW=private]')}volumes: { rows: }`,
      red,
    );
    await removeInOrder(workOf(red), { Stack: "app", Immediately: true });
    await deploy(`  b: { image: b, deploy: { labels: { ${TEAM_LABEL}: blue } } }`);
    const record = await recordOf(blue);
    assert.deepEqual([record?.Name, record?.Removed ?? []], ["app", []]);
  });

  it("is refused as a whole if it has too many services or bytes", async () => {
    const many = (count: number, more = "") =>
      Array.from({ length: count }, (_, at) => service(`s${at}`, 1, more)).join("");
    const large = `  first: { image: x, environment: &e [A=${"x".repeat(100_000)}] }\n`;
    for (const file of [many(WRITES_MAX + 1), large + many(45, "environment: *e")])
      for (const attempt of [plan, deploy]) await assert.rejects(attempt(file), isTooLarge);
    assert.deepEqual([await images(), await objectNames()], ["", []]);
  });

  it("removes a stack that has more services than one deployment can write", async () => {
    const template = make("ServiceSpec", { mode: "replicated", replicated: { replicas: 0 } });
    await swarm.cluster.store.update((tx) => {
      for (let at = 0; at <= WRITES_MAX; at++) {
        const annotations = { name: `app_s${at}`, labels: specOf("").Labels };
        tx.create("service", make("Service", { id: `s${at}`, spec: { ...template, annotations } }));
      }
    });
    await assert.rejects(deploy(service("a", 1), swarm.admin, { prune: true }), isTooLarge);
    await removeInOrder(workOf(swarm.admin), { Stack: "app", Immediately: true });
    assert.equal((await services()).length, 0);
  });

  it("shortens the histories of its services if it does not fit otherwise, and can be rolled back", async () => {
    const file = (tag: number) =>
      `  s: { image: "s:${tag}", deploy: { replicas: 0 }, environment: &e [A=${"x".repeat(6_000)}] }\n` +
      Array.from({ length: 79 }, (_, at) => service(`s${at}`, tag, "environment: *e")).join("");
    const revisions = () => swarm.cluster.store.view.service.resolve("app_s").revisions.length;
    const counts: number[] = [];
    for (let tag = 1; tag <= 7; tag++) {
      await deploy(file(tag));
      counts.push(revisions());
    }
    assert.deepEqual([counts, warnings.length], [[0, 2, 3, 4, 5, 6, 2], 1]);
    await rollBack(swarm.admin, "app");
    assert.equal(await kept(), file(6));
  });

  it("is refused by a server without records, before any write", async () => {
    const docker = intercepting(({ path }) => {
      if (path.startsWith("/skep/")) throw refused(404, "page not found");
    });
    await assert.rejects(deploy(service("a", 1), docker), { code: "failed-precondition" });
    assert.equal((await services()).length, 0);
  });
});

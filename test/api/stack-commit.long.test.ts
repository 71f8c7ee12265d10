import assert from "node:assert/strict";
import { send, type Api, type Call } from "../../client/api.ts";
import { listServices } from "../../client/calls/services.ts";
import { loadStack } from "../../compose/load.ts";
import { removeInOrder } from "../../client/stack/intents.ts";
import { rollBack } from "./roll-back.ts";
import { stackFilters } from "../../client/stack/stack-objects.ts";
import { TEAM_LABEL } from "../../contract/api/labels.ts";
import { WRITES_MAX, type StackWrite } from "../../contract/api/stack-record-types.ts";
import { linked } from "../../lib/abort.ts";
import { systemClock } from "../../lib/clock.ts";
import { hasReason, SwarmError } from "../../lib/errors.ts";
import { make } from "../../proto/codec.ts";
import { eventually } from "../fakes/eventually.ts";
import { errorWith } from "../assert-error.ts";
import { openTeamCluster, type TeamCluster } from "./team-cluster.ts";
import { deployStack, type DeployOptions, readKeptFiles } from "../../client/stack/deploy.ts";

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
  function deploy(services: string, api = swarm.admin, options: DeployOptions = {}) {
    const files = [{ path: "c", bytes: Buffer.from(`services:\n${services}`) }];
    const around = {
      stack: "app",
      variables: {},
      directory: "/p",
      profiles: [],
      readFile: () => undefined,
    };
    return deployStack(workOf(api), loadStack(files, around), {
      resolveImage: "never",
      ...options,
    });
  }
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

  it("never mixes with another one, even if they change different services", async () => {
    await deploy(service("a", 1) + service("b", 1));
    const other = () => deploy(service("a", 1) + service("b", 1) + service("c", 3)).then(() => {});
    await assert.rejects(
      deploy(service("a", 2) + service("b", 2), swarm.admin, { beforeWrites: other }),
      /changed by something else/,
    );
    assert.equal(await images(), "a:1 b:1 c:3");
  });

  it("says so if another one has just removed a service", async () => {
    await deploy(service("a", 1) + service("b", 1));
    const other = () => deploy(service("a", 1), swarm.admin, { prune: true }).then(() => {});
    await assert.rejects(
      deploy(service("a", 2) + service("b", 2), swarm.admin, { beforeWrites: other }),
      /changed by something else/,
    );
  });

  it("changes nothing if the leader refuses one service", async () => {
    await deploy(service("a", 1) + service("b", 1));
    const body = {
      ...specOf("other", "other"),
      EndpointSpec: { Ports: [{ TargetPort: 1, PublishedPort: 8080 }] },
    };
    const beforeWrites = () => send(swarm.admin, "POST /services/create", { body }).then(() => {});
    await assert.rejects(
      deploy(service("a", 2) + service("b", 2, 'ports: ["8080:80"]'), swarm.admin, {
        beforeWrites,
      }),
      /service app_b: port '8080' is already in use/,
    );
    assert.equal(await images(), "a:1 b:1");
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

  it("refuses too many services before any request, and too many bytes or values before any write", async () => {
    const requests: string[] = [];
    const api = intercepting(({ method, path }) => void requests.push(`${method} ${path}`));
    const many = (count: number, more = "") =>
      Array.from({ length: count }, (_, at) => service(`s${at}`, 1, more)).join("");
    await assert.rejects(deploy(many(WRITES_MAX + 1), api), isTooLarge);
    assert.deepEqual(requests, []);
    const large = `  first: { image: x, secrets: [], environment: &e [A=${"x".repeat(100_000)}] }\n`;
    await assert.rejects(deploy(large + many(40, "environment: *e"), api), isTooLarge);
    const variables = Array.from({ length: 1_000 }, (_, at) => `V${at}=1`).join();
    const wordy = `  first: { image: x, environment: &e [${variables}] }\n`;
    await assert.rejects(deploy(wordy + many(30, "environment: *e"), api), isTooLarge);
    assert.deepEqual(
      requests.filter((one) => !/^GET |\/plan$/.test(one)),
      [],
    );
  });

  it("advises finishing an upgrade only if the managers refuse a size that the client accepts", async () => {
    const refusing = intercepting(({ path }) => {
      if (path.endsWith("/commit"))
        throw new SwarmError("invalid", "too many writes", { details: { reason: "too-large" } });
    });
    const adviceOf = (failing: Promise<unknown>) =>
      failing.then(
        () => assert.fail("it is deployed"),
        (error: Error) => [
          isTooLarge(error),
          ...["swarm upgrade", "volumes"].map((word) => error.message.includes(word)),
        ],
      );
    assert.deepEqual(await adviceOf(deploy(service("a", 1), refusing)), [true, true, true]);
    const many = Array.from({ length: WRITES_MAX + 1 }, (_, at) => service(`s${at}`, 1)).join("");
    assert.deepEqual(await adviceOf(deploy(many)), [true, false, true]);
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
      if (path.startsWith("/skep/")) throw new SwarmError("not-found", "page not found");
    });
    await assert.rejects(deploy(service("a", 1), docker), { code: "failed-precondition" });
    assert.equal((await services()).length, 0);
  });
});

import assert from "node:assert/strict";
import { runAllocator } from "../../manager/allocator/allocator.ts";
import { openControl } from "../../manager/control/control.ts";
import { recordsOn } from "../../manager/volumes/records/removal.ts";
import { OverlayMapLogs } from "../../manager/dispatcher/networks/overlay-map-logs.ts";
import { runHandovers } from "../../manager/handovers.ts";
import { ORCHESTRATORS } from "../../manager/orchestrator/orchestrators.ts";
import { hostsOf, proxyOf } from "../../manager/sites/site-lookup.ts";
import { HANDOVER_MS_MAX } from "../../model/handover.ts";
import { isOnNode, isWanted, stateOf } from "../../model/task-state.ts";
import { make, type Fields } from "../../proto/codec.ts";
import {
  NodeAvailability,
  PublishMode,
  TaskState,
  UpdateConfigFailureAction,
  UpdateConfigOrder,
  UpdateStatusState,
  type ControlApi,
  type ServiceSpec,
  type StackWrite,
} from "../../proto/generated.ts";
import type { Fate } from "../fakes/scripted-agents.ts";
import { errorWith } from "../assert-error.ts";
import { Harness } from "./orchestrator/harness.ts";
import { imageOf, taskWith, volume } from "./stop-rule/cluster.ts";

const FATES: Readonly<Record<string, Fate>> = {
  slow: { prepareMs: 15_000 },
  stuck: { stuckAt: TaskState.READY },
  crashing: { ends: { state: TaskState.REJECTED, afterMs: 1_000 } },
};
const START_FIRST = make("UpdateConfig", { order: UpdateConfigOrder.START_FIRST, parallelism: 1 });
const WRITER = [volume("rows")];

type More = Fields<ServiceSpec> & { readonly mounts?: typeof WRITER; readonly team?: string };

/** Its image begins with its fate. */
function service(name: string, image: string, { mounts = [], team, ...more }: More = {}) {
  const labels = { "com.docker.stack.namespace": "app", ...(team && { "skep.team": team }) };
  return make("ServiceSpec", {
    annotations: { name, labels },
    task: taskWith([], { container: make("ContainerSpec", { image, mounts }) }),
    mode: "replicated",
    replicated: { replicas: 1 },
    ...more,
  } as Fields<ServiceSpec>);
}

const site = (number: number): More => ({
  https: make("Https", { sites: [{ name: `s${number}.test`, path: "", port: 8000 }] }),
});
const port = (publishedPort: number, more = {}): More => ({
  endpoint: make("EndpointSpec", {
    ports: [make("PortConfig", { publishedPort, targetPort: 8000, ...more })],
  }),
});

for (const [kind, at] of [
  ["site", site],
  ["port", port],
] as const)
  describe(`a ${kind} that a deployment moves to another service`, () => {
    const call = {
      signal: new AbortController().signal,
      caller: { nodeId: "node1", role: "manager", clusterId: "c1", addr: "" } as const,
    };
    let harness: Harness;
    let api: ControlApi;
    let mapLogs: OverlayMapLogs;
    const view = () => harness.store.view;
    const stored = (name: string) => view().service.resolve(name);

    beforeEach(async () => {
      harness = await Harness.open({
        loops: [...Object.values(ORCHESTRATORS), runAllocator, runHandovers],
        nodes: 2,
        // New tasks are left to the allocator.
        fate: (task) =>
          stateOf(task) === TaskState.NEW
            ? { stuckAt: TaskState.NEW }
            : { stopMs: 500, ...(isWanted(task) && FATES[imageOf(task).split("-")[0]!]) },
      });
      const { store, clock, random } = harness;
      const raft = {
        status: () => ({ ...harness.raft.status(), members: [] }),
        readBarrier: () => Promise.resolve(0),
      };
      api = openControl({
        store,
        clock,
        random,
        raft,
        recordsOn: (id) => recordsOn(store.view, id),
      });
      await store.update((tx) => {
        const named = (name: string) => make("Annotations", { name });
        const driver = make("Driver", { name: "overlay" });
        const spec = make("ClusterSpec", { annotations: named("default") });
        tx.create("cluster", make("Cluster", { id: "c1", spec }));
        for (const id of ["ingress", "proxy"]) {
          const own = { annotations: named(id), driver, ingress: id === "ingress" };
          tx.create("network", make("Network", { id, spec: make("NetworkSpec", own) }));
        }
        for (const node of tx.view.node.all()) {
          const networking = make("NodeNetworking", { overlays: true });
          tx.update("node", { ...node, description: { ...node.description!, networking } });
        }
        const caddy = { ...service("caddy", "caddy"), annotations: named("caddy") };
        tx.create("service", make("Service", { id: "caddy", spec: caddy }));
        const proxy = { id: "p", serviceId: "caddy", networkId: "proxy", spec: make("ProxySpec") };
        tx.create("proxy", make("Proxy", proxy));
      });
      mapLogs = new OverlayMapLogs(view());
      store.onCommit(({ events }) => events.forEach((event) => mapLogs.mark(event)));
    });
    afterEach(() => harness.stop());

    /** Deploys exactly these services. */
    async function deploy(...specs: readonly ServiceSpec[]): Promise<void> {
      const names = specs.map(({ annotations }) => annotations!.name);
      const gone = [...view().service.by("stack", "app")].filter(
        ({ spec }) => !names.includes(spec!.annotations!.name),
      );
      const writes = specs.map((spec): StackWrite => {
        const [old] = view().service.named(spec.annotations!.name);
        if (!old) return { write: "create", create: make("CreateServiceRequest", { spec }) };
        const update = { id: old.id, version: old.meta!.version, spec };
        return { write: "update", update: make("UpdateServiceRequest", update) };
      });
      for (const { id, meta } of gone)
        writes.push({ write: "remove", remove: { id, version: meta!.version } });
      const version = view().stack.get("app")?.meta?.version?.index ?? 0;
      const request = { name: "app", version, spec: make("StackSpec"), writes };
      await api.updateStack(make("UpdateStackRequest", request), call);
    }

    async function begin(...specs: readonly ServiceSpec[]): Promise<void> {
      await deploy(...specs);
      await harness.clock.advance(10_000);
    }

    /** The images that a client reaches, by the proxy's routes and the map that nodes get. */
    function reached(number: number): string {
      const mapLog = mapLogs.mapLog(kind === "site" ? "proxy" : "ingress", view())!;
      mapLogs.catchUp(view(), Infinity);
      const items = new Map<string, ReturnType<typeof mapLog.since>[0]["changes"][0]>();
      for (const change of mapLog.since(undefined).flatMap(({ changes }) => changes)) {
        const id =
          change.item === "service"
            ? change.service.serviceId
            : change.item === "task"
              ? change.task.taskId
              : "";
        if (change.removed) items.delete(id);
        else items.set(id, change);
      }
      const host = hostsOf(view(), proxyOf(view())!).find(({ name }) => name === `s${number}.test`);
      const services = [...items.values()]
        .flatMap((one) => (one.item === "service" ? one.service : []))
        .filter(({ virtualIp, ports }) =>
          kind === "site"
            ? virtualIp !== "" && virtualIp === host?.routes[0]?.address
            : ports.some(({ publishedPort }) => publishedPort === number),
        );
      assert.ok(services.length <= 1, "one service at most has an address or a port");
      const tasks = [...items.values()]
        .flatMap((one) => (one.item === "task" ? one.task : []))
        .filter(({ serves, serviceId }) => serves && serviceId === services[0]?.serviceId);
      const images = tasks.map(({ taskId }) => imageOf(view().task.get(taskId)!));
      return [...new Set(images)].toSorted().join() || "nobody";
    }

    /** For each number, what its clients reach in turn during the next minute. */
    async function minute(...numbers: readonly number[]): Promise<readonly string[]> {
      const seen = numbers.map((number) => [reached(number)]);
      const unsubscribe = harness.store.onCommit(() => {
        for (const [index, number] of numbers.entries()) {
          const now = reached(number);
          if (now !== seen[index]!.at(-1)) seen[index]!.push(now);
        }
      });
      await harness.clock.advance(60_000);
      unsubscribe();
      return seen.map((turns) => turns.join(" > "));
    }

    const alive = () =>
      [...view().task.all()]
        .filter((task) => isOnNode(task) && task.serviceId !== "caddy")
        .map(imageOf)
        .toSorted();
    const texts = async () =>
      (await api.listStacks(make("ListStacksRequest", { name: "app" }), call)).handovers.join();

    it("stays with a renamed service until the new one is ready, also under a new leader", async () => {
      await begin(service("web", "old", at(81)));
      await deploy(service("front", "slow", at(81)));
      await harness.clock.advance(1_000);
      await harness.stop();
      harness.start();
      mapLogs = new OverlayMapLogs(view());
      assert.match(await texts(), /is served by the old tasks of web until front is ready/);
      assert.deepEqual(await minute(81), ["old > slow"]);
      assert.deepEqual([alive(), view().handover.size], [["slow"], 0]);
      await deploy(service("web", "slow-old", at(81)));
      assert.deepEqual(await minute(81), ["slow > slow-old"]);
    });

    if (kind === "site") {
      const RANGE = ["192.0.2.0/24"];
      const sited = (path: string, allow: readonly string[] = []): More => ({
        https: make("Https", { sites: [{ name: "s81.test", path, port: 8000 }], allow }),
      });

      it("does not lose its protection while the old tasks serve a path below it", async () => {
        const web = service("web", "old", sited("", RANGE));
        const update = { ...START_FIRST, failureAction: UpdateConfigFailureAction.ROLLBACK };
        await begin(web, service("api", "old", sited("/api")), service("back", "idle", { update }));
        await deploy(web, service("back", "crashing", { ...sited("/api"), update }));
        await minute();
        assert.deepEqual([stored("back").spec!.https, view().handover.size], [null, 1]);
        await assert.rejects(
          api.removeService({ ref: "web", seen: [] }, call),
          errorWith({
            reason: "site-protects",
            name: "api",
            mentions: ["s81.test/api", "skep.https.allow"],
          }),
        );
      });

      it("needs its protection again after a failed update has taken both away", async () => {
        const update = { ...START_FIRST, failureAction: UpdateConfigFailureAction.ROLLBACK };
        await begin(service("web", "old", { update }));
        await deploy(service("web", "crashing", { ...sited("", RANGE), update }));
        await minute();
        assert.equal(stored("web").spec!.https, null);
        await assert.rejects(deploy(service("web", "new", sited(""))), /before its rollback/);
        await deploy(service("web", "new", sited("", RANGE)));
        assert.equal(stored("web").endedProtection, null);
      });
    }

    if (kind === "site")
      it("keeps its password, and that secret, for as long as the old tasks serve it", async () => {
        const annotations = make("Annotations", { name: "staff" });
        const spec = make("SecretSpec", { annotations, data: Buffer.from("a:b") });
        await api.createSecret(make("CreateSecretRequest", { spec }), call);
        const remove = () => api.removeSecret({ ref: "staff" }, call);
        const route = () => hostsOf(view(), proxyOf(view())!)[0]!.routes[0]!;
        const locked = { https: { ...at(81).https!, password: "staff" } };
        await begin(service("web", "old", locked));
        // The receiver has to take the password with the site, and can end it only afterwards.
        await assert.rejects(deploy(service("front", "slow", at(81))), /it has at service web/);
        await deploy(service("front", "slow", locked));
        await deploy(service("front", "slow", at(81)));
        assert.equal(route().guard?.password?.secret, view().secret.resolve("staff"));
        await assert.rejects(
          remove(),
          errorWith({
            reason: "in-use",
            kind: "secret",
            name: "staff",
            mentions: ["web", "swarm proxy ls"],
          }),
        );
        assert.deepEqual(await minute(81), ["old > slow"]);
        assert.equal(route().guard, undefined);
        await remove();
      });

    for (const update of [null, START_FIRST])
      it(`stays with a service that remains and ${update ? "starts" : "stops"} first`, async () => {
        await begin(service("web", "old", { ...at(81), update }));
        await deploy(service("web", "new", { update }), service("front", "slow", at(81)));
        assert.deepEqual(await minute(81), ["old > slow"]);
        assert.deepEqual(alive(), ["new", "slow"]);
        assert.equal(stored("web").updateStatus?.state, UpdateStatusState.COMPLETED);
      });

    it("does not go to tasks that the target had before", async () => {
      const staging = (image: string, number: number) =>
        service("green", image, { ...at(number), update: START_FIRST });
      await begin(service("blue", "old", at(81)), staging("staging", 82));
      await deploy(service("blue", "old"), staging("slow", 81));
      assert.deepEqual(await minute(81), ["old > slow"]);
    });

    it("is exchanged for another one without a gap", async () => {
      const both = (a: string, b: string, first: number, second: number) => [
        service("a", a, { ...at(first), update: START_FIRST }),
        service("b", b, { ...at(second), update: START_FIRST }),
      ];
      await begin(...both("a1", "b1", 81, 82));
      await deploy(...both("a2", "slow", 82, 81));
      const [first, second] = await minute(81, 82);
      assert.match(first!, /^a1 > a1,a2 > (b1,slow > )?slow$/);
      assert.match(second!, /^b1 > a1,a2 > a2$/);
      assert.deepEqual(alive(), ["a2", "slow"]);
    });

    it("lets two services that stop first exchange theirs, although each waits for the other", async () => {
      await begin(service("a", "a1", at(81)), service("b", "b1", at(82)));
      await deploy(service("a", "a2", at(82)), service("b", "b2", at(81)));
      await minute();
      assert.deepEqual([reached(81), reached(82), alive()], ["b2", "a2", ["a2", "b2"]]);
    });

    it("reaches a target that depends on the source's new release", async () => {
      const dependsOn = [make("ServiceDependency", { serviceName: "web" })];
      const front = service("front", "slow", { ...at(81), dependsOn });
      await begin(service("web", "old", { ...at(81), update: START_FIRST }));
      await deploy(service("web", "new", { update: START_FIRST }), front);
      assert.deepEqual(await minute(81), ["old > slow"]);
      await deploy(service("web", "old", at(81)));
      await minute();
      await deploy(service("web", "new"), front);
      await minute();
      assert.deepEqual([reached(81), alive()], ["slow", ["new", "slow"]]);
    });

    if (kind === "site")
      it("keeps its source's address from other services", async () => {
        await begin(service("web", "old", at(81)));
        await deploy(service("front", "stuck", at(81)));
        await harness.stop();
        harness.start();
        // So many that the search for free addresses wraps around.
        const others = Array.from({ length: 190 }, (_, index) =>
          service(`o${index}`, "other", { ...site(100 + index), replicated: { replicas: 0 } }),
        );
        for (const some of [others.slice(0, 100), others.slice(100), others.slice(0, 100)]) {
          await begin(service("front", "stuck", at(81)), ...some);
          assert.equal(reached(81), "old");
        }
      });

    it("is given up after an hour if the target never gets ready", async () => {
      await begin(service("web", "old", at(81)));
      await deploy(service("front", "stuck", at(81)));
      await harness.clock.advance(1_000);
      const [handover] = view().handover.all();
      const beganAtMs = harness.clock.now() - HANDOVER_MS_MAX + 70_000;
      const passages = handover!.passages.map((one) => ({ ...one, beganAtMs }));
      await harness.store.update((tx) => tx.update("handover", { ...handover!, passages }));
      assert.deepEqual([await minute(81), await minute(81)], [["old"], ["old > nobody"]]);
      assert.deepEqual([alive(), await texts()], [["stuck"], ""]);
    });

    it("stays with the source when the target's update fails and is rolled back", async () => {
      const update = { ...START_FIRST, failureAction: UpdateConfigFailureAction.ROLLBACK };
      await begin(service("web", "old", at(81)), service("front", "idle", { update }));
      await deploy(service("front", "crashing", { ...at(81), update }));
      assert.deepEqual(await minute(81), ["old"]);
      assert.match(await texts(), /UTC, and then by no service/);
      await deploy(service("front", "idle", { update }));
      await minute();
      assert.deepEqual([reached(81), alive()], ["nobody", ["idle"]]);
    });

    it("follows later deployments, and a rollback of the rename", async () => {
      await begin(service("web", "old", at(81)));
      await begin(service("front", "stuck", at(81)));
      await begin(service("third", "stuck", at(81)));
      await deploy(service("web", "slow", at(81)));
      assert.deepEqual([await minute(81), alive()], [["old > slow"], ["slow"]]);
    });

    for (const update of [null, START_FIRST])
      it(`returns to the very tasks of a source that ${update ? "starts" : "stops"} first`, async () => {
        const web = service("web", "old", { ...at(81), update });
        await begin(web);
        const [task] = harness.running(stored("web").id);
        await begin(service("web", "old", { update }), service("front", "stuck", at(81)));
        await deploy(web);
        assert.deepEqual(await minute(81), ["old"]);
        assert.deepEqual(
          harness.running(stored("web").id).map(({ id }) => id),
          [task!.id],
        );
      });

    it("ends with the target's removal", async () => {
      await begin(service("web", "old", at(81)));
      await begin(service("front", "stuck", at(81)));
      await api.removeService({ ref: "front", seen: [] }, call);
      assert.deepEqual([await minute(81), alive()], [["old > nobody"], []]);
    });

    it("does not hold up the drain of the source's node", async () => {
      await begin(service("web", "old", { ...at(81), replicated: { replicas: 2 } }));
      await begin(service("front", "stuck", { ...at(81) }));
      await harness.setAvailability("node1", NodeAvailability.DRAIN);
      assert.deepEqual([await minute(81), alive()], [["old"], ["old", "stuck"]]);
    });

    for (const remains of [false, true])
      it(`never keeps a ${remains ? "remaining" : "removed"} source that writes to the target's storage`, async () => {
        await begin(service("web", "old", { ...at(81), mounts: WRITER }));
        const front = service("front", "slow", { ...at(81), mounts: WRITER });
        await deploy(front, ...(remains ? [service("web", "new")] : []));
        assert.equal(view().handover.size, 0);
        await harness.clock.advance(3_000);
        assert.ok(!alive().includes("old"));
      });

    it("keeps a source with storage of its own, until another service wants to write to that", async () => {
      await begin(service("web", "old", { ...at(81), mounts: WRITER }));
      await begin(service("front", "stuck", at(81)));
      assert.equal(reached(81), "old");
      let writersMax = 0;
      harness.store.onCommit(() => {
        const writers = [...view().task.by("written", "rows")];
        const running = writers.filter((task) => stateOf(task) === TaskState.RUNNING);
        writersMax = Math.max(writersMax, running.length);
      });
      const spec = service("db", "db", { mounts: WRITER });
      await api.createService(make("CreateServiceRequest", { spec }), call);
      await harness.clock.advance(5_000);
      assert.deepEqual([alive(), writersMax], [["db", "stuck"], 1]);
    });

    it("does not let a team keep more and more removed services beside its quota", async () => {
      const spec = make("TeamSpec", {
        annotations: { name: "red", labels: {} },
        domains: ["*.test"],
        quota: [make("ResourceAmount", { resource: "tasks", amount: 3 })],
      });
      await harness.store.update((tx) => tx.create("team", make("Team", { id: "red", spec })));
      const of = (name: string, number: number) =>
        service(name, name, { ...at(number), team: "red" });
      await begin(of("a", 81), of("b", 82));
      await begin(of("stuck-a", 81), of("b", 82));
      await begin(of("stuck-a", 81), of("stuck-b", 82));
      assert.deepEqual(alive(), ["a", "stuck-a", "stuck-b"]);
    });

    if (kind === "site")
      it("keeps the source until the proxies have the new route, and is no success before", async () => {
        await begin(service("web", "old", at(81)));
        await begin(service("front", "slow", at(81)));
        const { sites } = await api.getProxy(make("GetProxyRequest"), call);
        assert.deepEqual(
          sites.map(({ problem }) => problem?.code),
          ["site-handover"],
        );
        await harness.clock.advance(15_000);
        assert.deepEqual([reached(81), alive()], ["slow", ["old", "slow"]]);
        const proxy = proxyOf(view())!;
        const status = {
          error: "",
          outdatedCaddy: "",
          served: { "s81.test": hostsOf(view(), proxy)[0]!.digest },
        };
        await harness.store.update((tx) => tx.update("proxy", { ...proxy, status }));
        await harness.clock.advance(1_000);
        assert.deepEqual(alive(), ["slow"]);
      });
    else
      it("does not keep a port that the target needs on its node", async () => {
        await begin(service("web", "old", at(81)));
        await deploy(service("front", "slow", port(81, { publishMode: PublishMode.HOST })));
        assert.deepEqual([view().handover.size, reached(81)], [0, "nobody"]);
      });
  });

import assert from "node:assert/strict";
import { traceparentOf } from "../../../lib/tracer.ts";
import { REPLICAS_MAX, SERVICES_MAX, TASKS_MAX } from "../../../manager/control/size-limits.ts";
import type { Call } from "../../../proto/call.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  NodeState,
  PortProtocol,
  PublishMode,
  TaskState,
  UpdateServiceRequestRollback,
  UpdateStatusState,
  type ContainerSpec,
  type PortConfig,
  type Service,
  type ServiceSpec,
} from "../../../proto/generated.ts";
import { aConfig, aNode, aSecret, aService, aTask } from "../../fakes/objects.ts";
import { aMember, aServiceSpec, ControlHarness, refused } from "./harness.ts";

const container = (fields: Fields<ContainerSpec>): Fields<ServiceSpec> => ({
  task: make("TaskSpec", {
    runtime: "container",
    container: make("ContainerSpec", { image: "busybox", ...fields }),
  }),
});

const port = (publishedPort: number, fields: Fields<PortConfig> = {}) =>
  make("PortConfig", { targetPort: 80, publishedPort, ...fields });
const publishing = (...ports: PortConfig[]): Fields<ServiceSpec> => ({
  endpoint: make("EndpointSpec", { ports }),
});
const HOST = { publishMode: PublishMode.HOST };

describe("control: services", () => {
  let harness: ControlHarness;
  beforeEach(() => {
    harness = new ControlHarness();
  });

  async function create(name: string, fields: Fields<ServiceSpec> = {}): Promise<Service> {
    const request = make("CreateServiceRequest", { spec: aServiceSpec(name, fields) });
    const { service } = await harness.api.createService(request, harness.call);
    assert(service);
    return service;
  }

  async function update(
    service: Service,
    fields: Fields<ServiceSpec>,
    options: { readonly registryAuthFromPrevious?: boolean } = {},
  ): Promise<Service> {
    const spec = aServiceSpec(service.spec?.annotations?.name ?? "", fields);
    const version = harness.stored("service", service.id).meta?.version ?? null;
    const request = make("UpdateServiceRequest", { id: service.id, version, spec, ...options });
    const response = await harness.api.updateService(request, harness.call);
    assert(response.service);
    return response.service;
  }

  async function rollback(service: Service): Promise<Service> {
    const request = make("UpdateServiceRequest", {
      id: service.id,
      version: harness.stored("service", service.id).meta?.version ?? null,
      rollback: UpdateServiceRequestRollback.PREVIOUS,
    });
    const response = await harness.api.updateService(request, harness.call);
    assert(response.service);
    return response.service;
  }

  describe("with a port bound to specific addresses", () => {
    const on = (...hostAddresses: string[]) => publishing(port(8080, { ...HOST, hostAddresses }));

    it("are refused for an invalid address, and on the host network", async () => {
      for (const address of ["", "10.0.0.256", "10.0.0.0/33", "a/b", "fe80::1%eth0"])
        await refused(create("web", on(address)), "invalid", /cannot publish a port on/);
      const process = make("ProcessSpec", { command: ["true"] });
      const task = make("TaskSpec", { runtime: "process", process });
      await refused(create("web", { ...on("lo"), task }), "invalid", /chooses where it listens/);
    });
  });

  const ingress = () =>
    harness.put(
      "network",
      make("Network", {
        id: "net-ingress",
        spec: make("NetworkSpec", {
          annotations: make("Annotations", { name: "ingress" }),
          ingress: true,
        }),
      }),
    );

  it("refuses to publish a port of the swarm itself, in either mode", async () => {
    const UDP = { protocol: PortProtocol.UDP };
    await ingress();
    const old = await create("old", publishing(port(2377)));
    harness.members = [aMember(1, "m1")];
    const description = make("NodeDescription", { hostname: "one", ownPorts: [2376] });
    await harness.put("node", aNode("m1", { description }));
    const cases = [
      [port(2377, HOST), /^port 2377 cannot be published: nodes reach their managers at it/],
      [port(2378), /nodes reach their managers at it/],
      [port(2376), /swarmd listens on it on node one/],
      [port(4789, UDP), /: overlay networks use it/],
      [port(4790, UDP), /encrypted overlay networks use it/],
    ] as const;
    for (const [one, text] of cases) await refused(create("web", publishing(one)), "invalid", text);
    const web = await create("web", publishing(port(2376, UDP), port(4789)));
    await refused(update(web, publishing(port(2376))), "invalid", /swarmd listens on it/);
    const scaled = await update(old, { ...publishing(port(2377)), replicated: { replicas: 0 } });
    assert.equal(scaled.spec?.endpoint?.ports[0]?.publishedPort, 2377, "a service keeps its port");
  });

  it("limits the tasks of a service and of the swarm, but lets any service shrink", async () => {
    const replicas = (count: number) =>
      ({ mode: "replicated", replicated: { replicas: count } }) as const;
    const over = REPLICAS_MAX + 1;
    const autoscale = make("Autoscale", { replicasMin: 1, replicasMax: over, cpuPerCent: 70 });
    const job = {
      mode: "replicatedJob",
      replicatedJob: { maxConcurrent: 1, totalCompletions: over },
    } as const;
    for (const fields of [replicas(over), { autoscale }, job])
      await refused(
        create("huge", fields),
        "invalid",
        `a service can have at most 200000 tasks, not ${over}`,
      );
    await create("a", replicas(REPLICAS_MAX));
    await create("b", replicas(REPLICAS_MAX));
    const last = await create("c", replicas(TASKS_MAX - 2 * REPLICAS_MAX));
    const full = { reason: "limit-exceeded", mentions: ["500001", "500000"] } as const;
    await refused(create("d"), "failed-precondition", full);
    await refused(update(last, replicas(100_001)), "failed-precondition", full);
    await harness.put(
      "service",
      aService("old", { spec: aServiceSpec("old", replicas(10 ** 11)) }),
    );
    await update(harness.stored("service", "old"), replicas(10 ** 6));
  });

  it("limits the number of services", async () => {
    const ids = Array.from({ length: SERVICES_MAX }, (_, at) => `s${at}`);
    while (ids.length > 0)
      await harness.store.update((tx) => {
        for (const id of ids.splice(0, 200))
          tx.create(
            "service",
            make("Service", {
              id,
              spec: make("ServiceSpec", { annotations: make("Annotations", { name: id }) }),
            }),
          );
      });
    await refused(create("more"), "failed-precondition", /at most 50000 services/);
  }).timeout(30_000);

  it("stores a new service and finds it by id, by name and by a prefix of the id", async () => {
    const { id, meta } = await create("web");
    assert.match(id, /^[0-9a-z]{25}$/);
    assert.equal(meta?.version?.index, 1);
    for (const ref of [id, "web", id.slice(0, 6)]) {
      const request = make("GetServiceRequest", { ref });
      const { service } = await harness.api.getService(request, harness.call);
      assert.equal(service?.id, id);
    }
  });

  it("rejects a duplicate name, ignoring case", async () => {
    await create("web");
    await refused(
      create("WEB"),
      "exists",
      "name conflicts with an existing object: service WEB already exists",
    );
  });

  it("names the service that was not found", async () => {
    const request = make("GetServiceRequest", { ref: "nope" });
    await refused(
      harness.api.getService(request, harness.call),
      "not-found",
      "service nope not found",
    );
  });

  it("defaults to one replica without a mode", async () => {
    const spec = { ...aServiceSpec("web"), mode: undefined } as ServiceSpec;
    const request = make("CreateServiceRequest", { spec });
    const { service } = await harness.api.createService(request, harness.call);
    assert.equal(service?.spec?.mode, "replicated");
    assert.equal(service.spec.replicated.replicas, 1);
  });

  it("sets the endpoint at once for a service without published ports", async () => {
    const plain = await create("plain");
    assert.deepEqual(plain.endpoint?.ports, []);
    const fields = publishing();
    const empty = await create("empty", fields);
    assert.deepEqual(empty.endpoint?.spec, fields.endpoint);
    const waiting = await create("waiting", publishing(port(8080, HOST)));
    assert.equal(waiting.endpoint, null);
  });

  it("waits for a read barrier only when asked for a linearizable read", async () => {
    await create("web");
    for (const consistency of [0, 1] as const) {
      const request = make("GetServiceRequest", { ref: "web", consistency });
      await harness.api.getService(request, harness.call);
      assert.equal(harness.barriers, consistency);
    }
  });

  describe("update", () => {
    it("requires the current version, and rejects a stale one", async () => {
      const service = await create("web");
      const spec = aServiceSpec("web", { mode: "replicated", replicated: { replicas: 2 } });
      const without = make("UpdateServiceRequest", { id: service.id, spec });
      await refused(harness.api.updateService(without, harness.call), "invalid", /version/);
      const first = { ...without, version: service.meta?.version ?? null };
      await harness.api.updateService(first, harness.call);
      await refused(
        harness.api.updateService(first, harness.call),
        "out-of-sequence",
        "update out of sequence",
      );
    });

    it("accepts only one of two updates based on the same version", async () => {
      const service = await create("web");
      harness.raft.hold();
      const racing = [update(service, { ...container({ image: "a" }) }), update(service, {})];
      harness.raft.release();
      const outcomes = await Promise.allSettled(racing);
      assert.deepEqual(
        outcomes.map(({ status }) => status),
        ["fulfilled", "rejected"],
      );
    });

    it("keeps the previous spec, gives the new one a version, and clears the status", async () => {
      const service = await create("web");
      await harness.store.update((tx) => {
        const stored = harness.stored("service", service.id);
        const updateStatus = make("UpdateStatus", { state: UpdateStatusState.COMPLETED });
        tx.update("service", { ...stored, updateStatus });
      });
      const before = harness.stored("service", service.id);
      const after = await update(service, container({ image: "nginx" }));
      assert.deepEqual(after.previousSpec, before.spec);
      assert.deepEqual(after.previousSpecVersion, before.specVersion);
      assert.deepEqual(after.specVersion, before.meta?.version);
      assert.equal(after.updateStatus, null);
    });

    describe("while an earlier update has not succeeded yet", () => {
      const status = async (service: Service, state: UpdateStatusState): Promise<void> => {
        const stored = harness.stored("service", service.id);
        const updateStatus = make("UpdateStatus", { state });
        await harness.store.update((tx) => tx.update("service", { ...stored, updateStatus }));
      };

      for (const state of [UpdateStatusState.UPDATING, UpdateStatusState.PAUSED])
        it(`keeps the last working spec as the previous spec (${state === UpdateStatusState.PAUSED ? "paused" : "updating"})`, async () => {
          const good = await create("web");
          const bad = await update(good, container({ image: "broken" }));
          await status(bad, state);
          const labelled = await update(bad, container({ image: "broken", labels: { a: "b" } }));
          assert.deepEqual(labelled.previousSpec, good.spec);
          assert.deepEqual(labelled.previousSpecVersion, good.specVersion);
          assert.deepEqual((await rollback(labelled)).spec, good.spec);
        });

      it("continues the update when only labels or replicas change meanwhile", async () => {
        const bad = await update(await create("web"), container({ image: "broken" }));
        await status(bad, UpdateStatusState.UPDATING);
        const changed = { ...container({ image: "broken" }), replicated: { replicas: 5 } };
        const scaled = await update(bad, changed as Fields<ServiceSpec>);
        assert.equal(scaled.updateStatus?.state, UpdateStatusState.UPDATING);
        assert.equal((await update(bad, container({ image: "next" }))).updateStatus, null);
      });

      it("keeps the last working spec if the earlier update has not started", async () => {
        await ingress();
        const good = await create("web");
        await harness.put("task", aTask("t1", good));
        const bad = await update(good, container({ image: "broken" }));
        assert.deepEqual((await update(bad, {})).previousSpec, good.spec);
      });

      it("prevents removal of objects that a rollback needs", async () => {
        await harness.put("secret", aSecret("sec"));
        const file = make("FileTarget", { name: "sec" });
        const secrets = [make("SecretReference", { secretId: "sec", secretName: "sec", file })];
        const good = await create("web", container({ secrets }));
        const bad = await update(good, container({ image: "broken" }));
        await status(bad, UpdateStatusState.UPDATING);
        const remove = make("RemoveSecretRequest", { ref: "sec" });
        const text =
          "secret 'sec' is kept for a rollback of the following service, until the update there has completed: " +
          'web. "docker service inspect --pretty" shows how far it is';
        await refused(harness.api.removeSecret(remove, harness.call), "invalid", text);
        await status(bad, UpdateStatusState.COMPLETED);
        await harness.api.removeSecret(remove, harness.call);
      });
    });

    it("accepts a service's existing constraints, even on attributes that no node has", async () => {
      const placed = (...constraints: readonly string[]): Fields<ServiceSpec> => {
        const { task } = aServiceSpec("web");
        const placement = make("Placement", { constraints });
        return { task: task && { ...task, placement } };
      };
      const service = await create("web");
      await harness.store.update((tx) => {
        const stored = harness.stored("service", service.id);
        tx.update("service", { ...stored, spec: aServiceSpec("web", placed("disk==ssd")) });
      });
      const updated = await update(service, placed("disk==ssd", "node.role==worker"));
      assert.equal(updated.spec?.task?.placement?.constraints.length, 2);
      const spec = aServiceSpec("web", placed("disk==ssd"));
      await harness.api.planService(
        make("PlanServiceRequest", { id: service.id, spec }),
        harness.call,
      );
      await refused(update(service, placed("disk==ssd", "cpu==fast")), "invalid", /"cpu==fast"/);
    });

    it("refuses to rename a service or to change its mode", async () => {
      const service = await create("web");
      const { version = null } = service.meta ?? {};
      const renamed = make("UpdateServiceRequest", {
        id: service.id,
        version,
        spec: aServiceSpec("other"),
      });
      await refused(
        harness.api.updateService(renamed, harness.call),
        "unimplemented",
        "renaming services is not supported",
      );
      await refused(
        update(service, { mode: "global", global: {} }),
        "unimplemented",
        "service mode change is not allowed",
      );
    });

    it("reruns a job on every update", async () => {
      const job = {
        mode: "replicatedJob",
        replicatedJob: { maxConcurrent: 1, totalCompletions: 2 },
      };
      const service = await create("job", job as Fields<ServiceSpec>);
      assert.equal(service.jobStatus?.jobIteration?.index, 0);
      const after = await update(service, job as Fields<ServiceSpec>);
      assert.equal(after.jobStatus?.jobIteration?.index, 1);
    });

    it("leaves the runs of a scheduled job to its schedule, unless the update is forced", async () => {
      const schedule = make("Schedule", { cron: "0 3 * * *" });
      const job = { mode: "globalJob", globalJob: {}, schedule } as Fields<ServiceSpec>;
      const service = await create("nightly", job);
      assert.equal(service.jobStatus?.lastExecutionMs, 0);
      const after = await update(service, job);
      assert.equal(after.jobStatus?.jobIteration?.index, 0);
      assert(after.spec?.task);
      const task = { ...after.spec.task, forceUpdate: 1 };
      const forced = await update(after, { ...job, task });
      assert.equal(forced.jobStatus?.jobIteration?.index, 1);
      assert.notEqual(forced.jobStatus?.lastExecutionMs, 0);
    });
  });

  describe("rollback", () => {
    it("swaps spec and previous spec with their versions, and records who requested it", async () => {
      const first = await create("web");
      const second = await update(first, container({ image: "nginx" }));
      const third = await rollback(second);
      assert.deepEqual(third.spec, first.spec);
      assert.deepEqual(third.specVersion, first.specVersion);
      assert.deepEqual(third.previousSpec, second.spec);
      assert.deepEqual(third.previousSpecVersion, second.specVersion);
      assert.equal(third.updateStatus?.state, UpdateStatusState.ROLLBACK_STARTED);
      assert.equal(third.updateStatus?.message, "manually requested rollback");
    });

    it("reruns a job and sets no update status, which would never complete", async () => {
      const job = {
        mode: "replicatedJob" as const,
        replicatedJob: { maxConcurrent: 1, totalCompletions: 1 },
      };
      const first = await create("batch", job);
      const second = await update(first, { ...job, ...container({ image: "nginx" }) });
      const third = await rollback(second);
      assert.deepEqual(third.spec, first.spec);
      assert.equal(third.jobStatus?.jobIteration?.index, 2);
      assert.equal(third.updateStatus, null);
    });

    it("is refused without a previous spec", async () => {
      const service = await create("web");
      await refused(
        rollback(service),
        "failed-precondition",
        `service ${service.id} does not have a previous spec`,
      );
    });

    it("is refused when the previous spec needs a removed secret", async () => {
      await harness.put("secret", aSecret("sec"));
      const file = make("FileTarget", { name: "sec" });
      const secrets = [make("SecretReference", { secretId: "sec", secretName: "sec", file })];
      const service = await create("web", container({ secrets }));
      await update(service, {});
      const remove = make("RemoveSecretRequest", { ref: "sec" });
      await harness.api.removeSecret(remove, harness.call);
      await refused(rollback(service), "invalid", /^secret not found: sec: .* cannot go back/);
    });
  });

  describe("registry credentials", () => {
    const auth = (service: Service): string => {
      const task = harness.stored("service", service.id).spec?.task;
      return task?.runtime === "container" ? task.container.registryAuth : "";
    };

    it("are never returned", async () => {
      const service = await create("web", container({ registryAuth: "c2VjcmV0" }));
      const after = await update(service, container({ image: "nginx" }));
      const list = await harness.api.listServices(make("ListServicesRequest"), harness.call);
      for (const shown of [service, after, ...list.services])
        assert(!JSON.stringify(shown).includes("c2VjcmV0"));
      assert.equal(auth(service), "c2VjcmV0");
    });

    it("are carried over from the spec, or on request from the previous one", async () => {
      const service = await create("web", container({ registryAuth: "one" }));
      await update(service, container({ registryAuth: "two" }));
      await update(service, container({ image: "nginx" }));
      assert.equal(auth(service), "two");
      await update(service, container({ registryAuth: "three" }));
      await update(service, container({}), { registryAuthFromPrevious: true });
      assert.equal(auth(service), "two");
    });
  });

  it("lists more services than one slice has, each once and oldest first", async () => {
    const ids: string[] = [];
    for (let n = 0; n < 101; n++) ids.push((await create(`web${n}`)).id);
    const { services } = await harness.api.listServices(make("ListServicesRequest"), harness.call);
    assert.deepEqual(
      services.map(({ id }) => id),
      ids,
    );
  });

  describe("ports", () => {
    it("on the routing mesh belong to one service", async () => {
      await ingress();
      const web = await create("web", publishing(port(8080)));
      const taken = `port '8080' is already in use by service 'web' (${web.id}) as an ingress port`;
      await refused(create("b", publishing(port(8080))), "invalid", taken);
      await refused(create("c", publishing(port(8080, HOST))), "invalid", taken);
      await create("d", publishing(port(8080, { protocol: 1 })));
    });

    it("on the routing mesh go to one of two services created at the same moment", async () => {
      await ingress();
      harness.raft.hold();
      const web = create("web", publishing(port(8080)));
      const late = create("late", publishing(port(8080)));
      harness.raft.release();
      const text = `port '8080' is already in use by service 'web' (${(await web).id}) as an ingress port`;
      await refused(late, "invalid", text);
    });

    for (const [first, second] of [
      [port(8080), port(8080, HOST)],
      [port(8080, HOST), port(8080)],
    ] as const)
      it(`in ingress and host mode go to the first of two services (${first.publishMode})`, async () => {
        await ingress();
        harness.raft.hold();
        const web = create("web", publishing(first));
        const late = create("late", publishing(second));
        harness.raft.release();
        const { id } = await web;
        await refused(late, "invalid", new RegExp(`'8080' is already in use by .*\\(${id}\\)`));
      });

    it("on the host collide with the routing mesh only", async () => {
      await ingress();
      const web = await create("web", publishing(port(8080, HOST)));
      await create("b", publishing(port(8080, HOST)));
      await refused(
        create("c", publishing(port(8080))),
        "invalid",
        `port '8080' is already in use by service 'web' (${web.id}) as a host-published port`,
      );
    });

    it("do not conflict with the service's own ports in an update", async () => {
      await ingress();
      const web = await create("web", publishing(port(8080)));
      await update(web, publishing(port(8080), port(8081)));
    });

    it("on the routing mesh need the ingress network", async () => {
      await refused(
        create("web", publishing(port(8080))),
        "failed-precondition",
        "service needs ingress network, but no ingress network is present",
      );
    });
  });

  describe("references", () => {
    it("to networks may be names and are stored as ids", async () => {
      const request = make("CreateNetworkRequest", {
        spec: make("NetworkSpec", { annotations: make("Annotations", { name: "back" }) }),
      });
      const { network } = await harness.api.createNetwork(request, harness.call);
      const base = aServiceSpec("web").task ?? make("TaskSpec");
      const networks = [make("NetworkAttachmentConfig", { target: "back", aliases: ["w"] })];
      const service = await create("web", { task: { ...base, networks } });
      assert.equal(service.spec?.task?.networks[0]?.target, network?.id);
      const missing = [make("NetworkAttachmentConfig", { target: "nope" })];
      await refused(
        create("b", { task: { ...base, networks: missing } }),
        "not-found",
        "network nope not found",
      );
    });

    it("to predefined networks keep the name that nodes use", async () => {
      const labels = { "com.docker.swarm.predefined": "true" };
      const annotations = make("Annotations", { name: "host", labels });
      const spec = make("NetworkSpec", { annotations });
      await harness.put("network", make("Network", { id: "net-host", spec }));
      const base = aServiceSpec("web").task ?? make("TaskSpec");
      for (const [index, target] of ["host", "net-host"].entries()) {
        // The client's value of `nodeNetwork` is replaced.
        const networks = [make("NetworkAttachmentConfig", { target, nodeNetwork: "bridge" })];
        const service = await create(`s${index}`, { task: { ...base, networks } });
        const [stored] = service.spec?.task?.networks ?? [];
        assert.deepEqual([stored?.target, stored?.nodeNetwork], ["net-host", "host"]);
      }
    });

    it("to the ingress network are refused", async () => {
      await ingress();
      const base = aServiceSpec("web").task ?? make("TaskSpec");
      const networks = [make("NetworkAttachmentConfig", { target: "ingress" })];
      await refused(
        create("web", { task: { ...base, networks } }),
        "invalid",
        'Service cannot be explicitly attached to the ingress network "ingress"',
      );
    });

    it("to dependencies must not form a cycle", async () => {
      const after = (...names: string[]): Fields<ServiceSpec> => ({
        dependsOn: names.map((serviceName) => make("ServiceDependency", { serviceName })),
      });
      const db = await create("db");
      await create("api", after("db", "cache"));
      await create("web", after("api", "db"));
      await refused(
        update(db, after("WEB")),
        "invalid",
        "services would wait for each other: db → WEB → api → db",
      );
      await refused(create("cache", after("web")), "invalid", /cache → web → api → cache/);
      await update(db, after("other"));
    });

    it("to secrets and configs must match in id and name", async () => {
      await harness.put("secret", aSecret("s1", "x"));
      await harness.put("config", aConfig("c1", "x"));
      const file = make("FileTarget", { name: "f" });
      const secret = (secretId: string, secretName: string) =>
        make("SecretReference", { secretId, secretName, file });
      await refused(
        create("web", container({ secrets: [secret("s1", "y")] })),
        "invalid",
        "secret not found: y",
      );
      const config = { configId: "c2", configName: "z", target: "file", file } as const;
      await refused(
        create("web", container({ configs: [config] })),
        "invalid",
        "config not found: z",
      );
      await create("web", container({ secrets: [secret("s1", "x")] }));
    });
  });

  it("fills in defaults only when asked, and never stores them", async () => {
    const { id } = await create("web");
    const request = make("GetServiceRequest", { ref: id, insertDefaults: true });
    const { service } = await harness.api.getService(request, harness.call);
    const { spec } = service ?? {};
    assert.equal(spec?.task?.restart?.delayNs?.value, 5e9);
    assert.equal(spec.task.restart.condition, 2);
    assert.equal(spec.update?.parallelism, 1);
    assert.equal(spec.rollback?.monitorNs?.value, 5e9);
    assert(spec.task.runtime === "container");
    assert.equal(spec.task.container.stopGracePeriodNs?.value, 10e9);
    assert.equal(harness.stored("service", id).spec?.update, null);
  });

  it("fills in the defaults of updates for jobs, too", async () => {
    const job = { mode: "replicatedJob", replicatedJob: { maxConcurrent: 1, totalCompletions: 1 } };
    const { id } = await create("job", job as Fields<ServiceSpec>);
    const request = make("GetServiceRequest", { ref: id, insertDefaults: true });
    const { service } = await harness.api.getService(request, harness.call);
    assert.deepEqual(
      [service?.spec?.update?.parallelism, service?.spec?.rollback?.monitorNs?.value],
      [1, 5e9],
    );
  });

  it("counts running tasks in any desired state, except on lost nodes", async () => {
    const service = await create("web", { mode: "replicated", replicated: { replicas: 3 } });
    const running = make("TaskStatus", { state: TaskState.RUNNING });
    await harness.put("task", aTask("t1", service, { status: running }));
    const leaving = { status: running, desiredState: TaskState.SHUTDOWN };
    await harness.put("task", aTask("t2", service, leaving));
    await harness.put("task", aTask("t3", service));
    await harness.put(
      "node",
      aNode("lost", { status: make("NodeStatus", { state: NodeState.DOWN }) }),
    );
    await harness.put("task", aTask("t4", service, { status: running, nodeId: "lost" }));
    const request = make("ListServiceStatusesRequest", { serviceIds: [service.id, "gone"] });
    const { statuses } = await harness.api.listServiceStatuses(request, harness.call);
    assert.deepEqual(statuses, [
      {
        serviceId: service.id,
        desired: 3,
        running: 2,
        completed: 0,
        notReady: 0,
        dependencies: [],
        unguardedShares: [],
        dividedDirectories: [],
        sharedNodeId: "",
        commonShares: [],
        waits: [],
        waitsForImageVolumes: false,
      },
      make("ServiceTaskCounts", { serviceId: "gone" }),
    ]);
    const failed = make("TaskStatus", { state: TaskState.FAILED });
    await harness.store.update((tx) => {
      tx.update("task", { ...harness.stored("task", "t1"), status: failed });
      tx.remove("task", harness.stored("task", "t2"));
    });
    const later = await harness.api.listServiceStatuses(request, harness.call);
    assert.equal(later.statuses[0]?.running, 0);
  });

  it("counts only the tasks of a job's current iteration", async () => {
    const service = await create("job", {
      mode: "replicatedJob",
      replicatedJob: { maxConcurrent: 2, totalCompletions: 4 },
    });
    const done = make("TaskStatus", { state: TaskState.COMPLETE });
    const old = { status: done, jobIteration: { index: 7 } };
    await harness.put("task", aTask("t1", service, old));
    await harness.put("task", aTask("t2", service, { status: done, jobIteration: { index: 0 } }));
    const request = make("ListServiceStatusesRequest", { serviceIds: [service.id] });
    const { statuses } = await harness.api.listServiceStatuses(request, harness.call);
    assert.deepEqual(statuses, [
      {
        serviceId: service.id,
        desired: 2,
        running: 0,
        completed: 1,
        notReady: 0,
        dependencies: [],
        unguardedShares: [],
        dividedDirectories: [],
        sharedNodeId: "",
        commonShares: [],
        waits: [],
        waitsForImageVolumes: false,
      },
    ]);
  });

  it("removes the service and leaves its tasks to the orchestrator", async () => {
    const service = await create("web");
    await harness.put("task", aTask("t1", service));
    await harness.api.removeService(make("RemoveServiceRequest", { ref: "web" }), harness.call);
    assert.equal(harness.store.view.service.size, 0);
    assert.equal(harness.store.view.task.size, 1);
  });

  it("records the trace of a service's latest change", async () => {
    const traceparent = traceparentOf({ traceId: "1".repeat(32), spanId: "1".repeat(16) });
    const { api, call } = harness;
    const traced = (text: string): Call => ({
      ...call,
      caller: { ...call.caller, traceparent: text },
    });
    const request = make("CreateServiceRequest", { spec: aServiceSpec("web") });
    const { service } = await api.createService(request, traced(traceparent));
    assert.equal(service?.traceparent, traceparent);
    const write = async (by: Call): Promise<string | undefined> => {
      const { id, spec, meta } = harness.stored("service", service.id);
      const update = make("UpdateServiceRequest", { id, spec, version: meta?.version ?? null });
      return (await api.updateService(update, by)).service?.traceparent;
    };
    assert.equal(await write(call), "", "that one is not traced");
    assert.equal(await write(traced(traceparent)), traceparent);
    assert.equal(await write(traced("nonsense")), "");
  });
});

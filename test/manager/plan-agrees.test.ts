import assert from "node:assert/strict";
import { openControl } from "../../manager/control/control.ts";
import { recordsOn } from "../../manager/volumes/records/removal.ts";
import { runGlobal, runReplicated } from "../../manager/orchestrator/service-modes.ts";
import { upToDate } from "../../model/up-to-date.ts";
import { runScheduler } from "../../manager/scheduler/scheduler.ts";
import { make, type Fields } from "../../proto/codec.ts";
import {
  PublishMode,
  TaskState,
  type ContainerSpec,
  type ControlApi,
  type ServiceSpec,
  type TaskSpec,
} from "../../proto/generated.ts";
import { Harness } from "./orchestrator/harness.ts";

const NODES = 3;
const call = {
  signal: new AbortController().signal,
  caller: { nodeId: "node1", role: "manager", clusterId: "c1", addr: "" },
} as const;

interface Changes {
  readonly service?: Fields<ServiceSpec>;
  readonly task?: Fields<TaskSpec>;
  readonly container?: Fields<ContainerSpec>;
}

const specOf = (mode: Fields<ServiceSpec>, { service, task, container }: Changes): ServiceSpec =>
  make("ServiceSpec", {
    annotations: make("Annotations", { name: "web" }),
    task: make("TaskSpec", {
      runtime: "container",
      container: make("ContainerSpec", { image: "busybox", ...container }),
      ...task,
    } as Fields<TaskSpec>),
    ...mode,
    ...service,
  } as Fields<ServiceSpec>);

const constrained = (...constraints: string[]) => ({
  placement: make("Placement", { constraints }),
});
/** Changes of a service, and how many of its three tasks (one per node) each one keeps. */
const CHANGES: Readonly<Record<string, readonly [Changes, number]>> = {
  "other labels": [
    { service: { annotations: make("Annotations", { name: "web", labels: { a: "b" } }) } },
    3,
  ],
  "another image": [{ container: { image: "busybox:2" } }, 0],
  "credentials alone": [{ container: { registryAuth: "e30=" } }, 3],
  "constraints that every node meets": [{ task: constrained("node.role==worker") }, 3],
  "constraints that one node does not meet": [{ task: constrained("node.id!=node3") }, 2],
  "the same with credentials": [
    { task: constrained("node.id!=node3"), container: { registryAuth: "e30=" } },
    2,
  ],
  "a published port": [
    {
      service: {
        endpoint: make("EndpointSpec", {
          ports: [make("PortConfig", { targetPort: 80, publishMode: PublishMode.HOST })],
        }),
      },
    },
    0,
  ],
};

describe("the forecast of an update", () => {
  let cluster: Harness;
  let api: ControlApi;

  beforeEach(async () => {
    cluster = await Harness.open({
      nodes: NODES,
      loops: [runReplicated, runGlobal, runScheduler],
      fate: () => ({ stuckAt: TaskState.PENDING }),
    });
    const raft = {
      status: () => ({ ...cluster.raft.status(), members: [] }),
      readBarrier: () => Promise.resolve(0),
    };
    const { store, clock, random } = cluster;
    api = openControl({ store, clock, random, raft, recordsOn: (id) => recordsOn(store.view, id) });
  });
  afterEach(() => cluster.stop());

  for (const mode of ["replicated", "global"] as const)
    for (const [what, [changes, kept]] of Object.entries(CHANGES))
      it(`matches the outcome for a ${mode} service with ${what}`, async () => {
        const of =
          mode === "global" ? { mode, global: {} } : { mode, replicated: { replicas: NODES } };
        const { service } = await api.createService(
          { spec: specOf(of as Fields<ServiceSpec>, {}), imported: null },
          call,
        );
        const id = service?.id ?? "";
        await cluster.converged(id, NODES);
        const before = new Set(cluster.running(id).map((task) => task.id));
        const spec = specOf(of as Fields<ServiceSpec>, changes);

        const planned = await api.planService({ id, spec, checkOnly: false, imported: null }, call);
        const version = cluster.service(id).meta?.version ?? null;
        await api.updateService({ ...make("UpdateServiceRequest"), id, spec, version }, call);
        const isCurrent = upToDate(() => cluster.store.view);
        const shown = cluster.running(id).filter(isCurrent).length;
        await cluster.clock.advance(60_000);
        const left = cluster.running(id).filter((task) => before.has(task.id)).length;

        assert.deepEqual([planned.kept, shown, left], [kept, kept, kept]);
      });
});

import assert from "node:assert/strict";
import { COMPOSE_LABEL } from "../../../contract/api/labels.ts";
import { checkServiceWrites } from "../../../manager/store/service-guards.ts";
import { make } from "../../../proto/codec.ts";
import {
  TaskState,
  UpdateConfigFailureAction,
  UpdateStatusState,
  type ServiceSpec,
} from "../../../proto/generated.ts";
import { errorWith } from "../../assert-error.ts";
import { aService } from "../../fakes/objects.ts";
import { RuleCluster, taskWith, volume } from "./cluster.ts";

function server(name: string, source = "rows", image = "postgres") {
  const mounts = [{ ...volume(source), target: "/var/lib/postgresql/data" }];
  return {
    annotations: { name, labels: { [COMPOSE_LABEL]: "true" } },
    task: taskWith([], { container: make("ContainerSpec", { image, mounts }) }),
  };
}

describe("two database servers with one volume", () => {
  let cluster: RuleCluster;
  beforeEach(async () => (cluster = await RuleCluster.open(1)));
  afterEach(() => cluster.harness.stop());

  const ENDINGS: Record<string, Partial<ServiceSpec>> = {
    stopped: { stopped: true },
    "scaled to 0": { replicated: { replicas: 0 } },
    "given another volume": server("old", "other"),
  };
  const SOURCES = [
    ["rows", "rows"],
    ["rows-{{.Task.Slot}}", "rows-1"],
    ["rows-1", "rows-{{.Task.Slot}}"],
  ] as const;
  for (const [ending, change] of Object.entries(ENDINGS))
    for (const [old, next] of SOURCES)
      it(`do not overlap on ${next} while the first, on ${old} until it was ${ending}, shuts down`, async () => {
        cluster.fates["old:postgres"] = { stopMs: 8_000 };
        await cluster.add("old", 1, server("old", old));
        await cluster.harness.respec("old", (spec) => ({ ...spec, ...change }) as ServiceSpec);
        await cluster.add("new", 1, server("new", next));
        const [first] = cluster.harness.store.view.task.by("service", "old");
        assert.deepEqual([first?.status?.state, cluster.images("new")], [TaskState.RUNNING, []]);
        await cluster.pass(10);
        assert.deepEqual(cluster.images("new"), ["postgres"]);
      });

  it("do not come from an automatic rollback", async () => {
    const update = make("UpdateConfig", { failureAction: UpdateConfigFailureAction.ROLLBACK });
    cluster.fates["postgres:bad"] = { ends: { state: TaskState.FAILED, afterMs: 3_000 } };
    await cluster.add("old", 1, { ...server("old"), update });
    await cluster.harness.respec("old", (spec) => ({
      ...spec,
      ...server("old", "other", "postgres:bad"),
    }));
    await cluster.add("new", 1, server("new"));
    await cluster.pass(10);
    assert.equal(cluster.harness.service("old").updateStatus?.state, UpdateStatusState.PAUSED);
  });

  it("do not come from a request that follows a cancelled one, which is still being replicated", async () => {
    const { store, raft } = cluster.harness;
    const create = (name: string, signal?: AbortSignal) =>
      store.update((tx) => {
        tx.create("service", aService(name, { replicas: 1, spec: server(name) }));
        checkServiceWrites(tx);
      }, signal);
    const first = new AbortController();
    raft.hold();
    const cancelled = assert.rejects(create("a", first.signal), { name: "AbortError" });
    first.abort();
    await cancelled;
    const second = assert.rejects(create("b"), errorWith({ reason: "second-writer" }));
    raft.release();
    await second;
    assert.ok(store.view.service.get("a"));
  });
});

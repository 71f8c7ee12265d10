import assert from "node:assert/strict";
import { systemClock } from "../../../lib/clock.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { openControl } from "../../../manager/control/control.ts";
import { recordsOn } from "../../../manager/volumes/records/removal.ts";
import { Store } from "../../../manager/store/store.ts";
import type { Call } from "../../../proto/call.ts";
import { make } from "../../../proto/codec.ts";
import type { ControlApi } from "../../../proto/generated.ts";
import type { CommittedEntry } from "../../../raft/index.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { refused } from "./harness.ts";

const CALL: Call = {
  signal: new AbortController().signal,
  caller: { nodeId: "m1", role: "manager", clusterId: "c1", addr: "" },
};

const aConfig = (id: string) => {
  const annotations = make("Annotations", { name: id });
  return make("Config", { id, spec: make("ConfigSpec", { annotations, data: Buffer.from("a") }) });
};

describe("control: a leader that lags in applying commits", () => {
  /** The state that other managers have already applied. */
  let store: Store;
  let leader: ControlApi;

  beforeEach(() => {
    const modules = { clock: systemClock, random: new SeededRandom("behind") };
    store = new Store(modules);
    const own = new Store(modules);
    const waiting: CommittedEntry[] = [];
    let isBehind = true;
    const raft = new LocalRaft(store, {
      apply: (entries) => (isBehind ? void waiting.push(...entries) : own.apply(entries)),
      snapshot: () => own.snapshot(),
      restore: (index, chunks) => own.restore(index, chunks),
    });
    store.attach(raft);
    own.attach(raft);
    const readBarrier = (): Promise<number> => {
      isBehind = false;
      own.apply(waiting.splice(0));
      return Promise.resolve(own.version);
    };
    leader = openControl({
      ...modules,
      store: own,
      recordsOn: (id) => recordsOn(own.view, id),
      raft: { status: () => raft.status(), readBarrier },
    });
  });

  it("accepts an update based on a version that other managers already show", async () => {
    await store.update((tx) => tx.create("config", aConfig("c")));
    const { spec, meta } = store.view.config.resolve("c");
    const update = make("UpdateConfigRequest", { id: "c", version: meta?.version ?? null, spec });
    const { config } = await leader.updateConfig(update, CALL);
    assert.notDeepEqual(config?.meta?.version, meta?.version);
    assert.deepEqual(config, store.view.config.get("c"));
  });

  it("records the stop of a service that other managers already show", async () => {
    const spec = make("ServiceSpec", { annotations: make("Annotations", { name: "web" }) });
    await store.update((tx) => tx.create("service", make("Service", { id: "s", spec })));
    const request = make("RecordIntentRequest", { action: "stop", serviceIds: ["s"] });
    await leader.recordIntent(request, CALL);
    assert.equal(store.view.service.get("s")?.intent?.action, "stop");
  });

  it("still rejects invalid requests", async () => {
    await store.update((tx) => tx.create("config", aConfig("c")));
    const request = make("RemoveConfigRequest", { ref: "d" });
    await refused(leader.removeConfig(request, CALL), "not-found", "config d not found");
  });
});

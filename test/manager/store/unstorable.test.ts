import assert from "node:assert/strict";
import { systemClock } from "../../../lib/clock.ts";
import { isSwarmError } from "../../../lib/errors.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { openControl } from "../../../manager/control/control.ts";
import { recordsOn } from "../../../manager/volumes/records/removal.ts";
import { Store } from "../../../manager/store/store.ts";
import { unstorableFields } from "../../../manager/store/unstorable.ts";
import { BASELINE_FIELDS } from "../../../proto/baseline-fields.ts";
import { make } from "../../../proto/codec.ts";
import { NodeRole, type TaskOrigin } from "../../../proto/generated.ts";
import { STORABLE } from "../../../proto/storable.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { aConfig, aNode, aService, aTask } from "../../fakes/objects.ts";

const member = (id: number, nodeId: string) => ({
  id,
  nodeId,
  addr: "",
  controlAddr: "",
  learner: false,
  reachable: true,
});

/**
 * The leader m1, and m2, which can store what `storable` says. With the empty `baseline`, released fields stand in for those that
 * a later release adds.
 */
async function openGroup(storable: string, baseline: ReadonlySet<string> = new Set()) {
  const leader = new Store({ clock: systemClock, random: new SeededRandom("leader"), baseline });
  const follower = new Store({ clock: systemClock, random: new SeededRandom("follower") });
  const raft = new LocalRaft(leader, follower);
  leader.attach(raft);
  raft.members = [member(1, "m1"), member(2, "m2")];
  const says = (now: string) =>
    leader.update((tx) => {
      const node = tx.view.node.get("m2") ?? aNode("m2", { role: NodeRole.MANAGER });
      const described = { ...node, description: { ...node.description!, storable: now } };
      if (node.meta) tx.update("node", described);
      else tx.create("node", described);
    });
  await says(storable);
  await leader.update((tx) => tx.create("task", aTask("t1", aService("s1"))));
  const held = () => unstorableFields(raft.status(), leader.view, baseline);
  return { leader, follower, raft, says, held };
}

const withOwnSocket = aService("s1", {
  spec: {
    task: make("TaskSpec", {
      runtime: "container",
      container: make("ContainerSpec", { image: "busybox", ownEngineSocket: true }),
    }),
  },
});

describe("fields that an older manager cannot store", () => {
  it("do not exist while all managers have the same version", async () => {
    const { leader, held } = await openGroup(STORABLE);
    assert.equal(held().size, 0);
    await leader.update((tx) => tx.create("service", withOwnSocket), undefined, true);
    assert.deepEqual(leader.view.service.get("s1")?.spec, withOwnSocket.spec);
  });

  it("never include a field of the baseline, whatever a stored description says", async () => {
    const { leader, held } = await openGroup("", BASELINE_FIELDS);
    assert.deepEqual(
      [...BASELINE_FIELDS].filter((key) => held().has(key)),
      [],
    );
    await leader.update((tx) => tx.create("service", withOwnSocket), undefined, true);
    assert.deepEqual(leader.view.service.get("s1")?.spec, withOwnSocket.spec);
  });

  it("are omitted from a controller's writes, identically on every manager", async () => {
    const { leader, follower, says } = await openGroup("");
    const origin = { ...make("TaskOrigin"), restarts: 2, windowRestarts: 2 };
    const note = () =>
      leader.update((tx) => {
        const task = tx.view.task.get("t1")!;
        tx.update("task", { ...task, origin, blockedByPredecessor: true });
      });
    await note();
    for (const { view } of [leader, follower]) {
      const task = view.task.get("t1")!;
      assert.deepEqual(task.origin, { ...origin, windowRestarts: 0 } satisfies TaskOrigin);
      assert.equal(task.blockedByPredecessor, false);
    }
    const { version } = leader;
    await note();
    assert.equal(leader.version, version, "a change of which nothing is left wakes nobody");
    await says(STORABLE);
    await note();
    for (const { view } of [leader, follower]) {
      assert.deepEqual(view.task.get("t1")?.origin, origin);
      assert.equal(view.task.get("t1")?.blockedByPredecessor, true);
    }
  });

  it("are rejected in a user's request, with the names of the older managers", async () => {
    const { leader, says } = await openGroup("");
    const create = () =>
      leader.update((tx) => tx.create("service", withOwnSocket), undefined, true);
    await assert.rejects(create(), (error) => {
      assert.ok(isSwarmError(error, "failed-precondition"));
      assert.deepEqual(error.details, {
        reason: "not-storable-yet",
        field: "ContainerSpec.ownEngineSocket",
        managers: "m2",
      });
      return true;
    });
    assert.equal(leader.view.service.size, 0);
    await leader.update((tx) => tx.create("service", aService("s2")), undefined, true);
    await says(STORABLE);
    await create();
  });

  it("are left out of a release, which the leader adds to a user's request", async () => {
    const { leader, follower } = await openGroup("", BASELINE_FIELDS);
    const plain = make("StackRelease", { number: 2, person: "ann" });
    const releases = [{ ...plain, state: "failed", reason: "no", files: ["a@1"], returnsTo: 1 }];
    const stack = make("Stack", { id: "app", releases });
    await leader.update((tx) => tx.create("stack", stack), undefined, true);
    for (const { view } of [leader, follower])
      assert.deepEqual(view.stack.get("app")?.releases, [plain]);
  });

  it("do not keep a service from giving up a protected site", async () => {
    const { leader } = await openGroup([...BASELINE_FIELDS].join(" "), BASELINE_FIELDS);
    const sites = [make("Site", { name: "shop.test", port: 80 })];
    const https = make("Https", { sites, allow: ["10.0.0.0/8"] });
    const service = aService("s1");
    await leader.update((tx) =>
      tx.create("service", { ...service, spec: { ...service.spec!, https } }),
    );
    await leader.update((tx) => tx.remove("service", tx.view.service.get("s1")!), undefined, true);
    assert.equal(leader.view.service.size, 0);
    assert.deepEqual(leader.view.siteCertificate.get("shop.test")?.formerSites, []);
  });

  it("are still written once in use, so a downgraded manager must be upgraded again", async () => {
    const { leader, says, held } = await openGroup(STORABLE);
    await leader.update((tx) => tx.create("service", withOwnSocket));
    await says("");
    assert.equal(held().has("ContainerSpec.32"), false);
    assert.deepEqual(held().get("Task.23"), ["m2"]);
  });

  it("are all written inside a field that is in use", async () => {
    const { leader, says, held } = await openGroup(STORABLE);
    const task = make("TaskSpec", { preStart: [make("ExtraContainer", { name: "a" })] });
    await leader.update((tx) => tx.create("service", aService("s1", { spec: { task } })));
    await says("");
    const keys = ["ExtraContainer.1", "Task.23"];
    assert.deepEqual(
      keys.filter((key) => held().has(key)),
      ["Task.23"],
    );
  });

  it("include a stored stop, which a leader of 0.6.0 would not finish", async () => {
    const {
      leader: store,
      raft,
      says,
    } = await openGroup([...BASELINE_FIELDS].join(" "), BASELINE_FIELDS);
    await store.update((tx) => tx.create("service", aService("s1")));
    const control = openControl({
      store,
      recordsOn: (id) => recordsOn(store.view, id),
      raft: { status: () => raft.status(), readBarrier: async () => 0 },
      clock: systemClock,
      random: new SeededRandom("control"),
    });
    const caller = { nodeId: "m1", role: "manager", clusterId: "c1", addr: "" } as const;
    const call = { signal: new AbortController().signal, caller };
    const ask = (action: string) =>
      control.recordIntent(make("RecordIntentRequest", { action, serviceIds: ["s1"] }), call);
    const { version } = store;
    for (const action of ["stop", "start", "restart", "remove"])
      await assert.rejects(ask(action), {
        details: { reason: "not-storable-yet", field: "Service.intent", managers: "m2" },
      });
    assert.equal(store.version, version);
    await says(STORABLE);
    await ask("stop");
    assert.equal(store.view.service.get("s1")?.intent?.action, "stop");
  });

  it("are all written for a kind of object that is in use", async () => {
    const { leader, says } = await openGroup(STORABLE);
    const create = (id: string) =>
      leader.update((tx) => tx.create("volumeCopy", make("VolumeCopy", { id, name: "data" })));
    await create("a");
    await says("");
    await create("b");
    assert.equal(leader.view.volumeCopy.get("b")?.name, "data");
  });

  it("may be a whole kind of object", async () => {
    const { leader } = await openGroup("");
    const write = (isAsked: boolean) =>
      leader.update(
        (tx) => {
          tx.create("joinToken", make("JoinToken", { id: "j1" }));
          tx.create("config", aConfig("c1"));
        },
        undefined,
        isAsked,
      );
    await assert.rejects(write(true), {
      details: { reason: "not-storable-yet", field: "StoreObject.joinToken", managers: "m2" },
    });
    assert.equal(leader.view.config.size, 0);
    await write(false);
    assert.deepEqual([leader.view.joinToken.size, leader.view.config.size], [0, 1]);
  });
});

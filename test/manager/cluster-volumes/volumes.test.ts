import assert from "node:assert/strict";
import { make } from "../../../proto/codec.ts";
import {
  NodeAvailability,
  TaskState,
  VolumeAccessModeScope,
  VolumePublishStatusState as State,
} from "../../../proto/generated.ts";
import type { Volume } from "../../../proto/generated.ts";
import { eventually } from "../../fakes/eventually.ts";
import { created, free, life, published, spec } from "./volume-life.ts";
import { VolumeWorld } from "./volume-world.ts";

for (const way of ["driver", "plugin"] as const)
  describe(`a cluster volume (${way})`, () => {
    let world: VolumeWorld;

    beforeEach(async () => {
      world = await VolumeWorld.open(way);
    });
    afterEach(() => world.close());

    it("is created, published to a node, unpublished before it moves, and deleted", async () => {
      await life(world);
      assert.deepEqual(world.storage.calls, [
        "controller create",
        "controller attach csi-n1",
        "n1 stage",
        "n1 publish",
        "n1 unpublish",
        "n1 unstage",
        "controller detach csi-n1",
        "controller attach csi-n2",
        "n2 stage",
        "n2 publish",
        "n2 unpublish",
        "n2 unstage",
        "controller detach csi-n2",
        "controller delete",
      ]);
    });

    it("is published to several nodes at once if its access mode allows", async () => {
      await created(world, spec(VolumeAccessModeScope.MULTI_NODE));
      for (const id of ["n1", "n2"]) await world.use(`t${id}`, id, TaskState.RUNNING);
      await eventually("both nodes have it", () => {
        const all = world.volume()?.publishStatus ?? [];
        return all.length === 2 && all.every(({ state }) => state === State.PUBLISHED);
      });
      for (const id of ["n1", "n2"]) await published(world, id);
      await world.end("tn1", TaskState.FAILED);
      await eventually("one node has it", () => world.volume()?.publishStatus.length === 1);
      assert.ok(world.isPublished("n2"));
    });

    it("leaves its node when it is drained, and stays with its tasks when it is paused", async () => {
      await created(world);
      await world.use("t1", "n1", TaskState.RUNNING);
      await published(world, "n1");
      await world.change({ spec: { ...spec(), availability: NodeAvailability.PAUSE } });
      await world.restart("controller");
      assert.ok(world.isPublished("n1"));
      assert.equal(world.volume()?.publishStatus[0]?.state, State.PUBLISHED);
      await world.change({ spec: { ...spec(), availability: NodeAvailability.DRAIN } });
      await free(world);
      assert.equal(world.store.view.task.get("t1")?.status?.state, TaskState.REJECTED);
      assert.deepEqual(world.storage.violations, []);
    });

    it("waits for an unreachable node, but not for a removed one", async () => {
      await created(world);
      await world.use("t1", "n1", TaskState.RUNNING);
      await published(world, "n1");
      await world.unplug("n1");
      await world.use("t2", "n2", TaskState.ASSIGNED);
      await world.end("t1", TaskState.ORPHANED);
      await eventually("n1 is asked", () => {
        const state = world.volume()?.publishStatus[0]?.state;
        return state === State.PENDING_NODE_UNPUBLISH;
      });
      assert.equal(world.isPublished("n2"), false);
      await world.store.update((tx) => {
        const node = tx.view.node.get("n1");
        if (node) tx.remove("node", node);
      });
      await published(world, "n2");
      assert.deepEqual(world.storage.violations, []);
      assert.ok(world.storage.calls.includes("controller detach csi-n1"));
    });

    it("gets its secrets in every call, on the manager and on the node", async () => {
      const data = Buffer.from("s3cret");
      await world.store.update((tx) => {
        const annotations = make("Annotations", { name: "key" });
        tx.create(
          "secret",
          make("Secret", { id: "s1", spec: { ...make("SecretSpec", { data }), annotations } }),
        );
      });
      await created(world, { ...spec(), secrets: [{ key: "token", secret: "s1" }] });
      await world.use("t1", "n1", TaskState.RUNNING);
      await published(world, "n1");
      for (const verb of ["create", "stage", "publish"])
        assert.deepEqual(world.storage.secrets[verb], { token: "s3cret" }, verb);
      await world.end("t1", TaskState.COMPLETE);
      await free(world);
      for (const verb of ["unpublish", "unstage"])
        assert.deepEqual(world.storage.secrets[verb], {}, `${verb} wants none`);
    });

    it("leaves nothing in the storage when deleted while its creation is unconfirmed", async () => {
      const { storage } = world;
      storage.fault = { at: 1, kind: "fails", when: "after" };
      let deletion: Promise<void> | undefined;
      const stop = world.store.onCommit(() => {
        if (world.volume()?.message) deletion ??= world.change({ pendingDelete: true });
      });
      await world.store.update((tx) => {
        tx.create("volume", make("Volume", { id: "v1", spec: spec() }));
      });
      await eventually("it is gone", () => deletion && world.volume() === undefined);
      stop();
      await deletion;
      assert.ok(storage.isEmpty);
      assert.deepEqual(storage.calls, [
        "controller create",
        "controller create",
        "controller delete",
      ]);
    });

    it("reports why creation failed, and whether the failure is definite", async () => {
      const { storage } = world;
      storage.fault = { at: 1, kind: "refused", when: "before" };
      const seen: Volume[] = [];
      const stop = world.store.onCommit(() => {
        const volume = world.volume();
        if (volume?.message) seen.push(volume);
      });
      await created(world);
      stop();
      assert.match(seen[0]?.message ?? "", /there is no such tier$/);
      assert.equal(seen[0]?.maybeMade, false);
      assert.equal(world.volume()?.message, "");
    });

    it("reports why publishing to a node fails, and succeeds when the driver recovers", async () => {
      await created(world);
      world.storage.fault = { at: 2, kind: "fails", when: "before" };
      const reasons = new Set<string>();
      const stop = world.store.onCommit(() => {
        for (const { message } of world.volume()?.publishStatus ?? []) reasons.add(message);
      });
      await world.use("t1", "n1", TaskState.RUNNING);
      await published(world, "n1");
      stop();
      assert.ok([...reasons].some((reason) => reason.endsWith("the storage is away")));
      assert.equal(world.volume()?.publishStatus[0]?.message, "");
    });

    it("keeps the manager idle while a retried call hangs", async () => {
      await created(world);
      const { storage, store } = world;
      storage.fault = { at: 2, kind: "fails", when: "before" };
      storage.onDeath = () => {};
      const stop = store.onCommit(() => {
        if (world.volume()?.publishStatus[0]?.message)
          storage.fault = { at: 3, kind: "dies", when: "before" };
      });
      await world.use("t1", "n1", TaskState.RUNNING);
      await eventually("the call is made again", () => storage.calls.length === 3);
      stop();
      const update = store.update.bind(store);
      let writes = 0;
      const from = performance.now();
      store.update = (change, signal) => {
        writes++;
        return update(change, signal);
      };
      await eventually("the answer is given up", () => storage.calls.length > 3);
      const seconds = (performance.now() - from) / 1000;
      assert.ok(writes < 10 * (1 + seconds), `${writes} transactions in ${seconds} s`);
      await published(world, "n1");
    });
  });

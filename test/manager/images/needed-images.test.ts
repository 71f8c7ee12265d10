import assert from "node:assert/strict";
import { systemClock } from "../../../lib/clock.ts";
import { buildTag, copyTag } from "../../../contract/api/image.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { unneededImages } from "../../../manager/images/needed-images.ts";
import { Store } from "../../../manager/store/store.ts";
import { codec, make, type Fields } from "../../../proto/codec.ts";
import type { Service, ServiceSpec } from "../../../proto/generated.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { aService, aTask } from "../../fakes/objects.ts";

const ID = `sha256:${"ab12".repeat(16)}`;
const PINNED = `shop:1@${ID}`;
const OTHER = `shop:1@sha256:${"c".repeat(64)}`;

function specOf(image: string): ServiceSpec {
  const task = make("TaskSpec", {
    runtime: "container",
    container: make("ContainerSpec", { image }),
  });
  return make("ServiceSpec", { ...aService("s").spec, task });
}

/** Whether the image may be removed, in a swarm with one service and at most one task. */
async function mayGo(
  fields: Fields<Service>,
  taskImage = "",
  tags: readonly string[] = [],
): Promise<boolean> {
  const store = new Store({ clock: systemClock, random: new SeededRandom("images") });
  store.attach(new LocalRaft(store));
  const service = make("Service", { ...aService("s"), spec: specOf(OTHER), ...fields });
  await store.update((tx) => {
    tx.create("service", service);
    if (taskImage !== "") tx.create("task", aTask("t", service, { spec: specOf(taskImage).task }));
  });
  const image = make("NodeImage", { id: ID, tags: [copyTag("shop:1", ID), ...tags] });
  return unneededImages(store.view, [image]).includes(ID);
}

describe("a built image", () => {
  it("may be removed when services refer only to other images", async () => {
    assert.equal(await mayGo({}), true);
    assert.equal(await mayGo({ spec: specOf("nginx") }), true);
  });

  it("stays while it is a project's last build", async () => {
    assert.equal(await mayGo({}, "", [buildTag("shop:1", "0123abcd")]), false);
  });

  for (const reference of [
    PINNED,
    ID,
    "ab12a",
    copyTag("x", ID),
    "shop",
    "docker.io/library/shop:2",
  ])
    it(`is kept for a service without tasks whose image is ${reference.slice(0, 24)}`, async () => {
      assert.equal(await mayGo({ spec: specOf(reference) }), false);
    });

  it("is kept for a rollback, a revision and a task", async () => {
    const revision = make("ServiceRevision", { spec: codec("ServiceSpec").encode(specOf(PINNED)) });
    assert.equal(await mayGo({ previousSpec: specOf(PINNED) }), false);
    assert.equal(await mayGo({ revisions: [revision] }), false);
    assert.equal(await mayGo({}, PINNED), false);
  });
});

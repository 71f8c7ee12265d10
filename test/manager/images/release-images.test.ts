/** The way of a new build from a client to the nodes, which have fake engines. */
import assert from "node:assert/strict";
import { abortable } from "../../../lib/abort.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { buildImage } from "../../../manager/images/build-image.ts";
import { ImageCopies } from "../../../manager/images/images.ts";
import type { Client } from "../../../manager/node-work/client.ts";
import type { DataModules } from "../../../manager/volumes/modules.ts";
import { NodeCalls, type OpenSession } from "../../../manager/node-work/node-calls.ts";
import { sendImagesAhead } from "../../../manager/images/send-ahead.ts";
import { ARCHIVE_BYTES_MAX, UNKNOWN_ID } from "../../../manager/images/uploads.ts";
import { Store } from "../../../manager/store/store.ts";
import { make } from "../../../proto/codec.ts";
import {
  NodeState,
  TaskState,
  type AccessInput,
  type NodeImage,
  type Team,
} from "../../../proto/generated.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { aNode, aService, aTask } from "../../fakes/objects.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

const digest = (digit: string) => `sha256:${digit.repeat(64)}`;
const platform = { os: "linux", architecture: "amd64" };
const IMAGE = make("NodeImage", { id: digest("2"), layers: ["base", "code"], ...platform });
const [OLD, NEW] = [`shop:1@${digest("1")}`, `shop:1@${IMAGE.id}`];

describe("a new build", () => {
  let clock: SimClock;
  let store: Store;
  let images: ImageCopies;
  let modules: DataModules;
  let life: AbortController;
  let running: Promise<void>;
  /** By node: the layers that it has, and the start of the archive that it has loaded. */
  let known: Record<string, number>;
  let loaded: Record<string, string>;
  let exporters: string[];
  let listed: NodeImage[] = [];
  let layerSources: readonly string[] | undefined;
  /** The signals of the transfers, if those never end. */
  let stalled: AbortSignal[] | undefined;
  let refuses: (nodeId: string, archive: string) => boolean;

  const open: OpenSession = async function* (nodeId, ask, inputs, signal) {
    assert.ok(ask.kind === "nodeWork");
    const work = ask.nodeWork;
    if (work.kind === "saveImage") {
      exporters.push(nodeId);
      return yield { kind: "stdout", stdout: Buffer.from("export") };
    }
    if (work.kind === "buildImage") {
      const built = make("Inventory", { images: [IMAGE] });
      return yield { kind: "inventory", inventory: built };
    }
    if (work.kind === "listImages")
      return yield { kind: "inventory", inventory: make("Inventory", { images: listed }) };
    assert.ok(work.kind === "loadImage");
    layerSources = work.loadImage.layerSources?.imageIds;
    if (stalled?.push(signal)) await abortable(new Promise(() => {}), signal);
    if (!loaded[nodeId] || work.loadImage.image?.id !== IMAGE.id) {
      yield { kind: "knownLayers", knownLayers: known[nodeId]! };
      let archive = "";
      for await (const input of inputs)
        if (input.kind === "data") archive += Buffer.from(input.data.subarray(0, 6)).toString();
      signal.throwIfAborted();
      if (refuses(nodeId, archive)) throw new SwarmError("failed-precondition", "refused");
      loaded[nodeId] = archive;
    }
    yield { kind: "inventory", inventory: make("Inventory", { images: [IMAGE] }) };
  };

  async function upload(id = IMAGE.id, data = Buffer.from("upload"), team?: Team) {
    async function* inputs(): AsyncIterable<AccessInput> {
      exporters.push("client");
      yield { kind: "data", data };
      yield { kind: "end", end: true };
    }
    const client = { signal: life.signal, inputs: inputs(), report() {}, async send() {} };
    const fields = { name: "shop:1", upload: { ...IMAGE, id }, toOneNode: true };
    await images.push(make("PushImageWork", fields), client as Client, team);
  }

  const specOf = (image: string) =>
    make("ServiceSpec", {
      ...aService("shop").spec,
      task: make("TaskSpec", { runtime: "container", container: make("ContainerSpec", { image }) }),
    });

  async function release(image = NEW) {
    await store.update((tx) =>
      tx.update("service", { ...tx.view.service.get("shop")!, spec: specOf(image) }),
    );
    await clock.advance(1);
  }

  beforeEach(async () => {
    clock = new SimClock();
    stalled = undefined;
    const base = { clock, random: new SeededRandom("release"), log: silentLog };
    store = new Store(base);
    store.attach(new LocalRaft(store));
    [known, loaded, exporters, refuses] = [{ a: 1, b: 1, c: 1, d: 1, arm: 1 }, {}, [], () => false];
    await store.update((tx) => {
      const service = { ...aService("shop"), spec: specOf(OLD) };
      tx.create("service", service);
      for (const nodeId of Object.keys(known)) {
        const description = make("NodeDescription", {
          runtimes: ["docker"],
          platform: nodeId === "arm" ? { ...platform, architecture: "aarch64" } : platform,
        });
        const status = make("NodeStatus", { state: NodeState.READY });
        tx.create("node", aNode(nodeId, { description, status }));
        const state = nodeId === "d" ? TaskState.FAILED : TaskState.RUNNING;
        const fields = { nodeId, spec: service.spec.task, status: make("TaskStatus", { state }) };
        tx.create("task", aTask(nodeId, service, fields));
      }
    });
    modules = { ...base, store, nodes: new NodeCalls(store, open) } as unknown as DataModules;
    life = new AbortController();
    images = new ImageCopies(modules, life.signal);
    running = sendImagesAhead({ ...modules, images }, life.signal);
  });
  afterEach(() => (life.abort(), running));

  it("reaches the nodes of the present tasks before a new task exists, with one export", async () => {
    await upload();
    await release();
    assert.deepEqual([loaded, exporters], [{ a: "upload", b: "upload", c: "upload" }, ["client"]]);
  });

  it("is passed on as it was first uploaded, although a team uploads it again without layers", async () => {
    await upload(UNKNOWN_ID);
    known["a"] = 2;
    await upload(UNKNOWN_ID, Buffer.from("again"));
    await release();
    assert.deepEqual([loaded["b"], exporters], ["upload", ["client", "client"]]);
  });

  it("is exported by a node for one that lacks a layer which was not uploaded", async () => {
    known["b"] = 0;
    await upload();
    await release();
    assert.deepEqual(loaded, { a: "upload", b: "export", c: "upload" });
  });

  it("is exported by a node for one that refuses the upload", async () => {
    refuses = (nodeId, archive) => nodeId === "c" && archive === "upload";
    await upload();
    await release();
    assert.deepEqual(loaded, { a: "upload", b: "upload", c: "export" });
  });

  it("is not kept in the leader's memory if it is large", async () => {
    await upload(IMAGE.id, Buffer.alloc(ARCHIVE_BYTES_MAX + 1, "upload"));
    await release();
    assert.deepEqual(loaded, { a: "upload", b: "export", c: "export" });
  });

  it("still reaches the other nodes if one takes nothing", async () => {
    refuses = (nodeId) => nodeId === "b";
    await upload();
    await release();
    assert.deepEqual(Object.keys(loaded), ["a", "c"]);
  });

  it("is not sent for a service that gets another image", async () => {
    await upload();
    await release(`shop:1@${digest("3")}`);
    assert.deepEqual(Object.keys(loaded), ["a"]);
  });

  it("stops being sent when the service goes back", async () => {
    await upload();
    stalled = [];
    await release();
    assert.deepEqual(
      stalled.map(({ aborted }) => aborted),
      [false, false],
    );
    await release(OLD);
    assert.deepEqual(
      stalled.map(({ aborted }) => aborted),
      [true, true],
    );
  });

  it("is the image that the building node reports, whatever has its name by then", async () => {
    loaded = { a: "built" };
    const steps: unknown[] = [];
    const client = { signal: life.signal, report: (step: unknown) => steps.push(step) };
    const work = make("BuildImageWork", { name: "shop:1" });
    await buildImage(work, { ...modules, images }, client as unknown as Client);
    assert.deepEqual(steps.at(-1), { step: "pushed", subject: IMAGE.id });
  });

  it("is uploaded once, also if the client's engine has another id for it", async () => {
    await upload(digest("9"));
    await upload(digest("9"));
    assert.deepEqual(exporters, ["client"]);
    loaded = {};
    await upload(digest("9"));
    assert.deepEqual(loaded, { a: "upload" });
  });

  it("of a team may take layers from its own images and from those of no team", async () => {
    const teamOf = (id: string, digits: string) =>
      make("Team", {
        id,
        spec: make("TeamSpec", { annotations: { name: id, labels: {} } }),
        images: digits.split("").map((one) => one.repeat(12)),
      });
    const red = teamOf("red", "ab");
    await store.update((tx) =>
      [red, teamOf("blue", "bc")].forEach((one) => tx.create("team", one)),
    );
    listed = [
      { id: digest("3"), configId: digest("a") },
      { id: digest("b"), tags: ["blue.team.invalid/same:1"] },
      { id: digest("c") },
      { id: digest("4"), configId: digest("c") },
      { id: digest("d"), tags: ["blue.team.invalid/unrecorded:1"] },
      { id: digest("e"), tags: ["nginx:1.26"] },
    ].map((one) => make("NodeImage", one));
    await upload(UNKNOWN_ID, undefined, red);
    assert.deepEqual(layerSources, "3be".split("").map(digest));
    await upload();
    assert.equal(layerSources, undefined);
  });

  it("is always uploaded by a team, which has to prove that it has the image", async () => {
    await upload(UNKNOWN_ID);
    await upload(UNKNOWN_ID);
    assert.deepEqual(exporters, ["client", "client"]);
  });
});

import assert from "node:assert/strict";
import { pinnedId } from "../../../contract/api/image.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { ImageReplicator } from "../../../manager/images/keep-images.ts";
import type { DataModules } from "../../../manager/volumes/modules.ts";
import { NodeCalls, type OpenSession } from "../../../manager/node-work/node-calls.ts";
import { Store } from "../../../manager/store/store.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import { NodeState, type NodeImage } from "../../../proto/generated.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { aNode, aService } from "../../fakes/objects.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

const digest = (digit: string) => `sha256:${digit.repeat(64)}`;
const [ONE, TWO] = [`shop:1@${digest("1")}`, `shop:1@${digest("2")}`];
const COPY = "shop:skep-111111111111";
const platform = { os: "linux", architecture: "amd64" };

describe("an image that exists only on nodes", () => {
  let clock: SimClock;
  let store: Store;
  let disks: Record<string, NodeImage[]>;
  let silent: string;
  let full: string[];
  let copies: number;
  let stop: () => Promise<void>;

  const open: OpenSession = async function* (nodeId, ask) {
    if (nodeId === silent) throw new SwarmError("unavailable", "no answer");
    assert.ok(ask.kind === "nodeWork" && ask.nodeWork.kind === "listImages");
    const { reference } = ask.nodeWork.listImages;
    const images = disks[nodeId]!.filter(
      ({ id, configId, tags, digests }) =>
        [id, configId].includes(pinnedId(reference) ?? "-") ||
        [...tags, ...digests].includes(reference),
    );
    yield { kind: "inventory", inventory: make("Inventory", { images }) };
  };

  async function keepOn(nodeId: string, _: string, [source]: readonly NodeImage[]) {
    copies++;
    if (full.includes(nodeId)) throw new SwarmError("exhausted", `${nodeId} is full`);
    disks[nodeId] = disks[nodeId]!.filter(({ id }) => id !== source!.id);
    give(nodeId, { id: source!.id, tags: [COPY] });
  }

  async function tagOwn(_: string, { nodeId, id }: NodeImage) {
    disks[nodeId] = disks[nodeId]!.map((one) =>
      [one.id, one.configId].includes(id) ? { ...one, tags: [...one.tags, COPY] } : one,
    );
  }

  function give(nodeId: string, fields: Fields<NodeImage>) {
    disks[nodeId]!.push(make("NodeImage", { ...platform, tags: ["shop:1"], ...fields }));
  }

  const specOf = (image: string) =>
    make("ServiceSpec", {
      ...aService("shop").spec,
      task: make("TaskSpec", { runtime: "container", container: make("ContainerSpec", { image }) }),
    });
  const deploy = (image: string, before?: string) =>
    store.update((tx) => {
      const previousSpec = before === undefined ? null : specOf(before);
      tx.create("service", { ...aService("shop"), spec: specOf(image), previousSpec });
    });
  const records = async (afterMs = 30_000) => {
    await clock.advance(afterMs);
    return [...store.view.keptImage.all()].map(({ id, nodeIds, error }) =>
      [id, ...nodeIds, error].join(" ").trim(),
    );
  };

  beforeEach(async () => {
    clock = new SimClock();
    const base = { clock, random: new SeededRandom("keep"), log: silentLog };
    store = new Store(base);
    store.attach(new LocalRaft(store));
    [disks, silent, full, copies] = [{ a: [], arm: [], b: [], c: [] }, "", [], 0];
    await store.update((tx) => {
      for (const hostname of Object.keys(disks)) {
        const description = make("NodeDescription", {
          hostname,
          runtimes: ["docker"],
          platform: { os: "linux", architecture: hostname === "arm" ? "aarch64" : "x86_64" },
        });
        const status = make("NodeStatus", { state: NodeState.READY });
        tx.create("node", aNode(hostname, { description, status }));
      }
    });
    const modules = { ...base, store, nodes: new NodeCalls(store, open) } as unknown as DataModules;
    const abort = new AbortController();
    const run = new ImageReplicator({ ...modules, images: { keepOn, tagOwn } }).run(abort.signal);
    stop = () => (abort.abort(), run);
  });
  afterEach(() => stop());

  it("is copied to a second node, also for a rollback, and then causes no work", async () => {
    give("a", { id: digest("1") });
    give("c", { id: digest("9"), configId: digest("2") });
    await deploy(TWO, ONE);
    assert.deepEqual((await records()).toSorted(), [`${ONE} a b`, `${TWO} a c`]);
    const { version } = store;
    await clock.advance(900_000);
    assert.deepEqual([store.version, copies], [version, 2]);
    await store.update((tx) => tx.remove("service", [...tx.view.service.all()][0]!));
    assert.deepEqual(await records(), []);
  });

  it("is copied again when a node loses it or does not answer, and is recorded as lost with its last copy", async () => {
    give("a", { id: digest("1") });
    await deploy(ONE);
    await records();
    disks["a"] = [];
    assert.deepEqual([await records(), disks["a"].length], [[`${ONE} a b`], 1]);
    silent = "a";
    assert.deepEqual(await records(), [`${ONE} b c`]);
    [silent, disks["a"], disks["c"]] = ["b", [], []];
    assert.deepEqual(await records(), [`${ONE} b`]);
    [silent, disks["b"]] = ["", []];
    assert.deepEqual(await records(), [ONE]);
    give("c", { id: digest("1") });
    assert.deepEqual(await records(), [`${ONE} a c`]);
  });

  it("is tracked when a service names only its tag, and is copied without the tag", async () => {
    give("c", { id: digest("1") });
    await deploy("shop:1");
    assert.deepEqual([await records(), copies], [["shop:1 a c"], 1]);
    disks["c"] = [];
    give("c", { id: digest("2"), taggedAtMs: 1 });
    await records(60_000);
    assert.deepEqual(
      disks["a"]!.map(({ id }) => id),
      [digest("1"), digest("2")],
    );
  });

  it("is tracked when a service drops its pin after the tag was removed", async () => {
    give("a", { id: digest("1"), tags: [COPY] });
    await deploy("shop:1", ONE);
    assert.deepEqual((await records()).toSorted(), ["shop:1 a b", `${ONE} a b`]);
  });

  it("records the reason when no node accepts it, and is not resent at once", async () => {
    give("a", { id: digest("1") });
    full = ["b", "c"];
    await deploy(ONE);
    assert.deepEqual([await records(120_000), copies], [[`${ONE} a c is full`], 2]);
    full = ["b"];
    assert.deepEqual(await records(300_000), [`${ONE} a c`]);
  });

  it("is tagged and recorded at once, before the next build can take its name", async () => {
    give("a", { id: digest("1") });
    await clock.advance(100);
    await deploy(ONE);
    assert.equal((await records(10)).length, 1);
    assert.deepEqual(disks["a"]![0]!.tags, ["shop:1", COPY]);
  });

  it("is tagged also when another node has a newer build", async () => {
    give("a", { id: digest("1") });
    give("c", { id: digest("2"), taggedAtMs: 1 });
    await deploy(ONE);
    await records();
    assert.deepEqual(disks["a"]![0]!.tags, ["shop:1", COPY]);
  });

  it("excludes images that a registry serves or that no node ever had", async () => {
    give("a", { id: digest("1"), configId: digest("3"), digests: [ONE] });
    await deploy(ONE, TWO);
    assert.deepEqual([await records(), copies], [[], 0]);
  });

  it("includes an image that a registry has only under another digest", async () => {
    give("a", { id: digest("1"), digests: [TWO] });
    await deploy(ONE);
    assert.deepEqual(await records(), [`${ONE} a b`]);
  });
});

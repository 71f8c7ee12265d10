import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import pino from "pino";
import { isSwarmError, SwarmError } from "../../../lib/errors.ts";
import { silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { AssignmentDigest } from "../../../proto/assignment-digest.ts";
import { make } from "../../../proto/codec.ts";
import type { NetworkMapMessage, OverlayChange, SettleResponse } from "../../../proto/generated.ts";
import { overlayKey } from "../../../model/overlay-key.ts";
import { MapsFile } from "../../../worker/network/maps-file.ts";
import { JOIN_MAX_MS, NodeNetwork } from "../../../worker/network/node-network.ts";
import { SETTLE_MAX_MS } from "../../../worker/network/settling.ts";
import { FakeDataPlane, MemoryMaps } from "../../fakes/data-plane.ts";
import { anOverlayTask, on } from "../../fakes/overlays.ts";
import { SimClock } from "../../fakes/sim-clock.ts";
import { assertMentions } from "../../assert-error.ts";

/** The whole map of `front`; this node is on it if it has an address. */
function mapWith(address: string): NetworkMapMessage {
  const base = { removed: false, version: 1 } as const;
  const network = make("OverlayNetwork", { id: "net1", name: "front" });
  const changes: OverlayChange[] = [{ ...base, item: "network", network }];
  const node = make("OverlayNode", { nodeId: "n1", address });
  if (address !== "") changes.push({ ...base, item: "node", node });
  const digest = new AssignmentDigest();
  for (const change of changes) digest.add(overlayKey(change), change.version);
  const update = { networkId: "net1", complete: true, appliesTo: 0, resultsIn: 1, changes };
  const updates = [{ ...update, hash: digest.toString() }];
  return make("NetworkMapMessage", { number: 1, complete: true, updates });
}

const task = anOverlayTask("t1", "n1", [on("net1", "10.1.1.1")]);
const never = new AbortController().signal;

function open(plane = new FakeDataPlane(), savedMaps = new MemoryMaps()) {
  const clock = new SimClock();
  const modules = { clock, random: new SeededRandom(1), log: silentLog, plane, savedMaps };
  const network = new NodeNetwork("n1", modules, never);
  network.open();
  return { clock, plane, savedMaps, network };
}

describe("a node's networks", () => {
  it("let a task join once the node's own address on the network is applied", async () => {
    const { clock, plane, network } = open();
    let isJoined = false;
    const joined = network.join(task, never).then((result) => {
      isJoined = true;
      return result;
    });
    await network.take(mapWith(""));
    await clock.advance(1_000);
    assert.equal(isJoined, false);
    let isMade = (): void => {};
    plane.hook = () => new Promise((resolve) => (isMade = resolve));
    const taken = network.take(mapWith("10.1.2.1/16"));
    await clock.advance(1_000);
    assert.equal(isJoined, false);
    isMade();
    await taken;
    assert.equal((await joined).interfaces[0]?.address, "10.1.1.1");
    await network.close();
  });

  it("have news as soon as another node counts as silent, and as soon as it answers", async () => {
    const peers = new Map([["n2", { address: "10.1.2.2", underlay: "192.0.2.2" }]]);
    const paths = [{ networkId: "net1", network: "front", address: "10.1.2.1", mtu: 1450, peers }];
    let answer: number | undefined;
    const probe = async (probes: readonly unknown[]) => probes.map(() => answer);
    const { clock, network } = open(
      Object.assign(new FakeDataPlane(), { paths: () => paths, probe }),
    );
    let news = 0;
    network.onNews(() => news++);
    await clock.advance(30_000);
    assert.equal(news, 1);
    answer = 1;
    await clock.advance(10_000);
    assert.equal(news, 2);
    await network.close();
  });

  it("report what a task is waiting for after a delay", async () => {
    const { clock, network } = open();
    const reasonOf = async (): Promise<string> => {
      const failed = network.join(task, never).then(
        () => assert.fail("nothing to join"),
        (error: unknown) => error,
      );
      await clock.advance(JOIN_MAX_MS);
      const error = await failed;
      assert.ok(isSwarmError(error, "unavailable"));
      return error.message;
    };
    assertMentions(await reasonOf(), "managers", "network net1");
    await network.take(mapWith(""));
    assert.match(await reasonOf(), /no address on network front/);
    await network.close();
  });

  it("need no address if the data plane has no overlays", async () => {
    const plane = new FakeDataPlane();
    plane.networking = make("NodeNetworking", { overlays: false, lacks: "root" });
    const { network } = open(plane);
    await network.take(mapWith(""));
    assert.equal((await network.join(task, never)).interfaces.length, 1);
    await network.close();
  });

  it("are saved once for all changes within a second, and loaded after a restart", async () => {
    const { clock, savedMaps, network } = open();
    let writes = 0;
    const save = savedMaps.save.bind(savedMaps);
    savedMaps.save = (maps) => {
      writes++;
      return save(maps);
    };
    for (let i = 0; i < 5; i++) await network.take(mapWith("10.1.2.1/16"));
    await clock.advance(900);
    assert.equal(writes, 1);
    await clock.advance(100);
    assert.equal(writes, 2);
    await network.close();
    const next = open(new FakeDataPlane(), savedMaps);
    await next.network.join(task, never);
    assert.deepEqual([...next.plane.held.keys()], ["net1"]);
    await next.network.close();
    await next.network.clear();
    assert.equal(savedMaps.saved, undefined);
  });

  it("let a task continue when no leader confirms that other nodes know of it", async () => {
    const { clock, network } = open();
    let isOver = false;
    const wait = (): Promise<void> => {
      isOver = false;
      return network.settle(task, never).then(() => void (isOver = true));
    };
    const alone = wait();
    await clock.advance(SETTLE_MAX_MS - 1);
    assert.equal(isOver, false);
    await clock.advance(1);
    await alone;
    // The first leader is lost during the call, and the next one answers.
    const moved = wait();
    const gone = network.lead(() => Promise.reject(new SwarmError("unavailable", "gone")));
    await clock.advance(10);
    assert.equal(isOver, false);
    gone();
    const answer: SettleResponse = { behind: [] };
    network.lead(() => Promise.resolve(answer));
    await clock.advance(0);
    await moved;
    // A refusal is final.
    network.lead(() => Promise.reject(new SwarmError("denied", "refused")));
    await wait();
    await network.close();
  });
});

describe("the file of a node's network maps", () => {
  let dir: string;
  let path: string;
  let warnings: string[];
  let file: MapsFile;

  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-maps-"));
    path = join(dir, "networks");
    warnings = [];
    const log = pino({ level: "warn" }, { write: (line) => void warnings.push(line) });
    file = new MapsFile(path, log);
  });

  afterEach(() => rm(dir, { recursive: true }));

  it("returns what was written, and is accessible only to its owner", async () => {
    assert.equal(await file.load(), undefined);
    await file.save(mapWith("10.1.2.1/16"));
    assert.deepEqual(await file.load(), mapWith("10.1.2.1/16"));
    assert.equal((await stat(path)).mode & 0o777, 0o600);
    assert.deepEqual(warnings, []);
  });

  it("is reported and ignored if it is damaged or from a later version", async () => {
    await file.save(mapWith("10.1.2.1/16"));
    const content = await readFile(path);
    const damaged = Buffer.from(content);
    damaged[content.length - 3] = (damaged[content.length - 3] ?? 0) ^ 1;
    const later = Buffer.from(content.toString("latin1").replace("maps 1 ", "maps 2 "), "latin1");
    const cut = content.subarray(0, content.length / 2);
    for (const bad of [damaged, cut, Buffer.from("x"), later]) {
      await writeFile(path, bad);
      assert.equal(await file.load(), undefined);
    }
    assert.equal(warnings.length, 4);
    assert.match(warnings.at(-1) ?? "", /format 2, this version reads 1/);
  });
});

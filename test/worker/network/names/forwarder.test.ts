import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import dnsPacket from "dns-packet";
import { eventually } from "../../../fakes/eventually.ts";
import { SimClock } from "../../../fakes/sim-clock.ts";
import { addressFor, FakeResolver, type Say } from "./fake-resolver.ts";
import { NameServerFixture } from "./name-server-fixture.ts";
import { mapsOf, OverlayFixture } from "./overlay-fixture.ts";

const SERVFAIL = 2;
const TRUNCATED = dnsPacket.TRUNCATED_RESPONSE;

describe("queries for names outside the overlays", () => {
  const clock = new SimClock();
  const given = new Map<string, readonly string[]>();
  let directory: string;
  let fixture: NameServerFixture;
  let resolvers: FakeResolver[];

  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), "skep-names-"));
    resolvers = [];
    given.clear();
    fixture = new NameServerFixture({
      clock,
      resolvConf: join(directory, "resolv.conf"),
      nameserversOf: (taskId) => given.get(taskId) ?? [],
    });
    await fixture.open();
  });

  afterEach(async () => {
    await fixture.close();
    for (const resolver of resolvers) resolver.close();
    rmSync(directory, { recursive: true });
  });

  /** Starts resolvers at .201 and following; the node's file does not list them yet. */
  async function setUp(...says: readonly Say[]): Promise<readonly string[]> {
    for (const say of says) {
      const resolver = new FakeResolver(say);
      resolvers.push(resolver);
      await resolver.open(fixture.addresses.at(200 + resolvers.length), fixture.port);
    }
    return resolvers.map((_, at) => fixture.addresses.at(201 + at));
  }

  async function nodeUses(addresses: readonly string[]): Promise<void> {
    const lines = addresses.map((address) => `nameserver ${address}`);
    const text = ["# the node's own", "search example.com", ...lines, ""].join("\n");
    writeFileSync(join(directory, "resolv.conf"), text);
    await clock.advance(1_000);
  }

  const says =
    (address: string, flags = 0): Say =>
    (query) => [addressFor(query, address, flags)];
  const silent: Say = () => [];
  const question = (name: string): Buffer =>
    dnsPacket.encode({ type: "query", id: 7, questions: [{ type: "A", name }] });

  it("are forwarded to the node's resolvers once, unchanged", async () => {
    await nodeUses(await setUp(says("192.0.2.1")));
    assert.deepEqual(await fixture.resolver().resolve4("example.com", { ttl: true }), [
      { address: "192.0.2.1", ttl: 77 },
    ]);
    assert.deepEqual(await fixture.resolver().resolve4("printer"), ["192.0.2.1"]);
    assert.deepEqual(resolvers[0]?.asked, ["example.com", "printer"]);
  });

  it("return the resolver's response byte for byte, except for the id", async () => {
    let said = Buffer.alloc(0);
    const strange: Say = (query) => {
      const answer = addressFor(query, "192.0.2.1", dnsPacket.AUTHENTIC_DATA);
      said = Buffer.concat([answer, Buffer.from("and more")]);
      return [said];
    };
    await nodeUses(await setUp(strange));
    const response = await fixture.send(question("example.com"));
    assert.equal(response.readUInt16BE(0), 7);
    assert.deepEqual(response.subarray(2), said.subarray(2));
  });

  it("use unpredictable ids and source ports", async () => {
    await nodeUses(await setUp(says("192.0.2.1")));
    for (let count = 0; count < 8; count++) await fixture.send(question("example.com"));
    const [resolver] = resolvers;
    assert(new Set(resolver?.ids).size > 4);
    assert(new Set(resolver?.ports).size > 4);
  });

  it("go to the next resolver when one does not respond", async () => {
    await nodeUses(await setUp(silent, says("192.0.2.2")));
    const found = fixture.resolver().resolve4("example.com");
    await eventually("the first was asked", () => resolvers[0]?.asked.length === 1);
    assert.deepEqual(resolvers[1]?.asked, []);
    await clock.advance(2_250);
    assert.deepEqual(await found, ["192.0.2.2"]);
  });

  it("go to the next resolver immediately when one is down or cannot answer", async () => {
    const [helpless = "", helpful = ""] = await setUp(says("", SERVFAIL), says("192.0.2.2"));
    await nodeUses([fixture.addresses.at(250), helpless, helpful]);
    assert.deepEqual(await fixture.resolver().resolve4("example.com"), ["192.0.2.2"]);
    assert.equal(resolvers[0]?.asked.length, 1);
  });

  it("go to the next resolver when one is unreachable", async () => {
    const [good = ""] = await setUp(says("192.0.2.1"));
    await nodeUses(["fe80::1%nowhere", good]);
    assert.deepEqual(await fixture.resolver().resolve4("example.com"), ["192.0.2.1"]);
  });

  it("fail before clients time out when no resolver responds", async () => {
    await nodeUses(await setUp(silent));
    const response = fixture.send(question("example.com"));
    await eventually("it was asked", () => resolvers[0]?.asked.length === 1);
    await clock.advance(4_500);
    assert.equal((await response)[3]! & 15, SERVFAIL);
  });

  it("fail at once when there is no resolver", async () => {
    await assert.rejects(fixture.resolver().resolve4("example.com"), { code: "ESERVFAIL" });
  });

  it("ignore responses that do not match the question", async () => {
    const careless: Say = (query) => {
      const otherId = addressFor(query, "198.51.100.1");
      otherId.writeUInt16BE(otherId.readUInt16BE(0) ^ 1, 0);
      const otherName = addressFor(question("example.org"), "198.51.100.2");
      query.copy(otherName, 0, 0, 2);
      const noResponse = Buffer.from(query);
      return [otherId, otherName, noResponse, Buffer.of(1), addressFor(query, "192.0.2.1")];
    };
    await nodeUses(await setUp(careless));
    assert.deepEqual(await fixture.resolver().resolve4("example.com"), ["192.0.2.1"]);
  });

  it("are retried over TCP when the answer is long and the client can accept it", async () => {
    const long: Say = (query, isStream) => [
      isStream ? addressFor(query, "192.0.2.1") : addressFor(query, "", TRUNCATED),
    ];
    await nodeUses(await setUp(long));
    assert.deepEqual(await fixture.resolver().resolve4("example.com"), ["192.0.2.1"]);
    // The client's two queries by UDP and TCP; the second one is forwarded by UDP and then by TCP.
    assert.equal(resolvers[0]?.asked.length, 3);
  });

  it("go to the task's configured resolvers", async () => {
    const [, own = ""] = await setUp(says("192.0.2.1"), says("192.0.2.2"));
    await nodeUses([fixture.addresses.at(201)]);
    given.set("asker", [own]);
    assert.deepEqual(await fixture.resolver().resolve4("example.com"), ["192.0.2.2"]);
    assert.deepEqual(resolvers[0]?.asked, []);
  });

  it("go to other resolvers when the node's file has changed", async () => {
    const [first = "", second = ""] = await setUp(says("192.0.2.1"), says("192.0.2.2"));
    await nodeUses([first]);
    assert.deepEqual(await fixture.resolver().resolve4("example.com"), ["192.0.2.1"]);
    await nodeUses([second]);
    assert.deepEqual(await fixture.resolver().resolve4("example.com"), ["192.0.2.2"]);
  });

  it("find no name for a task that is on internal networks only", async () => {
    await nodeUses(await setUp(says("192.0.2.1")));
    const { overlay, addresses } = fixture;
    const inside = new OverlayFixture({ name: "inside", internal: true });
    inside.node("here", addresses.at(5));
    inside.task("closed", { address: addresses.at(6) });
    inside.task("asker", { address: addresses.at(7) });
    fixture.directory.follow(mapsOf([overlay, inside]), [inside.whole()]);
    const closed = fixture.resolver(addresses.at(6));
    const open = fixture.resolver(addresses.at(7));
    await assert.rejects(closed.resolve4("example.com"), { code: "ENOTFOUND" });
    assert.deepEqual(resolvers[0]?.asked, []);
    assert.deepEqual(await open.resolve4("example.com"), ["192.0.2.1"]);
  });

  it("go from an internal network only to the task's own resolvers on that network", async () => {
    const [outer = "", inner = ""] = await setUp(says("192.0.2.1"), says("192.0.2.2"));
    const { overlay, addresses } = fixture;
    const inside = new OverlayFixture({ name: "inside", internal: true, subnets: [`${inner}/32`] });
    inside.task("closed", { address: addresses.at(6) });
    fixture.directory.follow(mapsOf([overlay, inside]), [inside.whole()]);
    const resolve = () => fixture.resolver(addresses.at(6)).resolve4("example.com");
    given.set("closed", [outer]);
    await assert.rejects(resolve(), { code: "ENOTFOUND" });
    given.set("closed", [outer, inner]);
    assert.deepEqual(await resolve(), ["192.0.2.2"]);
    assert.deepEqual(resolvers[0]?.asked, []);
  });

  it("go to the task behind a virtual address that is given as a resolver", async () => {
    const [address = ""] = await setUp(says("192.0.2.1"));
    const { overlay, addresses } = fixture;
    overlay.service("dns", { virtualIp: addresses.at(100) });
    overlay.task("dns.1", { serviceId: "dns", address, serves: true });
    fixture.directory.follow(mapsOf([overlay]), [overlay.whole()]);
    given.set("asker", [addresses.at(100)]);
    assert.deepEqual(await fixture.resolver().resolve4("example.com"), ["192.0.2.1"]);
  });

  it("are limited in number while pending, with a separate quota per task", async () => {
    const slow: Say = (query) => (query.includes("slow") ? [] : [addressFor(query, "192.0.2.1")]);
    await nodeUses(await setUp(slow));
    const { overlay, addresses } = fixture;
    const other = overlay.task("other", { address: addresses.at(3) });
    fixture.directory.follow(mapsOf([overlay]), [overlay.delta([other])]);
    const waiting = Array.from({ length: 100 }, () => fixture.send(question("slow")));
    await eventually("all wait", () => resolvers[0]?.asked.length === 100);
    assert.equal((await fixture.send(question("example.com")))[3]! & 15, SERVFAIL);
    const free = await fixture.resolver(addresses.at(3)).resolve4("example.com");
    assert.deepEqual(free, ["192.0.2.1"]);
    await clock.advance(4_500);
    await Promise.all(waiting);
    assert.deepEqual(await fixture.resolver().resolve4("example.com"), ["192.0.2.1"]);
  });

  it("are cancelled when the server closes", async () => {
    await nodeUses(await setUp(silent));
    const lost = fixture.resolver();
    const found = assert.rejects(lost.resolve4("example.com"));
    await eventually("it was asked", () => resolvers[0]?.asked.length === 1);
    await fixture.close();
    lost.cancel();
    await found;
  });
});

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { connect } from "node:net";
import { promisify } from "node:util";
import dnsPacket from "dns-packet";
import * as fc from "fast-check";
import { systemClock } from "../../../../lib/clock.ts";
import { TCP_BYTES_MAX, TTL_S } from "../../../../worker/network/names/core/message.ts";
import type { AskResolver } from "../../../../worker/network/names/forwarder.ts";
import { eventually } from "../../../fakes/eventually.ts";
import { sendFromPortZero } from "../port-zero.ts";
import { addressFor } from "./fake-resolver.ts";
import { NameServerFixture } from "./name-server-fixture.ts";
import { mapsOf, OverlayFixture } from "./overlay-fixture.ts";
import { skipWhere } from "../../../skip-where.ts";

const BUSYBOX = "/bin/busybox";

function question(name: string, fields: Partial<dnsPacket.Packet> = {}): Buffer {
  const questions = [{ type: "A" as const, name }];
  return dnsPacket.encode({ type: "query", id: 7, questions, ...fields });
}

describe("the name server of a node", () => {
  let fixture: NameServerFixture;

  beforeEach(async () => {
    fixture = new NameServerFixture();
    const { overlay, addresses } = fixture;
    overlay.service("web", { virtualIp: addresses.at(100) });
    overlay.task("w1", { serviceId: "web", address: addresses.at(11), names: ["web.1.w1"] });
    overlay.task("w2", { serviceId: "web", address: addresses.at(12), names: ["web.2.w2"] });
    await fixture.open();
  });

  afterEach(() => fixture.close());

  it("answers a task's queries", async () => {
    const { addresses } = fixture;
    const resolver = fixture.resolver();
    assert.deepEqual(await resolver.resolve4("web", { ttl: true }), [
      { address: addresses.at(100), ttl: TTL_S },
    ]);
    assert.deepEqual(await resolver.resolve4("WEB.backend."), [addresses.at(100)]);
    const tasks = await resolver.resolve4("tasks.web");
    assert.deepEqual(tasks.toSorted(), [addresses.at(11), addresses.at(12)]);
    assert.deepEqual(await resolver.reverse(addresses.at(12)), ["web.2.w2.backend"]);
    await assert.rejects(resolver.resolve6("web"), { code: "ENODATA" });
    await assert.rejects(resolver.reverse(addresses.at(99)), { code: "ENOTFOUND" });
  });

  it("refuses clients that are not tasks on the overlay", async () => {
    const [address, { server }] = [fixture.addresses.at(77), fixture];
    assert.equal(server.heardAt(address), 0);
    const stranger = fixture.resolver(address);
    await assert.rejects(stranger.resolve4("web"), { code: "EREFUSED" });
    assert.ok(server.heardAt(address) > 0);
    assert.equal(server.heardAt(fixture.asker), 0);
    const other = fixture.resolver(fixture.addresses.at(9));
    await assert.rejects(other.resolve4("example.com"), { code: "EREFUSED" });
  });

  it("reflects changes immediately", async () => {
    const { overlay, addresses } = fixture;
    const resolver = fixture.resolver();
    const changes = [
      overlay.removeTask("w1"),
      overlay.task("w3", { serviceId: "web", address: addresses.at(13) }),
    ];
    fixture.directory.follow(mapsOf([overlay]), [overlay.delta(changes)]);
    const tasks = await resolver.resolve4("tasks.web");
    assert.deepEqual(tasks.toSorted(), [addresses.at(12), addresses.at(13)]);
  });

  it("rotates the order of addresses", async () => {
    const resolver = fixture.resolver();
    const firsts = new Set<string | undefined>();
    await eventually("each task came first", async () => {
      firsts.add((await resolver.resolve4("tasks.web"))[0]);
      return firsts.size === 2;
    });
  });

  it("returns as many addresses as fit over TCP for a service with 5,000 tasks", async () => {
    const { overlay } = fixture;
    const changes = Array.from({ length: 5_000 }, (_, at) =>
      overlay.task(`many-${at}`, {
        serviceId: "many",
        address: `10.9.${at >> 8}.${at & 255}`,
      }),
    );
    changes.push(overlay.service("many", {}));
    fixture.directory.follow(mapsOf([overlay]), [overlay.delta(changes)]);
    const found = await fixture.resolver().resolve4("tasks.many");
    const head = question("tasks.many").length;
    assert.equal(found.length, Math.floor((TCP_BYTES_MAX - head) / 16));
    assert.equal(new Set(found).size, found.length);
  });

  it("fills a UDP response to its size limit and sets the truncation flag", async () => {
    const { overlay, addresses } = fixture;
    const changes = Array.from({ length: 90 }, (_, at) =>
      overlay.task(`many-${at}`, { serviceId: "web", address: addresses.at(150 + at) }),
    );
    fixture.directory.follow(mapsOf([overlay]), [overlay.delta(changes)]);
    const plain = await fixture.send(question("tasks.web"));
    assert(plain.length <= 512 && plain.length > 512 - 16);
    assert(dnsPacket.decode(plain).flag_tc);
    const edns = { type: "OPT", name: ".", udpPayloadSize: 4_096 } as dnsPacket.OptAnswer;
    const longer = await fixture.send(question("tasks.web", { additionals: [edns] }));
    assert(longer.length <= 1_232 && longer.length > 1_232 - 16);
    assert.equal(dnsPacket.decode(longer).additionals?.[0]?.type, "OPT");
  });

  it("echoes the question with its original spelling", async () => {
    const response = dnsPacket.decode(await fixture.send(question("tAsKs.wEb")));
    assert.equal(response.questions?.[0]?.name, "tAsKs.wEb");
    assert.equal(response.answers?.[0]?.name, "tAsKs.wEb");
    assert(response.flag_aa && !response.flag_tc);
  });

  it("answers several queries on one connection, and closes a connection that sends garbage", async () => {
    const socket = connect({
      host: fixture.addresses.at(1),
      port: fixture.port,
      localAddress: fixture.asker,
    });
    const ask = dnsPacket.streamEncode({ id: 1, questions: [{ type: "A", name: "web" }] });
    socket.write(Buffer.concat([ask, ask, ask.subarray(0, 5)]));
    let bytes = 0;
    socket.on("data", (chunk) => {
      bytes += chunk.length;
    });
    await eventually("both are answered", () => bytes === 2 * (ask.length + 16));
    socket.write(Buffer.concat([ask.subarray(5), Buffer.of(0xff, 0xff)]));
    await once(socket, "close");
    assert.equal(bytes, 3 * (ask.length + 16));
  });

  it("survives arbitrary input", async () => {
    const valid = question("web");
    const damaged = fc
      .tuple(fc.nat(valid.length - 1), fc.nat(255), fc.nat(valid.length))
      .map(([at, value, cut]) => {
        const copy = Buffer.from(valid);
        copy[at] = value;
        return copy.subarray(0, cut);
      });
    const noise = fc.uint8Array({ maxLength: 600 }).map((bytes) => Buffer.from(bytes));
    const socket = createSocket("udp4");
    socket.bind(0, fixture.asker);
    await once(socket, "listening");
    const send = promisify(socket.send.bind(socket)) as (...args: unknown[]) => Promise<unknown>;
    await fc.assert(
      fc.property(fc.oneof(damaged, noise), async (message) => {
        await send(message, 0, message.length, fixture.port, fixture.addresses.at(1));
        await systemClock.turn(); // the server is in this process, and must read it
      }),
      { numRuns: 2_000 },
    );
    socket.close();
    assert.deepEqual(await fixture.resolver().resolve4("web"), [fixture.addresses.at(100)]);
  });

  it("survives a query from port 0, which cannot be answered", async function () {
    await sendFromPortZero(this, question("web"), {
      address: fixture.addresses.at(1),
      port: fixture.port,
    });
    assert.deepEqual(await fixture.resolver().resolve4("web"), [fixture.addresses.at(100)]);
  });

  it("returns an error code for an invalid query", async () => {
    const rcode = async (message: Buffer): Promise<number> =>
      (await fixture.send(message))[3]! & 15;
    const two = [
      { type: "A" as const, name: "web" },
      { type: "A" as const, name: "db" },
    ];
    assert.equal(await rcode(question("web", { questions: two })), 1);
    assert.equal(await rcode(question("web").subarray(0, 15)), 1);
    assert.equal(await rcode(question("web", { flags: 5 << 11 })), 4);
    const signature = { type: "TXT", name: "web", data: "costly" } as const;
    assert.equal(await rcode(question("web", { additionals: [signature] })), 1);
    const chaos = [{ type: "TXT" as const, name: "version.bind", class: "CH" as const }];
    assert.equal(await rcode(question("", { questions: chaos })), 4);
  });

  it("is understood by a C library's resolver", async function () {
    skipWhere(this, existsSync(BUSYBOX) ? "" : `${BUSYBOX} is missing: install busybox-static`);
    const { overlay, addresses, port } = fixture;
    // Default source address of queries.
    const change = overlay.task("local", { address: "127.0.0.1" });
    fixture.directory.follow(mapsOf([overlay]), [overlay.delta([change])]);
    const args = ["nslookup", "web.backend", `${addresses.at(1)}:${port}`];
    const { stdout } = await promisify(execFile)(BUSYBOX, args);
    assert(stdout.includes(`Address: ${addresses.at(100)}`), stdout);
  });
});

describe("the queries of a container", () => {
  let fixture: NameServerFixture;
  /** The last numbers of the container's addresses; those from 129 are on the internal overlay. */
  let own: readonly number[];
  /** What the engine's resolver was asked: name, resolver and transport. */
  let asked: string[];

  beforeEach(async () => {
    asked = [];
    const addressesOf = (address: string): readonly string[] => {
      const all = own.map((last) => at(last));
      return all.includes(address) ? all : [];
    };
    const ask: AskResolver = async (query, { address, port }, isStream) => {
      const name = dnsPacket.decode(query).questions?.[0]?.name;
      asked.push(`${name} ${address}:${port} ${isStream ? "tcp" : "udp"}`);
      if (name === "broken.example") throw new Error("the container has ended");
      const isCut = name === "long.example" && !isStream;
      return isCut
        ? addressFor(query, "", dnsPacket.TRUNCATED_RESPONSE)
        : addressFor(query, "192.0.2.1");
    };
    fixture = new NameServerFixture({ containers: { addressesOf, ask } });
    await fixture.open();
    const outside = new OverlayFixture({ name: "outside", subnets: [`${at(0)}/25`] });
    outside.service("web", { virtualIp: at(100) });
    const inside = new OverlayFixture({
      name: "inside",
      subnets: [`${at(128)}/25`],
      internal: true,
    });
    inside.service("db", { virtualIp: at(200) });
    inside.task("of-service", { serviceId: "db", address: at(130) });
    inside.task("standalone", { address: at(131) });
    fixture.directory.follow(
      mapsOf([outside, inside]),
      [fixture.overlay, outside, inside].map((one) => one.whole()),
    );
  });

  afterEach(() => fixture.close());

  const at = (last: number): string => fixture.addresses.at(last);
  const resolve = (name: string): Promise<string[]> =>
    fixture.resolver(at(own[0] ?? 0)).resolve4(name);

  it("are answered from the overlays that it has joined, before it appears in the maps", async () => {
    own = [50, 150];
    assert.deepEqual([await resolve("web"), await resolve("db")], [[at(100)], [at(200)]]);
    assert.deepEqual(asked, []);
  });

  it("go to the container's engine resolver for other names, including those of other overlays", async () => {
    own = [50];
    assert.deepEqual(await resolve("db"), ["192.0.2.1"]);
    assert.deepEqual(asked, [`db ${at(50)}:53 udp`]);
    await assert.rejects(resolve("broken.example"), { code: "ESERVFAIL" });
  });

  it("go to the engine's resolver over TCP if the response is too long for UDP", async () => {
    own = [50];
    const socket = connect({ host: at(1), port: fixture.port, localAddress: at(50) });
    socket.end(dnsPacket.streamEncode({ id: 1, questions: [{ type: "A", name: "long.example" }] }));
    const [response] = await once(socket, "data");
    assert.equal(dnsPacket.streamDecode(response).answers?.length, 1);
    assert.deepEqual(
      asked,
      ["udp", "tcp"].map((way) => `long.example ${at(50)}:53 ${way}`),
    );
  });

  it("resolve no other names for a service task that is on internal overlays only", async () => {
    own = [130];
    await assert.rejects(resolve("example.com"), { code: "ENOTFOUND" });
    assert.deepEqual(asked, []);
    // The first is also on a non-internal overlay; the second may be on engine networks.
    for (own of [[130, 50], [131]]) assert.deepEqual(await resolve("example.com"), ["192.0.2.1"]);
  });
});

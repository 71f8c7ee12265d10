import assert from "node:assert/strict";
import * as fc from "fast-check";
import { newId } from "../../../../lib/ids.ts";
import { systemRandom } from "../../../../lib/random.ts";
import { answer, type Answer } from "../../../../worker/network/names/core/answer.ts";
import { Directory } from "../../../../worker/network/names/core/directory.ts";
import { mapsOf, OverlayFixture } from "./overlay-fixture.ts";

const ASKER = "10.0.1.9";

/** Two services on `backend`, one on `admin` (internal), and one on a network that the asking task is not on. */
function overlays(): readonly OverlayFixture[] {
  const backend = new OverlayFixture({
    name: "Backend",
    subnets: ["10.0.1.0/24", "fd00:1::/64"],
  });
  const virtual = { virtualIp: "10.0.1.2", virtualIpv6: "fd00:1::2" };
  backend.service("s1", { name: "Web", aliases: ["www"], ...virtual });
  const first = { address: "10.0.1.11", ipv6: "fd00:1::b" };
  backend.task("t1", { serviceId: "s1", ...first, names: ["Web.1.t1"] });
  backend.task("t2", { serviceId: "s1", address: "10.0.1.12", names: ["Web.2.t2"] });
  backend.task("t3", {
    serviceId: "s1",
    address: "10.0.1.13",
    names: ["Web.3.t3"],
    serves: false,
  });
  backend.service("s2", { name: "db", aliases: ["store", "web"] });
  backend.task("t4", { serviceId: "s2", address: "10.0.1.21", names: ["db.1.t4"] });
  backend.task("t5", { serviceId: "s2", address: "10.0.1.22", names: ["db.2.t5"] });
  backend.service("s3", { name: "idle", aliases: ["store"] });
  backend.task("asker", { address: ASKER, names: ["shell"], serves: false });
  const admin = new OverlayFixture({ name: "admin", subnets: ["10.0.2.0/24"], internal: true });
  admin.service("s1", { name: "Web", virtualIp: "10.0.2.2" });
  admin.service("s4", { name: "vault", virtualIp: "10.0.2.3" });
  admin.task("asker", { address: "10.0.2.9", names: ["shell"] });
  const other = new OverlayFixture({ name: "other", subnets: ["10.0.3.0/24"] });
  other.service("s5", { name: "secret", virtualIp: "10.0.3.2" });
  const ingress = new OverlayFixture({ name: "ingress", subnets: ["10.0.0.0/24"], ingress: true });
  ingress.service("s6", { name: "shop", virtualIp: "10.0.0.2" });
  ingress.task("t6", { serviceId: "s6", address: "10.0.0.11", names: ["shop.1.t6"] });
  ingress.task("asker", { address: "10.0.0.9" });
  return [ingress, other, admin, backend];
}

function directoryOf(staged: readonly OverlayFixture[]): Directory {
  const directory = new Directory();
  directory.follow(
    mapsOf(staged),
    staged.map((overlay) => overlay.whole()),
  );
  return directory;
}

function ask(directory: Directory, name: string, type = "A"): Answer {
  const asker = directory.client(ASKER);
  assert(asker);
  const said = answer(asker, { name, type, end: 0, udpBytesMax: 512, hasEdns: false });
  return said.kind === "addresses" ? { ...said, addresses: said.addresses.toSorted() } : said;
}

const to = (...addresses: readonly string[]): Answer => ({ kind: "addresses", addresses });
const named = (name: string): Answer => ({ kind: "name", name });
/** The reverse DNS name of an address in `fd00:1::/64`, given its last four digits. */
const reverse = (last: string): string =>
  `fd000001${"0".repeat(20)}${last}`.split("").toReversed().join(".").concat(".ip6.arpa");
const NONE: Answer = { kind: "none" };
const FOREIGN: Answer = { kind: "foreign" };

describe("the tasks of a service that is gone", () => {
  it("are not looked for at other name servers, if the proxy asks by its id", () => {
    const directory = directoryOf(overlays());
    assert.deepEqual(ask(directory, `tasks.${newId(systemRandom)}`), NONE);
    assert.deepEqual(ask(directory, "tasks.example"), FOREIGN);
  });
});

describe("the tasks of a service with a canary", () => {
  it("are repeated for the swarm's proxy, as often as they have turns", () => {
    const [old, canary] = ["10.0.1.11", "10.0.1.12"];
    for (const onlyAnswers of [true, false]) {
      const overlay = new OverlayFixture({ name: "proxy", subnets: ["10.0.1.0/24"] });
      overlay.task("asker", { address: ASKER });
      overlay.service("web", {});
      overlay.task("t1", { serviceId: "web", address: old, specVersion: 1, onlyAnswers });
      overlay.task("t2", { serviceId: "web", address: canary, specVersion: 2, onlyAnswers });
      const directory = directoryOf([overlay]);
      assert.deepEqual(ask(directory, "tasks.web"), to(old, canary));
      const change = overlay.service("web", { release: { perCent: 25, lastGoodVersion: 1 } });
      directory.follow(mapsOf([overlay]), [overlay.delta([change])]);
      const turns = onlyAnswers ? to(old, old, old, canary) : to(old, canary);
      assert.deepEqual(ask(directory, "tasks.web"), turns);
    }
  });
});

describe("a name on several networks of a task", () => {
  const STACK = "com.docker.stack.namespace";
  const NETWORKS: ConstructorParameters<typeof OverlayFixture>[0][] = [
    { name: "shop_back", internal: true, labels: { [STACK]: "shop" } },
    { name: "other_default", labels: { [STACK]: "other" } },
    { name: "common", labels: { "skep.shared": "true" } },
  ];

  it("is that of its stack, and only last that of a shared network", () => {
    for (const first of NETWORKS.keys()) {
      const staged = NETWORKS.slice(first).map((network, at) => {
        const overlay = new OverlayFixture({ ...network, subnets: [`10.0.${at + 1}.0/24`] });
        overlay.service("redis", { virtualIp: `10.0.${at + 1}.2` });
        overlay.task("asker", { address: `10.0.${at + 1}.9`, names: ["shop_app.1.asker"] });
        return overlay;
      });
      assert.deepEqual(ask(directoryOf(staged), "redis"), to("10.0.1.2"));
    }
  });
});

describe("name resolution for a task", () => {
  const cases: readonly (readonly [what: string, name: string, type: string, said: Answer])[] = [
    ["a service has its virtual address", "web", "A", to("10.0.1.2")],
    ["an alias leads where its service's name does", "www", "A", to("10.0.1.2")],
    ["the network may be appended", "web.backend", "A", to("10.0.1.2")],
    ["another network has another address of it", "web.admin", "A", to("10.0.2.2")],
    ["a name is looked for on all networks of the asker", "vault", "A", to("10.0.2.3")],
    ["tasks. leads to those that serve", "tasks.web", "A", to("10.0.1.11", "10.0.1.12")],
    ["tasks. goes with aliases", "tasks.www.backend", "A", to("10.0.1.11", "10.0.1.12")],
    ["with dnsrr a service has its tasks' addresses", "db", "A", to("10.0.1.21", "10.0.1.22")],
    ["an alias of two services leads to both", "store", "A", to("10.0.1.21", "10.0.1.22")],
    ["a service without tasks has no address", "idle", "A", to()],
    ["a task has its own name, also while it does not serve", "web.3.t3", "A", to("10.0.1.13")],
    ["so has a container that joined", "shell.backend", "A", to(ASKER)],
    ["a name has the addresses of the type that is asked for", "web", "AAAA", to("fd00:1::2")],
    ["of tasks too", "tasks.web", "AAAA", to("fd00:1::b")],
    ["a network without IPv6 has no such addresses", "web.admin", "AAAA", to()],
    ["nor records of another type", "tasks.web", "MX", to()],
    ["nor ports by name", "_http._tcp.web", "SRV", to()],
    ["any record is an address", "web", "ANY", to("10.0.1.2", "fd00:1::2")],
    ["a service on a network that the asker is not on is unknown", "secret", "A", FOREIGN],
    ["so is one when that network is named", "secret.other", "A", FOREIGN],
    ["the ingress network names nobody", "shop", "A", FOREIGN],
    ["also when it is named", "shop.1.t6.ingress", "A", FOREIGN],
    ["a network's name alone is nobody's", "backend", "A", FOREIGN],
    ["the domain of a network may be one of the world's", "example.backend", "A", FOREIGN],
    ["ports of the world's hosts are the world's", "_sip._udp.example.com", "SRV", FOREIGN],
    ["an address is its task's", "13.1.0.10.in-addr.arpa", "PTR", named("Web.3.t3.Backend")],
    ["or its service's", "3.2.0.10.in-addr.arpa", "PTR", named("vault.admin")],
    ["an IPv6 address is its task's", reverse("000b"), "PTR", named("Web.1.t1.Backend")],
    ["or its service's, too", reverse("0002"), "PTR", named("Web.Backend")],
    ["a free IPv6 address on a network has no name", reverse("00ff"), "PTR", NONE],
    ["an address is asked for its name only", "13.1.0.10.in-addr.arpa", "A", to()],
    ["a free address on a network has no name", "99.1.0.10.in-addr.arpa", "PTR", NONE],
    ["nor has one on the ingress network", "11.0.0.10.in-addr.arpa", "PTR", NONE],
    ["addresses elsewhere are the world's", "2.3.0.10.in-addr.arpa", "PTR", FOREIGN],
    ["an address that there cannot be has no name", "999.1.0.10.in-addr.arpa", "PTR", NONE],
  ];
  for (const [what, name, type, said] of cases)
    it(`${what}: ${name} ${type}`, () => {
      assert.deepEqual(ask(directoryOf(overlays()), name, type), said);
    });

  it("searches all networks of a standalone container", () => {
    const nodeId = "n1";
    const [front, back, others] = ["front", "back", "others"].map((name) => {
      const overlay = new OverlayFixture({ name });
      overlay.service(name, { name: `of-${name}`, virtualIp: "10.0.0.2" });
      return overlay;
    }) as [OverlayFixture, OverlayFixture, OverlayFixture];
    front.task("a1", { nodeId, address: "10.0.1.9", names: ["shell"] });
    back.task("a2", { nodeId, address: "10.0.2.9", names: ["shell"] });
    others.task("a3", { nodeId: "n2", address: "10.0.3.9", names: ["shell"] });
    others.task("a4", { nodeId, serviceId: "s", address: "10.0.3.8", names: ["shell"] });
    const found = directoryOf([front, back, others]).client("10.0.1.9")?.overlays ?? [];
    assert.deepEqual(
      found.map(({ network }) => network.name),
      ["back", "front"],
    );
  });

  it("identifies a standalone container by id while only one map has its new name", () => {
    const staged = ["old", "new"].map((name) => {
      const overlay = new OverlayFixture({ name });
      overlay.task(name, { address: ASKER, names: [name, "0123abcd"], containerId: "0123abcd" });
      return overlay;
    });
    assert.equal(directoryOf(staged).client(ASKER)?.overlays.length, 2);
  });

  const OLD = "10.0.1.31";
  const NEW = "10.0.1.32";
  const waits = { serves: false };
  const leaves = { serves: false, leaving: true };
  const stopped = { serviceId: "", serves: false, stopped: true };
  const shared: readonly (readonly [what: string, old: object, next: object, said: Answer])[] = [
    ["both tasks while neither serves", waits, waits, to(OLD, NEW)],
    ["the new task once the old one is to stop", leaves, waits, to(NEW)],
    ["the old task while only it serves", {}, waits, to(OLD)],
    ["a task that is to stop and has no successor", leaves, { names: [] }, to(OLD)],
    ["the task that asks", {}, { ...waits, taskId: "asker", address: ASKER }, to(ASKER)],
    ["all containers that run", { serviceId: "" }, { serviceId: "" }, to(OLD, NEW)],
    ["no stopped container", { serviceId: "" }, stopped, to(OLD)],
    ["nothing if all containers are stopped", stopped, stopped, FOREIGN],
    ["a container that asks", stopped, { ...stopped, taskId: "asker", address: ASKER }, to(ASKER)],
  ];
  for (const [what, old, next, said] of shared)
    it(`a shared name resolves to ${what}`, () => {
      const overlay = new OverlayFixture({ name: "Backend" });
      overlay.task("asker", { address: ASKER });
      const common = { serviceId: "s", names: ["own", "Peer-1"] };
      overlay.task("old", { ...common, address: OLD, ...old });
      overlay.task("taskId" in next ? "asker" : "new", { ...common, address: NEW, ...next });
      assert.deepEqual(ask(directoryOf([overlay]), "peer-1"), said);
    });

  it("resolves a host name shared with the service to the task, before it serves", () => {
    const overlay = new OverlayFixture({ name: "Backend" });
    overlay.task("asker", { address: ASKER });
    overlay.service("etcd1", {});
    overlay.task("t1", { serviceId: "etcd1", address: NEW, names: ["own", "etcd1"], ...waits });
    assert.deepEqual(ask(directoryOf([overlay]), "etcd1"), to(NEW));
    assert.deepEqual(ask(directoryOf([overlay]), "tasks.etcd1"), to());
  });

  it("identifies a task by each of its addresses, and by no others", () => {
    const directory = directoryOf(overlays());
    for (const address of [ASKER, "10.0.2.9", "10.0.0.9"])
      assert.equal(directory.client(address)?.taskId, "asker");
    for (const address of ["10.0.1.1", "10.0.1.2", "192.0.2.1"])
      assert.equal(directory.client(address), undefined);
  });

  it("searches non-internal networks first, then in name order", () => {
    const staged = ["c", "b", "a"].map((name) => {
      const overlay = new OverlayFixture({ name, internal: name === "a" });
      overlay.service("s", { name: "web", virtualIp: `10.0.0.${name.charCodeAt(0)}` });
      overlay.task("asker", { address: ASKER });
      return overlay;
    });
    const asker = directoryOf(staged).client(ASKER);
    assert.deepEqual(
      asker?.overlays.map(({ network }) => network.name),
      ["b", "c", "a"],
    );
  });
});

describe("an incrementally updated name index", () => {
  const id = fc.constantFrom("1", "2", "3", "4");
  const name = fc.constantFrom("web", "Web", "db", "tasks.web", "x");
  const address = fc.constantFrom("10.0.1.1", "10.0.1.2", "10.0.1.3");
  const task = fc.record({
    serviceId: fc.constantFrom("", "1", "2"),
    address,
    names: fc.uniqueArray(name, { maxLength: 2 }),
    serves: fc.boolean(),
  });
  const service = fc.record({
    name,
    aliases: fc.uniqueArray(name, { maxLength: 2 }),
    virtualIp: fc.oneof(fc.constant(""), address),
  });
  const step = fc.oneof(
    fc.record({ what: fc.constant("task" as const), id, fields: task }),
    fc.record({ what: fc.constant("service" as const), id, fields: service }),
    fc.record({ what: fc.constantFrom("removeTask" as const, "removeService" as const), id }),
  );
  type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

  function take(overlay: OverlayFixture, change: Step): ReturnType<OverlayFixture["task"]> {
    if (change.what === "task") return overlay.task(change.id, change.fields);
    if (change.what === "service") return overlay.service(change.id, change.fields);
    return overlay[change.what](change.id);
  }

  it("matches an index built from scratch", async () => {
    const questions = ["web", "db", "x", "tasks.web", "tasks.db", "tasks.tasks.web", "web.net"];
    const reverse = ["1", "2", "3", "4"].map((last) => `${last}.1.0.10.in-addr.arpa`);
    await fc.assert(
      fc.property(fc.array(fc.array(step, { maxLength: 4 }), { maxLength: 8 }), (messages) => {
        const overlay = new OverlayFixture({
          name: "net",
          id: "Backend",
          subnets: ["10.0.1.0/24"],
        });
        overlay.task("asker", { address: ASKER });
        const kept = directoryOf([overlay]);
        for (const message of messages) {
          const changes = message.map((change) => take(overlay, change));
          kept.follow(mapsOf([overlay]), [overlay.delta(changes)]);
          const anew = directoryOf([overlay]);
          for (const question of questions)
            assert.deepEqual(ask(kept, question), ask(anew, question));
          for (const question of reverse)
            assert.deepEqual(ask(kept, question, "PTR"), ask(anew, question, "PTR"));
        }
      }),
    );
  });

  it("drops the names of a removed overlay", () => {
    const staged = overlays();
    const directory = directoryOf(staged);
    const admin = staged.find(({ network }) => network.name === "admin")!;
    directory.follow(mapsOf(staged.filter((overlay) => overlay !== admin)), [admin.whole()]);
    assert.deepEqual(ask(directory, "vault"), FOREIGN);
    assert.deepEqual(ask(directory, "web"), to("10.0.1.2"));
  });
});

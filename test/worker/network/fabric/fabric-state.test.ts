import assert from "node:assert/strict";
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import pino from "pino";
import { make } from "../../../../proto/codec.ts";
import { Endpoints, type Endpoint } from "../../../../worker/network/fabric/endpoints.ts";
import type { FabricClient } from "../../../../worker/network/fabric/fabric-client.ts";
import { KnownOverlays } from "../../../../worker/network/fabric/known-overlays.ts";
import { NamesReconciler } from "../../../../worker/network/fabric/names-reconciler.ts";
import type { FabricCalls } from "../../../../worker/network/fabric/protocol.ts";
import { StateFile } from "../../../../worker/network/fabric/state-file.ts";
import { interfaceOn } from "../../../../worker/network/fabric/task-interface.ts";
import { OverlayCopy } from "../../../../worker/network/kernel/overlay-copy.ts";
import type { OverlaysInUse } from "../../../../worker/network/kernel/reconciler.ts";
import { answer } from "../../../../worker/network/names/core/answer.ts";
import { SimClock } from "../../../fakes/sim-clock.ts";
import { WrittenOverlay } from "../../../fakes/written-overlay.ts";

type Follow = Parameters<FabricCalls["follow"]>[0];

const ASKER = "10.0.1.20";
const ENDPOINT: Endpoint = {
  id: "0123456789abcdef",
  address: ASKER,
  ipv6: "fd00:1::20",
  mac: "02:42:0a:00:01:14",
  ingress: { address: "10.0.0.20", ipv6: "", udpPorts: [53] },
  sandbox: "/var/run/docker/netns/0123456789ab",
  links: ["se0123456789ab", "se0123456789abi"],
};

/** The reply to the task at {@link ASKER}: addresses, or the kind of answer. */
function resolve({ directory }: KnownOverlays, name: string, type = "A"): string {
  const asker = directory.client(ASKER);
  if (!asker) return "refused";
  const said = answer(asker, { name, type, end: 0, udpBytesMax: 512, hasEdns: false });
  return said.kind === "addresses" ? said.addresses.toSorted().join(" ") : said.kind;
}

describe("the fabric's process", () => {
  let dir: string;
  let clock: SimClock;
  let logged: string[];

  beforeEach(() => {
    [dir, clock, logged] = [mkdtempSync(join(tmpdir(), "skep-fabric-")), new SimClock(), []];
  });
  afterEach(() => rmSync(dir, { recursive: true }));

  const log = pino({ level: "warn" }, { write: (line) => void logged.push(JSON.parse(line).msg) });
  const openOverlays = () =>
    new KnownOverlays(new StateFile(join(dir, "overlays.json"), log), clock);
  const openEndpoints = (fabric = "boot 1 0") =>
    new Endpoints(new StateFile(join(dir, "endpoints.json"), log), fabric);

  describe("and the overlays that swarmd sends it", () => {
    let map: WrittenOverlay;
    let copy: OverlayCopy;
    let process: { readonly run: string; readonly known: KnownOverlays };
    let names: NamesReconciler;
    let mtu: number;
    let isBroken: boolean;
    /** The calls of `follow` that were accepted. */
    let sent: Follow[];

    const call = async (name: string, input: Follow): Promise<unknown> => {
      if (isBroken) throw new Error("no answer");
      if (name === "hello") return { run: process.run };
      if (input.run !== "" && input.run !== process.run) return false;
      sent.push(input);
      process.known.follow(JSON.parse(JSON.stringify(input.patches)), input.run === "");
      return true;
    };
    const inUse = (): OverlaysInUse => new Map([["net1", copy.local ?? assert.fail()]]);
    /** Passes on the changes of a task or a service in `map`. */
    const tell = (id: string, item: "task" | "service" = "task"): Promise<void> => {
      const about = { removed: false, version: 2 };
      const changed = copy.follow(map, [
        item === "task"
          ? { ...about, item, task: make("OverlayTask", { taskId: id }) }
          : { ...about, item, service: make("OverlayService", { serviceId: id }) },
      ]);
      return names.change(new Map([["net1", changed]]), inUse());
    };
    const addTask = (): Promise<void> => {
      map.task("w3", { node: 0, address: 22, serviceId: "web" });
      return tell("w3");
    };
    const [TWO, THREE] = ["10.0.1.20 10.0.1.21", "10.0.1.20 10.0.1.21 10.0.1.22"];

    beforeEach(async () => {
      map = new WrittenOverlay(1)
        .node(0, "192.168.0.10")
        .service("web", { virtualIp: "10.0.1.10" })
        .task("w1", { node: 0, address: 20, serviceId: "web" })
        .task("w2", { node: 0, address: 21, serviceId: "web", names: ["second"] });
      copy = new OverlayCopy(map, "n0");
      process = { run: "first", known: openOverlays() };
      [mtu, isBroken, sent] = [1_450, false, []];
      names = new NamesReconciler({ call } as Pick<FabricClient, "call">, () => mtu);
      await names.reconcile(inUse());
      sent = [];
    });

    it("receives only changes", async () => {
      assert.equal(resolve(process.known, "tasks.web"), TWO);
      await addTask();
      assert.equal(resolve(process.known, "tasks.web"), THREE);
      map.tasks.delete("w2");
      await tell("w2");
      assert.equal(resolve(process.known, "tasks.web"), "10.0.1.20 10.0.1.22");
      assert.equal(resolve(process.known, "second"), "foreign");
      await names.reconcile(inUse());
      assert.deepEqual(
        sent.map(({ patches }) =>
          patches.map((one) => [
            one.isWhole,
            one.tasks.length,
            one.services.length,
            one.removedTasks,
          ]),
        ),
        [[[false, 1, 0, []]], [[false, 0, 0, ["w2"]]], []],
      );
    });

    it("forgets a renamed service's old name, and a removed service", async () => {
      map.service("web", { name: "shop", virtualIp: "10.0.1.10" });
      await tell("web", "service");
      const found = () => ["web", "shop"].map((name) => resolve(process.known, name));
      assert.deepEqual(found(), ["foreign", "10.0.1.10"]);
      map.services.delete("web");
      await tell("web", "service");
      assert.deepEqual(found(), ["foreign", "foreign"]);
      assert.equal(resolve(process.known, "second"), "10.0.1.21");
    });

    for (const isTold of [true, false])
      it(`forgets an overlay that ${isTold ? "is removed" : "a complete list lacks"}, also on disk`, async () => {
        const gone = { before: copy.local, after: null, isOfNodes: false };
        if (isTold) await names.change(new Map([["net1", gone]]), new Map());
        else
          await new NamesReconciler({ call } as Pick<FabricClient, "call">, () => mtu).reconcile(
            new Map(),
          );
        for (const known of [process.known, openOverlays()])
          assert.deepEqual(
            [known.size, known.placeOf(ASKER), resolve(known, "web")],
            [0, undefined, "refused"],
          );
      });

    it("answers from its file after a crash, and then receives the full state", async () => {
      await addTask();
      process = { run: "second", known: openOverlays() };
      assert.equal(resolve(process.known, "tasks.web"), TWO);
      await names.reconcile(inUse());
      assert.equal(resolve(process.known, "tasks.web"), THREE);
    });

    it("receives the full state with the first change after a restart without its file", async () => {
      rmSync(join(dir, "overlays.json"));
      process = { run: "second", known: openOverlays() };
      await addTask();
      assert.equal(resolve(process.known, "tasks.web"), THREE);
    });

    it("receives the full state after a failed call, and when the MTU changes", async () => {
      isBroken = true;
      await assert.rejects(addTask(), /no answer/);
      isBroken = false;
      await names.reconcile(inUse());
      assert.equal(resolve(process.known, "tasks.web"), THREE);
      mtu = 1_400;
      await names.reconcile(inUse());
      assert.equal(process.known.placeOf(ASKER)?.mtu, 1_400);
    });

    it("saves changed names within a second, and on exit", async () => {
      await addTask();
      await clock.advance(1_000);
      assert.equal(resolve(openOverlays(), "tasks.web"), THREE);
      map.tasks.delete("w3");
      await tell("w3");
      process.known.close();
      assert.equal(resolve(openOverlays(), "tasks.web"), TWO);
    });

    it("keeps a task's resolvers from before it enters the maps until it leaves them", async () => {
      process.known.setResolvers("w3", ["192.0.2.53"]);
      await names.reconcile(inUse());
      await addTask();
      names.forget();
      await names.reconcile(inUse());
      for (const known of [process.known, openOverlays()])
        assert.deepEqual([known.resolversOf("w3"), known.resolversOf("w1")], [["192.0.2.53"], []]);
      map.tasks.delete("w3");
      await tell("w3");
      assert.deepEqual(process.known.resolversOf("w3"), []);
    });
  });

  describe("and the engine's endpoints", () => {
    it("inherits the endpoints of the previous process, unless that used another fabric", () => {
      const endpoints = openEndpoints();
      for (const id of ["gone", ENDPOINT.id]) endpoints.put({ ...ENDPOINT, id });
      endpoints.delete("gone");
      assert.deepEqual(openEndpoints().all, [ENDPOINT]);
      assert.deepEqual(openEndpoints("boot 2 0").all, []);
    });

    it("maps an address to the container that joined with it most recently", () => {
      const endpoints = openEndpoints();
      for (const [id, address, sandbox] of [
        ["earlier", ASKER, "old"],
        ["front", ASKER, "new"],
        ["back", "10.0.2.20", "new"],
        ["created", ASKER, ""],
        ["left", "10.0.2.21", ""],
      ] as const)
        endpoints.put({ ...ENDPOINT, id, address, sandbox });
      const idsAt = (address: string) => endpoints.ofContainerAt(address).map(({ id }) => id);
      assert.deepEqual([idsAt(ASKER), idsAt("10.0.2.21")], [["front", "back"], []]);
    });
  });

  describe("and its files", () => {
    // Running containers depend on these after an upgrade: the copies are never written again.
    it("reads files of format 1", () => {
      cpSync(join(import.meta.dirname, "format-1"), dir, { recursive: true });
      const known = openOverlays();
      assert.deepEqual(
        ["web", "www.back", "tasks.web", "web.2.w2", "shell"].map((name) => resolve(known, name)),
        ["10.0.1.10", "10.0.1.10", "10.0.1.20 10.0.7.21", "10.0.7.21", "10.0.1.30"],
      );
      assert.equal(resolve(known, "web", "AAAA"), "fd00:1::10");
      assert.deepEqual(known.resolversOf("w1"), ["192.0.2.53"]);
      const place = known.placeOf("10.0.7.21") ?? assert.fail();
      assert.deepEqual(interfaceOn(place, { address: "10.0.7.21", ipv6: "fd00:1::21" }, "fabric"), {
        networkId: "net1",
        networkName: "back.2",
        fabric: "fabric",
        vni: 4_097,
        subnet: "10.0.7.0/24",
        otherSubnets: ["10.0.1.0/24"],
        address: "10.0.7.21",
        gateway: "10.0.1.1",
        furtherGateway: "10.0.7.254",
        ipv6: { subnet: "fd00:1::/64", address: "fd00:1::21", gateway: "fd00:1::1" },
        mtu: 1_450,
        isInternal: false,
      });
      assert.equal(known.placeOf("10.0.0.20")?.network.ingress, true);
      assert.deepEqual([openEndpoints().all, logged], [[ENDPOINT], []]);
    });

    for (const [what, content, warning] of [
      ["cut off", '{"version":1,"state":{"overl', "a file cannot be read"],
      ["overwritten", "null", "a file cannot be read"],
      [
        "of a newer format",
        '{"version":2,"state":{"fabric":"boot 1 0","overlays":1,"endpoints":1}}',
        "a file has an unknown format",
      ],
    ] as const)
      it(`ignores files that are ${what}, reports that, and replaces them`, () => {
        for (const name of ["overlays.json", "endpoints.json"])
          writeFileSync(join(dir, name), content);
        const [known, endpoints] = [openOverlays(), openEndpoints()];
        assert.deepEqual([known.size, endpoints.all], [0, []]);
        known.setResolvers("w1", ["192.0.2.53"]);
        endpoints.put(ENDPOINT);
        assert.deepEqual(
          [openOverlays().resolversOf("w1"), openEndpoints().all],
          [["192.0.2.53"], [ENDPOINT]],
        );
        assert.deepEqual(logged, [warning, warning]);
      });

    it("finds abandoned endpoints that have no container", () => {
      const endpoints = openEndpoints();
      const abandoned = () =>
        endpoints.abandoned(({ sandbox }) => sandbox !== "").map(({ id }) => id);
      for (const id of ["left", "joins", "rejoins"])
        endpoints.put({ ...ENDPOINT, id, sandbox: "" });
      endpoints.put({ ...ENDPOINT, id: "runs", sandbox: "/a" });
      assert.deepEqual(abandoned(), []);
      endpoints.put({ ...ENDPOINT, id: "joins", sandbox: "/b" });
      for (const sandbox of ["/c", ""]) endpoints.put({ ...ENDPOINT, id: "rejoins", sandbox });
      assert.deepEqual(abandoned(), ["left"]);
      assert.deepEqual(abandoned(), ["left", "rejoins"]);
    });

    it("continues from memory while the files are unwritable, and reports that once", () => {
      const endpoints = new Endpoints(
        new StateFile(join(dir, "missing", "endpoints.json"), log),
        "",
      );
      for (const id of ["a", "b"]) endpoints.put({ ...ENDPOINT, id });
      assert.deepEqual([endpoints.all.length, logged], [2, ["a file cannot be written"]]);
    });
  });
});

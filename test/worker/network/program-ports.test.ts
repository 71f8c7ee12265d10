import assert from "node:assert/strict";
import { PortProtocol } from "../../../proto/generated.ts";
import { ProgramPorts, UNNAMED_MAX_MS } from "../../../worker/network/proxy/program-ports.ts";
import { IngressMap } from "./ingress-map.ts";

const PORT = { protocol: PortProtocol.TCP, port: 8_080 };
const TOLD = 40_001;

describe("ports that are left to programs on the node", () => {
  let ingress: IngressMap;
  let listened: Set<number>;
  let programs: ProgramPorts;
  let now: number;

  const start = (id: string): void => {
    ingress.task(id, "web", "me");
    programs.follow(ingress);
    programs.begin({ id, serviceId: "web" }, ingress.services.get("web")?.ports ?? []);
  };
  const end = (id: string): void => {
    ingress.tasks.delete(id);
    programs.follow(ingress);
  };
  const isAwaited = (isHeld = true): boolean => programs.isAwaited(PORT, isHeld);

  beforeEach(() => {
    ingress = new IngressMap().node("me", "10.0.0.1").node("you", "10.0.0.2");
    ingress.service("web", PORT.port, PORT.protocol, PORT.port);
    listened = new Set();
    now = 0;
    programs = new ProgramPorts(
      "me",
      ({ port }) => listened.has(port),
      () => now,
    );
  });

  it("are the programs' target ports, from before they start until they listen or exit", () => {
    assert.equal(isAwaited(), false);
    start("a");
    assert.equal(isAwaited(), true);
    end("a");
    assert.equal(isAwaited(), false);
    start("b");
    ingress.task("b", "web", "me", PORT.port);
    programs.follow(ingress);
    assert.equal(isAwaited(), true, "it does not listen yet");
    listened.add(PORT.port);
    assert.equal(isAwaited(false), false);
    assert.equal(programs.isOwn(PORT), true);
  });

  it("are reclaimed from a program whose task ended before it appeared in any map", () => {
    programs.follow(ingress);
    const ports = ingress.services.get("web")?.ports ?? [];
    programs.begin({ id: "a", serviceId: "web" }, ports);
    programs.follow(ingress);
    now = UNNAMED_MAX_MS - 1;
    assert.equal(isAwaited(), true, "a map that names it may be on its way");
    now = UNNAMED_MAX_MS;
    assert.equal(isAwaited(false), false);
    start("b");
    now += UNNAMED_MAX_MS;
    assert.equal(isAwaited(), true, "one that is named may be slow");
  });

  it("exclude other ports and other protocols", () => {
    start("a");
    assert.equal(programs.isAwaited({ ...PORT, port: 80 }, true), false);
    assert.equal(programs.isAwaited({ ...PORT, protocol: PortProtocol.UDP }, true), false);
  });

  it("are not left if remote tasks honour PORT, until a local task fails that may not honour it", () => {
    ingress.task("far", "web", "you", TOLD);
    start("a");
    assert.equal(isAwaited(), false, "who comes here is passed on to the other node meanwhile");
    end("a");
    start("b");
    assert.equal(isAwaited(), true);
  });

  it("stay reserved for a slow program, although swarmd forwards the port that it was assigned", () => {
    start("a");
    ingress.task("a", "web", "me", TOLD);
    programs.follow(ingress);
    assert.equal(isAwaited(false), true);
    listened.add(PORT.port).add(TOLD);
    assert.equal(isAwaited(false), false);
    start("b");
    assert.equal(isAwaited(false), true, "the first said nothing about heeding PORT");
  });
});

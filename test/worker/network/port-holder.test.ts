import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import pino from "pino";
import { systemClock } from "../../../lib/clock.ts";
import { make } from "../../../proto/codec.ts";
import { PortProtocol } from "../../../proto/generated.ts";
import { localOverlay } from "../../../worker/network/kernel/local-overlay.ts";
import { PortHolder } from "../../../worker/network/kernel/port-holder.ts";
import { PortTroubles } from "../../../worker/network/port-troubles.ts";
import { Tools } from "../../../worker/network/kernel/tools.ts";
import { WrittenOverlay } from "../../fakes/written-overlay.ts";
import { ask, serveTcp } from "../../fakes/loopback.ts";
import { reservePort } from "../../fakes/reserve-port.ts";

describe("the published ports of a node with overlays", () => {
  const warnings: string[] = [];
  const log = pino({ level: "warn" }, { write: (line) => void warnings.push(line) });
  const tools = new Tools(systemClock);
  const troubles = new PortTroubles();
  const holder = new PortHolder(tools, troubles, log);
  const publishAll = async (
    ports: readonly number[],
    protocol: PortProtocol = PortProtocol.TCP,
  ): Promise<void> => {
    const ingress = new WrittenOverlay(0, { ingress: true }).node(0, "192.0.2.1");
    ingress.service("web", {
      ports: ports.map((port) => make("PortConfig", { publishedPort: port, protocol })),
    });
    const overlay = localOverlay(ingress, "n0");
    assert.ok(overlay);
    await holder.reconcile(new Map([["net0", overlay]]));
  };

  const publish = (...ports: readonly number[]): Promise<void> => publishAll(ports);
  const publishUdp = (port: number): Promise<void> => publishAll([port], PortProtocol.UDP);

  afterEach(() => {
    holder.close();
    warnings.length = 0;
  });
  after(() => tools.close());

  it("are reserved against other programs until they are unpublished", async () => {
    const port = await reservePort();
    await publish(port);
    await assert.rejects(
      serveTcp("0.0.0.0", () => {}, port),
      { code: "EADDRINUSE" },
    );
    await assert.rejects(ask("127.0.0.1", port), { code: "ECONNRESET" }, "no rule leads on");
    await publish();
    await using program = await serveTcp("0.0.0.0", () => {}, port);
    assert.equal(program.port, port);
    assert.deepEqual(warnings, []);
  });

  it("are reported once, with the program's name, if in use, and reserved when it exits", async () => {
    const program = await serveTcp("0.0.0.0", () => {});
    const { port } = program;
    await publish(port);
    await publish(port);
    assert.equal(warnings.length, 1);
    const [trouble] = troubles.list();
    assert.equal(trouble?.port, `${port}/tcp`);
    assert.match(trouble.reason, new RegExp(`process ${process.pid}\\) uses the port too`));
    assert.equal(JSON.parse(warnings[0] ?? "{}").reason, trouble.reason);
    await program[Symbol.asyncDispose]();
    await publish(port);
    await assert.rejects(
      serveTcp("0.0.0.0", () => {}, port),
      { code: "EADDRINUSE" },
    );
    assert.deepEqual(troubles.list(), []);
  });

  it("leak no file descriptors while another program holds a port", async () => {
    const squatter = createSocket("udp4").bind(0);
    await once(squatter, "listening");
    const { port } = squatter.address();
    const open = (): number => readdirSync("/proc/self/fd").length;
    await publishUdp(port);
    const before = open();
    for (let i = 0; i < 5; i++) await publishUdp(port);
    assert.equal(open(), before);
    squatter.close();
  });
});

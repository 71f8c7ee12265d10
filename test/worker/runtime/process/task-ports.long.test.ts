import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemClock } from "../../../../lib/clock.ts";
import { silentLog } from "../../../../lib/log.ts";
import { make } from "../../../../proto/codec.ts";
import { PortProtocol, PublishMode, type PortConfig } from "../../../../proto/generated.ts";
import { openProcessRuntime } from "../../../../worker/runtime/process/process-runtime.ts";
import { hasPortsOnNode } from "../../../../worker/runtime/process/task-ports.ts";
import {
  NO_NETWORK,
  type Runtime,
  type TaskController,
} from "../../../../worker/runtime/runtime.ts";
import { noFiles, processTask } from "../tasks.ts";
import { eventually, linesOf } from "../wait.ts";
import { reservePort } from "../../../fakes/reserve-port.ts";

const NODE = { nodeId: "node1", hostname: "host-a", architecture: "x86_64", os: "linux" };
const { signal } = new AbortController();

/**
 * Answers every connection to the port in the first argument, once the file in the second exists, if one is given.
 */
const SERVER = `
  const [port, file] = process.argv.slice(1);
  const begin = () => require("net").createServer((socket) => socket.end("at " + port)).listen(port);
  const wait = () => (require("fs").existsSync(file) ? begin() : setTimeout(wait, 10));
  if (file) wait(); else begin();`;

/** The answer of a server on this machine; empty if there is none. */
async function ask(port: number): Promise<string> {
  let said = "";
  try {
    for await (const chunk of connect(port, "127.0.0.1")) said += String(chunk);
  } catch {
    return "";
  }
  return said;
}

const published = (targetPort: number, protocol: PortProtocol = PortProtocol.TCP): PortConfig =>
  make("PortConfig", { targetPort, protocol, publishedPort: 80 });

describe("node ports that route to a process", () => {
  let dir: string;
  let runtime: Runtime;
  const started: TaskController[] = [];

  const open = async (known: readonly string[]): Promise<void> => {
    const options = { dir, node: NODE, sandbox: false };
    runtime = await openProcessRuntime(options, { clock: systemClock, log: silentLog });
    await runtime.adopt(new Set(known), signal);
  };

  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-ports-"));
    await open([]);
  });

  afterEach(async () => {
    for (const controller of started.splice(0)) await controller.remove(signal);
    await runtime.close();
    await rm(dir, { recursive: true });
  });

  async function start(
    nodePorts: readonly PortConfig[],
    command: readonly string[],
    env: readonly string[] = [],
  ): Promise<TaskController> {
    const networking = { join: async () => ({ ...NO_NETWORK, nodePorts }) };
    const controller = runtime.controller(processTask("t1", { command, env }), noFiles, networking);
    started.push(controller);
    await controller.prepare(signal);
    await controller.start(signal);
    return controller;
  }

  const portsOf = async (controller: TaskController): Promise<readonly PortConfig[]> =>
    (await controller.facts(signal))?.ports ?? [];

  it("are detected before the runtime opens, as long as the task runs", async () => {
    assert.equal(hasPortsOnNode(dir), false);
    const controller = await start([published(await reservePort())], ["sleep", "600"]);
    assert.equal(hasPortsOnNode(dir), true);
    await controller.shutdown(signal, 0);
    assert.equal(hasPortsOnNode(dir), false);
  });

  it("are passed to the program: the first as PORT, each by its target, one shared by TCP and UDP", async () => {
    const wanted = [published(8_080), published(53), published(53, PortProtocol.UDP)];
    const script = 'echo "$PORT $PORT_8080 $PORT_53"; exec sleep 1000';
    const controller = await start(wanted, ["sh", "-c", script]);
    const ports = await portsOf(controller);
    const [web = 0, dns = 0, same = 0] = ports.map(({ publishedPort }) => publishedPort);
    assert.deepEqual(
      ports,
      wanted.map((port, i) => ({
        ...port,
        publishMode: PublishMode.INGRESS,
        publishedPort: [web, dns, same][i],
      })),
    );
    assert.ok(dns === same && web !== dns && web > 0 && dns > 0);
    await eventually(async () => (await linesOf(controller)).length > 0);
    assert.deepEqual(await linesOf(controller), [`stdout ${web} ${web} ${dns}`]);
  });

  it("are those on which the process listens, whether assigned or its own", async () => {
    const told = await start(
      [published(8_080)],
      ["sh", "-c", `exec "${process.execPath}" -e '${SERVER}' $PORT`],
    );
    const [port] = await portsOf(told);
    assert.equal(await ask(port?.publishedPort ?? 0), `at ${port?.publishedPort}`);
    await told.remove(signal);
    assert.deepEqual(await told.facts(signal), null);

    const own = await reservePort();
    const knows = await start([published(own)], [process.execPath, "-e", SERVER, String(own)]);
    assert.deepEqual(await portsOf(knows), [{ ...published(own), publishedPort: own }]);
    assert.equal(await ask(own), `at ${own}`);
  });

  it("reach a process that listens late on its own port, and stay the same after a restart", async () => {
    const own = await reservePort();
    const file = join(dir, "go");
    const controller = await start(
      [published(own)],
      [process.execPath, "-e", SERVER, String(own), file],
    );
    const ports = await portsOf(controller);
    const [port] = ports;
    assert.notEqual(port?.publishedPort, own);
    void controller.wait(signal);
    await writeFile(file, "");
    await eventually(async () => (await ask(port?.publishedPort ?? 0)) === `at ${own}`);

    await runtime.close();
    assert.equal(await ask(port?.publishedPort ?? 0), "");
    await open(["t1"]);
    const again = runtime.controller(processTask("t1", { command: ["sh"] }), noFiles);
    started.splice(0, 1, again);
    void again.wait(signal);
    assert.deepEqual(await portsOf(again), ports);
    await eventually(async () => (await ask(port?.publishedPort ?? 0)) === `at ${own}`);
    await again.shutdown(signal);
    assert.equal(await ask(port?.publishedPort ?? 0), "");
  });

  it("do not override the user's variables", async () => {
    const script = 'echo "$PORT ${PORT_80:+told}"';
    const controller = await start([published(80)], ["sh", "-c", script], ["PORT=mine"]);
    await controller.wait(signal);
    assert.deepEqual(await linesOf(controller, { follow: true }), ["stdout mine told"]);
  });
});

import assert from "node:assert/strict";
import { SwarmError } from "../../lib/errors.ts";
import { make } from "../../proto/codec.ts";
import { PublishMode } from "../../proto/generated.ts";
import type { FabricNamespace } from "../../worker/network/fabric/namespace.ts";
import {
  NO_NETWORK,
  type Runtime,
  type TaskController,
  type TaskInterface,
  type TaskNetwork,
} from "../../worker/runtime/runtime.ts";
import { FABRIC_FILE, openFabric } from "../fakes/fabric.ts";
import { noFiles } from "../worker/runtime/tasks.ts";
import { eventually } from "../worker/runtime/wait.ts";
import type { Machine, Program } from "./runtime.ts";

/** A machine on which the suite can create a fabric. */
export interface NetworkedMachine extends Machine {
  /** Runs a command as root in the node's network namespace, and returns its output. */
  onNode(file: string, ...args: readonly string[]): Promise<string>;
  /** A command available in tasks that prints what a server sends. */
  ask(host: string, port: number): readonly string[];
}

const signal = new AbortController().signal;
const PORT = 8_080;
/** Prints what the server at the two arguments (host, port) sends; nothing if there is none. */
export const ASK = `
  const [host, port] = process.argv.slice(1);
  const socket = require("node:net").connect({ host, port });
  socket.setTimeout(1000, () => socket.destroy());
  socket.on("data", (data) => process.stdout.write(data));
  socket.on("error", () => {});`;

/** An interface on the network `number`. */
function overlay(number: number, host: number): TaskInterface {
  return {
    networkId: `net${number}`,
    networkName: `net-${number}`,
    fabric: FABRIC_FILE,
    vni: 4_096 + number,
    subnet: `10.${number}.0.0/24`,
    otherSubnets: [],
    address: `10.${number}.0.${host}`,
    gateway: `10.${number}.0.1`,
    mtu: 1_450,
    isInternal: false,
  };
}

/** The behaviour on the cluster's networks that every runtime must have. */
export function networkCompliance(name: string, setUp: () => Promise<NetworkedMachine>): void {
  describe(`${name}: network contract of runtimes`, () => {
    let machine: NetworkedMachine;
    let runtime: Runtime;
    let fabric: FabricNamespace;

    before(async () => {
      fabric = await openFabric();
    });

    beforeEach(async () => {
      machine = await setUp();
      runtime = await machine.open();
      await runtime.adopt(new Set(), signal);
    });

    afterEach(async () => {
      await runtime.adopt(new Set(), signal);
      await runtime.close();
      await machine.close();
    });

    function controllerOf(id: string, program: Program, network: TaskNetwork): TaskController {
      const networking = { join: async () => network };
      return runtime.controller(machine.task(id, program, []), noFiles, networking);
    }

    async function run(
      id: string,
      program: Program,
      network: TaskNetwork,
    ): Promise<TaskController> {
      const controller = controllerOf(id, program, network);
      await controller.prepare(signal);
      await controller.start(signal);
      return controller;
    }

    const serve = (line: string): Program => ({ does: "serve", port: PORT, line });
    const on = (...interfaces: readonly TaskInterface[]): TaskNetwork => ({
      ...NO_NETWORK,
      interfaces,
    });
    const tcp = make("PortConfig", { targetPort: PORT, publishedPort: 80 });

    /** What a server sends to a command in the task. */
    async function ask(task: TaskController, host: string): Promise<string> {
      const request = { env: [], user: "", dir: "", stdin: false, terminal: null };
      const command = machine.ask(host, PORT);
      const session = await task.taskAccess().exec({ ...request, command }, signal);
      let said = "";
      for await (const { data } of session.output) said += Buffer.from(data).toString();
      await session.wait(signal);
      return said;
    }

    it("reaches tasks at their addresses on shared networks", async () => {
      const both = await run("t1", serve("one"), on(overlay(1, 11), overlay(2, 11)));
      const second = await run("t2", serve("two"), on(overlay(2, 12)));
      await eventually(async () => (await ask(both, "10.2.0.12")) === "two\n");
      await eventually(async () => (await ask(second, "10.2.0.11")) === "one\n");
      await eventually(async () => (await ask(both, "10.1.0.11")) === "one\n");
    });

    it("releases a task's addresses before reporting its exit", async () => {
      const network = on(overlay(1, 11));
      const asks = await run("t1", { does: "idle" }, on(overlay(1, 12)));
      const leaves: Readonly<Record<string, (task: TaskController) => Promise<unknown>>> = {
        stopped: (task) => task.shutdown(signal),
        ended: async (task) => {
          await machine.release("ended");
          await task.wait(signal);
        },
      };
      for (const [id, leave] of Object.entries(leaves)) {
        await leave(await run(id, { does: "exit", code: 0, when: "released" }, network));
        const next = await run(`after-${id}`, serve(id), network);
        await eventually(async () => (await ask(asks, "10.1.0.11")) === `${id}\n`);
        await next.remove(signal);
      }
    });

    it("keeps addresses across a restart of swarmd, without being given them again", async () => {
      const network = on(overlay(1, 11));
      await run("t1", serve("still here"), network);
      const asks = await run("t2", { does: "idle" }, on(overlay(1, 12)));
      await eventually(async () => (await ask(asks, "10.1.0.11")) === "still here\n");
      await runtime.close();
      runtime = await machine.open();
      await runtime.adopt(new Set(["t1", "t2"]), signal);
      const again = controllerOf("t2", { does: "idle" }, NO_NETWORK);
      assert.equal(await ask(again, "10.1.0.11"), "still here\n");
    });

    it("returns a retryable error until the task's networks exist on the node", async () => {
      const networking = {
        join: () => Promise.reject(new SwarmError("unavailable", "no map of net-1 has come")),
      };
      const task = machine.task("t1", { does: "idle" }, []);
      const early = runtime.controller(task, noFiles, networking);
      await assert.rejects(early.prepare(signal), { code: "unavailable" });
      const late = await run("t1", { does: "idle" }, on(overlay(1, 11)));
      assert.ok(((await late.facts(signal))?.pid ?? 0) > 0);
    });

    it("leaves no network interface on the node", async () => {
      const before = await fabric.links();
      const removed = await run("t1", { does: "idle" }, on(overlay(1, 11), overlay(2, 11)));
      await controllerOf("t2", { does: "idle" }, on(overlay(1, 12))).prepare(signal);
      await run("t3", { does: "idle" }, on(overlay(1, 13)));
      assert.equal((await fabric.links()).length, before.length + 4);
      await removed.remove(signal);
      await runtime.close();
      runtime = await machine.open();
      await runtime.adopt(new Set(), signal);
      assert.deepEqual(await fabric.links(), before);
    });

    it("serves each published port on a host port when overlays are unavailable", async () => {
      const task = await run("t1", serve("by the node"), { interfaces: [], nodePorts: [tcp] });
      const [port, ...others] = (await task.facts(signal))?.ports ?? [];
      assert.deepEqual(
        [port?.targetPort, port?.publishMode, others],
        [PORT, PublishMode.INGRESS, []],
      );
      await eventually(async () => {
        const args = ["-e", ASK, "127.0.0.1", String(port?.publishedPort)];
        return (await machine.onNode(process.execPath, ...args)) === "by the node\n";
      });
    });
  });
}

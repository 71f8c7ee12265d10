import assert from "node:assert/strict";
import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Server } from "node:net";
import { ProcessCalls } from "../docker/network/process-calls.ts";

/** The other process: asks back, fails on request, and answers the clients that it is handed. */
const PROGRAM = `
  const { ProcessCalls } = await import(${JSON.stringify(import.meta.resolve("../docker/network/process-calls.ts"))});
  const { SwarmError } = await import(${JSON.stringify(import.meta.resolve("../../lib/errors.ts"))});
  const calls = new ProcessCalls(process, {
    greet: async (name) => "hello " + (await calls.call("titleOf", name)) + name,
    fail: () => { throw new SwarmError("exists", "it is there already"); },
    client: (text, socket) => void socket.end(text),
    end: () => process.exit(),
  });
  process.on("disconnect", () => process.exit());`;

type Theirs = {
  readonly greet: (name: string) => Promise<string>;
  readonly fail: (input: null) => void;
  readonly client: (text: string) => void;
  readonly end: (input: null) => void;
};

describe("calls between two processes", () => {
  let child: ChildProcess;
  let calls: ProcessCalls<Theirs>;

  beforeEach(() => {
    const args = ["--input-type=module", "--eval", PROGRAM];
    const stdio = ["ignore", "inherit", "inherit", "ipc"] as const;
    child = spawn(process.execPath, args, { stdio: [...stdio], serialization: "advanced" });
    calls = new ProcessCalls(child, { titleOf: (name: string) => (name === "Ada" ? "Lady " : "") });
    child.once("exit", () => calls.end("the other process has ended"));
  });

  afterEach(async () => {
    if (child.exitCode !== null || child.signalCode !== null) return;
    const exit = once(child, "exit");
    child.disconnect();
    await exit;
  });

  it("each get their own answer, while the other process calls back", async () => {
    const greetings = await Promise.all(["Ada", "Bob"].map((name) => calls.call("greet", name)));
    assert.deepEqual(greetings, ["hello Lady Ada", "hello Bob"]);
  });

  it("fail with the error of the function that was called", async () => {
    await assert.rejects(calls.call("fail", null), {
      name: "SwarmError",
      code: "exists",
      message: "it is there already",
    });
  });

  it("hand sockets over", async () => {
    const server: Server = createServer({ pauseOnConnect: true }, (client) => {
      void calls.call("client", "from there", client);
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    let said = "";
    for await (const chunk of connect((server.address() as AddressInfo).port))
      said += String(chunk);
    server.close();
    assert.equal(said, "from there");
  });

  it("fail when the other process ends", async () => {
    await assert.rejects(calls.call("end", null), {
      code: "unavailable",
      message: "the other process has ended",
    });
  });
});

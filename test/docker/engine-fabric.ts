import assert from "node:assert/strict";
import { execFileSync, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, rm, symlink } from "node:fs/promises";
import { request, type IncomingMessage } from "node:http";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { json } from "node:stream/consumers";
import { removalOf } from "../../worker/network/fabric/known-overlays.ts";
import {
  CALL_PREFIX,
  DRIVER_SOCKET,
  SOCKET_NAME,
  type FabricCalls,
  type Greeting,
  type OverlayPatch,
} from "../../worker/network/fabric/protocol.ts";
import { eventually } from "../fakes/eventually.ts";
import { hasEnded, type TestEngine } from "./engine.ts";

const ENTRY = join(import.meta.dirname, "../../dist/node/fabric-entry.js");

/** An overlay as swarmd describes it to the fabric's process. */
export interface TestOverlay extends Partial<Pick<OverlayPatch, "tasks" | "services">> {
  readonly place: NonNullable<OverlayPatch["place"]>;
}

/** The network driver of a {@link TestEngine}, without a swarmd: its fabric has no rules, and forwards nothing. */
export interface EngineFabric {
  /** File that refers to the fabric. */
  readonly file: string;
  /** Sends it these overlays; it keeps the others that it knows. */
  follow(...overlays: readonly TestOverlay[]): Promise<void>;
  /** Runs a command in the fabric; returns its output. */
  enter(command: string): string;
  /** The names of its links to containers. */
  links(): readonly string[];
  /** What the process has logged since the last call. */
  takeLog(): string;
}

class FabricProcess implements EngineFabric {
  readonly #dir: string;
  readonly #process: ChildProcess;
  #greeting: Greeting | undefined;
  #log = "";

  /** It runs with the Node.js and the network tools of the engine's image. */
  constructor(dir: string, engine: TestEngine) {
    this.#dir = dir;
    const [program, ...args] = [...engine.inside(), "node", ENTRY, "--dir", dir];
    const env = { PATH: "/usr/sbin:/usr/bin" };
    this.#process = spawn(program, args, { env, stdio: ["ignore", "pipe", "pipe"] });
    for (const stream of [this.#process.stdout, this.#process.stderr])
      stream?.on("data", (chunk: Buffer) => (this.#log += chunk.toString()));
  }

  get file(): string {
    return this.#greeting?.namespace ?? "";
  }

  async greet(): Promise<void> {
    this.#greeting = await eventually("the fabric's process answers", () => {
      assert.ok(!hasEnded(this.#process), `the fabric's process has ended:\n${this.#log}`);
      return this.#call("hello", null).catch(() => undefined);
    });
  }

  async follow(...overlays: readonly TestOverlay[]): Promise<void> {
    const patches = overlays.map((one) => ({ ...removalOf(one.place.network.id), ...one }));
    assert.ok(await this.#call("follow", { run: this.#greeting?.run ?? "", patches }));
  }

  enter(command: string): string {
    const enter = [`--net=${this.file}`, "/bin/sh", "-ec", command];
    return execFileSync("nsenter", enter, { encoding: "utf8" });
  }

  links(): readonly string[] {
    const shown = this.enter("ip -oneline link show type veth");
    return [...shown.matchAll(/^\d+: ([^@:]+)/gm)].map(([, name = ""]) => name);
  }

  takeLog(): string {
    const log = this.#log;
    this.#log = "";
    return log;
  }

  /** Removes the fabric, which ends its pause process, and waits for the process to exit. */
  async remove(): Promise<void> {
    if (hasEnded(this.#process)) return;
    const exited = once(this.#process, "exit");
    await this.#call("exit", { removes: true });
    await exited;
  }

  /** `FabricClient` would call the driver of this machine, if Skep is installed on it. */
  async #call<K extends keyof FabricCalls>(
    name: K,
    input: Parameters<FabricCalls[K]>[0],
  ): Promise<Awaited<ReturnType<FabricCalls[K]>>> {
    const socketPath = join(this.#dir, SOCKET_NAME);
    const options = { socketPath, method: "POST", path: `${CALL_PREFIX}${name}`, agent: false };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request(options, resolve).on("error", reject).end(JSON.stringify(input));
    });
    const { Output, Err } = (await json(response)) as { Output: never; Err?: string };
    assert.equal(Err, undefined);
    return Output;
  }
}

/**
 * Gives the suite's engine the fabric's process as its network driver, in the engine's namespaces. The engine must not
 * be restarted, because it gets new ones then. The process ends by itself if it knows no overlay for 30 s.
 */
export function useFabric(engine: () => TestEngine): () => EngineFabric {
  let fabric: FabricProcess | null = null;
  let dir = "";

  before(async function (this: Mocha.Context) {
    this.timeout(60_000);
    assert.ok(existsSync(ENTRY), "build first: npm run build");
    dir = await mkdtemp(join(tmpdir(), "skep-fabric-"));
    fabric = new FabricProcess(dir, engine());
    await fabric.greet();
    await mkdir(engine().pluginDir, { recursive: true });
    await symlink(join(dir, SOCKET_NAME), join(engine().pluginDir, basename(DRIVER_SOCKET)));
  });

  // Runs after the engine's hook, because the engine needs its driver to remove containers.
  after(async function (this: Mocha.Context) {
    this.timeout(60_000);
    if (!fabric) return;
    try {
      await fabric.remove();
    } finally {
      await rm(dir, { recursive: true, force: true });
    }
  });

  return () => fabric ?? assert.fail("the fabric is there in tests and hooks only");
}

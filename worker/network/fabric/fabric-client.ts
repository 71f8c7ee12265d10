import { closeSync, mkdirSync, openSync } from "node:fs";
import { request, type IncomingMessage } from "node:http";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { sleep, type Clock } from "../../../lib/clock.ts";
import { deadline } from "../../../lib/deadline.ts";
import { isErrnoException } from "../../../lib/errno.ts";
import { messageOf, unavailable } from "../../../lib/errors.ts";
import { FABRIC_NODE_FLAGS } from "../../../contract/node-flags.ts";
import { buildVersion } from "../../../lib/version.ts";
import { namespaceOf } from "../../runtime/proc.ts";
import { Detached } from "../pause-process.ts";
import { isSystemdSocket, linkDriver, unlinkDriver } from "./driver-socket.ts";
import {
  CALL_PREFIX,
  DRIVER_SOCKET,
  SOCKET_NAME,
  type FabricCalls,
  type Greeting,
} from "./protocol.ts";
import { nodeCommand } from "../../../lib/node-command.ts";

/** Maximum time for a call, milliseconds; systemd may have to start the process first. */
const CALL_MAX_MS = 20_000;
/** The limit after a call has timed out. Otherwise each call would hold up the examination that reports the fault. */
const HUNG_CALL_MAX_MS = 2_000;
/** After this time, calls get the full limit again: the process may only be slow. */
const HUNG_MS = 60_000;
const EXIT_MAX_MS = 6_000;
const NEVER = new AbortController().signal;

export interface FabricClientOptions {
  /** A private directory for the `skep-fabric` process, if swarmd starts it itself; created if missing. */
  readonly dir: string;
  /** Whether the Docker Engine has to find the process as its network driver. */
  readonly hasEngine: boolean;
  /** A process in the user and network namespaces of a rootless node; 0 with root. */
  readonly userNamespace: number;
}

type Input<K extends keyof FabricCalls> = Parameters<FabricCalls[K]>[0];
type Output<K extends keyof FabricCalls> = Awaited<ReturnType<FabricCalls[K]>>;

/**
 * swarmd's client of `skep-fabric`, which it starts unless systemd does. That process serves the DNS and the engine's
 * network driver for the fabric: the network namespace with the node's overlays.
 */
export class FabricClient {
  readonly #options: FabricClientOptions;
  readonly #clock: Clock;
  /** Whether systemd owns the process's socket. */
  readonly #isSystemds: boolean;
  /** A process of another version is replaced only once: systemd may start the same program again. */
  #hasReplaced = false;
  #driverRefusal = "";
  #hungUntilMs = 0;

  constructor(options: FabricClientOptions, clock: Clock) {
    this.#options = options;
    this.#clock = clock;
    // The units of `swarm install` serve the machine's own network namespace.
    const isOfMachine =
      options.userNamespace === 0 && namespaceOf("self", "net") === namespaceOf(1, "net");
    this.#isSystemds = isOfMachine && isSystemdSocket();
  }

  /** Why the Docker Engine cannot reach this node's process; empty if it can, or does not need to. */
  get driverRefusal(): string {
    return this.#driverRefusal;
  }

  /** Greets the process, which is first started or replaced if necessary. Throws `unavailable`. */
  async open(): Promise<Greeting> {
    const { userNamespace, hasEngine, dir } = this.#options;
    // Remove the process that swarmd may have started itself before `swarm install` added the systemd units, because
    // its fabric uses the same VXLAN ids.
    if (this.#isSystemds) await this.#end(true, false);
    let greeting = await this.#greet();
    const isForeign = greeting.userNamespace !== userNamespace;
    if (isForeign || (greeting.version !== buildVersion() && !this.#hasReplaced)) {
      this.#hasReplaced = true;
      await this.#end(isForeign);
      greeting = await this.#greet();
    }
    if (hasEngine && !this.#isSystemds)
      this.#driverRefusal = await linkDriver(join(dir, SOCKET_NAME));
    return greeting;
  }

  /** Throws `unavailable`. */
  async call<K extends keyof FabricCalls>(name: K, input: Input<K>): Promise<Output<K>> {
    const isHung = this.#clock.monotonic() < this.#hungUntilMs;
    using limit = deadline(this.#clock, isHung ? HUNG_CALL_MAX_MS : CALL_MAX_MS, NEVER);
    return await this.#call(name, input, limit.signal, this.#isSystemds).finally(() => {
      if (!limit.signal.aborted) this.#hungUntilMs = 0;
      else if (!isHung) this.#hungUntilMs = this.#clock.monotonic() + HUNG_MS;
    });
  }

  /** Resolves when the process has ended, or when `signal` aborts. */
  async ended(signal: AbortSignal): Promise<void> {
    await this.#call("wait", null, signal, this.#isSystemds).catch(() => {});
  }

  /** Removes the fabric, and ends its process. */
  async remove(): Promise<void> {
    await this.#end(true);
    unlinkDriver(join(this.#options.dir, SOCKET_NAME));
  }

  async #greet(): Promise<Greeting> {
    try {
      return await this.call("hello", null);
    } catch (error) {
      if (this.#isSystemds || !isAbsent(error)) throw error;
    }
    const { dir, userNamespace } = this.#options;
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    const entry = fileURLToPath(new URL("./fabric-entry.js", import.meta.url));
    const flags = ["--dir", dir, "--user-namespace", `${userNamespace}`];
    const started = new Detached(nodeCommand(...FABRIC_NODE_FLAGS, entry, ...flags), dir);
    const answers = (): Promise<boolean> => this.call("hello", null).then(Boolean, () => false);
    const failure = await started.until(answers, this.#clock, NEVER);
    if (failure !== "") throw unavailable(`the process for overlays does not start: ${failure}`);
    return this.call("hello", null);
  }

  /** Ends the process, if there is one, and waits for that. */
  async #end(removes: boolean, isSystemds = this.#isSystemds): Promise<void> {
    using limit = deadline(this.#clock, CALL_MAX_MS + EXIT_MAX_MS, NEVER);
    const ended = this.#call("wait", null, limit.signal, isSystemds).catch(() => {});
    try {
      await this.#call("exit", { removes }, limit.signal, isSystemds);
      await Promise.race([ended, sleep(this.#clock, EXIT_MAX_MS, limit.signal)]);
    } catch (error) {
      if (!isAbsent(error)) throw error;
    } finally {
      limit.abort();
    }
  }

  async #call<K extends keyof FabricCalls>(
    name: K,
    input: Input<K>,
    signal: AbortSignal,
    isSystemds: boolean,
  ): Promise<Output<K>> {
    let dir: number | undefined;
    try {
      // The path of a socket is limited to 107 bytes, which that of the directory may exceed.
      dir = isSystemds ? undefined : openSync(this.#options.dir, "r");
      const socketPath = isSystemds ? DRIVER_SOCKET : `/proc/self/fd/${dir}/${SOCKET_NAME}`;
      const options = {
        socketPath,
        method: "POST",
        path: `${CALL_PREFIX}${name}`,
        // Node ends a large body with an empty write, which fails if the process has already answered and closed the
        // connection. Without an agent, this side closes it after the answer.
        headers: { Connection: "keep-alive" },
        agent: false,
        signal,
      };
      const response = await new Promise<IncomingMessage>((resolve, reject) => {
        request(options, resolve).on("error", reject).end(JSON.stringify(input));
      });
      const { Output: output, Err: failure } = (await json(response)) as {
        Output: Output<K>;
        Err?: string;
      };
      if (failure !== undefined) throw new Error(failure);
      return output;
    } catch (cause) {
      const next = isSystemds ? ": see journalctl -u skep-fabric" : "";
      throw unavailable(`the process for overlays fails (${messageOf(cause)})${next}`, { cause });
    } finally {
      if (dir !== undefined) closeSync(dir);
    }
  }
}

/** Whether a call has failed because there is no process. */
function isAbsent(error: unknown): boolean {
  return error instanceof Error && isErrnoException(error.cause, "ENOENT", "ECONNREFUSED");
}

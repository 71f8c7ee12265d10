import type { ChildProcess } from "node:child_process";
import { fileURLToPath } from "node:url";
import type { BaseModules } from "../../../../lib/base-modules.ts";
import { type SwarmError, unavailable } from "../../../../lib/errors.ts";
import { spawn } from "../../../../lib/spawn.ts";
import type { NodeTls } from "../../../../proto/node-tls.ts";
import { TOOL_ENV } from "../tools.ts";
import type { FromRelay, RelayPlace, ToRelay } from "./relay-entry.ts";
import { LOCAL_PORT } from "./relay-path.ts";
import type { RelayedOverlay } from "./relay.ts";
import { nodeCommand } from "../../../../lib/node-command.ts";

/** Timeout for the process to start or exit before it is killed, milliseconds. */
const WAIT_MAX_MS = 20_000;

/** The node's certificate, which it shows to other relays. */
export type RelayTls = Pick<NodeTls, "material" | "onUpdate">;

export interface RelayProcessModules extends Pick<BaseModules, "clock" | "log"> {
  /** Command prefix for running in the namespaces of the VXLAN sockets. */
  readonly enter: readonly string[];
  readonly tls: RelayTls;
}

/** The child process that runs the relay (relay-entry.ts). */
export class RelayProcess {
  readonly place: RelayPlace;
  /** Resolves when the relay has bound its ports. Rejects with `unavailable` if it exits first. */
  readonly ready: Promise<void>;
  /** Resolves with the reason when it has ended. */
  readonly ended: Promise<string>;
  readonly #modules: RelayProcessModules;
  readonly #child: ChildProcess;

  constructor(place: RelayPlace, modules: RelayProcessModules) {
    this.place = place;
    this.#modules = modules;
    const { enter, clock, tls } = modules;
    const entry = fileURLToPath(new URL("./relay-entry.js", import.meta.url));
    const [program = "", ...args] = [...enter, ...nodeCommand(entry)];
    const child = spawn(program, args, {
      cwd: "/",
      env: TOOL_ENV,
      stdio: ["ignore", "ignore", "inherit", "ipc"],
    });
    this.#child = child;
    const release = tls.onUpdate((material) => this.#send({ kind: "renew", material }));
    this.ended = new Promise<string>((resolve) => {
      child.on("error", ({ message }) => resolve(message));
      child.on("exit", (code, signal) => resolve(`it ended with ${signal ?? `status ${code}`}`));
    }).finally(release);
    let isLate = false;
    const cancel = clock.after(WAIT_MAX_MS, () => {
      isLate = true;
      child.kill("SIGKILL");
    });
    this.ready = new Promise<void>((resolve, reject) => {
      const fail = (reason: string): void =>
        reject(isLate ? lateStart() : failureOf(place, reason));
      void this.ended.then(fail);
      child.on("message", (message: FromRelay) => {
        if (message.kind === "ready") resolve();
        else if (message.kind === "failed") fail(message.reason);
        else this.#note(message);
      });
    }).finally(cancel);
    this.#send({ kind: "start", place, material: tls.material });
  }

  /** See `Relay.follow`. */
  follow(overlays: readonly RelayedOverlay[]): void {
    this.#send({ kind: "follow", overlays });
  }

  /** Resolves when it has ended, and its ports are free. */
  async stop(): Promise<void> {
    if (this.#child.connected) this.#child.disconnect();
    const cancel = this.#modules.clock.after(WAIT_MAX_MS, () => this.#child.kill("SIGKILL"));
    await this.ended;
    cancel();
  }

  #note({ peer, reason }: Extract<FromRelay, { kind: "reach" }>): void {
    const { log } = this.#modules;
    const fields = { node: peer.nodeId, address: peer.address, port: this.place.port };
    if (reason === "") log.info(fields, "the relay reaches a node again");
    else
      log.warn(
        { ...fields, reason },
        "the relay does not reach a node: does a firewall block this TCP port?",
      );
  }

  /** A message is lost only if the process dies. */
  #send(message: ToRelay): void {
    if (this.#child.connected) this.#child.send(message, () => {});
  }
}

function lateStart(): SwarmError {
  const text = `the relay for encrypted overlays has not started within ${WAIT_MAX_MS / 1000} s: check the machine's load`;
  return unavailable(text);
}

function failureOf({ port }: RelayPlace, reason: string): SwarmError {
  return unavailable(
    `the relay for encrypted overlays does not start (${reason}): it needs TCP port ${port} and ` +
      `UDP port ${LOCAL_PORT}; \`ss -tulpn\` shows which programs have them`,
  );
}

import type { ChildProcess } from "node:child_process";
import type { Clock } from "../../../lib/clock.ts";
import type { Logger } from "../../../lib/log.ts";
import { spawn } from "../../../lib/spawn.ts";
import { TOOL_ENV } from "./tools.ts";

/**
 * A monitor that outlived swarmd would keep the fabric (the network namespace with the node's overlays) alive, so the
 * kernel ends it with its parent.
 */
const MONITOR = ["setpriv", "--pdeathsig", "KILL", "ip", "monitor", "link", "address", "route"];
/** Skep has routing rules, neighbours and forwarding entries only in the fabric. */
const IN_FABRIC = ["rule", "neigh"];
/** `ip monitor` does not say when it has subscribed, so its silence means nothing at first. */
const SUBSCRIBE_MS = 5_000;

/** Remembers what was compared with the kernel since `ip monitor` last reported a change, on the host or in the fabric. */
export class KernelEvents {
  readonly #clock: Pick<Clock, "monotonic">;
  readonly #monitors: readonly ChildProcess[];
  readonly #compared = new Set<object>();
  /** From when the monitors report every change. Never again once one has ended: everything is then always compared. */
  #reliableFromMs: number;

  /** @param enter command prefix for running on the host, and in the fabric */
  constructor(
    enter: { readonly host: readonly string[]; readonly fabric: readonly string[] },
    clock: Pick<Clock, "monotonic">,
    log: Logger,
  ) {
    this.#clock = clock;
    this.#reliableFromMs = clock.monotonic() + SUBSCRIBE_MS;
    this.#monitors = [
      this.#start([...enter.host, ...MONITOR], log),
      this.#start([...enter.fabric, ...MONITOR, ...IN_FABRIC], log),
    ];
  }

  /** Call this before the comparison reads the kernel, so that a change during it counts. */
  noteCompared(what: object): void {
    if (this.#clock.monotonic() >= this.#reliableFromMs) this.#compared.add(what);
  }

  isUnchanged(what: object): boolean {
    return this.#compared.has(what);
  }

  /** Makes everything due for a comparison. */
  forget(): void {
    this.#compared.clear();
  }

  close(): void {
    for (const monitor of this.#monitors) monitor.kill("SIGKILL");
  }

  #start([program = "", ...args]: readonly string[], log: Logger): ChildProcess {
    const monitor = spawn(program, args, { env: TOOL_ENV, stdio: ["ignore", "pipe", "pipe"] });
    // On its error output it says that it has missed events.
    for (const output of [monitor.stdout, monitor.stderr]) output.on("data", () => this.forget());
    const ended = (status: unknown, signal?: unknown): void => {
      const cause = status ?? signal;
      if (!monitor.killed) log.info({ cause }, "ip monitor has ended; polling the kernel instead");
      this.#reliableFromMs = Infinity;
      this.forget();
    };
    return monitor.on("error", ended).on("exit", ended);
  }
}

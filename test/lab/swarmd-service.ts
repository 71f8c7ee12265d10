import { run, type Run } from "../system/swarm-process.ts";
import { TestNode } from "../system/test-node.ts";
import { until } from "../system/until.ts";
import { installSkep, SWARM_SOCKET } from "./install-skep.ts";
import type { Machine } from "./machine.ts";

const UNIT = "swarmd";

/** Makes the swarmd that will be installed on a machine wait `factor` times as long for slow nodes. */
export function widenTimeouts(machine: Machine, factor: number): void {
  const dropIn = `[Service]\nEnvironment=SKEP_TIMEOUT_FACTOR=${factor}\n`;
  machine.write(`/etc/systemd/system/${UNIT}.service.d/timeouts.conf`, dropIn);
}

/** The swarmd of a machine, as systemd runs it after `swarm install`. */
export class SwarmdService extends TestNode {
  readonly machine: Machine;
  readonly name: string;
  readonly socket: string;
  readonly address: string;
  readonly port = 2377;
  #isStopped = false;

  constructor(machine: Machine) {
    super();
    this.machine = machine;
    this.name = machine.name;
    this.socket = machine.live(SWARM_SOCKET);
    this.address = machine.address;
  }

  get running(): boolean {
    return !this.#isStopped && this.machine.isRunning;
  }

  /** Installs the package; resolves when swarmd answers. */
  install(timeoutFactor: number, checkout?: string): Promise<void> {
    widenTimeouts(this.machine, timeoutFactor);
    return this.#startBy(() => installSkep(this.machine, checkout));
  }

  /** Starts it again after {@link stop}; resolves when it answers. */
  start(): Promise<void> {
    return this.#startBy(() => this.machine.startService(UNIT));
  }

  /** Boots its machine, which starts it; resolves when it answers. */
  startWithMachine(): Promise<void> {
    return this.#startBy(() => this.machine.boot());
  }

  /** Ends it with `signal`; systemd does not restart it. */
  async stop(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    this.#isStopped = true;
    await this.machine.stopService(UNIT, signal);
  }

  /** Shuts its machine down. */
  async stopWithMachine(): Promise<void> {
    this.#isStopped = true;
    await this.machine.shutDown();
  }

  /** Its process id on its machine, which changes if systemd has restarted it. */
  async pid(): Promise<number> {
    return Number(await this.machine.run(`systemctl show --value --property=MainPID ${UNIT}`));
  }

  /** Runs the `swarm` command on its machine. */
  swarm(...args: readonly string[]): Promise<Run> {
    const [program = "", ...rest] = this.machine.command("swarm", ...args);
    return run(program, rest);
  }

  log(): string {
    return this.machine.journal(UNIT);
  }

  async #startBy(start: () => Promise<void>): Promise<void> {
    this.#isStopped = true;
    this.forgetRegistrations();
    await start();
    await until(`${this.name} answers`, () => this.get("/info"));
    this.#isStopped = false;
  }
}

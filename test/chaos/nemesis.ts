import { systemClock } from "../../lib/clock.ts";
import { messageOf } from "../../lib/errors.ts";
import type { Fault } from "./faults/fault.ts";
import type { Machine, Machines } from "./machines.ts";
import { pause } from "./pause.ts";
import { LEADER, SWARM, type Plan, type PlannedFault } from "./plan.ts";

/** How long after the last fault of a plan every one must be undone, milliseconds. */
const UNDONE_MS = 180_000;
/** Delay before undoing a fault is retried. */
const RETRY_MS = 1_000;

/** Runs the faults of a plan and logs them. */
export class Nemesis {
  /** Names of the machines whose tasks a fault has ended. */
  readonly emptied = new Set<string>();
  /** Whether a fault has killed the tasks of all machines. */
  hasKilledAll = false;
  readonly #machines: Machines;
  readonly #faults: ReadonlyMap<string, Fault>;
  readonly #say: (line: string) => void;
  /** Machines that have a fault now. */
  readonly #struck = new Set<Machine>();
  #from = 0;
  /** When every fault must be undone. */
  #deadline = 0;

  constructor(machines: Machines, faults: readonly Fault[], say: (line: string) => void) {
    this.#machines = machines;
    this.#faults = new Map(faults.map((fault) => [fault.name, fault]));
    this.#say = say;
  }

  /** Resolves when all faults are over, to the errors of those that could not be undone. */
  async run({ faults, durationMs }: Plan): Promise<readonly string[]> {
    this.#from = systemClock.monotonic();
    this.#deadline = this.#from + durationMs + UNDONE_MS;
    const ends = faults.map((planned) => this.#strike(planned));
    const outcomes = await Promise.allSettled([...ends, this.#until(durationMs)]);
    return outcomes.flatMap((one) => (one.status === "rejected" ? messageOf(one.reason) : []));
  }

  async #strike(planned: PlannedFault): Promise<void> {
    const fault = this.#faults.get(planned.name);
    if (!fault) throw new Error(`no fault is called ${planned.name}`);
    await this.#until(planned.atMs);
    const machine = await this.#find(planned.whom);
    const isEverywhere = planned.whom === SWARM;
    const who = isEverywhere ? SWARM : machine?.swarmd.name;
    if (!machine || (!isEverywhere && this.#struck.has(machine))) {
      this.#note(`${planned.name}: not now, ${who ?? "everybody"} has a fault`);
      return;
    }
    if (!isEverywhere) this.#struck.add(machine);
    if (fault.endsTasks && isEverywhere) this.hasKilledAll = true;
    else if (fault.endsTasks) this.emptied.add(machine.swarmd.name);
    this.#note(`${planned.name}: ${who}`);
    try {
      await fault.begin(this.#machines, machine);
    } catch (error) {
      this.#note(`${planned.name}: ${who}: it did not come to that: ${messageOf(error)}`);
    }
    await this.#until(planned.atMs + planned.lastsMs);
    await this.#undo(fault, machine);
    this.#note(`${planned.name}: ${who}: over`);
    if (!isEverywhere) this.#struck.delete(machine);
  }

  /** Ends a fault. Concurrent faults may prevent that, so it is retried until well after the last one. */
  async #undo(fault: Fault, machine: Machine): Promise<void> {
    for (;;) {
      try {
        await fault.end(this.#machines, machine);
        return;
      } catch (error) {
        if (systemClock.monotonic() > this.#deadline) throw error;
      }
      await pause(RETRY_MS);
    }
  }

  /** The target machine. If there is no leader, a manager without a fault takes its place. */
  async #find(whom: string): Promise<Machine | undefined> {
    const { cluster, all } = this.#machines;
    if (whom !== LEADER && whom !== SWARM) return this.#machines.machine(whom);
    try {
      const leader = (await cluster.list()).find((node) => node.ManagerStatus?.Leader);
      if (leader) return this.#machines.machine(leader.Description.Hostname);
    } catch {
      // There is none now.
    }
    const isFree = (machine: Machine): boolean => !this.#struck.has(machine);
    return all.find((machine) => machine.swarmd.name.startsWith("m") && isFree(machine));
  }

  #until(atMs: number): Promise<void> {
    return pause(this.#from + atMs - systemClock.monotonic());
  }

  #note(text: string): void {
    const seconds = ((systemClock.monotonic() - this.#from) / 1000).toFixed(1);
    this.#say(`${seconds.padStart(8)}  ${text}`);
  }
}

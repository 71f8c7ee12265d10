import { SeededRandom } from "../../../lib/random.ts";
import { configOf } from "../../../raft/core/config.ts";
import { checkRegister } from "../linearizability.ts";
import { Run } from "../run.ts";
import type { SimEvent } from "../scheduler.ts";
import { demand, type Violation } from "../violation.ts";
import { Checker } from "./checker.ts";
import { Client, Histories } from "./client.ts";
import { drawFaults, type Fault } from "./faults.ts";
import { Group } from "./group.ts";
import { Recovery } from "./liveness.ts";
import type { SimMember } from "./member.ts";
import { Nemesis } from "./nemesis.ts";
import { Load } from "./load.ts";
import { Network } from "./network.ts";
import { drawPlan, type Plan, type Profile } from "./profiles.ts";
import { RegisterMachine } from "./register-machine.ts";

/** The inputs that determine a run, together with the code. */
export interface RunOptions {
  readonly seed: string;
  readonly profile: Profile;
  /** Overrides the values drawn from the seed; for shrinking. */
  readonly plan?: Partial<Plan>;
  readonly faults?: readonly Fault[];
  /** Stop after this event. */
  readonly untilEvent?: number;
}

export interface RunResult {
  readonly options: RunOptions;
  readonly plan: Plan;
  readonly faults: readonly Fault[];
  readonly violation: Violation | null;
  readonly events: number;
  readonly virtualMs: number;
  /** The same for two identical runs. */
  readonly hash: string;
  /** Number of client operations with a known outcome. */
  readonly operations: number;
  /** Number of registers whose history was too complex to check. */
  readonly undecided: number;
  readonly committed: number;
  readonly trace: readonly string[];
  /** The final state of the members, one per line. */
  readonly members: readonly string[];
}

/** Maximum number of operations per client; longer histories cannot be checked in time. */
const OPERATIONS_MAX = 150;
const RECOVERY_OPERATIONS_MAX = 60;
const RECOVERY_READS_PER_CENT = 35;

/** Maximum number of events in one run; a healthy run has at most a third of them. */
const EVENTS_MAX = 250_000;

/** Interval between checks of the recovery, µs. */
const LOOK_US = 200_000;

/** Runs one seed to its end. A violation is returned in the result, never thrown. */
export function simulate(options: RunOptions): Promise<RunResult> {
  return new Simulation(options).run();
}

class Simulation {
  readonly #options: RunOptions;
  readonly #plan: Plan;
  readonly #faults: readonly Fault[];
  readonly #run = new Run();
  readonly #scheduler = this.#run.scheduler;
  readonly #network: Network;
  readonly #checker: Checker;
  readonly #group: Group;
  readonly #histories = new Histories();
  readonly #clients: Client[] = [];
  readonly #machines = new WeakMap<SimMember, RegisterMachine>();
  #undecided = 0;

  constructor(options: RunOptions) {
    this.#options = options;
    const { seed, profile } = options;
    const random = new SeededRandom(`${profile.name}/${seed}`);
    this.#plan = { ...drawPlan(profile, random.split("plan")), ...options.plan };
    const { settings, faults: kinds, faultMs } = this.#plan;
    const script = random.split("faults");
    this.#faults = options.faults ?? drawFaults(script, { kinds, gapMs: profile.gapMs, faultMs });
    this.#network = new Network(this.#scheduler, random.split("network"));
    this.#checker = new Checker(configOf({ ...settings.core, id: 1, random: () => 0 }));
    this.#group = new Group({
      network: this.#network,
      checker: this.#checker,
      random: random.split("members"),
      settings,
      openApplication: ({ member }) => {
        const machine = new RegisterMachine(this.#checker);
        this.#machines.set(member, machine);
        return { stateMachine: machine };
      },
      onExit: (member, reason) => this.#group.exited(member, reason),
      onViolation: (error) => this.#run.fail(error),
    });
    for (let i = 1; i <= this.#plan.clients; i++) {
      const client = new Client(random.split(`client ${i}`), {
        scheduler: this.#scheduler,
        checker: this.#checker,
        members: () => this.#group.active,
        machineOf: (member) => (member.running ? this.#machines.get(member) : undefined),
        histories: this.#histories,
        keys: this.#plan.keys,
      });
      this.#clients.push(client);
    }
  }

  async run(): Promise<RunResult> {
    const { untilEvent } = this.#options;
    try {
      await this.#group.begin(this.#plan.members);
      this.#schedule();
      await this.#run.loop({ untilEvent, eventsMax: EVENTS_MAX }, (event) => this.#observe(event));
      if (!this.#run.violation && untilEvent === undefined) this.#checkHistories();
    } catch (error) {
      this.#run.fail(error);
    }
    return this.#result();
  }

  #schedule(): void {
    const nemesis = new Nemesis(
      this.#group,
      this.#network,
      new Load(this.#checker, this.#histories),
    );
    for (const fault of this.#faults)
      this.#scheduler.after(fault.at, ["fault", fault.kind, fault], () => nemesis.begin(fault));
    for (const client of this.#clients)
      this.#run.guard(client.run(OPERATIONS_MAX, this.#plan.readsPerCent));
    const heal = (): void => {
      if (nemesis.isBusy) this.#scheduler.after(LOOK_US, ["fault", "heal"], heal);
      else this.#heal();
    };
    this.#scheduler.after(this.#plan.faultMs * 1000, ["fault", "heal"], heal);
  }

  /** First a minimal quorum has to recover, if possible, then all members. */
  #heal(): void {
    this.#network.heal();
    this.#group.heal(this.#plan.core);
    this.#recover(() => {
      this.#group.healRest();
      this.#recover(() => {
        this.#run.over = true;
      });
    });
  }

  #recover(next: () => void): void {
    for (const client of this.#clients)
      this.#run.guard(client.run(RECOVERY_OPERATIONS_MAX, RECOVERY_READS_PER_CENT));
    const recovery = new Recovery(this.#group, this.#clients, this.#scheduler.now);
    const look = (): void => {
      if (recovery.check(this.#scheduler.now)) next();
      else this.#scheduler.after(LOOK_US, ["fault", "look"], look);
    };
    look();
  }

  #observe(event: SimEvent): readonly number[] {
    const member = this.#group.find(event.who);
    const status = member?.status();
    if (!member || !status) return [];
    try {
      this.#checker.observe(member, status);
    } catch (error) {
      // The trace is to show the state that has failed the check.
      this.#run.fail(error);
    }
    const { term, commit, applied, lastIndex } = status;
    return [term, commit, applied, lastIndex, ROLES.indexOf(status.role)];
  }

  #checkHistories(): void {
    for (const [key, operations] of this.#histories.byKey) {
      const verdict = checkRegister(operations);
      if (verdict === "undecided") this.#undecided++;
      demand(verdict !== "violation", "linearizability", () => `register ${key}`);
    }
  }

  #result(): RunResult {
    return {
      options: this.#options,
      plan: this.#plan,
      faults: this.#faults,
      violation: this.#run.violation,
      events: this.#scheduler.count,
      virtualMs: this.#scheduler.now / 1000,
      hash: this.#run.trace.hash,
      operations: this.#clients.reduce((sum, { completed }) => sum + completed, 0),
      undecided: this.#undecided,
      committed: this.#checker.tree.committedIndex,
      trace: this.#run.trace.lines(),
      members: this.#group.members.map((member) => this.#group.describe(member)),
    };
  }
}

const ROLES = ["follower", "pre-candidate", "candidate", "leader"];

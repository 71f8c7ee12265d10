import { demand } from "../violation.ts";
import type { Fault } from "./faults.ts";
import type { Group } from "./group.ts";
import type { Load } from "./load.ts";
import type { SimMember } from "./member.ts";
import type { Scheduler } from "../scheduler.ts";

/** Long enough for an election, for connections to open, and for the marks to be saved; µs. */
const SETTLE_US = 4_000_000;
/** Long enough for a process to start and say hello, but not for an election; µs. */
const HELLO_US = 200_000;

/** What happens to the other members while the disk goes back. */
const MEANWHILE = ["nothing", "leader restarts", "all restart", "witnesses fail"] as const;

/** The steps of a fault. Each yields the pause before the next one, µs. */
type Steps = Generator<number, void>;

/**
 * Replaces a member's disk by an earlier copy of itself, in a healthy group. The member must notice that, and is then
 * replaced, as a node does it. The usual checks show that no acknowledged write is lost, and that nobody crashes.
 */
export class RollBack {
  readonly #group: Group;
  readonly #scheduler: Scheduler;
  readonly #load: Load;
  isBusy = false;

  constructor(group: Group, scheduler: Scheduler, load: Load) {
    this.#group = group;
    this.#scheduler = scheduler;
    this.#load = load;
  }

  begin(fault: Fault, target: SimMember): void {
    if (this.isBusy || !this.#group.canLoseOne()) return;
    // The steps count majorities among all members, so a learner has to be promoted first.
    if (this.#group.leader!.status()!.config.learners.length > 0) return;
    this.isBusy = true;
    const steps = this.#steps(target, MEANWHILE[fault.draws[2]! % MEANWHILE.length]!);
    const next = (): void => {
      const { done, value } = steps.next();
      if (done) this.isBusy = false;
      else this.#scheduler.after(value, ["fault", "roll back", target.name], next);
    };
    next();
  }

  *#steps(target: SimMember, meanwhile: (typeof MEANWHILE)[number]): Steps {
    const group = this.#group;
    const leader = group.leader!;
    const others = group.active.filter((member) => member !== target);
    // With the target, they are a majority that has never seen the following writes.
    const spare = meanwhile === "witnesses fail" ? (group.active.length - 1) >> 1 : 0;
    const ignorant = others.filter((member) => member !== leader).slice(0, spare);
    const witnesses = others.filter((member) => !ignorant.includes(member));
    for (const member of ignorant) member.crash();
    const copy = target.disk.copy();
    this.#load.burst(leader, 3);
    yield SETTLE_US;
    const isLoss = (target.status()?.commit ?? 0) > copy.last.index;
    demand(isLoss, "liveness", () => `${target.name} has got no write`);

    target.crash();
    if (meanwhile === "leader restarts") leader.crash();
    if (meanwhile === "all restart" || meanwhile === "witnesses fail")
      for (const member of witnesses) member.crash();
    else {
      yield HELLO_US;
      for (const member of witnesses) member.start();
      yield SETTLE_US;
    }
    const old = group.rollBack(target, copy);
    yield HELLO_US;
    for (const member of witnesses) member.start();
    if (meanwhile === "witnesses fail") {
      yield HELLO_US;
      for (const member of witnesses) member.crash();
      for (const member of ignorant) member.start();
      yield SETTLE_US;
      for (const member of witnesses) member.start();
    }
    yield SETTLE_US;
    const isNoticed = old.host?.status().hasLostEntries === true;
    demand(isNoticed, "roll-back", () => `${old.name} has gone back unnoticed (${meanwhile})`);
    group.exited(old, "removed");
    group.remove(old.id);
    yield HELLO_US;
    group.add();
  }
}

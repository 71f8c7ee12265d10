import type { Machine, Machines } from "../machines.ts";
import type { FaultKind } from "../plan.ts";

/** Something that goes wrong for a while. Faults of the whole swarm receive the machine that leads. */
export interface Fault extends FaultKind {
  /** Whether it ends the tasks of its machine. */
  readonly endsTasks?: boolean;
  begin(machines: Machines, machine: Machine): Promise<void> | void;
  /** Ends the fault completely, even if {@link begin} failed halfway. */
  end(machines: Machines, machine: Machine): Promise<void> | void;
}

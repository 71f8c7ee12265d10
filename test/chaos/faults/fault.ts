import type { Machine, Machines } from "../machines.ts";
import type { FaultKind } from "../plan.ts";

/** A temporary fault. Faults of the whole swarm receive the leader's machine. */
export interface Fault extends FaultKind {
  /** Whether it ends the tasks of its machine. */
  readonly endsTasks?: boolean;
  begin(machines: Machines, machine: Machine): Promise<void> | void;
  /** Ends the fault completely, even if {@link begin} failed halfway. */
  end(machines: Machines, machine: Machine): Promise<void> | void;
}

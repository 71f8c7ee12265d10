/** Services that have run in another swarm before. */
import type { Service } from "../proto/generated.ts";

/** The node that ran a slot of the service there; empty if none is known. */
export function importedNode({ imported }: Service, slot: number): string {
  return imported?.slotNodes[slot - 1] ?? "";
}

/** The completions of a job whose current run has ended there; undefined for any other service. */
export function importedCompletions({ imported, jobStatus }: Service): number | undefined {
  return jobStatus?.jobIteration?.index === 0 ? imported?.completions?.value : undefined;
}

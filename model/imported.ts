import type { Service } from "../proto/generated.ts";

/** The node that ran a slot of the service in the swarm that it was imported from; empty if unknown. */
export function importedNode({ imported }: Service, slot: number): string {
  return imported?.slotNodes[slot - 1] ?? "";
}

/**
 * The completions of a job whose current run ended in the swarm that it was imported from, or was skipped by a
 * rollback; otherwise undefined.
 */
export function importedCompletions({ imported, jobStatus, spec }: Service): number | undefined {
  if (jobStatus?.isSkipped)
    return spec?.mode === "replicatedJob" ? spec.replicatedJob.totalCompletions : 1;
  return jobStatus?.jobIteration?.index === 0 ? imported?.completions?.value : undefined;
}

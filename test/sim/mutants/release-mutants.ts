import { managerMutant, type Mutant } from "./mutant.ts";

/** Bugs in releases with steps. */
export const RELEASE_MUTANTS: readonly Mutant[] = [
  managerMutant(
    ["share-exceeded", "a release replaces more tasks than its step allows"],
    [
      "orchestrator/plan/update.ts",
      "const due = Math.min(Math.max(0, missing), progress.waiting.size);",
      "const due = progress.waiting.size;",
    ],
  ),
  managerMutant(
    ["restarted-as-new", "what is restarted during a release gets the new specification"],
    [
      "orchestrator/plan/service-context.ts",
      ": lastGood(service)) ?? stillServing(ctx, view);",
      ": lastGood({ ...service, previousSpec: null }));",
    ],
  ),
];

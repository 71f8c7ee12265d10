import type { WithStore } from "../store/controller.ts";
import { runConstraintEnforcer } from "./constraint-enforcer.ts";
import { runDirectoryRecords } from "./directory-records.ts";
import { runSchedules } from "./schedules.ts";
import { runGlobal, runGlobalJobs, runReplicatedJobs, runReplicated } from "./service-modes.ts";
import { runTaskReaper } from "./task-reaper.ts";

export type OrchestratorLoop = (modules: WithStore, signal: AbortSignal) => Promise<void>;

/** Every loop of the orchestrator, by its name in logs and metrics. */
export const ORCHESTRATORS: Readonly<Record<string, OrchestratorLoop>> = {
  replicated: runReplicated,
  global: runGlobal,
  "replicated-job": runReplicatedJobs,
  "global-job": runGlobalJobs,
  schedules: runSchedules,
  "task-reaper": runTaskReaper,
  "constraint-enforcer": runConstraintEnforcer,
  "directory-records": runDirectoryRecords,
};

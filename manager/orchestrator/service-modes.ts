import { runController, type WithStore } from "../store/controller.ts";
import { planGlobal } from "./plan/global.ts";
import { planGlobalJob, planReplicatedJob } from "./plan/jobs.ts";
import { planReplicated } from "./plan/replicated.ts";
import { BY_NUMBER, BY_NODE } from "./plan/slot.ts";
import { ServiceController, type ServiceMode } from "./service-controller.ts";

const REPLICATED: ServiceMode = {
  mode: "replicated",
  perNode: false,
  slotRule: BY_NUMBER,
  endsStrays: true,
  plan: planReplicated,
};

/**
 * Keeps each replicated service at its number of tasks with the current specification, until `signal` aborts. Runs
 * on the leader.
 */
export function runReplicated(modules: WithStore, signal: AbortSignal): Promise<void> {
  return runController(new ServiceController(REPLICATED, modules), modules, signal);
}

const GLOBAL: ServiceMode = {
  mode: "global",
  perNode: true,
  slotRule: BY_NODE,
  endsStrays: false,
  plan: planGlobal,
};

/** Keeps one task of each global service on every eligible node, until `signal` aborts. Runs on the leader. */
export function runGlobal(modules: WithStore, signal: AbortSignal): Promise<void> {
  return runController(new ServiceController(GLOBAL, modules), modules, signal);
}

const REPLICATED_JOB: ServiceMode = {
  mode: "replicatedJob",
  perNode: false,
  slotRule: BY_NUMBER,
  endsStrays: false,
  plan: planReplicatedJob,
};

const GLOBAL_JOB: ServiceMode = {
  mode: "globalJob",
  perNode: true,
  slotRule: BY_NODE,
  endsStrays: false,
  plan: planGlobalJob,
};

/** Runs each replicated job to its number of completions, until `signal` aborts. */
export function runReplicatedJobs(modules: WithStore, signal: AbortSignal): Promise<void> {
  return runController(new ServiceController(REPLICATED_JOB, modules), modules, signal);
}

/** Runs each global job once on every eligible node, until `signal` aborts. */
export function runGlobalJobs(modules: WithStore, signal: AbortSignal): Promise<void> {
  return runController(new ServiceController(GLOBAL_JOB, modules), modules, signal);
}

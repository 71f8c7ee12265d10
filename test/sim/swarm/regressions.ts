import type { SwarmPlan } from "./plan.ts";

/** A seed that has failed in the past. It is kept, although changes of the code may lead to a different run. */
export interface SwarmRegression {
  readonly seed: string;
  /** The bug that it found. */
  readonly about: string;
  /** Options of seeds that failed before some features were simulated: without those. */
  readonly plan?: Partial<SwarmPlan>;
}

/** The options from before releases in steps were simulated. */
const AT_ONCE = { releases: false } as const;
/** The options from before address shortages were simulated. */
const ROOMY = { ...AT_ONCE, networks: false } as const;
/** The options from before removed nodes, moved tasks and external schedulers were simulated. */
const PLAIN = { ...ROOMY, removals: false, moves: "none", outside: false } as const;

const EARLIER: readonly SwarmRegression[] = [
  { seed: "r2-14", about: "an update that starts first began anew for ever beside the old task" },
  { seed: "f1-40", about: "an agent took the reason from a task that an enforcer had ended" },
  { seed: "zgnj4r-396", about: "a worker registered while the leader wrote that it was unknown" },
  { seed: "perf2-45", about: "a worker registered while the leader wrote that it was down" },
  { seed: "zgnj4r-399", about: "a rejected task was history before its node had stopped it" },
  { seed: "zgnj4r-197", about: "a status that came late used up the time an update is watched" },
  { seed: "zgnj4r-351", about: "a failed task was replaced beside one that was on its way out" },
  {
    seed: "zgnj4r-334",
    about: "an update waited without end for a task an earlier one had made",
  },
  {
    seed: "12ax41b-351",
    about: "two tasks of a global service stayed on a node that was paused",
  },
  { seed: "c21u3t-132", about: "history was kept for a policy that counts no attempts any more" },
  {
    seed: "c21u3t-400",
    about: "a crash loop lost its back-off when the old task beside it ended",
  },
  { seed: "c21u3t-449", about: "a task waited for ever for a secret that had been removed" },
];

const LATER: readonly SwarmRegression[] = [
  {
    seed: "fresh-1795209214-239",
    about: "a task came to a node while its removal was on its way",
  },
  {
    seed: "fresh-1795209214-60",
    about: "a prepared task did not say what it had to wait for since",
  },
  {
    seed: "ci-23",
    about: "a task that was shut down instead was told to another scheduler as placed",
  },
  {
    seed: "last-1795210096-439",
    about: "a move waited without end for what its service depends on",
  },
  {
    seed: "steady2-140",
    about: "a task was assigned to a node whose removal was on its way before that",
  },
  {
    seed: "steady2-204",
    about: "the check blamed a plan for a node that was back before the plan was committed",
  },
];

const NETWORKS: readonly SwarmRegression[] = [
  {
    seed: "11ajtcd-94",
    about: "a task waited for an address that had been offered to one that needed none any more",
  },
];

const RELEASES: readonly SwarmRegression[] = [
  {
    seed: "q43",
    about: "a release of a global service did not count the tasks on paused nodes",
    plan: { releases: true },
  },
  {
    seed: "ci-94",
    about: "a node that came back had the new version beyond the share of a release",
  },
  {
    seed: "pt65hf-291",
    about: "a task of an earlier spec waits for its service's virtual address",
  },
  {
    seed: "ci-7",
    about: "a waiting task of an earlier run of a global job stayed on a drained node",
  },
];

/** From before steps of wall clocks were simulated. */
const STEADY: readonly SwarmRegression[] = [
  ...EARLIER.map((regression) => ({ ...regression, plan: PLAIN })),
  ...LATER.map((regression) => ({ ...regression, plan: ROOMY })),
  ...NETWORKS.map((regression) => ({ ...regression, plan: AT_ONCE })),
  ...RELEASES,
  {
    seed: "877631211-26",
    about:
      "a node stayed disconnected, because its announced shutdown was committed after its return",
  },
  {
    seed: "refused-8",
    about:
      "a preflight task took room on a full node, because a manager could not store that it takes none",
    plan: { refusedOneIn: 8 },
  },
  {
    seed: "release-19",
    about: "a paused start-first rollback kept a prepared successor that could never start",
    plan: { managers: 1, recruits: 0, gapMs: 20_000 },
  },
];

export const SWARM_REGRESSIONS: readonly SwarmRegression[] = [
  ...STEADY.map((regression) => ({
    ...regression,
    plan: { ...regression.plan, clockSteps: false },
  })),
  {
    seed: "clocks-59",
    about:
      "a task was replaced again and again, because its data's node had last changed in the future",
    plan: { clockSteps: true },
  },
];

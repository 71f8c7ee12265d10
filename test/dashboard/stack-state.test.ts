import assert from "node:assert/strict";
import { statusOf, type StatusFacts } from "../../client/views/status.ts";
import type { StackRelease } from "../../contract/api/stack-record-types.ts";
import { STACK_LABEL } from "../../contract/api/labels.ts";
import type { Service, ServiceMode } from "../../contract/api/service-types.ts";
import type { Task } from "../../contract/api/types.ts";
import { jobsOf } from "../../dashboard/core/jobs.ts";
import { serviceRows } from "../../dashboard/core/service-rows.ts";
import { stackNews } from "../../dashboard/core/stack-state.ts";
import { at, findingsIn, MINUTE, service, swarm, task } from "../fakes/lists.ts";
import { answersOf, BAD_MORNING, record } from "../fakes/morning.ts";

function member(name: string, Mode: ServiceMode, more: Partial<Service>): Service {
  const one = service(`shop_${name}`, more);
  return { ...one, Spec: { ...one.Spec, Mode, Labels: { [STACK_LABEL]: "shop" } } };
}

function migrate(Index: number, Completions?: number): Service {
  const JobStatus = { JobIteration: { Index }, LastExecution: at(MINUTE), Completions };
  return member("migrate", { ReplicatedJob: { TotalCompletions: 1 } }, { JobStatus });
}

function run(Index: number, State: string, Err = ""): Task {
  const more = { ServiceID: "shop_migrate", DesiredState: "complete", JobIteration: { Index } };
  return task(State, (9 - Index) * MINUTE, more, Err);
}

const newsOf = (facts: StatusFacts): readonly string[] =>
  stackNews(statusOf(facts).Projects.find(({ Name }) => Name === "shop")!);

/** What the screens say, before the findings have arrived unless they are given. */
function shown(job: Service, tasks: readonly Task[], hasFindings = false) {
  const lists = swarm({ services: [job], tasks });
  const rows = serviceRows(lists, hasFindings ? findingsIn(lists) : []);
  return {
    services: `${rows[0]?.state.tone} ${rows[0]?.state.text}`,
    jobs: jobsOf(lists)[0]?.runs[0]?.state,
  };
}

describe("the screens of a stack with a migration", () => {
  const first = run(0, "complete");
  const failed = run(1, "failed", "exit (1)");
  const well = { services: "idle completed", jobs: "completed" };

  it("all say that it has failed, although an earlier run has completed", () => {
    assert.deepEqual(shown(migrate(0), [first]), well);
    for (const hasFindings of [false, true])
      assert.deepEqual(shown(migrate(1), [first, failed], hasFindings), {
        services: "warn failed",
        jobs: "failed",
      });
    const facts = answersOf({ services: [migrate(1)], tasks: [first, failed], sites: [] });
    assert.match(newsOf(facts).join(), /shop_migrate.* failed/);
  });

  it("forget the failure after a rollback, which skips the run", () => {
    assert.deepEqual(shown(migrate(2, 1), [first, failed]), well);
  });

  it("forget it before the findings have been read again", () => {
    const before = findingsIn(swarm({ services: [migrate(1)], tasks: [first, failed] }));
    assert.deepEqual(
      before.map(({ Code }) => Code),
      ["job-failed"],
    );
    const after = swarm({ services: [migrate(2, 1)], tasks: [first, failed] });
    assert.deepEqual(serviceRows(after, before)[0]?.state, { tone: "idle", text: "completed" });
    const others = before.map((one) => ({ ...one, Code: "update-paused" }));
    assert.equal(serviceRows(after, others)[0]?.state.tone, "warn");
  });
});

describe("the list of stacks", () => {
  it("has the leader's state of a release, also while all tasks run", () => {
    const shop = record("shop", 3, MINUTE, "ci");
    const news = (State: StackRelease["State"], Reason?: string): readonly string[] => {
      const latest = { ...shop.Releases[0]!, Number: 4, State, Reason, IsServing: false };
      return newsOf(answersOf({ stacks: [{ ...shop, Releases: [...shop.Releases, latest] }] }));
    };
    assert.deepEqual(newsOf(answersOf()), []);
    assert.deepEqual(news("rolling-out"), ["Release 4 (rolling-out, last good: 3)"]);
    assert.deepEqual(news("rolled-back", "shop_web: exit (1)"), [
      "Release 4 (rolled-back, last good: 3): shop_web: exit (1)",
    ]);
  });

  it("has the managers' findings", () => {
    assert.match(newsOf(answersOf(BAD_MORNING)).join(), /shop_db/);
  });
});

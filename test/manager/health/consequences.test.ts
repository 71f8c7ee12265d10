import assert from "node:assert/strict";
import { diagnose, diagnoseInFull } from "../../../manager/health/diagnose.ts";
import type { Facts } from "../../../manager/health/facts.ts";
import { withOneNext } from "../../../contract/views/findings.ts";
import type { Node } from "../../../contract/api/types.ts";
import { at, MINUTE, task, waitOf } from "../../fakes/lists.ts";
import { BAD_MORNING, crashes, held, HOUR, member } from "../../fakes/morning.ts";
import { MORNING, savedAgo, site } from "../../fakes/morning.ts";

const findingsOf = (facts: Partial<Facts>) => diagnose({ ...MORNING, ...facts }).Findings;

/** `code: effects` for each finding. Nothing may get lost in the folding. */
function folded(facts: Partial<Facts>): readonly string[] {
  const findings = findingsOf(facts);
  const parts = findings.flatMap((one) => [one, ...(one.Effects ?? [])]);
  for (const { Code, Subject, Effects } of diagnoseInFull({ ...MORNING, ...facts }).Findings) {
    assert.equal(Effects, undefined);
    assert.ok(
      parts.some((one) => one.Code === Code && one.Subject.ID === Subject.ID),
      Code,
    );
  }
  return findings.map(({ Code, Effects = [] }) =>
    [Code, ...Effects.map((one) => one.Code).toSorted()].join(" "),
  );
}

const withM2 = (Status: Node["Status"]): readonly Node[] =>
  MORNING.nodes.map((one) => (one.ID === "m2" ? { ...one, Status } : one));

const DB = { volumes: ["data"], ...savedAgo(6 * HOUR) };

describe("one finding for one cause", () => {
  it("blames a rollback only on failures of the spec that was rolled back", () => {
    const failures = (Image: string) =>
      crashes("shop_web").map((one) => ({ ...one, Spec: { ContainerSpec: { Image } } }));
    const codesWith = (tasks: NonNullable<Facts["tasks"]>): readonly string[] => {
      const Spec = { ContainerSpec: { Image: "new" } };
      const failed = task("failed", 5 * MINUTE, { ServiceID: "shop_web", Spec }, "exit (2)");
      const UpdateStatus = {
        State: "rollback_completed",
        Failure: "exit (2)",
        FailedTaskID: failed.ID,
        CompletedAt: at(1_000),
      };
      const services = [member("shop_web", [0, 1], { UpdateStatus })];
      return folded({ services, tasks: [failed, ...tasks] }).filter((one) =>
        /failing|rolled/.test(one),
      );
    };
    assert.deepEqual(codesWith(failures("old")), ["tasks-failing", "update-rolled-back"]);
    assert.deepEqual(codesWith(failures("new")), ["tasks-failing update-rolled-back"]);
  });

  describe("with a node down", () => {
    const nodes = withM2({ State: "down" });
    const times = [{ ID: "m2", StateSince: at(HOUR), Certificate: {} }];
    const Labels = { "skep.awaited-node": "m2" };
    const waiting = task("pending", HOUR, { ServiceID: "shop_db", NodeID: "", Labels }, "no node");
    const stranded = task("running", HOUR, { ServiceID: "shop_db", NodeID: "m2" });
    /** The services, of which the database waits for m2 with that task. */
    const withWait = (
      services: Facts["services"] = [],
      { ID }: typeof waiting,
    ): Facts["services"] =>
      services.map((one) => {
        const Waits = [waitOf({ ...waiting, ID }, "m2")];
        return one.ID === "shop_db"
          ? { ...one, ServiceStatus: { ...one.ServiceStatus!, Waits } }
          : one;
      });

    it("names a site whose service depends on one of that node", () => {
      for (const ofWeb of [[held("shop_web")], crashes("shop_web", "m1"), []]) {
        const facts = {
          ...BAD_MORNING,
          nodes,
          services: withWait(BAD_MORNING.services, waiting),
          tasks: [waiting, ...ofWeb],
        };
        const [first] = findingsOf(facts);
        assert.deepEqual(
          [first?.Level, first?.Cause],
          ["broken", "node m2 is down, so visitors of https://shop.example.com get status 503"],
        );
        assert.match(first?.Next ?? "", /do not remove it yet.* recover m2/);
        assert.equal(folded(facts).length, ofWeb.length > 0 ? 1 : 2);
      }
    });

    it("names a site that still answers, but lacks its database", () => {
      const services = [
        member("shop_db", [0, 1], DB),
        member("shop_web", [2, 2], { lacks: "shop_db" }),
      ];
      const [only, ...others] = findingsOf({
        nodes,
        services: withWait(services, stranded),
        tasks: [stranded],
      });
      assert.deepEqual(others, []);
      assert.match(only?.Evidence ?? "", /Requests to https:\/\/shop\.example\.com may fail/);
    });

    it("keeps the warning that a replica will start without its data", () => {
      const labels = { ...DB.labels, "skep.volume": "start-empty" };
      const services = [member("shop_db", [0, 1], { ...DB, labels })];
      assert.deepEqual(folded({ nodes, services, tasks: [stranded] }), [
        "task-on-down-node",
        "node-away",
      ]);
    });

    it("includes a backup that has failed since, but not one that failed before", () => {
      const codes = (agoMs: number) => {
        const BackupStatus = { ...DB.BackupStatus, TriedAt: at(agoMs), Error: "failed" };
        const services = [member("shop_db", [0, 1], { ...DB, BackupStatus })];
        return folded({ nodes, times, services: withWait(services, waiting), tasks: [waiting] });
      };
      assert.deepEqual(codes(MINUTE), ["node-away tasks-unscheduled volume-backup-failed"]);
      assert.deepEqual(codes(2 * HOUR), ["node-away tasks-unscheduled", "volume-backup-failed"]);
    });

    it("keeps a crash loop that has nothing to do with it", () => {
      const tasks = crashes("blog_web", "m1");
      assert.deepEqual(folded({ nodes, tasks }), ["node-away", "tasks-failing"]);
    });
  });

  it("follows a chain of services that wait, and ends at a cycle", () => {
    const services = [...BAD_MORNING.services!, member("shop_api", [0, 1], { lacks: "shop_web" })];
    const tasks = [...BAD_MORNING.tasks!, held("shop_api")];
    assert.deepEqual(folded({ services, tasks }), [
      "tasks-failing dependency-unmet dependency-unmet",
    ]);
    const cycle = [member("a", [0, 1], { lacks: "b" }), member("b", [0, 1], { lacks: "a" })];
    assert.equal(folded({ services: cycle, tasks: [held("a"), held("b")] }).length, 2);
  });

  it("has a crash loop, its failed update and its site in one", () => {
    for (const [State, Code] of [
      ["paused", "site-unanswered"],
      ["paused", "site-redirect-late"],
      ["rollback_completed", "site-unanswered"],
    ] as const) {
      const UpdateStatus = { State, Failure: "exit", CompletedAt: at(1_000) };
      const Problem = { Code, Text: "refused", Next: "" };
      const findings = findingsOf({
        services: [member("shop_web", [0, 1], { UpdateStatus })],
        tasks: crashes("shop_web"),
        sites: [{ ...site("shop_web", "down"), Problem }],
      });
      assert.equal(findings.length, 1, State);
      assert.match(findings[0]!.Cause, /, so visitors of https:\/\/shop\.example\.com get/);
      assert.match(findings[0]!.Evidence, /non-zero exit/);
    }
  });

  it("has the services that cannot pull the same image in one", () => {
    const rejected = (ServiceID: string, Image: string) => {
      const more = { ServiceID, DesiredState: "shutdown", Spec: { ContainerSpec: { Image } } };
      return task("rejected", MINUTE, more, "no such image");
    };
    const tasks = [rejected("shop_db", "a"), rejected("shop_web", "a"), rejected("blog_web", "b")];
    assert.deepEqual(folded({ tasks }), ["tasks-failing", "tasks-failing tasks-failing"]);
  });

  it("has a full disk with what fails on that node, and keeps the task's own error", () => {
    const Conditions = ["/var/lib/skep", "/var/lib/docker"].map((Subject) => ({
      Type: "Disk",
      Reason: "disk-full",
      Subject,
      Status: "failing" as const,
    }));
    const facts = { ...BAD_MORNING, nodes: withM2({ State: "ready", Conditions }) };
    assert.deepEqual(folded(facts), ["disk-full dependency-unmet disk-full tasks-failing"]);
    assert.match(findingsOf(facts)[0]!.Evidence, /shop_db keeps failing \(task: non-zero exit/);
    assert.equal(folded({ ...facts, tasks: crashes("shop_db", "m1") }).length, 3);
  });

  it("gives one next step, which does not lead back to the doctor", () => {
    const [finding] = findingsOf(BAD_MORNING);
    const evidence = (Evidence: string) => withOneNext({ ...finding!, Evidence }).Evidence;
    assert.equal(evidence("it is damaged. Next: swarm doctor"), "it is damaged");
    assert.equal(evidence(`it failed. Next: ${finding!.Next}. It waits`), "it failed. It waits");
    assert.equal(evidence("no node. Next: swarm node ls"), "no node. First: swarm node ls");
  });
});

import assert from "node:assert/strict";
import { lastBackups, lastBackupText } from "../../client/views/last-backup.ts";
import { projectStatus, statusOf, type StatusFacts } from "../../client/views/status.ts";
import type { Service } from "../../contract/api/service-types.ts";
import { at, MINUTE, NOW, task } from "../fakes/lists.ts";
import { answersOf, BAD_MORNING, crashes, HOUR, member, MORNING } from "../fakes/morning.ts";
import { record, savedAgo, SCHEDULE, site } from "../fakes/morning.ts";
import { assertMentions } from "../assert-error.ts";

/** The health of the project shop, and the summary. */
function shop(facts: StatusFacts): string {
  const status = statusOf(facts);
  assert.equal(status.IsWell, status.Summary === "All is well");
  return `${status.Projects.find(({ Name }) => Name === "shop")?.Health.Text}: ${status.Summary}`;
}

const withWeb = (...args: [Parameters<typeof member>[1], Parameters<typeof member>[2]?]) => ({
  services: [member("shop_web", ...args)],
});

describe("the status of projects", () => {
  it("is well if everything runs, and is saved off-site", () => {
    assert.equal(shop(answersOf()), "healthy: All is well");
  });

  it("does not call a service healthy that runs between two crashes", () => {
    const tasks = [...crashes("shop_web"), task("running", 1_000, { ServiceID: "shop_web" })];
    assert.equal(shop(answersOf({ tasks })), "failing: 1 problem needs attention");
  });

  it("does not call a service broken that is starting", () => {
    const tasks = [task("starting", 1_000, { ServiceID: "shop_web" })];
    const sites = [site("shop_web", "down")];
    assert.match(shop(answersOf({ ...withWeb([0, 1]), tasks, sites })), /^starting: Services are/);
  });

  it("shows a failed update until the next release", () => {
    const UpdateStatus = {
      State: "rollback_completed",
      Failure: "exit",
      CompletedAt: at(9 * HOUR),
    };
    const failed = withWeb([1, 1], { UpdateStatus });
    assert.equal(shop(answersOf(failed)), "rolled back: An update was rolled back");
    const stacks = [record("shop", 32, HOUR, "ci")];
    assert.equal(shop(answersOf({ ...failed, stacks })), "healthy: All is well");
  });

  it("names the services that a failed release has left ahead, and the way back", () => {
    const update = (State: string, agoMs: number, Failure?: string) => ({
      UpdateStatus: { State, Failure, StartedAt: at(agoMs), CompletedAt: at(agoMs) },
    });
    const services = [
      member("shop_web", [1, 1], update("rollback_completed", 9 * HOUR, "exit")),
      member("shop_worker", [1, 1], update("completed", 9 * HOUR)),
      member("shop_cron", [1, 1], update("completed", 99 * HOUR)),
    ];
    const [mixed] = statusOf(answersOf({ services })).Attention;
    assertMentions(mixed!.Cause, "rolled back", "shop_worker");
    assert.match(mixed!.Next!, /swarm stack rollback shop$/);
    const [alone] = statusOf(answersOf({ services: [services[0]!, services[2]!] })).Attention;
    assert.doesNotMatch(alone!.Cause + alone!.Next, /new release|stack rollback/);
  });

  it("says which release was the last good one, if that is not the latest", () => {
    const [first, second] = [record("shop", 1, 9 * HOUR, "ci"), record("shop", 2, HOUR, "ci")];
    const undone = { ...second.Releases[0]!, State: "rolled-back", IsServing: false } as const;
    const noteOf = (Releases: typeof first.Releases) =>
      statusOf(answersOf({ services: [member("shop_web")], stacks: [{ ...first, Releases }] }))
        .Projects[0]!.ReleaseNote;
    assert.equal(noteOf(first.Releases), undefined);
    assert.equal(noteOf([...first.Releases, undone]), "rolled-back, last good: 1");
  });

  it("calls a stopped project stopped, although its rollback waits for the start", () => {
    const UpdateStatus = { State: "rollback_started" } as const;
    const web = member("shop_web", [0, 0], { labels: { "skep.stopped": "true" }, UpdateStatus });
    const { Projects } = statusOf(answersOf({ services: [web], sites: [] }));
    assert.equal(Projects[0]!.Health.Text, "stopped");
  });

  it("names a project that was taken down", () => {
    const services = [member("blog_web")];
    assert.deepEqual(statusOf(answersOf({ services, sites: [] })).TakenDown, ["shop"]);
    assert.deepEqual(statusOf({ ...answersOf(), services: undefined }).TakenDown, []);
  });

  it("does not deny the earlier sets of a project that was deployed again", () => {
    const [first, second] = [record("shop", 1, 9 * HOUR, "ci"), record("shop", 2, HOUR, "ci")];
    const stacks = [{ ...first, Releases: [...first.Releases, ...second.Releases] }];
    const textAfter = (agoMs: number): string => {
      const db = { volumes: ["shop_data"], labels: SCHEDULE, CreatedAt: at(agoMs) };
      const { Projects } = statusOf(
        answersOf({ services: [member("shop_db", [1, 1], db)], stacks }),
      );
      return lastBackupText(Projects[0]!.Backup, NOW);
    };
    assert.deepEqual([HOUR, 9 * HOUR].map(textAfter), ["none recorded", "none"]);
  });

  it("reports a site that is down or failing, although its tasks run", () => {
    const sites = [site("shop_web", "down")];
    assert.equal(shop(answersOf({ sites })), "broken: 1 problem needs attention");
    const Problem = { Code: "site-unanswered", Text: "no answer", Next: "swarm logs shop_web" };
    const failing = [{ ...site("shop_web", "failing"), Problem }];
    assert.equal(shop(answersOf({ sites: failing })), "site failing: 1 problem needs attention");
  });

  it("is not well while anything could not be read", () => {
    for (const part of ["sites", "health"])
      assert.match(shop({ ...answersOf(), [part]: undefined }), /^unknown: The present state/);
    for (const part of ["services", "nodes", "stacks"])
      assert.equal(statusOf({ ...answersOf(), [part]: undefined }).IsWell, false, part);
    assert.match(shop(answersOf({ failures: { tasks: "timeout" } })), /^unknown: 1 problem/);
    assert.match(shop({ ...answersOf(), offsite: undefined }), /not everything was checked$/);
  });

  it("is unknown without a leader", () => {
    const nodes = MORNING.nodes.map((one) => ({ ...one, ManagerStatus: {} }));
    assert.match(shop(answersOf({ nodes, isLeaderless: true })), /^unknown: /);
  });

  it("counts a node's full disk only for the projects that run there", () => {
    const Conditions = [{ Type: "Disk", Reason: "disk-full", Status: "failing" as const }];
    const nodes = MORNING.nodes.map((one) =>
      one.ID === "m2" ? { ...one, Status: { State: "ready", Conditions } } : one,
    );
    const placements = [{ ServiceID: "shop_db", NodeID: "m2" }];
    const { Projects, Nodes } = statusOf(answersOf({ nodes, placements }));
    assert.deepEqual(
      [...Projects, Nodes[0]!].map(({ Name, Health }) => `${Name} ${Health.Text}`),
      ["shop needs attention", "blog healthy", "m2 broken"],
    );
  });

  it("counts a note about missing backups only for the projects without them", () => {
    const services = [member("blog_web"), member("shop_db", [1, 1], { volumes: ["data"] })];
    const status = statusOf(answersOf({ services }));
    assert.deepEqual(
      status.Projects.map(({ Health }) => Health.Text),
      ["running", "healthy"],
    );
  });

  it("tells stopped services from failed ones", () => {
    const stopped = member("shop_db", [0, 1], { labels: { "skep.stopped": "true" } });
    assert.match(shop(answersOf({ services: [stopped] })), /^stopped: /);
    const services = [stopped, member("shop_web")];
    assert.match(shop(answersOf({ services })), /^partly stopped: /);
    assert.equal(statusOf(answersOf({ services })).IsWell, false);
  });

  it("counts a failed one-off run for its project, and lists no internal services", () => {
    const run = member("run", [0, 1], { labels: { "skep.files-of": "shop" } });
    const services = [...MORNING.services, run, member("skep-proxy"), member("cache")];
    const facts = answersOf({ services, tasks: [task("failed", MINUTE, { ServiceID: "run" })] });
    assert.match(shop(facts), /^needs attention: /);
    assert.deepEqual(
      statusOf(facts).Services.map(({ Name }) => Name),
      ["cache"],
    );
  });

  it("can be limited to one project", () => {
    const all = statusOf(answersOf(BAD_MORNING));
    assert.deepEqual(
      ["blog", "shop", "other"].map((name) => projectStatus(all, name)?.IsWell),
      [true, false, undefined],
    );
  });
});

describe("the last backup of a project", () => {
  const OFFSITE = { IsSet: true, CopiedAt: at(4 * HOUR) };
  const text = (services: readonly Service[], offsite: object = OFFSITE): string =>
    lastBackupText(lastBackups(services, { ...OFFSITE, ...offsite })(services), NOW);
  const db = (name: string, more: Parameters<typeof member>[2] = {}) =>
    member(name, [1, 1], { volumes: [name], ...more });
  const old = db("old", savedAgo(30 * HOUR));

  it("is that of the least recently saved volume", () => {
    assert.equal(text([db("new", savedAgo(5 * HOUR)), old]), "30 hours ago, off-site");
  });

  it("is off-site only if every last backup has been copied to another machine", () => {
    assert.equal(text([db("new", savedAgo(HOUR)), old]), "30 hours ago, not off-site");
    assert.equal(text([old], { IsOnOwnDisk: true }), "30 hours ago, not off-site");
    assert.equal(text([old], { IsSet: false }), "30 hours ago, not off-site");
    assert.match(lastBackupText(lastBackups([old], undefined)([old]), NOW), /off-site unknown$/);
  });

  it("is none if attempts have only failed, or no schedule saves the data", () => {
    const BackupStatus = { TriedAt: at(HOUR), Error: "no space" };
    assert.equal(text([db("db", { labels: SCHEDULE, BackupStatus })]), "none");
    assert.equal(text([db("db")]), "none");
    assert.equal(text([db("db"), old]), "none of some data, the rest 30 hours ago");
  });

  it("does not cover a bind mount, or a volume that was added since", () => {
    const ContainerSpec = { Mounts: [{ Type: "bind", Source: "/srv/db", Target: "/data" }] };
    assert.equal(
      text([{ ...old, Spec: { ...old.Spec, TaskTemplate: { ContainerSpec } } }]),
      "none",
    );
    const update = { PreviousSpec: old.Spec, UpdateStatus: { StartedAt: at(HOUR) } };
    const grown = db("old", { ...savedAgo(30 * HOUR), ...update, volumes: ["old", "more"] });
    assert.deepEqual(lastBackups([grown], OFFSITE)([grown]).Unsaved, ["the volume more"]);
  });

  it("is not needed without data, or if a label says so", () => {
    const cache = db("cache", { labels: { "skep.backup.none": "true" } });
    assert.equal(text([member("web"), cache]), "not needed");
    assert.equal(text([cache, old]), "30 hours ago, off-site");
  });

  it("is lost if no node has it, and it is not off-site", () => {
    const gone = { ...old, BackupStatus: { ...old.BackupStatus!, Keepers: [[]] } };
    const shown = (offsite: { IsSet: boolean }) =>
      lastBackupText(lastBackups([gone], offsite, [])([gone]), NOW);
    assert.deepEqual([shown({ IsSet: false }), shown(OFFSITE)], ["lost", "30 hours ago, off-site"]);
    assert.equal(text([old], { LackingServiceIDs: [old.ID] }), "30 hours ago, not off-site");
  });

  it("follows the swarm's schedule to the service that has the sets", () => {
    const BackupCoverage = { Schedule: "0 3 * * *", SavedWith: ["old"] };
    const reader = db("reader", { volumes: ["old"], BackupCoverage });
    assert.equal(lastBackups([old, reader], OFFSITE)([reader]).At, at(30 * HOUR));
    assert.equal(text([reader]), "unknown");
  });
});

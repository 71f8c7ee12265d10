import assert from "node:assert/strict";
import { send, type Call, type Requests } from "../../client/api.ts";
import type { Swarm } from "../../contract/views/swarm.ts";
import type { Finding } from "../../contract/api/skep-types.ts";
import {
  assignStack,
  bindingActions,
  createToken,
  grantRole,
  invite,
  teamActions,
} from "../../dashboard/actions/access.ts";
import type { Action, ActionWork } from "../../dashboard/actions/action.ts";
import { findingActions, isExplainedByLog } from "../../dashboard/actions/finding.ts";
import { retireActions } from "../../dashboard/actions/node.ts";
import { createObject } from "../../dashboard/actions/objects.ts";
import { rollBackStack } from "../../dashboard/actions/service.ts";
import { adviceParts } from "../../dashboard/core/advice.ts";
import { base64Of, plainText } from "../../dashboard/core/text.ts";
import { lastMinutes } from "../../dashboard/core/time-range.ts";
import { systemClock } from "../../lib/clock.ts";
import { make } from "../../proto/codec.ts";
import { openTeamCluster, type TeamCluster } from "../api/team-cluster.ts";
import { at, findingsIn, MINUTE, node, service, swarm } from "../fakes/lists.ts";

describe("the dashboard's actions for teams", () => {
  let rig: TeamCluster;
  before(async () => void (rig = await openTeamCluster()));
  after(() => rig.close());

  async function run(action: Action, entered: Record<string, string>, ownLabel = "") {
    const work: Partial<ActionWork> = { api: rig.admin, ownLabel, onNext() {}, onWarning() {} };
    const preset = (name: string) => action.fields?.find((one) => one.name === name)?.value;
    await action.run((name) => entered[name] ?? preset(name) ?? "", work as ActionWork);
  }

  it("grant nothing without a chosen team or a lifetime", async () => {
    await assert.rejects(run(grantRole([]), { name: "ann" }), /Choose a team/);
    await assert.rejects(run(createToken([]), { name: "ci", team: "red", days: "0" }), /one day/);
  });

  it("revoke a role in one team only", async () => {
    for (const team of ["red", "blue"])
      await run(grantRole([]), { name: "devs", group: "on", team });
    await run(bindingActions({ Group: "devs", Role: "operator", Team: "red" })[1]!, {});
    assert.deepEqual(await send(rig.admin, "GET /skep/v1/role-bindings"), [
      { Group: "devs", Role: "operator", Team: "blue" },
    ]);
  });

  it("keep the role of somebody who is invited again", async () => {
    await send(rig.admin, "POST /skep/v1/access-port", { body: {} });
    await run(grantRole([]), { name: "vic", team: "*", role: "viewer" });
    for (const team of ["*", "red"]) await run(invite([]), { name: "vic", team });
    const bindings = await send(rig.admin, "GET /skep/v1/role-bindings");
    const roles = bindings.flatMap(({ User, Role }) => (User === "vic" ? Role : []));
    assert.deepEqual(roles, ["viewer", "viewer"]);
  });

  it("do not warn of older tokens at an invitation that changes no role", async () => {
    const spec = make("AccessTokenSpec", { user: "old", grant: { role: "viewer", team: "" } });
    const fields = { id: "old", spec, digest: "old", expiresAtMs: systemClock.now() + MINUTE };
    await rig.cluster.store.update((tx) => tx.create("accessToken", make("AccessToken", fields)));
    const told: string[] = [];
    const work: Partial<ActionWork> = {
      api: rig.admin,
      onNext() {},
      onWarning: (one) => void told.push(one),
    };
    const entered: Record<string, string> = { name: "vic", team: "*", days: "1" };
    await invite([]).run((name) => entered[name] ?? "", work as ActionWork);
    assert.match(told.join(), /^Send this to vic/);
  });

  it("warn before the last admin loses that role", async () => {
    const entered = { name: "root", team: "*", role: "viewer" };
    const actions = [...bindingActions({ User: "root", Role: "admin" }), grantRole([]), invite([])];
    const values = (name: string): string => entered[name as keyof typeof entered] ?? "";
    const warnings = async () =>
      (await Promise.all(actions.map(async (one) => one.forecast?.(rig.admin, values)))).flat();
    await run(grantRole([]), { ...entered, role: "admin" });
    assert.equal((await warnings()).filter((one) => one?.includes("last admin")).length, 4);
    await run(grantRole([]), { ...entered, name: "other", role: "admin" });
    assert.deepEqual(await warnings(), []);
  });

  it("change only the edited limits of a quota", async () => {
    const team = async () =>
      (await send(rig.admin, "GET /skep/v1/teams")).find(({ Name }) => Name === "red")!;
    await run(teamActions(await team())[0]!, { memory: "1234567891", ports: "3" });
    await run(teamActions(await team())[0]!, { tasks: "0", ports: "" });
    assert.deepEqual(
      (await team()).Quota.map(({ Limit }) => Limit),
      [undefined, 1234567891, 0, undefined, undefined],
    );
    await run(teamActions(await team())[0]!, { memory: "", tasks: "" });
  });

  it("give a stack away only from the owner that was shown", async () => {
    const Labels = { "com.docker.stack.namespace": "shop" };
    const TaskTemplate = { ContainerSpec: { Image: "nginx" } };
    await send(rig.admin, "POST /services/create", {
      body: { Name: "shop_web", Labels, TaskTemplate },
    });
    const open = async () => assignStack("shop", await send(rig.admin, "GET /services"), []);
    const stale = await open();
    assert.ok(stale.affects?.includes("It belongs to no team."));
    await run(await open(), { team: "red" });
    await assert.rejects(run(stale, { team: "blue" }), /was given to team red since/);
    const current = await open();
    assert.match(current.affects!.join(), /belongs to team red/);
    await run(current, { team: "blue" });
  });

  it("give a new secret the user's label", async () => {
    await run(createObject("secret"), { name: "key", content: "eA==" }, "team=a=b");
    const [secret] = await send(rig.admin, "GET /secrets");
    assert.deepEqual(secret?.Spec.Labels, { team: "a=b" });
  });
});

describe("the rollback of a stack in the dashboard", () => {
  it("sends nothing if no service has to change, even if an earlier plan had changes", async () => {
    const plan = { ID: "p1", Deployments: 1, Services: [], Warnings: [] };
    const replies = [
      { ...plan, Removed: ["blog_cache"], Missing: [] },
      { ...plan, Removed: [], Missing: ["blog_db: it has been removed since"] },
    ];
    const bodies: unknown[] = [];
    const api: Requests = {
      request: <T>({ body }: Call) => Promise.resolve(replies[bodies.push(body) - 1] as T),
    };
    const action = rollBackStack("blog");
    assert.deepEqual(await action.forecast?.(api, () => ""), [
      "This undoes the last deployment.",
      "blog_cache is removed.",
    ]);
    assert.equal(action.hasPlan?.(), true);
    assert.deepEqual(await action.forecast?.(api, () => ""), [
      "No service of stack blog has to change.",
      "It cannot bring back blog_db: it has been removed since.",
    ]);
    assert.equal(action.hasPlan?.(), false);
    await assert.rejects(
      action.run(() => "", { api } as ActionWork),
      /Nothing was changed/,
    );
    assert.deepEqual(bodies, [{}, {}]);
  });

  /** Rolls back to make release 3. After one poll, the stack has releases in these states, from 3 on. */
  async function rollBack(
    states: readonly string[],
    Missing: readonly string[] = [],
  ): Promise<void> {
    const plan = { ID: "p1", Services: [], Removed: ["blog_cache"], Missing, Warnings: [] };
    const listed = (all: readonly string[]): object => [
      { Name: "blog", Releases: all.map((State, at) => ({ Number: 3 + at, State })) },
    ];
    const replies = [plan, plan, listed(["rolling-out"]), states.length > 0 ? listed(states) : []];
    const api: Requests = { request: <T>() => Promise.resolve(replies.shift() as T) };
    const action = rollBackStack("blog");
    await action.forecast?.(api, () => "");
    const { signal } = new AbortController();
    const work: Partial<ActionWork> = { api, clock: systemClock, signal, onStored: () => {} };
    await action.run(() => "", { ...work, onWarning: assert.fail } as ActionWork);
  }

  it("is done only if its own release is", async () => {
    await rollBack(["done", "rolling-out"]);
    await rollBack(["stopped"]);
    for (const states of [["superseded", "done"], ["unknown"], []])
      await assert.rejects(rollBack(states), /changed or removed before the rollback had ended/);
  });

  it("fails if a service has not come back", async () => {
    await assert.rejects(rollBack(["done"], ["blog_db: it is gone"]), /without blog_db/);
  });
});

type VolumeActions = (volume: object, lists: Swarm) => readonly Action[];

async function loadVolumeActions(): Promise<VolumeActions> {
  // The page reads its session when it is loaded.
  Object.assign(globalThis, { localStorage: { getItem: () => null } });
  // The compiler must not follow this path, because the tests have no types of the browser.
  const file = "../../dashboard/actions/volume.ts";
  const { volumeActions } = (await import(file).finally(() =>
    Reflect.deleteProperty(globalThis, "localStorage"),
  )) as { volumeActions: VolumeActions };
  return volumeActions;
}

describe("a removal in the dashboard", () => {
  const volume = { Name: "data", NodeID: "a", IsLocal: true, Size: 1, Users: [] };
  let Fingerprint: string;
  let removals: Call[];
  const api: Requests = {
    request<T>(call: Call): Promise<T> {
      if (call.method === "DELETE") removals.push(call);
      return Promise.resolve({ Volumes: [], Fingerprint, SkippedNodes: [], Services: [] } as T);
    },
  };
  const run = (action?: Action) => action?.run(() => "", { api } as ActionWork);
  beforeEach(() => void (removals = []));

  it("deletes a volume that was shown as outdated only if it still is", async () => {
    const actions = (await loadVolumeActions())({ ...volume, Prune: "outdated" }, swarm({}));
    await run(actions.find(({ label }) => label === "Remove"));
    assert.equal(removals[0]?.query?.["prune"], "outdated");
  });

  it("removes a node only with the data that the dialog has shown", async () => {
    const [action] = retireActions(node("a"), swarm({}));
    Fingerprint = "shown";
    await action?.forecast?.(api, () => "");
    Fingerprint = "later";
    await run(action);
    assert.equal(removals[0]?.query?.["seen"], "shown");
  });
});

describe("the download of a volume in the dashboard", () => {
  it("says beforehand that a running replica may change files, and how to prevent that", async () => {
    const volumeActions = await loadVolumeActions();
    const [used, unused] = ["t1", ""].map((TaskID) => {
      const Users = [{ Service: "db", Slot: 1, TaskID }];
      const volume = { Name: "data", NodeID: "a", IsLocal: true, Size: 1, Users };
      return volumeActions(volume, swarm({})).find(({ label }) => label === "Download");
    });
    assert.match(used?.affects?.[0] ?? "", /may change files.*consistent one, stop the replicas/);
    assert.deepEqual([used?.fields?.[0]?.name, unused?.affects?.length], ["stop", 1]);
  });
});

describe("a finding in the dashboard", () => {
  it("leads to the log if a site's service is at fault, and not if DNS is", () => {
    const codes = ["site-unanswered", "site-redirect-late", "site-dns-wrong"];
    const findings = codes.map((Code) => ({ Code, Subject: { Kind: "service" } }) as Finding);
    assert.deepEqual(findings.map(isExplainedByLog), [true, true, false]);
  });

  it("offers to remove a node only when it is down", () => {
    const lists = swarm({ nodes: [node("a", "down"), node("b", "disconnected")] });
    const actions = findingsIn(lists).flatMap((one) => findingActions(one, lists));
    assert.deepEqual(
      actions.map(({ title }) => title),
      ["Remove node a"],
    );
  });

  it("offers to scale a service whose tasks wait, unless it has local volumes", () => {
    const offered = [[], [{ Type: "volume", Source: "data", Target: "/data" }]].map((Mounts) => {
      const TaskTemplate = { ContainerSpec: { Image: "db", Mounts } };
      const db = service("db", { Spec: { ...service("db").Spec, TaskTemplate } });
      const finding = { Code: "tasks-unscheduled", Subject: { ID: db.ID } } as Finding;
      return findingActions(finding, swarm({ services: [db] })).map(({ label }) => label);
    });
    assert.deepEqual(offered, [["Scale"], []]);
  });

  it("offers a backup after a failed one, and the start of a stopped dependency", () => {
    const labelled = (name: string, Labels: Record<string, string>) =>
      service(name, { Spec: { ...service(name).Spec, Labels } });
    const web = labelled("web", { "skep.depends-on": "db,cache" });
    const services = [web, labelled("db", { "skep.stopped": "true" }), service("cache")];
    const commands = ["volume-backup-failed", "dependency-unmet"].map((Code) =>
      findingActions({ Code, Subject: { ID: web.ID } } as Finding, swarm({ services })).map((one) =>
        one.command(() => "", ""),
      ),
    );
    assert.deepEqual(commands, [["swarm backup create web"], ["swarm start db"]]);
  });

  it("separates commands from the words around them", () => {
    for (const marked of [
      "",
      "<swarm task why web>",
      "start or reconnect node a",
      "on a: install Skep 0.6.0 there, and then this release",
      "<swarm task logs a>; to take the whole project back: <swarm stack rollback shop>",
      "on n1: <ss -Hlntp sport = :80; dmesg | tail>",
      "start the machine and its swarmd. If it is gone for good: <swarm node demote a && swarm node rm a>",
      "on a: <swarm rejoin b:1> (this manager was at c:1). Otherwise: <swarm node ps a>",
      "give eth0 the address 10.0.0.1 again, or <swarm rejoin --advertise-addr ADDRESS>",
      "start node a, then <swarm volume choose v>; if it is lost, <swarm backup recover a>",
    ]) {
      const parts = adviceParts(marked.replace(/[<>]/g, ""));
      const texts = parts.map(({ text, isCommand }) => (isCommand ? `<${text}>` : text));
      assert.equal(texts.join(" "), marked.replace(">;", ">"));
    }
  });
});

describe("the time range of charts", () => {
  it("ends at the last point, and applies to deployments", () => {
    const times = [20, 14, 10].map((minutes) => at(minutes * MINUTE));
    const usage = (all: readonly string[]) => ({
      Points: all.map((Time) => ({ Time, CPUs: 0, MemoryBytes: 0, Failures: 0 })),
      Deployments: all.map((Time) => ({ Time, Service: "web" })),
      Latest: {},
    });
    assert.deepEqual(lastMinutes(usage(times), 5), usage(times.slice(1)));
    assert.deepEqual(lastMinutes(usage(times), Infinity), usage(times));
  });
});

describe("a config's content", () => {
  it("is text only if no byte is lost", () => {
    assert.equal(plainText(base64Of("\ufeffü\r\n")), "\ufeffü\r\n");
    assert.equal(plainText(base64Of(Uint8Array.of(0xfc))), undefined);
  });
});

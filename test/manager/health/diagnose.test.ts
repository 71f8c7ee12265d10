import assert from "node:assert/strict";
import { unknownNodeError } from "../../../ca/removed-node.ts";
import { RELOCATION_LOOP } from "../../../contract/api/finding-codes.ts";
import type { Manager } from "../../../contract/api/skep-types.ts";
import type { Node } from "../../../contract/api/types.ts";
import { diagnose } from "../../../manager/health/diagnose.ts";
import type { Facts } from "../../../manager/health/facts.ts";
import { dataTools } from "../../../manager/health/host-checks.ts";
import { CUT_OFF_MESSAGE } from "../../../contract/node-conditions.ts";
import { leaderAlertInput } from "../../../manager/health/notices/alert-input.ts";
import { assertMentions } from "../../assert-error.ts";
import { service } from "../../fakes/lists.ts";

const NOW = Date.parse("2026-12-24T18:00:00Z");
const DAY_MS = 24 * 3600 * 1000;
const DISK = { FreeBytes: 50e9, NeededBytes: 64e6, SyncTime: 2e6 };
const REPORT = {
  Version: "1.2.3",
  ClockAhead: 0,
  ClockError: 1e6,
  Term: 7,
  LastTerm: 7,
  LastIndex: 5_000,
  Commit: 5_000,
  LeaderID: "m1",
  ChangedAt: "2026-12-24T17:59:00Z",
  Disk: DISK,
};

function manager(name: string, report: object = {}): Manager {
  const [Addr, RaftAddr] = [`${name}:2377`, `${name}:2378`];
  return { NodeID: name, Addr, RaftAddr, RaftReachable: true, Report: { ...REPORT, ...report } };
}

/** A manager that does not answer. */
function silent(name: string): Manager {
  const { Report: _, ...rest } = manager(name);
  return { ...rest, RaftReachable: false, Error: "no answer within 3 s" };
}

function node(name: string, State = "ready"): Node {
  const Spec = { Role: "manager", Availability: "active" };
  const Description = { Hostname: `host-${name}` };
  return {
    ID: name,
    Version: { Index: 1 },
    CreatedAt: "",
    UpdatedAt: "",
    Spec,
    Description,
    Status: { State },
  };
}

function ailing(name: string, Type: string, Reason: string, Subject = ""): Node {
  const Conditions = [{ Type, Reason, Subject, Status: "failing" as const }];
  return { ...node(name), Status: { State: "ready", Conditions } };
}

function times(ID: string, leftDays: number): NonNullable<Facts["times"]>[number] {
  const at = (days: number): string => new Date(NOW + days * DAY_MS).toISOString();
  return {
    ID,
    StateSince: at(-2),
    Certificate: { NotBefore: at(leftDays - 90), NotAfter: at(leftDays) },
  };
}

const WELL: Facts = {
  nowMs: NOW,
  swarm: {
    NodeID: "m1",
    NodeAddr: "m1",
    LocalNodeState: "active",
    ControlAvailable: true,
    VolumePolicy: "wait",
  },
  host: { StateDir: "/var/lib/skep", ReplacedStates: [], Disk: DISK },
  managers: ["m1", "m2", "m3"].map((name) => manager(name)),
  nodes: ["m1", "m2", "m3"].map((name) => node(name)),
  times: ["m1", "m2", "m3"].map((name) => times(name, 60)),
  services: [],
  failures: {},
};

/** Findings for a healthy swarm with the given `facts` changed: `level next`, and the full text. */
function found(facts: Partial<Facts>): {
  readonly steps: readonly string[];
  readonly text: string;
  /** `code subject` of each finding. */
  readonly codes: readonly string[];
} {
  const { Findings: findings } = diagnose({ ...WELL, ...facts });
  const steps = findings.map(({ Level, Next }) => `${Level}: ${Next}`);
  const codes = findings.map(({ Code, Subject }) => `${Code} ${Subject.Name}`);
  return {
    steps,
    codes,
    text: findings.map(({ Cause, Evidence }) => `${Cause}: ${Evidence}`).join("\n"),
  };
}

describe("the checks of nodes and managers", () => {
  it("do not count on followers that cannot reach each other", () => {
    const managers = [manager("m1"), manager("m2"), manager("m3", { Unreachable: ["m2"] })];
    assert.deepEqual(found({ managers }).steps, [
      "warning: open port 2378/tcp between all managers",
      "warning: on host-m3: nc -vz m2 2378",
    ]);
    const five = [...managers, manager("m4"), manager("m5")];
    assert.match(diagnose({ ...WELL, managers: five }).Passed.join(), /2 more may fail/);
  });

  it("warn of the quorum, and do not blame its port, if this manager's own report is late", () => {
    const late = { ...silent("m1"), RaftReachable: true };
    const nodes = [{ ...node("m1"), ManagerStatus: { Leader: true } }, node("m2"), node("m3")];
    const { codes, text } = found({ nodes, managers: [late, manager("m2"), silent("m3")] });
    assert.match(text, /one more manager failure loses quorum: 2 of 3 managers are up/);
    assert.deepEqual(
      codes.filter((code) => code.startsWith("manager-")),
      ["manager-unreachable host-m3"],
    );
    const health = diagnose({ ...WELL, nodes, managers: [late, manager("m2"), manager("m3")] });
    assert.deepEqual(health.Findings, []);
    assert.match(JSON.stringify(health), /disk of manager host-m1 \(no answer\)/);
  });

  it("name the nodes that the next election may cut off, and then promise no spare manager", () => {
    const managers = [
      manager("m1"),
      manager("m2", { UnreachableFrom: ["w1", "w2"] }),
      manager("m3"),
    ];
    const nodes = [...WELL.nodes!, node("w1"), node("w2")];
    const { steps, text } = found({ managers, nodes });
    assert.deepEqual(steps, ["warning: on host-w1: nc -vz m2 2377"]);
    assert.match(text, /^host-w1, host-w2 cannot reach manager host-m2, and would be cut off/);
    assert.doesNotMatch(diagnose({ ...WELL, managers, nodes }).Passed.join(), /more may fail/);
  });

  it("do not blame a dead node, which still counts as ready, for not reaching a manager", () => {
    const nodes = [...WELL.nodes!, node("w1")];
    const missing = (name: string, id: string, more = {}): Manager =>
      manager(name, { UnreachableFrom: [id], ...more });
    const leaderless = { LeaderID: undefined };
    for (const managers of [
      [manager("m1"), missing("m2", "m3"), silent("m3")],
      [missing("m1", "w1"), missing("m2", "w1"), manager("m3")],
      [missing("m1", "w1", leaderless), silent("m2"), silent("m3")],
    ])
      assert.doesNotMatch(found({ managers, nodes }).text, /cannot reach manager/);
  });

  it("take a node that has just been admitted for joining, and warn if it never connects", () => {
    const admitted = (agoMs: number): readonly string[] => {
      const CreatedAt = new Date(NOW - agoMs).toISOString();
      const Spec = { Role: "worker", Availability: "active" };
      const added = { ...node("w1", "unknown"), Spec, CreatedAt, Description: {} };
      return found({ nodes: [...WELL.nodes!, added] }).steps;
    };
    assert.deepEqual(admitted(5_000), ["note: swarm node ls"]);
    assert.match(admitted(600_000).join(), /^warning: .*: swarm node rm --force w1$/);
  });

  it("do not call a node switched off that answers a follower", () => {
    const leader = { ...node("m1"), ManagerStatus: { Leader: true } };
    const cut = { ...node("w1"), Status: { State: "down", Message: CUT_OFF_MESSAGE } };
    const { steps, text, codes } = found({ nodes: [leader, cut] });
    assert.deepEqual(steps, ["warning: on host-w1: nc -vz m1 2377"]);
    assert.deepEqual(codes, ["node-cut-off host-w1"]);
    assertMentions(text, "host-m1", "m1:2377");
  });

  it("name a manager whose state differs, or that has lost changes", () => {
    const sound = ["m1", "m2"].map((name) => manager(name, { State: "same" }));
    const withThird = (report: object) => found({ managers: [...sound, manager("m3", report)] });
    assert.deepEqual(withThird({ State: "same" }).steps, []);
    assert.match(withThird({ State: "outvoted" }).steps.join(), /^broken: .*demote host-m3/);
    assert.match(withThird({ HasLostChanges: true }).text, /host-m3 has lost[^]*2 of 3 managers/);
  });

  it("note missing volume tools once a service has a local volume", () => {
    const host = { ...WELL.host!, MissingDataTools: ["rsync", "tar"], PackageManager: "dnf" };
    const Spec = {
      Name: "db",
      Mode: { Global: {} },
      TaskTemplate: {
        ContainerSpec: { Mounts: [{ Type: "volume", Source: "data", Target: "/data" }] },
      },
    };
    const services = [{ ID: "s", Version: { Index: 1 }, CreatedAt: "", UpdatedAt: "", Spec }];
    const next = (facts: Partial<Facts>) =>
      dataTools({ ...WELL, ...facts })?.findings.map(({ Next }) => Next);
    assert.equal(next({ host }), undefined);
    assert.deepEqual(next({ host, services }), ["dnf install rsync tar"]);
    assert.deepEqual(next({ host, services, nodes: [node("m1")] }), ["dnf install tar"]);
  });

  it("warn when a tenth of a network's addresses, or of a pool's subnets, is left", () => {
    const subnet = (Subnet: string, Used: number, Free: number) => ({
      Subnet,
      Used,
      Reserved: 2,
      Free,
    });
    const subnets = [subnet("10.5.0.0/28", 13, 0), subnet("10.6.0.0/25", 100, 12)];
    const full = { ID: "n1", Name: "back", Subnets: subnets };
    const roomy = { ID: "n2", Name: "front", Subnets: [subnet("10.7.0.0/24", 226, 26)] };
    const Pools = [subnet("10.0.0.0/8", 2, 65_534), subnet("172.16.0.0/20", 15, 1)];
    const addressUsage = { Networks: [full, roomy], Pools };
    assert.deepEqual(
      diagnose({ ...WELL, addressUsage }).Findings.map(({ Level, Cause, Evidence, Next }) =>
        [Level, Cause, Evidence, Next].join("; "),
      ),
      [
        "warning; network back is running out of addresses; 113 addresses are in use, 12 free; " +
          "swarm network update --subnet-add CIDR back",
        "warning; the pool 172.16.0.0/20 is running out of subnets for new networks; 15 subnets are in use, 1 free; " +
          "swarm network ls",
      ],
    );
  });

  it("find nothing in a healthy swarm, and list what was checked", () => {
    const { Findings: findings, Passed: well } = diagnose(WELL);
    assert.deepEqual(findings, []);
    assert.match(well.join(), /quorum \(3 of 3 managers are up, 2 needed: 1 more may fail\)/);
  });

  it("name the Raft port of a new manager that the leader has never reached", () => {
    const { steps } = found({ managers: [], nodes: undefined });
    assert.match(steps.join(), /^broken: open its Raft port/);
  });

  it("report no faults of the past while a restarted manager applies its log", () => {
    const swarm = { ...WELL.swarm, CatchingUp: true };
    // A snapshot has the members, and not every role may read them.
    for (const managers of [[], WELL.managers, undefined]) {
      const health = diagnose({
        ...WELL,
        swarm,
        managers,
        nodes: [node("m1"), node("m2", "down")],
      });
      assert.deepEqual(
        health.Findings.map(({ Cause }) => Cause),
        ["this manager is still catching up"],
      );
      assert.deepEqual(health.Passed, []);
      assert.deepEqual(health.Unknown, ["the present state of nodes and services (catching up)"]);
    }
  });

  it("count the managers that may still fail", () => {
    const one = found({ managers: [manager("m1"), manager("m2"), silent("m3")] });
    assert.deepEqual(one.steps, [
      "warning: repair or replace the missing managers: swarm node ls --filter role=manager",
      "warning: nc -vz m3 2377",
    ]);
    const lone = { managers: [manager("m1")] };
    assert.deepEqual(found(lone).steps, []);
    const unled = { LeaderID: undefined };
    const lost = found({ managers: [manager("m1", unled), silent("m2"), silent("m3")] });
    assert.match(lost.text, /^the quorum is lost.*: 1 of 3 managers is up, 2 needed$/m);
    assert.match(lost.steps[0] ?? "", /^broken/);
    const voting = found({ managers: ["m1", "m2", "m3"].map((name) => manager(name, unled)) });
    assert.deepEqual(voting.steps, ["broken: journalctl --unit swarmd --lines 50"]);
  });

  describe("for a manager that is down", () => {
    const at = (one: Node, Addr: string): Node => ({ ...one, Status: { ...one.Status, Addr } });
    const nodes = [at(node("m1"), "10.0.0.1"), node("m2"), at(node("m3", "down"), "10.0.0.3")];
    const managers = [manager("m1"), manager("m2", { Unreachable: ["m3"] }), silent("m3")];
    function withSilent(...SilentAddresses: readonly string[]): Facts {
      const Problem = {
        Code: "site-port-closed",
        Text: "silent",
        Next: "open it",
        SilentAddresses,
      };
      const sites = ["shop", "blog"].map((id) => ({
        URL: `https://${id}.test/a`,
        ServiceID: id,
        ServiceName: id,
        State: "warning" as const,
        Problem,
      }));
      return { ...WELL, nodes, managers, sites };
    }
    const codesOf = (facts: Facts) => diagnose(facts).Findings.map(({ Code }) => Code);

    it("give one finding, which still names the quorum, the proxy and DNS", () => {
      const meta = { Version: { Index: 1 }, CreatedAt: "", UpdatedAt: "" };
      const Spec = { Name: "skep-proxy", Mode: { Global: {} }, TaskTemplate: {} };
      const ServiceStatus = { RunningTasks: 2, DesiredTasks: 3, CompletedTasks: 0 };
      const task = { ID: "t", ServiceID: "p", NodeID: "m3", DesiredState: "running" };
      const proxy = {
        services: [{ ...meta, ID: "p", Spec, ServiceStatus }],
        tasks: [{ ...meta, ...task, Spec: {}, Status: { State: "running" } }],
      } as unknown as Partial<Facts>;
      const { codes, text } = found({ ...withSilent("10.0.0.3"), ...proxy });
      assert.deepEqual(codes, ["node-away host-m3"]);
      assertMentions(text, "quorum", "2 of 3", "skep-proxy", "shop.test, blog.test", "10.0.0.3");
      assert.deepEqual(codesOf(withSilent("203.0.113.3")), ["node-away"], "its public address");
    });

    it("name the sites that are down with it", () => {
      const task = (ServiceID: string, NodeID: string, DesiredState: string, second = 0) => ({
        ID: `${ServiceID}${second}`,
        ServiceID,
        NodeID,
        DesiredState,
        Slot: 1,
        CreatedAt: `2026-01-01T00:00:0${second}Z`,
        Spec: {},
        Status: { State: NodeID ? "running" : "pending" },
      });
      const tasks = [
        task("there", "m3", "running"),
        task("pinned", "m3", "shutdown"),
        task("pinned", "", "running", 1),
        task("moved", "m3", "shutdown"),
        task("moved", "m1", "running", 1),
        task("stopped", "m3", "shutdown"),
        task("served", "m3", "running"),
      ];
      const sites = ["there", "pinned", "moved", "stopped", "served"].map((id) => ({
        URL: `https://${id}.test`,
        ServiceID: id,
        ServiceName: id,
        State: id === "served" ? "ready" : "down",
        Stopped: id === "stopped" ? { Text: "", Next: "" } : undefined,
      }));
      const { Findings } = diagnose({ ...WELL, nodes, managers, sites, tasks } as unknown as Facts);
      assert.deepEqual(
        Findings.map(({ Level, Cause }) => `${Level}: ${Cause}`),
        [
          "broken: node host-m3 is down, so visitors of https://there.test, https://pinned.test get status 503, and one more manager failure loses quorum",
        ],
      );
    });

    it("keep what it does not explain, and every notification", () => {
      const all = ["node-away", "site-port-closed", "site-port-closed"];
      for (const other of [[], ["10.0.0.1"], ["10.0.0.3", "203.0.113.9"]])
        assert.deepEqual(codesOf(withSilent(...other)), all);
      const cut = [manager("m1"), { ...manager("m2"), RaftReachable: false }, silent("m3")];
      assert.deepEqual(codesOf({ ...WELL, nodes, managers: cut }), [
        "quorum-at-risk",
        "manager-unreachable",
        "node-away",
      ]);
      assert.equal(leaderAlertInput(withSilent("10.0.0.3")).findings.length, 5);
    });
  });

  it("report a manager and a worker that the leader cannot reach", () => {
    const managers = [manager("m1", { LeaderID: undefined }), manager("m2"), manager("m3")];
    assert.deepEqual(found({ managers }).codes, ["no-leader "]);
    assertMentions(found({ managers }).text, "other managers");
    const worker = (Disconnected: number) =>
      diagnose({
        ...WELL,
        swarm: { ...WELL.swarm, ControlAvailable: false },
        host: { ...WELL.host!, Disconnected },
      }).Findings.map(({ Code }) => Code);
    assert.deepEqual([worker(3e9), worker(11e9)], [[], ["node-disconnected"]]);
  });

  it("tell a worker that the swarm does not know to leave and join again", () => {
    const [finding] = diagnose({
      ...WELL,
      swarm: { ...WELL.swarm, ControlAvailable: false, Error: unknownNodeError("w1").message },
      host: { ...WELL.host!, Disconnected: 11e9 },
    }).Findings;
    assert.equal(finding?.Cause, "the swarm does not know this node");
    assertMentions(finding.Next, "swarm leave --force", "swarm join-token worker");
  });

  it("report a manager that waits for a snapshot, and do not say that it agrees", () => {
    const at = (name: string, LastIndex: number) =>
      manager(name, { LeaderID: "m1", State: "same", FirstIndex: 40, LastIndex });
    const healthWith = (lastIndex: number) =>
      JSON.stringify(
        diagnose({ ...WELL, managers: [at("m1", 60), at("m2", 60), at("m3", lastIndex)] }),
      );
    assertMentions(healthWith(38), "manager-lags", "snapshot", "2 managers agree");
    assert.doesNotMatch(healthWith(39), /manager-lags|2 managers agree/);
  });

  it("report a manager that lags, has another version, or is reachable on one port only", () => {
    const shut = { ...manager("m3"), RaftReachable: false };
    const behind = manager("m2", { LastIndex: 100, Version: "1.1.0" });
    const { steps, text, codes } = found({
      managers: [manager("m1"), behind, shut, manager("m4")],
    });
    assert(codes.includes("manager-lags host-m2"), codes.join());
    assertMentions(text, " 100", " 5000");
    assert.match(text, /^manager host-m2 runs another version: it runs 1.1.0, this node 1.2.3$/m);
    assert.ok(steps.includes("warning: nc -vz m3 2378"), steps.join());
  });

  it("advise the policy wait while a manager that may lead would start replicas empty", () => {
    const managers = [manager("m1"), manager("m2", { Version: "0.6.0" }), manager("m3")];
    const advises = (VolumePolicy: "wait" | "start-empty", Labels = {}): boolean => {
      const Cluster = { Spec: { Labels } } as NonNullable<Facts["swarm"]["Cluster"]>;
      const { steps } = found({ managers, swarm: { ...WELL.swarm, VolumePolicy, Cluster } });
      return steps.some((step) => step.startsWith("warning: swarm update --volume-policy wait"));
    };
    assert.equal(advises("start-empty"), true);
    assert.equal(advises("wait"), false);
    assert.equal(advises("start-empty", { "skep.volume-policy": "start-empty" }), false);
  });

  it("distinguish builds of one version, on workers too", () => {
    const worker = (name: string, version: string): Node => ({
      ...node(name),
      Description: { Hostname: name, Engine: { Labels: { "skep.version": version } } },
    });
    const own = "0.3.0+1a2b3c4d";
    const { text } = found({
      managers: [
        manager("m1", { Version: own }),
        manager("m2", { Version: "0.2.0" }),
        manager("m3", { Version: own }),
      ],
      nodes: [
        node("m1"),
        worker("m2", "0.2.0"),
        node("m3"),
        worker("w1", own),
        worker("w2", "0.3.0+99887766"),
      ],
    });
    assert.deepEqual(text.split("\n"), [
      `manager m2 runs another version: it runs 0.2.0, this node ${own}`,
      `another version runs on w2: it is 0.3.0+99887766, this node runs ${own}`,
    ]);
  });

  it("report clock skew only if network latency cannot explain it", () => {
    const slow = manager("m2", { ClockAhead: 2e9, ClockError: 1.5e9 });
    assert.deepEqual(found({ managers: [manager("m1"), slow, manager("m3")] }).steps, []);
    const wrong = manager("m2", { ClockAhead: -90e9 });
    const { steps, text } = found({ managers: [manager("m1"), wrong, manager("m3")] });
    assert.deepEqual(steps, ["warning: on host-m2: timedatectl set-ntp true"]);
    assert.match(text, /host-m2 is 90.0 s behind/);
  });

  it("name the manager whose clock differs from the majority, even the leader or the local one", () => {
    const others = ["m2", "m3"].map((name) => manager(name, { ClockAhead: -90e9 }));
    const { text } = found({ managers: [manager("m1"), ...others] });
    assert.equal(
      text,
      "the clock of manager host-m1 is 90.0 s ahead: compared with 2 of 3 managers",
    );
  });

  it("leave clock skew to the node's condition if there is one, and do not report it as healthy", () => {
    const managers = [manager("m1"), manager("m2", { ClockAhead: -90e9 }), manager("m3")];
    const leader = { ...node("m1"), ManagerStatus: { Leader: true } } as Node;
    const before = diagnose({ ...WELL, managers, nodes: [leader, node("m2"), node("m3")] });
    assert.deepEqual(before.Findings, []);
    assert.doesNotMatch(before.Passed.join(), /clocks/);
    const nodes = [leader, ailing("m2", "Clock", "clock-skew"), node("m3")];
    assert.deepEqual(found({ managers, nodes }).steps, [
      "warning: on host-m2: timedatectl set-ntp true",
    ]);
  });

  it("suggest the command for a fault of a node's networks", () => {
    const nodes = [node("m1"), ailing("m2", "Network", "mtu-too-large", "eth0/1400")];
    assert.deepEqual(found({ nodes }).steps, ["broken: on host-m2: ip link set dev eth0 mtu 1400"]);
  });

  it("report nothing unchecked as healthy, and say why it was not checked", () => {
    const seen = (facts: Partial<Facts>) => {
      const addressUsage = { Networks: [], Pools: [] };
      const { Passed, Unknown } = diagnose({
        ...WELL,
        tasks: [],
        receivers: [],
        keptImages: [],
        addressUsage,
        ...facts,
      });
      return { well: Passed.map((text) => text.split(" ")[0]).join(" "), unknown: Unknown };
    };
    const local = "membership quorum ports logs clocks disk";
    assert.deepEqual(seen({}), {
      well: `${local} versions certificates nodes conditions services networks`,
      unknown: [],
    });
    assert.deepEqual(seen({ managers: [manager("m1", { LeaderID: undefined })] }), {
      well: "membership ports disk versions",
      unknown: ["the present state of nodes and services (no leader)"],
    });
    assert.deepEqual(seen({ failures: { tasks: "late" } }), {
      well: `${local} versions`,
      unknown: ["tasks (could not be read)"],
    });
    const denied = ["nodes", "tasks", "receivers"];
    assert.deepEqual(seen({ nodes: undefined, tasks: undefined, receivers: undefined, denied }), {
      well: `${local} networks`,
      unknown: ["nodes, tasks, receivers (not allowed for your role)"],
    });
    const worker = { ...WELL.swarm, ControlAvailable: false };
    assert.match(seen({ swarm: worker }).unknown?.join() ?? "", /other nodes .* on a manager/);
    assert.doesNotMatch(seen({ nodes: [ailing("m2", "Disk", "disk-full")] }).well, /disk/);
    const { Passed } = diagnose({
      ...WELL,
      managers: [manager("m1"), manager("m2"), silent("m3")],
    });
    assert.match(Passed.join(), /logs \(2 of 3 managers\),clocks \(2 of 3 managers\)/);
  });

  it("do not say on a worker that a manager which accepts connections gives no answer", () => {
    const swarm = { ...WELL.swarm, ControlAvailable: false };
    const reached = { NodeID: "", Addr: "a:2377", RaftReachable: true };
    const managers = [reached, { ...reached, Addr: "b:2377", Error: "refused" }];
    const { Unknown } = diagnose({ ...WELL, swarm, managers, nodes: undefined });
    assert.deepEqual(Unknown?.slice(1), [
      "log, state, clock and disk of manager b:2377 (no answer)",
    ]);
  });

  const m3Since = (ms: number) => [
    { ...times("m3", 60), StateSince: new Date(NOW + ms).toISOString() },
  ];

  it("wait for new probes of a node that has just come back", () => {
    const cutOff = { ...node("m3"), Status: { State: "ready", UnreachableFrom: ["m1", "m2"] } };
    const nodes = [node("m1"), node("m2"), cutOff];
    assert.deepEqual(found({ nodes, times: m3Since(-5_000) }).codes, []);
    assert.deepEqual(found({ nodes, times: m3Since(-25_000) }).codes, ["node-unreachable host-m3"]);
  });

  it("do not take a step of the clock for the length of an absence", () => {
    const told = (state: string, days: number): string =>
      found({ nodes: [node("m1"), node("m2"), node("m3", state)], times: m3Since(days * DAY_MS) })
        .text;
    assert.match(told("down", 730), /is down: for an unknown time/);
    assert.match(told("disconnected", -730), /disconnected: since 2024-.* clock now says 2026-/);
    assert.match(told("down", -3), /is down: for 3 days/);
  });

  it("name what they could not check of a node that is away, and still resolve the rest", () => {
    const facts = {
      ...WELL,
      nodes: [node("m1"), node("m2"), node("m3", "down")],
      managers: [manager("m1"), manager("m2"), silent("m3")],
    };
    assert.deepEqual(diagnose(facts).Unknown, [
      "conditions and certificate of host-m3 (not ready)",
      "log, state, clock and disk of manager host-m3 (no answer)",
    ]);
    const input = leaderAlertInput(facts);
    const about = (ID: string) => ({
      ...input.findings[0]!,
      Subject: { Kind: "node", ID, Name: "" } as const,
    });
    assert.deepEqual(
      ["m2", "m3"].map((id) => input.isChecked(about(id))),
      [true, false],
    );
  });

  it("advise nobody to remove a node who does not see all its data", () => {
    const nodes = [node("m1"), node("m2"), node("m3", "down")];
    const advice = (facts: Partial<Facts>) => found({ nodes, ...facts }).steps.join();
    assert.match(advice({}), /swarm node rm/);
    for (const facts of [
      { isLimited: true },
      { isLeaderless: true },
      { failures: { services: "late" } },
    ])
      assert.doesNotMatch(advice(facts), /swarm node (rm|demote)/);
  });

  it("do not say that a service leaves its data while the volume policy is unknown", () => {
    const Mounts = [{ Type: "volume", Source: "rows", Target: "/data" }] as const;
    const Spec = { Name: "db", TaskTemplate: { ContainerSpec: { Mounts } } };
    const services = [service("db", { Spec })];
    const isTold = (VolumePolicy: "start-empty" | undefined) =>
      found({ services, swarm: { ...WELL.swarm, VolumePolicy } }).codes.includes(
        "volumes-unpinned db",
      );
    assert.deepEqual([isTold("start-empty"), isTold(undefined)], [true, false]);
  });

  it("report a manager's failing disk once", () => {
    const managers = [manager("m1"), manager("m2", { Disk: { ...WELL.host!.Disk, Error: "EIO" } })];
    const nodes = [node("m1"), ailing("m2", "Disk", "disk-failing")];
    const codes = diagnose({ ...WELL, managers, nodes }).Findings.map(({ Code }) => Code);
    assert.equal(codes.filter((code) => code === "disk-failing").length, 1);
  });

  it("report full, slow or unwritable disks, and a missing engine", () => {
    const disks = [
      { FreeBytes: 1e6 },
      { FreeBytes: 100e6 },
      { SyncTime: 300e6 },
      { SyncTime: 3e9 },
      { Error: "EROFS" },
    ];
    const levels = disks.map((disk) => {
      const host = { ...(WELL.host as NonNullable<Facts["host"]>), Disk: { ...DISK, ...disk } };
      return found({ host }).steps.join();
    });
    assert.deepEqual(levels, [
      "broken: df -h /var/lib/skep",
      "warning: df -h /var/lib/skep",
      "warning: iostat -x 1 3",
      "broken: iostat -x 1 3",
      "broken: df -h /var/lib/skep",
    ]);
    const Engine = { Version: "", Required: true };
    const host = { ...(WELL.host as NonNullable<Facts["host"]>), Engine };
    assert.deepEqual(found({ host }).steps, ["broken: systemctl status docker"]);
    assert.deepEqual(
      found({ host: { ...host, Engine: { ...Engine, Required: false } } }).steps,
      [],
    );
  });

  it("report a certificate that is not valid yet", () => {
    const { steps, codes } = found({ times: [times("m1", 60), times("m2", 92)] });
    assert.deepEqual(codes, ["certificate-not-yet-valid host-m2"]);
    assert.deepEqual(steps, [
      "broken: if that clock is right: on host-m2: systemctl restart swarmd",
    ]);
  });

  it("report certificates that are not being renewed, except on unreachable nodes", () => {
    const late = [times("m1", 60), times("m2", 3), times("m3", -1)];
    const { steps, text, codes } = found({ times: late });
    assert.deepEqual(steps, [
      "broken: on host-m3: systemctl restart swarmd",
      "warning: on host-m2: systemctl restart swarmd",
    ]);
    assert.deepEqual(codes, ["certificate-expires host-m3", "certificate-expires host-m2"]);
    assertMentions(text, "24 hours ago", "in 3 days");
    const away = found({ times: late.slice(1), nodes: [node("m2", "down")] });
    assert.deepEqual(away.steps, [
      "warning: start the machine and its swarmd. If it is gone for good: swarm node demote host-m2 && swarm node rm host-m2",
    ]);
    assert.equal(away.text, "node host-m2 is down: for 2 days");
  });

  it("report services with missing tasks, but not jobs", () => {
    const service = (Name: string, RunningTasks: number, Mode: object = {}) => ({
      ID: Name,
      Version: { Index: 1 },
      CreatedAt: "",
      UpdatedAt: "",
      Spec: { Name, Mode, TaskTemplate: {} },
      ServiceStatus: { RunningTasks, DesiredTasks: 3 },
    });
    const all = [
      service("a", 3),
      service("b", 1),
      service("c", 0),
      service("d", 0, { GlobalJob: {} }),
    ];
    assert.deepEqual(found({ services: all }).steps, [
      "broken: swarm task why c",
      "warning: swarm task why b",
    ]);
  });
});

describe("the check of conditions", () => {
  it("directs the user to the clone, not to the original node", () => {
    const cloned = ailing("w1", "Identity", "node-cloned", "10.0.0.8");
    assert.ok(
      found({ nodes: [...WELL.nodes!, cloned] }).steps.includes(
        "broken: on 10.0.0.8: swarm leave --force",
      ),
    );
  });

  const down = { Type: "Runtime", Status: "failing", Reason: "engine-down" } as const;
  const withConditions = (name: string, Conditions: Node["Status"]["Conditions"]): Node => ({
    ...node(name),
    Status: { State: "ready", Conditions },
  });

  it("names the node, the path and the command to run there", () => {
    const full = {
      Type: "Disk",
      Status: "failing",
      Reason: "disk-full",
      Subject: "/my data",
      Detail: "0B free",
    } as const;
    const { steps, text } = found({ nodes: [...WELL.nodes!, withConditions("w1", [full])] });
    assert.deepEqual(steps, [
      "broken: on host-w1: du -xh --max-depth=2 '/my data' | sort -h | tail; docker system df -v",
    ]);
    assert.equal(text, "on node host-w1, a disk is full (/my data): 0B free; it gets no new tasks");
  });

  it("prefers this node's own conditions to the managers' copy, and reports the eviction rate limit", () => {
    const codes = (facts: Partial<Facts>) =>
      diagnose({ ...WELL, ...facts }).Findings.map(({ Code }) => Code);
    assert.deepEqual(codes({ host: { ...WELL.host!, Conditions: [down] } }), ["engine-down"]);
    const nodes = ["m1", "m2", "m3"].map((name) => withConditions(name, [down]));
    assert.equal(codes({ nodes })[0], "many-engines-failed");
  });
});

describe("the doctor's view of Skep's own faults", () => {
  const fault = { Loop: "scheduler", Since: new Date(NOW - 300_000).toISOString(), Times: 33 };
  const Faults = [{ ...fault, Kind: "task", ID: "t1", Error: "TypeError: x is undefined" }];
  const managers = [manager("m1"), manager("m2", { Faults }), manager("m3")];

  it("shows and notifies what keeps failing on another manager", () => {
    assert.deepEqual(found({ managers }), {
      codes: ["loop-failing host-m2"],
      steps: ["broken: on host-m2: journalctl --unit swarmd --lines 50"],
      text: "on node host-m2, a part of swarmd keeps failing (scheduler) for task t1: 33 times in 5 minutes: TypeError: x is undefined",
    });
    const { findings } = leaderAlertInput({ ...WELL, managers });
    assert.deepEqual(
      findings.map(({ Code }) => Code),
      ["loop-failing"],
    );
  });

  it("warns of a node whose sets the leader cannot withdraw", () => {
    const failing = { ...fault, Loop: RELOCATION_LOOP, Kind: "node", ID: "m3", Error: "no room" };
    const all = [manager("m1", { Faults: [failing] }), manager("m2"), manager("m3")];
    const { codes, steps } = found({ managers: all });
    assert.deepEqual(
      [codes, steps],
      [["volume-backup-exposed host-m3"], ["warning: swarm backup ls"]],
    );
  });

  it("gives the same warning to those who are not told which node it is", () => {
    const failing = { Loop: RELOCATION_LOOP, Since: fault.Since, Times: 3 };
    const all = [manager("m1", { Faults: [failing] }), manager("m2"), manager("m3")];
    const { codes, steps } = found({ managers: all });
    assert.match(codes.join(), /^volume-backup-exposed[^,]*$/);
    assert.deepEqual(steps, ["warning: swarm backup ls"]);
  });

  it("reports a check that throws, runs the others, and resolves no earlier finding", () => {
    const facts = { ...WELL, managers, receivers: [null as never] };
    const { Findings } = diagnose(facts);
    assert.deepEqual(
      Findings.map(({ Code, Level }) => `${Level} ${Code}`),
      ["broken loop-failing", "broken check-failed"],
    );
    assert.match(Findings[1]?.Cause ?? "", /\(receivers\)/);
    assert.equal(leaderAlertInput(facts).isChecked(Findings[0]!), false);
  });
});

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { diagnose } from "../../manager/health/diagnose.ts";
import type { Facts } from "../../manager/health/facts.ts";
import { OPEN_MAX, QUEUE_MAX } from "../../manager/health/notices/tracker.ts";
import type { Notification } from "../../contract/api/notify-types.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Manager } from "../../contract/api/skep-types.ts";
import type { Node } from "../../contract/api/types.ts";
import { silentLog } from "../../lib/log.ts";
import { SeededRandom } from "../../lib/random.ts";
import type { Outcome } from "../../contract/webhook.ts";
import { Store } from "../../manager/store/store.ts";
import { Notifier, type NotifyingManager } from "../../node/notify/notifier.ts";
import { make } from "../../proto/codec.ts";
import { NOW, task } from "../fakes/lists.ts";
import { LocalRaft } from "../fakes/local-raft.ts";
import { SimClock } from "../fakes/sim-clock.ts";

const REFUSED: Outcome = { error: "status 400", isRefused: true };

const DISK = { FreeBytes: 50e9, NeededBytes: 64e6, SyncTime: 2e6 };

function aManager(NodeID: string, FreeBytes = DISK.FreeBytes, LeaderID = "m1"): Manager {
  const log = { Term: 1, LastTerm: 1, LastIndex: 1, Commit: 1, ChangedAt: "" };
  const Report = {
    Version: "1",
    ClockAhead: 0,
    ClockError: 0,
    ...log,
    LeaderID,
    Disk: { ...DISK, FreeBytes },
  };
  return { NodeID, Addr: `${NodeID}:1`, RaftReachable: true, Report };
}

const silent = (NodeID: string): Manager => ({
  NodeID,
  Addr: `${NodeID}:1`,
  RaftReachable: false,
  Error: "no answer",
});

function aNode(ID: string, State: string): Node {
  const Spec = { Role: "worker", Availability: "active" };
  return {
    ID,
    Version: { Index: 1 },
    CreatedAt: "",
    UpdatedAt: "",
    Spec,
    Description: { Hostname: ID },
    Status: { State },
  };
}

const WELL: Facts = {
  nowMs: 0,
  swarm: {
    NodeID: "m1",
    NodeAddr: "m1",
    LocalNodeState: "active",
    ControlAvailable: true,
    VolumePolicy: "wait",
  },
  host: { StateDir: "/state", ReplacedStates: [], Disk: DISK },
  managers: [aManager("m1"), aManager("m2"), aManager("m3")],
  failures: {},
};
const DOWN = { nodes: [aNode("w1", "down")] };
const LOST = { managers: [aManager("m1", DISK.FreeBytes, ""), silent("m2"), silent("m3")] };
const withFree = (bytes: number) => ({
  managers: [aManager("m1"), aManager("m2", bytes), aManager("m3")],
});

function short(State: string): Partial<Facts> {
  const ServiceStatus = { RunningTasks: 2, DesiredTasks: 3 };
  const service = {
    ID: "s",
    Spec: { Name: "web", TaskTemplate: {} },
    ServiceStatus,
    UpdateStatus: { State },
  };
  return { services: [service as unknown as Service] };
}

describe("the notifier", () => {
  const { signal } = new AbortController();
  let dir: string;
  let store: Store;
  let notifier: Notifier;
  let role: { leading: number; leaderId: number };
  let facts: Facts | undefined;
  let isFull: boolean;
  let failure: string;
  let requests: number;
  /** Overrides the result of a request. */
  let answer: (body: string) => Outcome | undefined;
  let accepted: string[][];

  const manager: NotifyingManager = {
    store: {
      get view() {
        return store.view;
      },
      update: (...args) => (isFull ? Promise.reject(new Error("full")) : store.update(...args)),
    },
    raft: { status: () => ({ id: 1, members: [], ...role }) },
  };
  const restart = (): void => {
    notifier = new Notifier(join(dir, "notifications.json"), {
      clock: new SimClock(),
      log: silentLog,
      manager: () => manager,
      facts: () => (facts ? Promise.resolve(facts) : Promise.reject(new Error("no answer"))),
      call: async (_url, body) => {
        requests++;
        const special = answer(body ?? "");
        if (special) return special;
        const { Findings = [] } = JSON.parse(body ?? "{}") as Partial<Notification>;
        if (failure === "") accepted.push(Findings.map(({ State, Code }) => `${State} ${Code}`));
        return { error: failure };
      },
    });
  };
  /** Lets time pass with these facts; returns the messages that were accepted meanwhile. */
  const during = async (seconds: number, some: Partial<Facts> | null = {}): Promise<string[][]> => {
    facts = some ? { ...WELL, ...some } : undefined;
    for (let passed = 0; passed < seconds; passed += 10) await notifier.round(10_000, signal);
    return accepted.splice(0);
  };
  const stored = () => store.view.receiver.get("r")!;

  beforeEach(async () => {
    dir = mkdtempSync(join(tmpdir(), "skep-notify-"));
    store = new Store({ clock: new SimClock(), random: new SeededRandom("notify") });
    store.attach(new LocalRaft(store));
    await store.update((tx) => tx.create("receiver", make("Receiver", { id: "r" })));
    role = { leading: 1, leaderId: 1 };
    [isFull, failure, requests, accepted] = [false, "", 0, []];
    answer = () => undefined;
    restart();
  });
  afterEach(() => rmSync(dir, { recursive: true }));

  it("sends findings in one batch after 30 s, then their resolution, and writes nothing in between", async () => {
    const both = { ...DOWN, ...withFree(1) };
    assert.deepEqual(await during(30, both), []);
    assert.deepEqual(await during(10, both), [["new disk-full", "new node-away"]]);
    const { version } = store;
    assert.deepEqual(await during(600, both), []);
    assert.equal(store.version, version);
    assert.deepEqual(await during(40), [["resolved disk-full", "resolved node-away"]]);
    assert.deepEqual([stored().open, stored().queue], [[], []]);
  });

  it("ignores short-lived findings, and backs off on a flapping one", async () => {
    const cycles = async (on: number, off: number): Promise<number> => {
      let count = 0;
      for (let n = 0; n < 20; n++)
        count += (await during(on, DOWN)).length + (await during(off)).length;
      return count;
    };
    assert.equal(await cycles(20, 30), 0);
    assert.equal(await cycles(60, 60), 3);
  });

  it("notifies once more when a warning escalates to broken", async () => {
    assert.equal((await during(60, withFree(100e6))).length, 1);
    assert.deepEqual(await during(600, withFree(1)), [["new disk-full"]]);
    assert.deepEqual(await during(600, withFree(100e6)), []);
  });

  it("does not resolve a finding whose check could not run", async () => {
    await during(40, withFree(1));
    const unknown = [
      { failures: { managers: "late" } },
      { swarm: { ...WELL.swarm, CatchingUp: true } },
      { isLeaderless: true },
      null,
      { managers: [aManager("m1"), silent("m2"), aManager("m3")] },
    ];
    for (const some of unknown)
      assert.ok(!(await during(120, some)).flat().includes("resolved disk-full"));
    assert.ok((await during(40)).flat().includes("resolved disk-full"));
  });

  it("does not resolve a service's finding that another one hides", async () => {
    assert.deepEqual(await during(200, short("completed")), [["new tasks-missing"]]);
    const [service] = short("paused").services ?? [];
    const ServiceStatus = { RunningTasks: 3, DesiredTasks: 3 };
    assert.deepEqual(await during(200, { services: [{ ...service, ServiceStatus } as Service] }), [
      ["new update-paused"],
    ]);
  });

  it("does not resolve a condition that has become unknown or worse", async () => {
    const having = (Reason: string): Partial<Facts> => {
      const Status = { State: "ready", Conditions: [{ Type: "Disk", Reason }] };
      return { nodes: [{ ...aNode("w1", "ready"), Status } as unknown as Node] };
    };
    assert.deepEqual(await during(60, having("disk-pressure")), [["new disk-pressure"]]);
    assert.deepEqual(await during(60, having("disk-unknown")), []);
    assert.deepEqual(await during(60, having("disk-full")), [["new disk-full"]]);
    assert.deepEqual(await during(60, having("disk-pressure")), [["resolved disk-full"]]);
  });

  it("is silent about a rolling update and an announced restart", async () => {
    assert.deepEqual(await during(3_600, short("updating")), []);
    assert.deepEqual(await during(20, short("completed")), []);
    const restarting = {
      nodes: [aNode("m2", "disconnected")],
      managers: [aManager("m1"), silent("m2"), aManager("m3")],
      times: [{ ID: "m2", StateSince: "", Announced: true, Certificate: {} }],
    };
    assert.deepEqual(await during(120, restarting), []);
    assert.equal((await during(30, { ...restarting, times: [] })).flat().length, 3);
  });

  it("counts the time of a start towards the three minutes of a missing task", async () => {
    const starting = (agoMs: number): Partial<Facts> => ({
      ...short("completed"),
      tasks: [task("starting", agoMs, { ServiceID: "s" })],
      nowMs: NOW,
    });
    assert.deepEqual(await during(170, starting(0)), []);
    assert.deepEqual(await during(30, starting(200_000)), [["new tasks-missing"]]);
  });

  it("gives a replica five minutes while its node reboots", async () => {
    const slot = { ServiceID: "s", Slot: 1, Spec: {} };
    const tasks = [
      {
        ...slot,
        ID: "a",
        CreatedAt: "2026-01-01T00:00:00Z",
        NodeID: "w",
        DesiredState: "shutdown",
        Status: { State: "shutdown" },
      },
      {
        ...slot,
        ID: "b",
        CreatedAt: "2026-01-01T00:01:00Z",
        DesiredState: "running",
        Status: { State: "pending", Err: "no suitable node" },
      },
    ] as unknown as Facts["tasks"];
    const times = [{ ID: "w", StateSince: "", Announced: true, Certificate: {} }];
    const rebooting = { ...short("completed"), tasks, times };
    assert.deepEqual(await during(280, rebooting), []);
    assert.deepEqual(await during(40, rebooting), [["new tasks-unscheduled"]]);
  });

  it("keeps undelivered notifications for the next leader, without a write for each attempt", async () => {
    failure = "status 500";
    await during(120, DOWN);
    await during(60);
    const { version } = store;
    requests = 0;
    await during(600);
    assert.deepEqual([store.version, requests, stored().delivery?.failures], [version, 10, 3]);
    failure = "";
    restart();
    assert.deepEqual(await during(60), [["new node-away", "resolved node-away"]]);
    assert.equal(stored().delivery?.error, "");
  });

  it("gives up a message that is refused for good, records that, and sends later ones", async () => {
    answer = (body) => (body.includes("node-away") ? REFUSED : undefined);
    await during(40, DOWN);
    assert.deepEqual(await during(300, { ...DOWN, ...withFree(1) }), [["new disk-full"]]);
    // The accepted message has given the refused finding one more chance.
    assert.deepEqual([requests, stored().queue, stored().delivery?.lost], [7, [], 2]);
  });

  it("loses only the finding that is refused, not those that were sent with it", async () => {
    answer = (body) => (body.includes("w0") ? REFUSED : undefined);
    const nodes = Array.from({ length: 20 }, (_, n) => aNode(`w${n}`, "down"));
    assert.equal((await during(600, { nodes })).flat().length, 19);
  });

  it("reports a lasting finding again when the receiver accepts messages again", async () => {
    answer = () => REFUSED;
    await during(200, DOWN);
    answer = () => undefined;
    const later = await during(200, { ...DOWN, ...withFree(1) });
    assert.deepEqual(later.flat(), ["new disk-full", "new node-away"]);
  });

  it("sends a refused message again in smaller parts, and loses nothing", async () => {
    answer = (body) => (body.length > 2_000 ? REFUSED : undefined);
    const nodes = Array.from({ length: 24 }, (_, n) => aNode(`w${n}`, "down"));
    assert.equal((await during(600, { nodes })).flat().length, 24);
    assert.equal(stored().delivery?.lost, 0);
  });

  it("records a loss once the store is writable again", async () => {
    answer = () => REFUSED;
    isFull = true;
    await during(200, DOWN);
    isFull = false;
    await during(30, DOWN);
    assert.equal(stored().delivery?.lost, 1);
  });

  it("waits as long as a busy receiver asks, up to ten minutes", async () => {
    answer = () => ({ error: "status 429", retryAfterMs: 1e12 });
    await during(40, DOWN);
    answer = () => undefined;
    assert.deepEqual(await during(590, DOWN), []);
    assert.deepEqual(await during(10, DOWN), [["new node-away"]]);
  });

  it("tells a team neither of nodes and the quorum, nor what was queued for no team", async () => {
    await during(40, DOWN);
    const annotations = { name: "", labels: { "skep.team": "web" } };
    const spec = make("ReceiverSpec", { annotations });
    await store.update((tx) => tx.update("receiver", { ...stored(), spec, queue: stored().open }));
    restart();
    assert.deepEqual(await during(300, { ...DOWN, ...short("completed") }), []);
    assert.deepEqual(await during(60), []);
    role = { leading: 0, leaderId: 0 };
    assert.deepEqual(await during(60, LOST), []);
  });

  it("lets the next leader resolve a finding without repeating it", async () => {
    await during(40, DOWN);
    role = { leading: 0, leaderId: 2 };
    assert.deepEqual(await during(60), []);
    role = { leading: 3, leaderId: 1 };
    assert.deepEqual(await during(60, DOWN), []);
    restart();
    assert.deepEqual(await during(60), [["resolved node-away"]]);
  });

  it("sends notifications while the store is unwritable, and saves them later", async () => {
    isFull = true;
    assert.deepEqual(await during(120, DOWN), [["new node-away"]]);
    isFull = false;
    await during(10, DOWN);
    assert.equal(stored().open.length, 1);
  });

  it("reports a lost quorum and its end across restarts, also after a damaged file", async () => {
    writeFileSync(join(dir, "notifications.json"), "{");
    restart();
    role = { leading: 0, leaderId: 0 };
    assert.deepEqual(await during(60, { ...LOST, ...DOWN }), [["new quorum-lost"]]);
    restart();
    assert.deepEqual(await during(60, LOST), []);
    restart();
    role = { leading: 0, leaderId: 2 };
    assert.deepEqual(await during(60), [["resolved quorum-lost"]]);
  });

  it("limits the stored queue, and sends the remaining findings later", async () => {
    const nodes = Array.from({ length: OPEN_MAX + 5 }, (_, n) => aNode(`w${n}`, "down"));
    failure = "status 500";
    await during(40, { nodes });
    assert.equal(stored().queue.length, QUEUE_MAX);
    failure = "";
    assert.equal((await during(400, { nodes })).flat().length, OPEN_MAX);
  });

  it("sends a heartbeat every minute while it leads, and writes only the first result", async () => {
    await store.update((tx) =>
      tx.update("receiver", { ...stored(), spec: make("ReceiverSpec", { heartbeat: true }) }),
    );
    const { version } = store;
    assert.deepEqual(await during(180, DOWN), [[], [], []]);
    assert.equal(store.version, version + 1);
    role = { leading: 0, leaderId: 0 };
    assert.deepEqual(await during(180, LOST), []);
  });

  it("has a finding for a receiver that keeps failing", () => {
    const receivers = [true, false].map((Failing) => ({
      ID: `r-${Failing}`,
      Version: { Index: 1 },
      CreatedAt: "",
      UpdatedAt: "",
      Host: "h",
      Heartbeat: false,
      Delivery: { Error: "status 500", Since: "", Failing },
    }));
    assert.deepEqual(
      diagnose({ ...WELL, receivers }).Findings.map(({ Code, Next }) => [Code, Next]),
      [["receiver-failing", "swarm notify test r-true"]],
    );
    const recovered = { ...receivers[0]!, Delivery: { Since: "", Failing: false, Lost: 2 } };
    const [finding] = diagnose({ ...WELL, receivers: [recovered] }).Findings;
    assert.match(finding?.Evidence ?? "", /2 refused and lost/);
  });
});

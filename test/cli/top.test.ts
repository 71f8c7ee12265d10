import assert from "node:assert/strict";
import { wcswidth } from "simple-wcswidth";
import { draw, picture, shares, type Canvas } from "../../cli/top/core/draw.ts";
import { listsOf, type Known } from "../../cli/top/core/lists.ts";
import {
  chosenEntry,
  press,
  START,
  withLog,
  type Shown,
  type State,
} from "../../cli/top/core/state.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Node } from "../../contract/api/types.ts";
import { FakeDockerApi } from "../fakes/docker-api.ts";
import { findingsIn, MINUTE, node, NOW, SECOND, service, swarm, task } from "../fakes/lists.ts";
import { runSwarm } from "./harness.ts";
import * as api from "./objects.ts";

const SCREEN: Canvas = { rows: 24, columns: 80, isColoured: false };

const counted = (name: string, RunningTasks: number, DesiredTasks: number, memory = 0): Service =>
  service(name, { ServiceStatus: { RunningTasks, DesiredTasks } }, memory);

/** A drained node and one that is down; a service that fails, one that lacks room, one that is healthy. */
function ailing(): Shown {
  const drained: Node = { ...node("n2"), Spec: { Role: "worker", Availability: "drain" } };
  const runs = [1, 2].map((Slot) => task("running", MINUTE, { Slot }));
  const waits = { Slot: 3, NodeID: "" };
  const lists = swarm({
    nodes: [node("n1"), drained, node("n3", "down")],
    services: [counted("web", 2, 3, 200), counted("api", 0, 1), counted("日本語", 1, 1)],
    tasks: [
      task("failed", 10 * SECOND, { ServiceID: "api" }, "exit\u001b[2J (1)"),
      task("starting", 5 * SECOND, { ServiceID: "api", Labels: { "skep.restarts": "7" } }),
      ...runs,
      task("pending", 2 * MINUTE, waits, "no suitable node"),
    ],
  });
  const known: Known = {
    swarm: lists,
    findings: findingsIn(lists),
    usage: new Map(runs.map(({ ID }) => [ID, { cpus: 0.25, memory: 100 }])),
    changes: new Map([["web", "reserve 100 bytes less"]]),
    now: NOW,
  };
  return { known, lists: listsOf(known) };
}

/** The state after the keys, which are separated by spaces. */
const after = (keys: string, shown: Shown, from: State = START): State =>
  keys.split(" ").reduce((state, key) => press(state, key, shown).state, from);

const screen = (state: State, shown: Shown, canvas: Canvas = SCREEN): readonly string[] =>
  draw(state, shown, "", canvas).map((line) => line.trimEnd());

/** The selected line of the screen. */
const chosen = (state: State, shown: Shown): string =>
  screen(state, shown).find((line) => line.startsWith("> ")) ?? "";

describe("the screen of swarm top", () => {
  const shown = ailing();

  it("shows problems first, and commands for the selected line", () => {
    assert.deepEqual(screen(START, shown), [
      "3 nodes, 1 in trouble · 3 services, 2 in trouble · 1 waiting task",
      "  NODE  STATE  TASKS  CPU USED  RESERVED  MEMORY USED  RESERVED",
      "  n3    down   0      0         0/4       0B           0B/1000B",
      "  n1    ready  3      0.5       0/4       200B         400B/1000B",
      "  n2    drain  0      0         0/4       0B           0B/1000B",
      "",
      "  SERVICE  REPLICAS  RESTARTS  TROUBLE",
      "> api      0/1       7         exit\\u001b[2J (1) (7 times, last 10 seconds ago)",
      "  web      2/3       0         no suitable node",
      "  日本語   1/1       0",
      "",
      "  WAITING TASK  SINCE      REASON",
      "  web.3         2 minutes  no suitable node. It would fit if you: reserve 100 b…",
      ...Array.from({ length: 6 }, () => ""),
      "service api keeps failing: exit\\u001b[2J (1) (7 times, last 10 seconds ago)",
      "Next: swarm logs --tail 20 api",
      "Restart: swarm service restart api",
      "Scale: swarm service scale api=4",
      "↑↓ choose  Tab list  Enter tasks  l log  / filter  ? help  q leave",
    ]);
  });

  it("fits any terminal in every view, and keeps the selected line visible", () => {
    const many = Array.from({ length: 50 }, (_, i) =>
      counted(`服务-${i}`.repeat(1 + (i % 9)), 1, 1),
    );
    const known: Known = { ...shown.known, swarm: swarm({ ...shown.known.swarm, services: many }) };
    const crowded = { known, lists: listsOf(known) };
    const states = ["j", "tab", "return", "?", "end", "l", "/ x"].map((keys) =>
      after(keys, crowded),
    );
    for (const state of states)
      for (const [rows, columns] of [
        [24, 80],
        [10, 40],
        [5, 20],
        [2, 3],
        [1, 1],
        [60, 200],
      ] as const) {
        const lines = draw(state, crowded, "", { rows, columns, isColoured: false });
        assert.ok(lines.length <= rows, `${lines.length} lines in ${rows}`);
        const widest = Math.max(...lines.map(wcswidth));
        assert.ok(widest <= columns, `${widest} columns in ${columns}`);
        const marked = lines.filter((line) => line.startsWith("> ")).length;
        if (rows >= 5) assert.equal(marked, chosenEntry(state, crowded) ? 1 : 0);
      }
  });

  it("colours states unless colour is off, and reports stale data", () => {
    const coloured = draw(START, shown, "", { ...SCREEN, isColoured: true }).join("\n");
    assert.ok(coloured.includes("\u001b[31mdown"));
    assert.ok(!draw(START, shown, "", SCREEN).join("\n").includes("\u001b"));
    assert.match(draw(START, shown, "no\nleader", SCREEN)[0] ?? "", /^Not current: no\\nleader/);
  });

  it("shares lines equally among lists, and gives the remainder to the focused one", () => {
    assert.deepEqual(shares([3, 50, 50], 21, 2), [3, 7, 11]);
    assert.deepEqual(shares([3, 50, 2], 21, 0), [3, 16, 2]);
    assert.deepEqual(shares([9, 9, 9], 8, 1), [0, 8, 0]);
  });
});

describe("the keys of swarm top", () => {
  const shown = ailing();

  it("select a line, which stays selected when the list changes", () => {
    assert.match(chosen(START, shown), /^> api /);
    const state = after("j", shown);
    assert.match(chosen(state, shown), /^> web /);
    const { known } = shown;
    const services = [...known.swarm.services, counted("aaa", 1, 1)].filter(
      ({ ID }) => ID !== "api",
    );
    const changed: Known = { ...known, swarm: { ...known.swarm, services } };
    assert.match(chosen(state, { known: changed, lists: listsOf(changed) }), /^> web /);
    assert.match(chosen(after("end", shown), shown), /^> 日本語 /);
    assert.match(chosen(after("end down k up home", shown), shown), /^> api /);
  });

  it("cycle through the three lists, and show the tasks of a node or service", () => {
    assert.match(
      chosen(after("tab", shown), shown),
      /^> web\.3 .* no suitable node\. It would fit/,
    );
    assert.match(chosen(after("tab tab", shown), shown), /^> n3 /);
    assert.match(chosen(after("shift-tab down return", shown), shown), /^> api\.1 +n1 +Starting/);
    assert.match(chosen(after("tab return", shown), shown), /^> web\.1 /);
    assert.deepEqual(after("tab return escape", shown).views, START.views);
  });

  it("filter the lists while a text is typed, q and j included", () => {
    const state = after("/ j q backspace backspace W E", shown);
    assert.equal(screen(state, shown).at(-1), "/WE_");
    assert.match(chosen(state, shown), /^> web /);
    assert.ok(!screen(state, shown).some((line) => line.includes("api")));
    const kept = after("return", shown, state);
    assert.match(screen(kept, shown).at(-1) ?? "", /^Only "WE"/);
    assert.match(chosen(after("escape", shown, kept), shown), /^> api /);
  });

  it("open a log at its end, and can close it while it loads", () => {
    const { state, action } = press(START, "l", shown);
    const subject = { kind: "service", id: "api", name: "api" } as const;
    assert.deepEqual(action, { kind: "read-log", subject });
    const lines = Array.from({ length: 100 }, (_, i) => `api.1 | line ${i}`);
    const read = withLog(state, subject, lines);
    assert.equal(screen(read, shown).at(-2), "api.1 | line 99");
    assert.equal(screen(after("up", shown, read), shown).at(-2), "api.1 | line 98");
    assert.equal(screen(after("/ 4 2", shown, read), shown)[2], "api.1 | line 42");
    const left = after("escape", shown, state);
    assert.deepEqual(withLog(left, subject, lines), left);
    assert.match(screen(after("tab tab l", shown), shown).at(-1) ?? "", /^A node has no log/);
  });

  it("quit with q and Ctrl-C, and suspend with Ctrl-Z, also while typing", () => {
    const typing = after("/", shown);
    assert.equal(press(START, "q", shown).action?.kind, "leave");
    assert.equal(press(typing, "q", shown).action, undefined);
    assert.equal(press(typing, "ctrl-c", shown).action?.kind, "leave");
    assert.equal(press(typing, "ctrl-z", shown).action?.kind, "suspend");
  });
});

describe("swarm top without a terminal", () => {
  it("prints the lists in full, once", () => {
    const text = picture(ailing().lists);
    assert.match(
      text,
      /^3 nodes, 1 in trouble · 3 services, 2 in trouble · 1 waiting task\n\nNODE /,
    );
    assert.match(text, /\nweb\.3 .* no suitable node.*reserve 100 bytes less\n$/);
  });

  it("warns when the manager has no leader", async () => {
    const engine = await FakeDockerApi.open();
    try {
      const json = [node("m1", "ready", { Reachability: "reachable", Addr: "m1:2377" })];
      engine.script(({ path }) => (path === "/nodes" ? { json } : undefined));
      const run = await runSwarm(["top"], engine);
      assert.equal(run.status, 0);
      assert.match(run.err, /^WARNING: This manager has no leader/);
    } finally {
      await engine.close();
    }
  });

  it("asks swarmd for lists, usage and advice", async () => {
    const engine = await FakeDockerApi.open();
    try {
      api.fillSwarm(engine);
      const owner = { service: "s1", slot: 1, node: "aa" };
      const waits = { Status: { State: "pending", Err: "no suitable node" } };
      engine.objects.services.push(api.service("s1", "web", 2));
      engine.objects.tasks.push(
        api.task("t1", owner, "running"),
        api.task("t2", { ...owner, slot: 2, node: "" }, "pending", waits),
      );
      const sample = (second: number): string => {
        const Time = new Date(second * SECOND).toISOString();
        const TaskID = "t1".padEnd(25, "0");
        return `${JSON.stringify({ TaskID, Time, CPUNanoseconds: second * 5e8, MemoryBytes: 2 ** 20 })}\n`;
      };
      const unscheduled = {
        Code: "tasks-unscheduled",
        Level: "warning",
        Subject: { Kind: "service", ID: "s1".padEnd(25, "0"), Name: "web" },
        Cause: "1 task of service web cannot be scheduled",
        Evidence: "no suitable node",
        Next: "swarm task why web",
        TaskID: "t2".padEnd(25, "0"),
      };
      engine.script(({ path }) => {
        if (path === "/skep/v1/stats") return { raw: Buffer.from(sample(1) + sample(2)) };
        if (path === "/skep/v1/health") return { json: { Findings: [unscheduled], Passed: [] } };
        if (path.endsWith("/why")) return { json: { SmallestChange: "add a node" } };
        return undefined;
      });
      const run = await runSwarm(["top"], engine);
      assert.deepEqual([run.status, run.err], [0, ""]);
      assert.match(run.out, /\nalpha +ready +1 +0\.5 +0\/2 +1MiB +0B\/7\.4GiB\n/);
      assert.match(run.out, /\nweb +1\/2 +0 +no suitable node\n/);
      assert.match(run.out, /\nweb\.2 .*add a node\n$/);
    } finally {
      await engine.close();
    }
  });
});

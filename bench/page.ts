import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { Browser, Page } from "playwright-core";
import { WebSocketServer, type WebSocket } from "ws";
import {
  HEARTBEAT_MS,
  HEARTBEAT_PATH,
  type StreamMessage,
} from "../dashboard/server/stream-messages.ts";
import { readPage } from "../dashboard/server/page-files.ts";
import type { Swarm } from "../contract/views/swarm.ts";
import { sleep, systemClock } from "../lib/clock.ts";
import { splitSessionPath } from "../contract/dashboard-login.ts";
import { DASHBOARD_PATH } from "../contract/api/extensions.ts";
import type { Caller, Usage } from "../contract/api/skep-types.ts";
import { chromiumPath, openBrowser, WITH_DASHBOARD } from "../test/dashboard/open-browser.ts";
import { findingsIn, MINUTE, node, service, swarm, task } from "../test/fakes/lists.ts";
import { SystemCluster } from "../test/system/cluster.ts";
import { cpuSeconds } from "./cpu-time.ts";
import { resultOf, type CaseResult } from "./report.ts";
import { isWanted, wantsAny, type BenchModules, type BenchOptions } from "./suite.ts";

const NODES = 200;
const SERVICES = 100;
const TASKS = 5_000;

/** A task's reservation, out of a node's 1,000 bytes. */
const RESERVED = 25;

/** Changes shown to a page per round. */
const CHANGES = 3;

/** Nodes scrolled past in each step. */
const SCROLLED = 20;

/** How long a manager's CPU time is measured, milliseconds. */
const IDLE_MS = 30_000;

/** How long managers and pages may take to become idle, milliseconds. */
const SETTLE_MS = 5_000;

/** Dashboards that are open at the same time. */
const OPEN = [0, 1, 50];

/** Chromium's events about the tasks of its threads. */
const TASK_EVENTS = ["disabled-by-default-devtools.timeline"];

interface TraceEvent {
  readonly name: string;
  readonly pid: number;
  readonly tid: number;
  readonly args?: { readonly name?: string };
  /** CPU time of the thread in microseconds. */
  readonly tdur?: number;
}

/**
 * CPU time of the longest task of a page's main thread during `work`, in milliseconds: no frame is drawn meanwhile. It
 * hardly depends on what else the machine does.
 */
async function longestTask(
  browser: Browser,
  page: Page,
  work: () => Promise<unknown>,
): Promise<number> {
  await browser.startTracing(page, { categories: TASK_EVENTS });
  await work();
  const trace = (await browser.stopTracing()).toString();
  const { traceEvents } = JSON.parse(trace) as { readonly traceEvents: readonly TraceEvent[] };
  const threadOf = ({ pid, tid }: TraceEvent): string => `${pid} ${tid}`;
  const isMain = ({ name, args }: TraceEvent): boolean =>
    name === "thread_name" && args?.name === "CrRendererMain";
  const main = new Set(traceEvents.filter(isMain).map(threadOf));
  const tasks = traceEvents.filter(
    (event) => event.name === "RunTask" && main.has(threadOf(event)),
  );
  return Math.max(...tasks.map(({ tdur = 0 }) => tdur)) / 1000;
}

/** A large swarm; `failed` of its tasks have failed. */
function largeSwarm(failed: number): Swarm {
  const tasks = Array.from({ length: TASKS }, (_, at) => ({
    ...task(at < failed ? "failed" : "running", MINUTE, {
      ServiceID: `service${at % SERVICES}`,
      Slot: Math.floor(at / SERVICES) + 1,
      NodeID: `node${at % NODES}`,
      DesiredState: "running",
    }),
    ID: `task${at}`,
  }));
  return swarm({
    nodes: Array.from({ length: NODES }, (_, at) =>
      node(
        `node${at}`,
        "ready",
        at === 0 ? { Leader: true, Reachability: "reachable" } : undefined,
      ),
    ),
    services: Array.from({ length: SERVICES }, (_, at) => service(`service${at}`, {}, RESERVED)),
    tasks,
  });
}

const HOUR: Usage = {
  Points: Array.from({ length: 120 }, (_, at) => ({
    Time: new Date((at * MINUTE) / 2).toISOString(),
    CPUs: at % 7,
    MemoryBytes: at << 20,
    Failures: at % 2,
  })),
  Deployments: [],
  Latest: {},
};

const SESSION_KEY = "k".repeat(43);
const CALLER: Caller = { Name: "bench", Role: "viewer", Label: "", Allowed: [] };

/** Serves the page with lists that the benchmark changes. */
class PageServer implements AsyncDisposable {
  #swarm = largeSwarm(0);
  #events: WebSocket | undefined;
  readonly #page = readPage();
  readonly #server = createServer((request, response) => {
    const name = splitSessionPath(request.url ?? "").rest.replace(/\?.*$/, "");
    const list = this.#answer(name.replace("api/", ""), request.url ?? "");
    const file = this.#page.get(name || "index.html");
    if (list) response.end(JSON.stringify(list));
    else if (file)
      response
        .writeHead(200, { "Content-Type": file.type, "Content-Encoding": "gzip" })
        .end(file.gzip);
    else response.writeHead(404).end();
  });

  readonly #streams = new WebSocketServer({ server: this.#server });

  async listen(): Promise<string> {
    this.#streams.on("connection", (socket, { url = "" }) => {
      socket.send(JSON.stringify({ kind: "open" } satisfies StreamMessage));
      if (!url.includes(HEARTBEAT_PATH)) return void (this.#events = socket);
      const beat = (): void => {
        if (socket.readyState !== socket.OPEN) return;
        socket.send(Buffer.from("{}\n"));
        systemClock.after(HEARTBEAT_MS, beat);
      };
      beat();
    });
    await new Promise<void>((resolve) => this.#server.listen(0, "127.0.0.1", resolve));
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}${DASHBOARD_PATH}${SESSION_KEY}/`;
  }

  #answer(name: string, url: string): unknown {
    if (name === "skep/v1/health") return { Findings: findingsIn(this.#swarm), Passed: [] };
    if (name === "skep/v1/whoami") return CALLER;
    if (name === "skep/v1/usage") return HOUR;
    if (name === "tasks" && url.includes("filters=")) return this.#swarm.tasks.slice(0, CHANGES);
    return this.#swarm[name as keyof Swarm];
  }

  /** Only the first tasks of `shown` may differ from those before. */
  show(shown: Swarm): void {
    this.#swarm = shown;
    for (const { ID } of shown.tasks.slice(0, CHANGES))
      this.#events?.send(Buffer.from(`${JSON.stringify({ Type: "task", Actor: { ID } })}\n`));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    this.#server.closeAllConnections();
    for (const socket of this.#streams.clients) socket.terminate();
    await closed;
  }
}

/** The longest frames of a page: while it opens, while tasks change, while it is scrolled, and in a search. */
async function longestFrames(browser: Browser, server: PageServer, url: string): Promise<number[]> {
  const page = await browser.newPage();
  const open = await longestTask(browser, page, async () => {
    await page.goto(url);
    await page.locator(".tile.running").first().waitFor();
  });
  const change = await longestTask(browser, page, async () => {
    for (let failed = 1; failed <= CHANGES; failed++) {
      server.show(largeSwarm(failed));
      await page
        .locator(".finding")
        .nth(failed - 1)
        .waitFor();
    }
  });
  const scroll = await longestTask(browser, page, async () => {
    for (let at = 0; at < NODES; at += SCROLLED) {
      await page.locator(".node").nth(at).scrollIntoViewIfNeeded();
      await page.locator(".node").nth(at).locator(".tile").first().waitFor();
    }
  });
  const search = await longestTask(browser, page, async () => {
    await page.keyboard.press("/");
    await page.keyboard.type("service42", { delay: 100 });
    await page.getByRole("option", { name: "service42 service", selected: true }).waitFor();
  });
  await page.close();
  server.show(largeSwarm(0));
  return [open, change, scroll, search];
}

/** Each round has a browser of its own, which has compiled nothing yet. */
async function frames(path: string, rounds: number): Promise<readonly CaseResult[]> {
  await using server = new PageServer();
  const url = await server.listen();
  const all: number[][] = [];
  for (let round = 0; round < rounds; round++) {
    const browser = await openBrowser(path);
    try {
      all.push(await longestFrames(browser, server, url));
    } finally {
      await browser.close();
    }
  }
  return ["open", "change", "scroll", "search"].map((name, at) =>
    resultOf({
      case: `frame/${name}`,
      unit: "ms",
      better: "lower",
      ours: all.map((one) => one[at] ?? Number.NaN),
    }),
  );
}

/** The total share of a core that the leader of an idle swarm uses while it serves open dashboards. */
async function leaderCpu(
  path: string,
  { clock, say, signal }: BenchModules,
): Promise<readonly CaseResult[]> {
  const cluster = new SystemCluster().withRealTimeouts();
  const browser = await openBrowser(path);
  try {
    await cluster.form(3, 0, WITH_DASHBOARD);
    await cluster.create("web", { script: "exec sleep 100000", replicas: 10 });
    await cluster.running("web", 10);
    const leader = await cluster.leader();
    const share = async (): Promise<number> => {
      await sleep(clock, SETTLE_MS, signal);
      const before = cpuSeconds([leader.pid ?? 0]);
      await sleep(clock, IDLE_MS, signal);
      return ((cpuSeconds([leader.pid ?? 0]) - before) * 100_000) / IDLE_MS;
    };
    const results: CaseResult[] = [];
    for (const open of OPEN) {
      say(`${open} dashboards`);
      while (browser.contexts().length < open) {
        const { out: link } = await leader.swarm("dashboard", "--url");
        const page = await (await browser.newContext()).newPage();
        await page.goto(link.trim());
        await page.getByRole("row", { name: "web healthy" }).waitFor();
      }
      const ours = [await share()];
      results.push(
        resultOf({ case: `leader/${open}`, unit: "% of a core", better: "lower", ours }),
      );
    }
    return results;
  } finally {
    await browser.close();
    await cluster.remove();
  }
}

/** The dashboard's page with a large swarm, and what open pages cost the leader. */
export async function pageSuite(
  options: BenchOptions,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  const path = chromiumPath();
  if (path === "") throw new Error("needs Chromium: apt-get install chromium");
  const drawn = wantsAny(options, "frame") ? await frames(path, options.rounds) : [];
  const idle = wantsAny(options, "leader") ? await leaderCpu(path, modules) : [];
  return [...drawn, ...idle].filter((one) => isWanted(options, one.case));
}

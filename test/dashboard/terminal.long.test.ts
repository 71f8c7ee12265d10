import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, symlinkSync } from "node:fs";
import http from "node:http";
import type { AddressInfo } from "node:net";
import path from "node:path";
import type { Browser, Page } from "playwright-core";
import { skipWhere } from "../skip-where.ts";
import { until, useCluster } from "../system/cluster.ts";
import type { RunningCommand } from "../system/swarm-process.ts";
import { chromiumPath, openBrowser, WITH_DASHBOARD } from "./open-browser.ts";

/** Longest wait for something on the page, milliseconds. */
const WAIT_MS = 60_000;

const MARKUP = `<img src=x onerror="document.title='owned'">`;

describe("a terminal in the dashboard", function () {
  this.timeout(120_000);
  const chromium = chromiumPath();
  before(function () {
    skipWhere(this, chromium === "" ? "needs Chromium: apt-get install chromium" : "");
  });
  const cluster = useCluster(chromium === "" ? 0 : 1, chromium === "" ? 0 : 1, WITH_DASHBOARD);
  let browser: Browser;
  let page: Page;
  /** Address of the page after its login. */
  let address = "";
  const complaints: string[] = [];

  const shown = (text: string) => page.locator(".xterm-rows").getByText(text).first().waitFor();
  const type = (line: string) => page.keyboard.type(`${line}\n`);
  /** Waits until the last line is an empty prompt, so that no other program gets what is typed next. */
  const prompted = () =>
    page
      .locator(".xterm-rows")
      .filter({ hasText: /[#$]\s*$/ })
      .waitFor();
  const ready = async (): Promise<void> => {
    await page.locator(".xterm-helper-textarea:focus").waitFor({ state: "attached" });
    await prompted();
  };
  const askFor = async (service: string): Promise<void> => {
    await page.goto(`${address}#/services/${service}`);
    await page.getByText("opens a terminal").waitFor();
    await page.keyboard.press("t");
  };
  const open = async (service: string): Promise<void> => {
    await askFor(service);
    await ready();
  };

  /** Starts a command that serves the page, and opens it. */
  const start = async (): Promise<RunningCommand> => {
    const started = cluster.node("m1").follow("dashboard", "--serve", "--url");
    const link = await until(
      "the link is printed",
      async () => /http:\S+/.exec(started.text())?.[0],
    );
    await page.goto(link);
    address = page.url();
    return started;
  };

  before(async () => {
    const script = "exec /bin/sleep 1000";
    await cluster.create("web", { script, replicas: 2 });
    await cluster.create("bare", { script, env: ["PATH=/nowhere"] });
    const bin = path.join(cluster.root, "bin");
    mkdirSync(bin);
    symlinkSync("/bin/sh", path.join(bin, "sh"));
    await cluster.create("small", { script, env: [`PATH=${bin}`] });
    await cluster.running("web", 2);
    await cluster.running("small", 1);
    await cluster.running("bare", 1);
    browser = await openBrowser(chromium);
    const context = await browser.newContext();
    await context.grantPermissions(["clipboard-read", "clipboard-write"]);
    page = await context.newPage();
    page.setDefaultTimeout(WAIT_MS);
    page.on("console", (message) => {
      if (message.type() === "error") complaints.push(message.text());
    });
    await page.goto((await cluster.node("m1").swarm("dashboard", "--url")).out.trim());
    address = page.url();
  });

  after(async () => {
    await browser?.close();
  });

  it("opens with one key, runs what is typed, and names the equivalent command", async () => {
    await open("web");
    await type('echo "$((6 * 7)) is the answer"');
    await shown("42 is the answer");
    const taskId = /#\/tasks\/(\w+)\/terminal$/.exec(page.url())?.[1] ?? "";
    const [task] = (await cluster.tasks("web")).filter(({ ID }) => ID === taskId);
    assert.equal(task?.Slot, 1);
    await page.getByText(`swarm task exec -it ${taskId} bash`, { exact: true }).waitFor();
  });

  it("shows markup as text and colours as colours, within the page's policy", async () => {
    await type(`clear; printf '%s \\e[38;2;200;0;0mcoloured\\e[0m\\n' ${JSON.stringify(MARKUP)}`);
    await page.locator(".xterm-rows").getByText("coloured", { exact: true }).waitFor();
    await shown(MARKUP);
    assert.equal(await page.locator("img").count(), 0);
    const colour = await page.evaluate(`
      const spans = [...document.querySelectorAll(".xterm-rows span")];
      getComputedStyle(spans.find((span) => span.textContent === "coloured")).color;
    `);
    assert.equal(colour, "rgb(200, 0, 0)");
    assert.deepEqual(complaints, []);
  });

  it("tells the program its size, which follows the window", async () => {
    const loop = 'trap "stty size" WINCH; echo re""ady; while :; do sleep 0.1; done';
    await type(`clear; sh -c '${loop}'`);
    await shown("ready");
    await page.setViewportSize({ width: 900, height: 500 });
    await until("the program knows the new size", async () => {
      const rows = await page.locator(".xterm-rows > div").count();
      const text = (await page.locator(".xterm-rows").textContent()) ?? "";
      return new RegExp(`ready\\s*(?:\\d+ \\d+\\s+)*${rows} \\d+`).test(text) || undefined;
    });
    await page.keyboard.press("Control+C");
    await prompted();
  });

  it("copies the selection with Ctrl-C, and pastes", async () => {
    await type("clear; echo se''lected");
    await shown("selected");
    await prompted();
    await page
      .locator(".xterm-rows")
      .getByText("selected", { exact: true })
      .dblclick({ force: true });
    await page.keyboard.press("Control+C");
    await type("clear; echo wai''ting; sed 's/^/got /'");
    await shown("waiting");
    await page.keyboard.press("Control+V");
    await shown("selected");
    await page.keyboard.press("Enter");
    await shown("got selected");
    await page.keyboard.press("Control+C");
    await shown("^C");
    await prompted();
  });

  it("says how the shell has ended, and opens another", async () => {
    await type("exit 3");
    await page.getByText("The shell has ended with status 3.").waitFor();
    await page.keyboard.press("Enter");
    await ready();
    await type("echo an''other");
    await shown("another");
  });

  it("ends the program when the user navigates away", async () => {
    await type("LEFT=1 exec /bin/sleep 1000");
    await until("it runs", async () => cluster.processes("LEFT=1").length === 1 || undefined);
    await page.getByRole("link", { name: "History" }).click();
    await until("it has ended", async () => cluster.processes("LEFT=1").length === 0 || undefined);
  });

  it("falls back to sh without bash", async () => {
    await open("small");
    await page.getByText(/^swarm task exec -it \w+ sh$/).waitFor();
    await type("echo sm''all");
    await shown("small");
  });

  it("says that a task has no shell", async () => {
    await askFor("bare");
    await page.getByText("The task has no shell: neither bash nor sh is there.").waitFor();
    await page.locator("button:focus", { hasText: "Open it again" }).waitFor();
  });

  it("links to the replacement of an ended task", async () => {
    await open("small");
    await cluster.update("small", { script: "exec /bin/sleep 2000" });
    await page.getByRole("link", { name: "Open a terminal there" }).click();
    await ready();
    await type("echo the n''ext");
    await shown("the next");
  });

  it("opens for the page's own origin only", async () => {
    const server = http.createServer((_request, response) => response.end("another site"));
    await once(server.listen(0, "127.0.0.1"), "listening");
    const other = await page.context().newPage();
    try {
      await other.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
      const [task] = await cluster.running("bare", 1);
      const key = await page.evaluate<string>("localStorage['skep.session']");
      const url = new URL(`${key}/terminal/${task?.ID}?shell=sh&rows=24&columns=80`, address);
      url.protocol = "ws:";
      const connect = `new Promise((resolve) => {
        const socket = new WebSocket(${JSON.stringify(url)});
        socket.onopen = () => resolve("open");
        socket.onerror = () => resolve("refused");
      })`;
      assert.equal(await other.evaluate(connect), "refused");
      assert.equal(await page.evaluate(connect), "open");
    } finally {
      await other.close();
      server.close();
    }
  });

  it("ends the program when the dashboard ends", async () => {
    const other = await start();
    await open("web");
    await type("LEFT=2 exec /bin/sleep 1000");
    await until("it runs", async () => cluster.processes("LEFT=2").length === 1 || undefined);
    await other.stop();
    await until("it has ended", async () => cluster.processes("LEFT=2").length === 0 || undefined);
    await page.getByText("The program that serves this page has stopped").first().waitFor();
  });
});

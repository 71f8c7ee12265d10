import assert from "node:assert/strict";
import type { Browser, BrowserContext, Locator, Page } from "playwright-core";
import { reservePort } from "../fakes/reserve-port.ts";
import { skipWhere } from "../skip-where.ts";
import { useCluster } from "../system/cluster.ts";
import { until } from "../system/until.ts";
import { chromiumPath, isLive, openBrowser } from "./open-browser.ts";

/** Longest wait for something on the page, milliseconds; generous for a busy machine. */
const WAIT_MS = 60_000;
const TICKS = 'n=0; while :; do n=$((n+1)); echo "tick $n"; sleep 0.5; done';

describe("what the dashboard shows is current, or visibly not", function () {
  this.timeout(3 * WAIT_MS);
  const cluster = useCluster(0, 0).withRealTimeouts();
  let address: string;
  let browser: Browser;
  let ada: BrowserContext;
  let bob: BrowserContext;

  async function swarm(line: string): Promise<string> {
    const { code, out, err } = await cluster.node("m1").swarm(...line.split(" "));
    assert.equal(code, 0, err);
    return out;
  }

  async function logIn(invitation: string): Promise<BrowserContext> {
    const context = await browser.newContext();
    context.setDefaultTimeout(WAIT_MS);
    const page = await context.newPage();
    await page.goto(address);
    await page.getByLabel("Token or invitation").fill(/skep_\S+/.exec(invitation)![0]);
    await button(page, "Log in").click();
    await button(page, "Continue").click();
    await isLive(page);
    await page.close();
    return context;
  }

  async function open(person: BrowserContext, screen: string): Promise<Page> {
    const page = await person.newPage();
    await page.goto(`${address}#/${screen}`);
    await page.locator("h1").waitFor();
    return page;
  }

  const button = (page: Page, name: string): Locator =>
    page.getByRole("button", { name, exact: true }).last();
  const replicas = async (): Promise<string> =>
    (await swarm("service inspect --format {{.Spec.Mode.Replicated.Replicas}} idle")).trim();
  const ticksOf = async (page: Page): Promise<number[]> =>
    (await page.locator(".log bdi").allInnerTexts()).map((text) => Number(text.split(" ")[1]));

  async function prepareScaling(page: Page, count: number): Promise<void> {
    await button(page, "Scale").click();
    await page.getByRole("dialog").getByRole("spinbutton").fill(String(count));
  }

  async function assertLogGoesOn(page: Page): Promise<void> {
    const last = (await ticksOf(page)).at(-1) ?? 0;
    const ticks = await until(
      "new lines come",
      async () => {
        const now = await ticksOf(page);
        return (now.at(-1) ?? 0) > last + 2 ? now : undefined;
      },
      WAIT_MS,
    );
    assert.deepEqual(
      ticks,
      ticks.map((_, at) => ticks[0]! + at),
    );
  }

  before(async function () {
    skipWhere(this, chromiumPath() === "" ? "needs Chromium: apt-get install chromium" : "");
    const plain = `127.0.0.1:${await reservePort()}`;
    address = `http://${plain}/`;
    await cluster.init(await cluster.add("m1"));
    // The first task runs on m1, which stays up.
    const Labels = { "skep.runtime": "process", "com.docker.stack.namespace": "shop" };
    await cluster.create("shop_web", { script: TICKS, spec: { Labels } });
    await cluster.create("idle", { script: "exec sleep 600" });
    await cluster.running("shop_web", 1);
    await cluster.join(
      await cluster.add("m2", ["--runtime", "process", "--dashboard-addr", plain]),
      "Manager",
    );
    await cluster.join(await cluster.add("m3"), "Manager");
    await cluster.allReady(3);
    await swarm(`access open --name localhost --port ${await reservePort()}`);
    browser = await openBrowser(chromiumPath());
    ada = await logIn(await swarm("access invite ada --role admin"));
    bob = await logIn(await swarm("access invite bob --role viewer"));
  });

  afterEach(() => Promise.all([...ada.pages(), ...bob.pages()].map((page) => page.close())));
  after(() => browser?.close());

  it("follows logs in ten tabs, and sends an action although slow reads take their connections", async () => {
    const tabs: Page[] = [];
    while (tabs.length < 10) tabs.push(await open(ada, "stacks/shop"));
    await Promise.all(tabs.map(assertLogGoesOn));
    const page = await open(ada, "services/idle");
    await prepareScaling(page, 2);
    for (const tab of tabs) {
      await tab.route("**/v1/managers*", () => {});
      await tab.goto(`${address}#/managers`);
    }
    await until("reads wait", async () => {
      const held = await page.evaluate<number>(
        "navigator.locks.query().then(({ held }) => held.length)",
      );
      return held === 3 || undefined;
    });
    await button(page, "Apply").click();
    await page.getByRole("dialog").waitFor({ state: "hidden" });
    assert.equal(await replicas(), "2");
  });

  it("shows a change although slow reads take their connections, or says that it is behind", async () => {
    const page = await open(ada, "services");
    await isLive(page);
    for (let count = 0; count < 4; count++) {
      const tab = await ada.newPage();
      await tab.route("**/v1/managers*", () => {});
      await tab.goto(`${address}#/managers`);
      await tab.locator("h1").waitFor();
    }
    const answer = Promise.withResolvers<void>();
    await page.route("**/api/services?*", (route) => answer.promise.then(() => route.continue()));
    await cluster.create("late", { script: "exec sleep 600" });
    await page.getByText("behind", { exact: true }).waitFor();
    answer.resolve();
    await page.getByRole("link", { name: "late", exact: true }).first().waitFor();
    await isLive(page);
    await swarm("service rm late");
  });

  it("turns grey while its manager is frozen, and does not run an action afterwards", async () => {
    const page = await open(ada, "services/idle");
    const before = await replicas();
    await prepareScaling(page, 5);
    const pid = cluster.node("m2").pid!;
    // The manager freezes between the action's reading and its change.
    await page.route("**/api/services/*/update*", (route) => {
      process.kill(pid, "SIGSTOP");
      return route.continue();
    });
    try {
      await button(page, "Apply").click();
      await page.getByText(/Not updated for \d+ seconds/).waitFor();
      await page.getByRole("dialog").getByRole("alert").waitFor();
      assert.ok(await button(page, "Apply").isDisabled());
    } finally {
      process.kill(pid, "SIGCONT");
    }
    await isLive(page);
    assert.equal(await replicas(), before);
  });

  it("names the other managers when its own is killed, and continues logs without a gap", async () => {
    const logs = [await open(ada, "stacks/shop"), await open(ada, "services/shop_web")];
    const managers = await open(bob, "managers");
    await managers.getByText("3 of 3 managers answer").waitFor();
    const overview = await open(bob, "");
    await overview.getByText("1 more may fail").waitFor();
    await Promise.all(logs.map(assertLogGoesOn));
    await cluster.node("m2").stop("SIGKILL");
    await managers.getByText(/Other managers: m1 \(https:.*:\d+\/dashboard\/\), m3 \(/).waitFor();
    await overview.getByRole("list", { name: "Nodes" }).getByText("unknown").first().waitFor();
    assert.equal(await overview.getByText(/^(ready|1 more may fail)$/).count(), 0);
    assert.equal(await managers.getByText("managers answer").count(), 0);
    for (const page of logs) {
      await page.getByText(/Not updated for [4-9] seconds/).waitFor();
      await page.getByText("The log is interrupted").waitFor();
      assert.ok(await button(page, "Download").isDisabled());
      assert.ok(await button(page, "Restart").isDisabled());
    }
    cluster.node("m2").start();
    await managers.getByText("3 of 3 managers answer").waitFor();
    await Promise.all(logs.map(assertLogGoesOn));
  });

  it("shows a change of rights or teams without a reload", async () => {
    await swarm("team create web");
    const services = await open(
      await logIn(await swarm("access invite eve --team web")),
      "services",
    );
    await services.getByText("No services.").waitFor();
    await swarm("team assign stack shop web");
    await services.getByRole("row", { name: /shop_web.*running.*1\/1/ }).waitFor();
    await services.getByRole("link", { name: "Nodes", exact: true }).click();
    await services.getByRole("link", { name: "m1", exact: true }).click();
    await services.getByText("with 1 of your tasks").waitFor();
    await services.context().close();

    const page = await open(bob, "services/idle");
    assert.equal(await button(page, "Scale").count(), 0);
    await swarm("access grant bob --role operator");
    await button(page, "Scale").waitFor();
  });

  it("keeps the place in a log when older lines are loaded, and shows the neighbours of a hit", async () => {
    await cluster.create("long", { script: 'seq -f "line %g." 1000; exec sleep 600' });
    const page = await open(ada, "services/long");
    const assertInView = async (text: string): Promise<void> => {
      const line = await page.locator(".log").getByText(text).boundingBox();
      const frame = await page.locator(".log").boundingBox();
      assert.ok(line && frame && line.y >= frame.y && line.y < frame.y + frame.height, text);
    };
    await page.getByText("line 1000.").waitFor();
    const oldest = await page.locator(".log bdi").first().innerText();
    await button(page, "Load older lines").click();
    await page.getByText("Loaded all").waitFor();
    await assertInView(oldest);
    assert.match(await page.locator(".log time").first().innerText(), /^\d{4}-\d\d-\d\d \d\d:/);
    await page.getByLabel("Search the log").fill("line 200.");
    await page.getByText("1 line found").waitFor();
    await button(page, "Context").click();
    await page.getByText("line 199.").waitFor();
    await assertInView("line 201.");
  });

  it("warns before the manager that serves it is demoted", async () => {
    const page = await open(ada, "nodes");
    await page.getByRole("link", { name: "m2", exact: true }).click();
    await button(page, "Demote").click();
    await page.getByText("This manager serves this page").waitFor();
  });
});

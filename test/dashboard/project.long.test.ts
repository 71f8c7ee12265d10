import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import type { Browser, Locator, Page } from "playwright-core";
import type { NodeVolume } from "../../contract/api/data-types.ts";
import type { Caller, Usage, UsagePoint } from "../../contract/api/skep-types.ts";
import { sandboxRefusal } from "../../worker/runtime/process/sandbox.ts";
import { skipWhere } from "../skip-where.ts";
import { useCluster } from "../system/cluster.ts";
import type { RunningCommand } from "../system/swarm-process.ts";
import { chromiumPath, linkOf, openBrowser } from "./open-browser.ts";
import { assertReadable } from "./readable.ts";

const WAIT_MS = 60_000;
const PICTURES = process.env["SKEP_PICTURES"];
const SITE = "https://shop.example.com";

/** More than the connections that a browser opens to one server. */
const WORKERS = ["a", "b", "c", "d", "e"];

describe("a project in the dashboard", function () {
  this.timeout(4 * WAIT_MS);
  // With a single node, each backup would cause a warning.
  const cluster = useCluster(chromiumPath() === "" ? 0 : 1, 1);
  let browser: Browser;
  let page: Page;
  let command: RunningCommand;
  let address = "";

  async function deploy(release: number): Promise<void> {
    const one = (script: string, labels = {}) => ({
      image: "process",
      command: ["sh", "-c", `${script}; exec sleep 3600`],
      networks: ["host"],
      deploy: { labels: { "skep.runtime": "process", ...labels } },
    });
    const services = {
      db: {
        ...one("echo db is up", { "skep.backup.schedule": "0 3 1 1 *" }),
        volumes: [`data:${path.join(cluster.root, "mnt")}`],
      },
      web: one(`echo release ${release}`, { "skep.depends-on": "shop_db" }),
      ...Object.fromEntries(WORKERS.map((name) => [name, one(`echo worker ${name}`)])),
    };
    const file = { services, volumes: { data: {} }, networks: { host: { external: true } } };
    const Files = [{ Path: "c.yaml", Data: btoa(JSON.stringify(file)) }];
    const body = { Files, ComposeFiles: ["c.yaml"], ResolveImage: "never" };
    await (await cluster.manager()).post("/skep/v1/stacks/shop", body, WAIT_MS);
  }

  before(async function () {
    skipWhere(this, chromiumPath() === "" ? "needs Chromium" : sandboxRefusal());
    fs.mkdirSync(path.join(cluster.root, "mnt"));
    await deploy(1);
    command = cluster.node("m1").follow("dashboard", "--url");
    browser = await openBrowser(chromiumPath());
    page = await browser.newPage();
    page.setDefaultTimeout(WAIT_MS);
    await page.goto(await linkOf(command));
    address = page.url();
  });

  afterEach(() => page.unrouteAll({ behavior: "ignoreErrors" }));

  after(async () => {
    await browser?.close();
    await command?.stop();
  });

  async function open(screen: string): Promise<void> {
    await page.goto("about:blank");
    await page.goto(`${address}#/${screen}`);
  }

  const button = (name: string, within = page.locator(".title")): Locator =>
    within.getByRole("button", { name, exact: true });
  const health = (text: string): Promise<void> =>
    page.locator(".title .state", { hasText: text }).waitFor();

  async function confirm(line: string | RegExp): Promise<void> {
    const dialog = page.getByRole("dialog");
    await dialog.getByText(line, { exact: true }).waitFor();
    await dialog.locator("[type=submit]").click();
    await page.locator("body:not(:has(dialog [type=submit])), dialog [role=alert]").waitFor();
    assert.deepEqual(await dialog.getByRole("alert").allInnerTexts(), []);
  }

  async function look(name: string): Promise<void> {
    for (const width of [360, 1360]) {
      await page.setViewportSize({ width, height: 860 });
      const file = PICTURES && path.join(PICTURES, `${name}-${width}.png`);
      if (file) await page.screenshot({ path: file, fullPage: true });
      await assertReadable(page, `${name}, ${width}`);
    }
  }

  it("has one log for all its services, which goes on after a release", async () => {
    await open("stacks/shop");
    const line = (text: string | RegExp): Locator => page.locator(".log li", { hasText: text });
    for (const name of WORKERS) await line(`${name}.1worker ${name}`).waitFor();
    await line("web.1release 1").waitFor();
    await deploy(2);
    await line("release 2").waitFor();
    await page.getByRole("heading", { name: "Release 2 serving" }).waitFor();
    await page.getByLabel("Search the log").fill("worker");
    await page.getByText("5 lines found").waitFor();
    await button("Follow the log", page.locator("main")).click();
    await page.getByLabel("Service", { exact: true }).selectOption({ label: "db" });
    await line(/worker/)
      .first()
      .waitFor({ state: "detached" });
    await line("db.1db is up").waitFor();
  });

  it("marks each sum of usage that lacks some tasks", async () => {
    const pointAt = (minute: number, Unmeasured?: number): UsagePoint => ({
      Time: new Date(minute * 60_000).toISOString(),
      CPUs: 0.5,
      MemoryBytes: 2 ** 20,
      Failures: 0,
      Unmeasured,
    });
    const [whole, partial] = [pointAt(1), pointAt(2, 1)];
    const Latest = {
      [(await cluster.service("shop_db")).ID]: whole,
      [(await cluster.service("shop_web")).ID]: partial,
      [(await cluster.object(cluster.node("m1"))).ID]: whole,
      [(await cluster.object(cluster.node("w1"))).ID]: partial,
    };
    const json: Usage = { Points: [whole, partial], Deployments: [], Latest };
    await page.route("**/api/skep/v1/usage*", (route) => route.fulfill({ json }));
    await open("stacks/shop");
    await page.getByRole("row", { name: /^shop_web .* at least 0\.5 at least 1MiB$/ }).waitFor();
    await page.getByRole("row", { name: /^shop_db .* 3600 0\.5 1MiB$/ }).waitFor();
    await open("");
    await page.getByText("Memory at least 1MiB now").waitFor();
    await page.getByText("Restarts 0 in this time").waitFor();
    const gauge = (node: string, text: RegExp): Promise<void> =>
      page.getByLabel(`Node ${node}`).getByText(text).waitFor();
    await gauge("w1", /^at least 1MiB of/);
    await gauge("m1", /^1MiB of/);
  });

  it("is backed up from its page, and then shows the backup", async () => {
    await open("stacks/shop");
    const card = page.locator(".card", { hasText: "Last good backup" });
    await card.getByText("No backups.").waitFor();
    await button("Back up now", card).click();
    await confirm("swarm backup create shop_db");
    await button("Restore", card).waitFor();
    await page.keyboard.press("Escape");
    await card.getByRole("row", { name: /^shop_db .* ago/ }).waitFor();
    await look("project");
    await open("");
    await page.getByRole("row", { name: /^shop .* #2, .* ago, not off-site/ }).waitFor();
    await look("overview");
  });

  it("is stopped after a confirmation, started and restarted, also as the command sees it", async () => {
    const swarm = async (...words: readonly string[]): Promise<string> =>
      (await cluster.node("m1").swarm(...words)).out;
    const running = async (): Promise<readonly string[]> =>
      (await swarm("stack", "ps", "-q", "--filter", "desired-state=running", "shop")).match(
        /\w+/g,
      ) ?? [];
    await open("stacks/shop");
    await button("Stop").click();
    await page.getByText("This stops 7 services").waitFor();
    // Enter does not confirm it.
    await page.keyboard.press("Enter");
    await page.getByRole("dialog").waitFor({ state: "detached" });
    assert.equal((await running()).length, 7);

    await button("Stop").click();
    await confirm("swarm stop -p shop");
    assert.deepEqual(await running(), []);
    await health("stopped");
    // The health and the tasks are separate reads.
    await page.locator(".member .state.good").first().waitFor({ state: "detached" });

    // An action on services that the page has not read again would be refused.
    await button("Stop").waitFor({ state: "detached" });
    await button("Start").click();
    await confirm("swarm start -p shop");
    const started = await running();
    assert.equal(started.length, 7);
    await button("Start").waitFor({ state: "detached" });
    await button("Restart").click();
    await confirm("swarm restart -p shop");
    assert.equal(new Set([...started, ...(await running())]).size, 14);

    await swarm("stop", "-p", "shop");
    await health("stopped");
    await swarm("start", "-p", "shop");
    await button("Start").waitFor({ state: "detached" });
  });

  it("offers neither actions nor the log to a role without them", async () => {
    await page.route("**/api/skep/v1/whoami*", async (route) => {
      const caller = (await (await route.fetch()).json()) as Caller;
      const Allowed = caller.Allowed.filter((one) => /^GET (?!.*logs)/.test(one));
      await route.fulfill({ json: { ...caller, Allowed } });
    });
    await open("stacks/shop");
    await page.getByText("A restore needs the role admin").waitFor();
    assert.equal(await page.locator(".actions button, .log").count(), 0);
  });

  it("has the link to its site on the overview, on its page and on that of the service", async () => {
    const { ID } = await cluster.service("shop_web");
    const site = { URL: SITE, ServiceID: ID, ServiceName: "shop_web", State: "ready" };
    await page.route("**/api/skep/v1/sites*", (route) => route.fulfill({ json: [site] }));
    for (const screen of ["", "stacks/shop", "services/shop_web"]) {
      await open(screen);
      assert.equal(await page.getByRole("link", { name: SITE }).getAttribute("href"), SITE);
    }
  });

  for (const [route, text] of [
    ["sites", /Not checked: sites/],
    ["health", /Not checked: .*findings/],
  ] as const)
    it(`is not called healthy while the ${route} cannot be read`, async () => {
      const failure = { status: 503, json: { message: "the manager is busy" } };
      await page.route(`**/api/skep/v1/${route}*`, (one) => one.fulfill(failure));
      await open("");
      await page
        .locator(".title", { hasText: text })
        .filter({ hasText: "The present state is not known" })
        .waitFor();
      await page.getByRole("row", { name: "shop unknown" }).waitFor();
    });

  it("shows an image's volume by its path, last, and breaks no word in the table", async () => {
    const [task] = await cluster.running("shop_web", 1);
    await page.route("**/api/skep/v1/volumes?*", async (route) => {
      const all = (await (await route.fetch()).json()) as { Volumes: NodeVolume[] };
      const own = { ...all.Volumes[0], Owner: "helpdesk-production" };
      const Mount = { TaskID: task?.ID, Target: "/cache" };
      const unnamed = { ...own, Name: "0a".repeat(32), Users: [], Mount };
      await route.fulfill({ json: { ...all, Volumes: [unnamed, own] } });
    });
    await open("volumes");
    const rows = page.locator("main > .table tbody tr");
    await rows.last().getByText("/cache of shop_web (unnamed)").waitFor();
    assert.doesNotMatch(await page.locator("main").innerText(), /0a0a/);
    await look("volumes");
    await page.setViewportSize({ width: 900, height: 860 });
    const linesOfName = `(() => {
      const range = document.createRange();
      range.selectNodeContents(document.querySelector("[title=shop_data]"));
      return range.getClientRects().length;
    })()`;
    assert.equal(await page.evaluate(linesOfName), 1);
  });

  it("moves a shared volume with the services that use it", async () => {
    const [before] = await cluster.running("shop_db", 1);
    const Target = path.join(cluster.root, "mnt");
    await cluster.create("reader", {
      script: "exec sleep 3600",
      container: { Mounts: [{ Type: "volume", Source: "shop_data", Target }] },
    });
    const [reader] = await cluster.running("reader", 1);
    assert.equal(reader?.NodeID, before?.NodeID);
    await open("volumes");
    await button("Move", page.getByRole("row", { name: /^shop_data/ })).click();
    await page.getByText("Those that share the volume are stopped and moved too").waitFor();
    await confirm(/^swarm service move --to/);
    for (const name of ["shop_db", "reader"])
      assert.notEqual((await cluster.running(name, 1))[0]?.NodeID, before?.NodeID, name);
  });

  it("does not say that all is well above a failed update, and leads to the log", async () => {
    const flags = "--update-failure-action rollback --entrypoint /nonexistent shop_a";
    await cluster.node("m1").swarm("service", "update", ...flags.split(" "));
    await open("");
    const finding = page.locator(".finding", { hasText: "shop_a failed, and was rolled back" });
    await page.getByRole("row", { name: "shop rolled back" }).waitFor();
    assert.notEqual(await page.locator("h1").innerText(), "All is well");
    await finding.getByRole("link", { name: "Open the log" }).click();
    await page.locator(".log:focus").getByText("worker a").first().waitFor();
    await finding
      .getByText(/\/nonexistent/)
      .first()
      .waitFor();
  });
});

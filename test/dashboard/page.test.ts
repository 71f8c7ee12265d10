import assert from "node:assert/strict";
import axe from "axe-core";
import type { Browser, Page } from "playwright-core";
import { readPage } from "../../client/dashboard/page-files.ts";
import { skipWhere } from "../skip-where.ts";
import { until, useCluster, type SystemService } from "../system/cluster.ts";
import type { RunningCommand } from "../system/swarm-process.ts";
import { chromiumPath, openBrowser } from "./open-browser.ts";

/** Longest wait for something on the page, milliseconds; generous for a busy machine. */
const WAIT_MS = 60_000;

const MARKUP = `<img src=x onerror="document.title='owned'">`;

/** Addresses of the screens in the menu. */
const SCREENS = ["", "stacks", "jobs", "networks", "managers", "history"];

/** Starts `swarm dashboard --url` on a node, and returns its link. */
async function linkOf(command: RunningCommand): Promise<string> {
  return until("the link is printed", async () => /http:\S+/.exec(command.text())?.[0]);
}

/** Resolves when the page shows what happens as it happens. */
function isLive(page: Page): Promise<void> {
  return page.getByText("live", { exact: true }).waitFor();
}

describe("the dashboard in a browser", function () {
  this.timeout(4 * WAIT_MS);
  const path = chromiumPath();
  before(function () {
    skipWhere(this, path === "" ? "needs Chromium: apt-get install chromium" : "");
  });
  const cluster = useCluster(path === "" ? 0 : 3, 0).withRealTimeouts();
  let browser: Browser;
  let page: Page;
  let command: RunningCommand;
  /** Address of the page after its login. */
  let address = "";
  const requests: string[] = [];

  before(async () => {
    await cluster.create("crashes", {
      script: 'echo "$TEXT"; exit 3',
      env: [`TEXT=${MARKUP}`],
    });
    await cluster.create("waits", {
      script: "sleep 1000",
      template: { Resources: { Reservations: { MemoryBytes: 1e15 } } },
    });
    await cluster.create("web", { script: "echo hello; exec sleep 1000", replicas: 3 });
    command = cluster.node("m2").follow("dashboard", "--url");
    const [link] = await Promise.all([
      linkOf(command),
      openBrowser(path).then((opened) => (browser = opened)),
    ]);
    page = await (await browser.newContext()).newPage();
    page.setDefaultTimeout(WAIT_MS);
    page.on("request", (request) => requests.push(request.url()));
    await page.goto(link);
    address = page.url();
  });

  after(async () => {
    await browser?.close();
    await command?.stop();
  });

  it("shows on its first screen what fails and what waits, with reasons and commands", async () => {
    const card = (text: string) => page.locator(".trouble", { hasText: text });
    await card("crashes keeps failing").getByText("non-zero exit (3)").waitFor();
    await card("crashes keeps failing").getByText("swarm logs --tail 20 crashes").waitFor();
    await card("waits: 1 task waits").getByText("insufficient resources").waitFor();
    await card("waits: 1 task waits").getByText("Smallest change that helps").waitFor();
  });

  it("is at most 100 kB, and asks nobody but the command that serves it", async () => {
    const names = requests.map((url) => new URL(url).pathname.split("/").at(-1) || "index.html");
    const files = [...readPage()].filter(([name]) => names.includes(name));
    assert.ok(files.length > 3);
    const sizes = files.map(([, { gzip }]) => gzip.length);
    assert.ok(sizes.reduce((sum, size) => sum + size, 0) < 100_000);
    const { origin } = new URL(page.url());
    assert.ok(requests.length > 3);
    assert.deepEqual(
      requests.filter((url) => !url.startsWith(`${origin}/`)),
      [],
    );
  });

  it("follows a link while it is first drawn", async () => {
    const slow = await page.context().newPage();
    // What the page does after it was drawn comes late, as on a busy machine.
    await slow.addInitScript(`
      const { setTimeout } = window;
      window.requestAnimationFrame = () => 0;
      window.setTimeout = (run, ms = 0) => setTimeout(run, ms + 1000);
    `);
    await slow.goto(address);
    await slow.goto(`${address}#/managers`);
    await slow.locator('nav a[aria-current="page"]', { hasText: "Managers" }).waitFor();
    await slow.close();
  });

  it("measures what tasks use, when asked", async () => {
    await page.getByRole("button", { name: "Measure what is used" }).click();
    await page
      .getByText(/^memory .* free of .*, .*[KM]iB in use$/)
      .first()
      .waitFor();
  });

  it("is used with the keyboard alone, and shows markup in a log as text", async () => {
    await page.keyboard.press("/");
    await page.keyboard.type("crash");
    await page.locator(".services li:only-child").waitFor();
    await page.keyboard.press("Tab");
    await page.keyboard.press("Enter");
    await page.getByRole("heading", { name: "crashes", exact: true }).waitFor();
    await page.locator(".log").getByText(MARKUP).first().waitFor();
    await page.locator(".life.failed").first().waitFor();
    assert.equal(await page.title(), "crashes – Skep");
    assert.equal(await page.locator("img").count(), 0);
  });

  it("rolls a service back with the command that it shows", async () => {
    await cluster.update("web", { script: "echo changed; exec sleep 1000", replicas: 3 });
    await page.goto(`${address}#/services/web`);
    await page.getByRole("button", { name: "Roll back to 1" }).click();
    await page.getByText("swarm service rollback --to 1 web", { exact: true }).waitFor();
    await page.getByRole("button", { name: "Run it" }).click();
    await page.getByText("Revision 3").waitFor();
    const { Spec } = await cluster.service("web");
    assert.match(JSON.stringify(Spec), /echo hello/);
  });

  it("tells who changed what, as it happens", async () => {
    await page.getByRole("link", { name: "History" }).click();
    await page.getByText("update service web").first().waitFor();
    const manager = await cluster.manager();
    await manager.post("/configs/create", { Name: "greeting", Data: "aGk=" });
    await page.getByText("create config greeting").waitFor();
  });

  it("opens the gates of a stack as its services start", async () => {
    const labels = { "skep.runtime": "process", "com.docker.stack.namespace": "shop" };
    const db = { script: "exec sleep 1000", spec: { Labels: labels } };
    await cluster.create("shop_db", { ...db, replicas: 0 });
    const needs = { Labels: { ...labels, "skep.depends-on": "shop_db" } };
    await cluster.create("shop_web", { script: "exec sleep 1000", spec: needs });
    await page.getByRole("link", { name: "Stacks" }).click();
    await page.getByText("closed until db has started").waitFor();
    await cluster.update("shop_db", { ...db, replicas: 1 });
    await page.getByText("open: db has started").waitFor();
    await page.getByText("Everything runs.").waitFor();
    await page.getByRole("link", { name: "shop", exact: true }).click();
    await page.getByText("swarm stack ps shop", { exact: true }).waitFor();
    assert.equal(await page.title(), "shop – Skep");
  });

  it("is renewed for people who may not read events", async () => {
    const limited = await page.context().newPage();
    const refusal = { status: 403, json: { message: "operators with a label get no events" } };
    await limited.route("**/engine/events*", (route) => route.fulfill(refusal));
    await limited.goto(address);
    await limited.getByText("crashes keeps failing").waitFor();
    await isLive(limited);
    await limited.close();
  });

  it("runs a job again with the keyboard alone, whatever its schedule", async () => {
    const mode = { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } };
    const labels = { "skep.runtime": "process", "skep.schedule": "0 3 1 1 *" };
    const template = { RestartPolicy: { Condition: "none" } };
    await cluster.create("yearly", { script: "true", mode, template, spec: { Labels: labels } });
    await page.getByRole("link", { name: "Jobs" }).press("Enter");
    await page.getByText("It has not run yet.").waitFor();
    await page.getByRole("button", { name: "Run it now" }).press("Enter");
    await page.getByText("swarm service restart yearly", { exact: true }).waitFor();
    await page.keyboard.press("Enter");
    await page.getByText("Completed, started").waitFor();
    await page.locator(".run.completed").waitFor();
  });

  it("tells who has which address, how many are left, and what nodes find wrong", async () => {
    const manager = await cluster.manager();
    const { Id } = await manager.post<{ Id: string }>("/networks/create", {
      Name: "backend",
      Driver: "overlay",
      IPAM: { Config: [{ Subnet: "10.7.0.0/28" }] },
    });
    const template = { Networks: [{ Target: Id }] };
    await cluster.create("attached", { script: "exec sleep 1000", template });
    const networks = await page.context().newPage();
    const Cause = "the firewall drops VXLAN packets of other nodes";
    const finding = { Level: "broken", Cause, Evidence: "DROP", Next: "ufw allow 4789/udp" };
    await networks.route("**/engine/skep/v1/nodes/*/networks*", (route) =>
      route.fulfill({ json: { Findings: [finding], Well: [], Peers: [] } }),
    );
    await networks.goto(`${address}#/networks`);
    await networks.getByRole("row", { name: "backend 10.7.0.0/28" }).waitFor();
    await networks.getByLabel("Find an address").fill("attached.1");
    await networks.getByRole("row", { name: /^backend 10\.7\.0\.\d+ attached\.1/ }).waitFor();
    await networks.getByRole("button", { name: "Examine all nodes" }).click();
    await networks.getByText("3 of 3 nodes examined, 3 faults").waitFor();
    await networks.getByText("on m3: ufw allow 4789/udp", { exact: true }).waitFor();
    await networks.close();
  });

  it("shows markup as text on every screen", async () => {
    const odd = await page.context().newPage();
    const replace = async (what: string, change: (one: object) => object): Promise<void> => {
      await odd.route(`**/engine/${what}?*`, async (route) => {
        const all = (await (await route.fetch()).json()) as object[];
        await route.fulfill({ json: all.map((one) => ({ ...one, ...change(one) })) });
      });
    };
    const Labels = { "com.docker.stack.namespace": MARKUP, "skep.depends-on": MARKUP };
    await replace("nodes", () => ({ Description: { Hostname: MARKUP } }));
    await replace("services", (one) => ({
      Spec: { ...(one as SystemService).Spec, Name: MARKUP, Labels },
    }));
    await replace("tasks", () => ({ Status: { State: "failed", Err: MARKUP } }));
    for (const screen of [...SCREENS, `services/${encodeURIComponent(MARKUP)}`]) {
      await odd.goto(`${address}#/${screen}`);
      await odd.locator("main").getByText(MARKUP).first().waitFor();
      assert.equal(await odd.locator("img").count(), 0);
    }
    assert.notEqual(await odd.title(), "owned");
    await odd.unrouteAll({ behavior: "wait" });
    await odd.close();
  });

  for (const colorScheme of ["light", "dark"] as const)
    it(`can be read on every screen, also on a phone (${colorScheme})`, async () => {
      const phone = await page.context().newPage();
      await phone.setViewportSize({ width: 360, height: 700 });
      await phone.emulateMedia({ colorScheme });
      for (const screen of [...SCREENS, "services/crashes"]) {
        await phone.goto(`${address}#/${screen}`);
        await phone.locator("h1").waitFor();
        const width = await phone.evaluate<number>("document.documentElement.scrollWidth");
        assert.equal(width, 360, `the width of ${screen}`);
        // Evaluated, because the page loads no scripts of others.
        await phone.evaluate(axe.source);
        const { violations } = await phone.evaluate<axe.AxeResults>("axe.run()");
        const found = violations.map(({ help, nodes }) => [help, ...nodes.map(({ html }) => html)]);
        assert.deepEqual(found, [], screen);
      }
      await phone.close();
    });

  it("goes on when the leader is killed, and says that no more manager may fail", async () => {
    const leader = await cluster.leader();
    const manager = cluster.nodes.find((node) => node !== leader);
    assert.ok(manager);
    const own = manager.follow("dashboard", "--url");
    try {
      await page.goto(await linkOf(own));
      await page.getByText("1 more may fail").waitFor();
      await leader.stop("SIGKILL");
      await page.getByText("No more manager may fail").waitFor();
      await page.getByText(`Node ${leader.name} is down`).waitFor();
      await isLive(page);
    } finally {
      await own.stop();
    }
  });

  it("opens for nobody without the link, and for nobody twice", async () => {
    const other = await browser.newContext();
    const stranger = await other.newPage();
    const link = await linkOf(command);
    assert.equal((await stranger.goto(link))?.status(), 404);
    const engine = new URL("engine/nodes", address).href;
    assert.equal((await stranger.goto(engine))?.status(), 403);
  });
});

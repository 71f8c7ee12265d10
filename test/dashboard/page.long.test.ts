import assert from "node:assert/strict";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import type { AddressInfo } from "node:net";
import type { Browser, BrowserContext, Page } from "playwright-core";
import { readPage } from "../../dashboard/server/page-files.ts";
import { skipWhere } from "../skip-where.ts";
import { until, useCluster, type SystemService } from "../system/cluster.ts";
import type { RunningCommand } from "../system/swarm-process.ts";
import { chromiumPath, isLive, linkOf, openBrowser } from "./open-browser.ts";
import { assertReadable } from "./readable.ts";

/** Longest wait for something on the page, milliseconds; generous for a busy machine. */
const WAIT_MS = 60_000;

const MARKUP = `<img src=x onerror="document.title='owned'">`;

/** Addresses of some screens. daily.long.test.ts looks at all of them. */
const SCREENS = ["", "stacks", "jobs", "networks", "managers", "history"];

describe("the dashboard in a browser", function () {
  this.timeout(4 * WAIT_MS);
  const path = chromiumPath();
  before(function () {
    skipWhere(this, path === "" ? "needs Chromium: apt-get install chromium" : "");
  });
  const cluster = useCluster(path === "" ? 0 : 3, 0);
  let browser: Browser;
  /** Holds the session of the login. Each test has a page of its own in it. */
  let context: BrowserContext;
  let page: Page;
  let command: RunningCommand;
  /** Address of the page after its login. */
  let address = "";
  let requests: string[];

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
    context = await browser.newContext();
    context.setDefaultTimeout(WAIT_MS);
    const login = await context.newPage();
    await login.goto(link);
    address = login.url();
    await login.close();
  });

  beforeEach(async () => {
    requests = [];
    page = await context.newPage();
    page.on("request", (request) => requests.push(request.url()));
  });

  afterEach(() => Promise.all(context.pages().map((one) => one.close())));

  /** Opens the first screen, and waits until it shows the swarm. */
  const open = async (): Promise<void> => {
    await page.goto(address);
    await page.getByText("crashes keeps failing").waitFor();
    await isLive(page);
  };

  after(async () => {
    await browser?.close();
    await command?.stop();
  });

  it("shows on its first screen what fails and what waits, with reasons and commands", async () => {
    await open();
    const card = (text: string) => page.locator(".finding", { hasText: text });
    await card("crashes keeps failing").getByText("non-zero exit (3)").waitFor();
    await card("crashes keeps failing").getByText("swarm logs --tail 20 crashes").waitFor();
    await card("1 task of service waits cannot be scheduled")
      .getByText("insufficient resources")
      .waitFor();
    await card("1 task of service waits cannot be scheduled")
      .getByText("Smallest change that helps")
      .waitFor();
  });

  it("is at most 100 kB before its charts, and contacts only the command that serves it", async () => {
    await open();
    const names = requests.map((url) => new URL(url).pathname.split("/").at(-1) || "index.html");
    // The code of charts is loaded after the page, as soon as there are samples.
    const files = [...readPage()].filter(
      ([name]) => names.includes(name) && !name.startsWith("plot-"),
    );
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
    // Delays the page's post-render effects, as on a busy machine.
    await page.addInitScript(`
      const { setTimeout } = window;
      window.requestAnimationFrame = () => 0;
      window.setTimeout = (run, ms = 0) => setTimeout(run, ms + 1000);
    `);
    await page.goto(address);
    await page.goto(`${address}#/managers`);
    await page.locator('nav a[aria-current="page"]', { hasText: "Managers" }).waitFor();
  });

  it("is used with the keyboard alone, and shows markup in a log as text", async () => {
    await open();
    await page.keyboard.press("/");
    await page.keyboard.type("crash");
    await page.getByRole("option", { name: "crashes service", selected: true }).waitFor();
    await page.keyboard.press("Enter");
    await page.getByRole("heading", { name: "crashes", exact: true }).waitFor();
    await page.locator(".log").getByText(MARKUP).first().waitFor();
    await page.locator("td .short", { hasText: "non-zero exit (3)" }).first().waitFor();
    assert.equal(await page.title(), "crashes – Skep");
    assert.equal(await page.locator("img").count(), 0);
  });

  it("searches older lines of a log, loads them, shows one replica, and downloads", async () => {
    await cluster.create("talks", {
      script: 'echo "FATAL in $SLOT"; seq 200; exec sleep 1000',
      env: ["SLOT={{.Task.Slot}}"],
      replicas: 2,
    });
    await page.goto(`${address}#/services/talks`);
    const lines = page.locator(".log bdi");
    const click = (name: string) => page.getByRole("button", { name }).click();
    await lines.getByText("200", { exact: true }).nth(1).waitFor();
    assert.equal(await lines.last().innerText(), "200");

    await page.getByLabel("Search the log").fill("fatal");
    await page.getByText("2 lines found. Searched all that the nodes keep (402 lines)").waitFor();
    assert.deepEqual((await lines.allInnerTexts()).toSorted(), ["FATAL in 1", "FATAL in 2"]);

    await page.getByLabel("Replica").selectOption({ index: 2 });
    await page.getByText("1 line found. Searched all that the nodes keep (201 lines)").waitFor();
    await click("Follow the log");
    await click("Load older lines");
    await page.getByText("Loaded all that the nodes keep (201 lines)").waitFor();
    const all = ["FATAL in 2", ...Array.from({ length: 200 }, (_, at) => String(at + 1))];
    assert.deepEqual(await lines.allInnerTexts(), all);

    const [download] = await Promise.all([page.waitForEvent("download"), click("Download")]);
    const saved = fs.readFileSync(await download.path(), "utf8");
    assert.equal(saved.replace(/^\S+Z talks\.2\.\w{12}@m\d \| /gm, ""), `${all.join("\n")}\n`);
  });

  it("shows and searches the task that still runs after a rollback, and reads its log again", async () => {
    const script = 'n=0; while :; do n=$((n+1)); echo "tick $n"; sleep 0.2; done';
    await cluster.create("stays", { script });
    await cluster.running("stays", 1);
    await cluster
      .node("m1")
      .swarm(
        ..."service update --update-order start-first --update-failure-action rollback".split(" "),
        "--entrypoint",
        "/nonexistent",
        "stays",
      );
    await page.goto(`${address}#/services/stays`);
    await page.getByText("The update of service stays failed, and was rolled back").waitFor();
    const slots = page.getByRole("group", { name: "Slots" });
    await slots.getByRole("cell", { name: "running", exact: true }).waitFor();
    await slots.getByRole("link", { name: "Terminal" }).waitFor();

    const search = page.getByLabel("Search the log");
    const status = page.getByText(/lines? found. Searched all that the nodes keep/);
    const found = async (): Promise<number> => Number.parseInt(await status.innerText(), 10);
    await search.fill("tick");
    const first = await found();
    await until("a new search finds later lines", async () => {
      await search.press("Enter");
      return (await found()) > first ? true : undefined;
    });
  });

  it("ends the download of a log when the user leaves the service", async () => {
    const isDownload = ({ pathname, searchParams }: URL): boolean =>
      pathname.endsWith("/logs") && !searchParams.has("follow");
    // The request is never answered.
    await page.route(isDownload, () => {});
    await page.goto(`${address}#/services/web`);
    const [request] = await Promise.all([
      page.waitForRequest((one) => isDownload(new URL(one.url()))),
      page.getByRole("button", { name: "Download" }).click(),
    ]);
    await Promise.all([
      page.waitForEvent("requestfailed", (one) => one === request),
      page.getByRole("link", { name: "Stacks" }).click(),
    ]);
    assert.equal(request.failure()?.errorText, "net::ERR_ABORTED");
  });

  it("rolls a service back with the command that it shows", async () => {
    await cluster.update("web", { script: "echo changed; exec sleep 1000", replicas: 3 });
    await page.goto(`${address}#/services/web`);
    await page.getByRole("button", { name: "Roll back to 1" }).click();
    await page.getByText("swarm service rollback --to 1 web", { exact: true }).waitFor();
    await page.getByRole("button", { name: "Roll back to 1" }).last().click();
    await page.getByText("Revision 3").waitFor();
    const { Spec } = await cluster.service("web");
    assert.match(JSON.stringify(Spec), /echo hello/);
  });

  it("shows the change history live", async () => {
    await cluster.create("changed", { script: "exec sleep 1000", replicas: 0 });
    await cluster.update("changed", { script: "exec sleep 2000", replicas: 0 });
    await open();
    await page.getByRole("link", { name: "History" }).click();
    await page.getByText("update service changed").first().waitFor();
    const manager = await cluster.manager();
    await manager.post("/configs/create", { Name: "greeting", Data: "aGk=" });
    await page.getByText("create config greeting").waitFor();
  });

  it("shows the dependencies of a stack as its services start", async () => {
    await open();
    const labels = { "skep.runtime": "process", "com.docker.stack.namespace": "shop" };
    const db = { script: "exec sleep 1000", spec: { Labels: labels } };
    await cluster.create("shop_db", { ...db, replicas: 0 });
    const needs = { Labels: { ...labels, "skep.depends-on": "shop_db" } };
    await cluster.create("shop_web", { script: "exec sleep 1000", spec: needs });
    await page.getByRole("link", { name: "Stacks" }).click();
    await page.getByText("waits until db has started", { exact: true }).waitFor();
    await cluster.update("shop_db", { ...db, replicas: 1 });
    await page.locator(".dependency.met", { hasText: "db has started" }).waitFor();
    await page.locator("section.card > p .state.good", { hasText: "healthy" }).waitFor();
    await page.getByRole("link", { name: "shop", exact: true }).click();
    await page.getByRole("heading", { name: "Order of start" }).waitFor();
    assert.equal(await page.title(), "shop – Skep");
  });

  it("rolls a stack back after showing what that changes", async () => {
    const manager = await cluster.manager();
    const web = (release: number) => ({
      image: "process",
      command: ["sleep", String(release)],
      deploy: { replicas: 0, labels: { "skep.runtime": "process" } },
    });
    for (const services of [{ web: web(1) }, { web: web(2), cache: web(1) }]) {
      const Files = [{ Path: "c.yaml", Data: btoa(JSON.stringify({ services })) }];
      const body = { Files, ComposeFiles: ["c.yaml"], ResolveImage: "never" };
      await manager.post("/skep/v1/stacks/blog", body, WAIT_MS);
    }
    await page.goto(`${address}#/stacks/blog`);
    await page.getByRole("row", { name: "blog_cache" }).waitFor();
    await page.locator(".title").getByRole("button", { name: "Roll back" }).click();
    const dialog = page.getByRole("dialog");
    await dialog.getByText(/This returns to release 1,|no forecast/).waitFor();
    assert.match(await dialog.innerText(), /blog_web: Args -2 \+1\s+blog_cache is removed/);
    await dialog.locator("[type=submit]").click();
    await page.getByText("Roll back stack blog: done").waitFor();
    await page.getByRole("row", { name: "blog_cache" }).waitFor({ state: "detached" });
  });

  it("says that a stack does not exist only if the leader does not know it", async () => {
    const Labels = { "skep.runtime": "process", "com.docker.stack.namespace": "fresh" };
    await cluster.create("fresh_web", { script: "true", replicas: 0, spec: { Labels } });
    // The page's own list is from before the deployment.
    await page.route("**/api/services?*status=true*", (route) => route.fulfill({ json: [] }));
    // Chromium does not always keep a body that the page reads as a stream.
    const answer = Promise.withResolvers<unknown[]>();
    await page.route(
      /linearizable.*fresh/,
      async (route) => {
        const json = (await (await route.fetch()).json()) as unknown[];
        await route.fulfill({ json });
        answer.resolve(json);
      },
      { times: 1 },
    );
    await page.goto(`${address}#/stacks/fresh`);
    assert.equal((await answer.promise).length, 1);
    await page.getByText("Reading the stack").waitFor();
    await page.goto(`${address}#/stacks/other`);
    await page.getByText("No stack is called other").waitFor();
  });

  it("refreshes for users who may not read events", async () => {
    const refusal = {
      kind: "error",
      code: "denied",
      message: "operators with a label get no events",
    };
    await page.routeWebSocket(/stream\/events/, (socket) => socket.send(JSON.stringify(refusal)));
    await page.goto(address);
    await page.getByText("crashes keeps failing").waitFor();
    await isLive(page);
  });

  it("runs a job again with the keyboard alone, whatever its schedule", async () => {
    await open();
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

  it("shows address owners, free addresses and the nodes' network faults", async () => {
    const manager = await cluster.manager();
    const { Id } = await manager.post<{ Id: string }>("/networks/create", {
      Name: "backend",
      Driver: "overlay",
      IPAM: { Config: [{ Subnet: "10.7.0.0/28" }] },
    });
    const template = { Networks: [{ Target: Id }] };
    await cluster.create("attached", { script: "exec sleep 1000", template });
    const Cause = "the firewall drops VXLAN packets of other nodes";
    const finding = { Level: "broken", Cause, Evidence: "DROP", Next: "ufw allow 4789/udp" };
    await page.route("**/api/skep/v1/nodes/*/networks*", (route) =>
      route.fulfill({ json: { Findings: [finding], Passed: [], Peers: [] } }),
    );
    await page.goto(`${address}#/networks`);
    await page.getByRole("row", { name: "backend 10.7.0.0/28" }).waitFor();
    await page.getByLabel("Find an address").fill("attached.1");
    await page.getByRole("row", { name: /^backend 10\.7\.0\.\d+ attached\.1/ }).waitFor();
    await page.getByRole("button", { name: "Examine all nodes" }).click();
    await page.getByText("3 of 3 nodes examined, 3 faults").waitFor();
    await page
      .locator(".finding", { hasText: "On m3:" })
      .getByText("ufw allow 4789/udp", { exact: true })
      .waitFor();
  });

  it("adds, tests and removes a receiver, and never shows its URL", async () => {
    let status = 200;
    const webhook = http.createServer((_, response) => response.writeHead(status).end());
    await once(webhook.listen(0, "127.0.0.1"), "listening");
    const { port } = webhook.address() as AddressInfo;
    const dialog = page.getByRole("dialog");
    const act = async (name: string): Promise<void> => {
      await page.getByRole("button", { name, exact: true }).click();
      await dialog.locator("[type=submit]").click();
    };
    try {
      await page.setViewportSize({ width: 360, height: 700 });
      await page.goto(`${address}#/notifications`);
      await page.getByRole("button", { name: "New receiver" }).click();
      await dialog.getByRole("textbox", { name: "Name" }).fill("chat");
      await dialog.getByRole("textbox", { name: "URL" }).fill(`http://127.0.0.1:${port}/s3cret`);
      await dialog.getByText("swarm notify add --name chat", { exact: true }).waitFor();
      await dialog.locator("[type=submit]").click();
      await act("Test");
      await dialog.waitFor({ state: "detached" });
      await page.getByRole("row", { name: "chat delivered" }).waitFor();

      status = 500;
      await act("Test");
      await dialog.getByRole("alert").getByText("did not accept the test").waitFor();
      await page.reload();
      await page.getByRole("row", { name: /chat failed .*500/ }).waitFor();
      assert.doesNotMatch(await page.content(), /s3cret/);
      await assertReadable(page, "notifications");
      await act("Remove");
      await page.getByText("No receivers.").waitFor();
    } finally {
      webhook.close().closeAllConnections();
    }
  });

  it("shows what is wrong with a site, as text and also on a phone", async () => {
    const Problem = { Text: MARKUP, Next: "point the domain at the swarm" };
    const site = { URL: "https://shop.example.com", ServiceName: "web", State: "failing", Problem };
    await page.route("**/api/skep/v1/sites*", (route) => route.fulfill({ json: [site] }));
    await page.setViewportSize({ width: 360, height: 700 });
    await page.goto(`${address}#/sites`);
    await page.getByText(`${MARKUP}. Next: point the domain at the swarm`).waitFor();
    await assertReadable(page, "sites");
  });

  it("shows markup as text on every screen", async () => {
    const replace = async (what: string, change: (one: object) => object): Promise<void> => {
      await page.route(`**/api/${what}?*`, async (route) => {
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
    for (const screen of [
      ...SCREENS,
      "nodes",
      "services",
      `services/${encodeURIComponent(MARKUP)}`,
    ]) {
      await page.goto(`${address}#/${screen}`);
      await page.locator("main").getByText(MARKUP).first().waitFor();
      assert.equal(await page.locator("img").count(), 0);
    }
    assert.notEqual(await page.title(), "owned");
    await page.unrouteAll({ behavior: "wait" });
  });

  for (const colorScheme of ["light", "dark"] as const)
    it(`can be read on every screen, also on a phone (${colorScheme})`, async () => {
      await page.setViewportSize({ width: 360, height: 700 });
      await page.emulateMedia({ colorScheme });
      for (const screen of [...SCREENS, "services/crashes"]) {
        await page.goto(`${address}#/${screen}`);
        await page.locator("h1").waitFor();
        await assertReadable(page, screen);
      }
    });

  it("escapes bidirectional control characters", async () => {
    await cluster.create("reversed", { script: 'echo "$TEXT"; exit 3', env: ["TEXT=a\u202eb"] });
    await page.goto(`${address}#/services/reversed`);
    await page
      .locator(".log")
      .getByText(String.raw`a\u202eb`)
      .first()
      .waitFor();
    await page.getByRole("button", { name: "Show values" }).click();
    await page.getByText(String.raw`TEXT=a\u202eb`).waitFor();
    assert.doesNotMatch(await page.content(), /\u202e/);
  });

  it("requires the link, which works only once", async () => {
    const other = await browser.newContext();
    const stranger = await other.newPage();
    const link = await linkOf(command);
    assert.equal((await stranger.goto(link))?.status(), 404);
    const engine = new URL("api/nodes", address).href;
    assert.equal((await stranger.goto(engine))?.status(), 403);
  });
});

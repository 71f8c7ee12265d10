import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import type { Browser, Locator, Page } from "playwright-core";
import { sandboxRefusal } from "../../worker/runtime/process/sandbox.ts";
import { needOverlays } from "../docker/network/fixture.ts";
import { createTestCa } from "../fakes/certificates.ts";
import { reservePort } from "../fakes/reserve-port.ts";
import { skipWhere } from "../skip-where.ts";
import { until, useCluster } from "../system/cluster.ts";
import { RunningCommand, SWARM } from "../system/swarm-process.ts";
import { chromiumPath, linkOf, openBrowser } from "./open-browser.ts";
import { assertReadable } from "./readable.ts";
import { formTeamSwarm } from "./team-swarm.ts";

const WAIT_MS = 90_000;
/** A directory for a screenshot of every screen. */
const PICTURES = process.env["SKEP_PICTURES"];

const LOOKS = {
  light: { colorScheme: "light", width: 1360, height: 860 },
  dark: { colorScheme: "dark", width: 1360, height: 860 },
  phone: { colorScheme: "light", width: 360, height: 740 },
} as const;

const API = String.raw`[ -n "$$DATABASE_URL" ] || { echo "DATABASE_URL is not set" >&2; exit 3; }
        echo "signing with $$(cat /run/secrets/api_key)"
        while :; do printf '\033[32m200\033[0m GET /orders \033[36m%s ms\033[0m\n' $$(($$(date +%N | cut -c4) + 4)); head -c 3000000 /dev/zero | cksum >/dev/null; sleep 2; done`;

const compose = (mount: string, isAdmin: boolean): string => `x-process: &process
  labels: { skep.runtime: process }
services:
  api:
    image: process
    command:
      - sh
      - -c
      - |
        ${API}
    environment: { LOG_LEVEL: info }
    secrets: [api_key]
    ${isAdmin ? "networks: [host]" : "user: nobody"}
    deploy:
      <<: *process
      replicas: 2
      restart_policy: { delay: 1s }
      update_config: { parallelism: 0, monitor: 1s }
      rollback_config: { parallelism: 0, monitor: 1s }
      resources: { limits: { memory: 256M }, reservations: { memory: 64M } }
  db:
    image: process
    command: [sh, -c, "until echo row >>${mount}/rows; do sleep 1; done; exec sleep 86400"]
    volumes: ["data:${mount}"]
    ${isAdmin ? "networks: [host]" : "user: nobody"}
    deploy: *process
networks:
  host: { external: true }
volumes:
  data:
secrets:
  api_key: { external: true }
`;

function dailyWork(this: Mocha.Suite, isAdmin: boolean): void {
  this.timeout(4 * WAIT_MS);
  // Runs before the cluster is removed.
  after(async () => {
    await browser?.close();
    await Promise.all(commands.map((command) => command.stop()));
    for (const cleanup of cleanups.reverse()) await cleanup();
  });
  const cluster = useCluster(0, 0);
  const file = (name: string): string => path.join(cluster.root, name);
  const commands: RunningCommand[] = [];
  const errors: string[] = [];
  const cleanups: (() => unknown)[] = [];
  let browser: Browser;
  let page: Page;
  let port = 0;

  /** Opens the dashboard with the token of a person. */
  async function login(who: string): Promise<Page> {
    const flags = ["--tlscacert", file("ca"), "--token-file", file(who), "dashboard", "--url"];
    const command = new RunningCommand([SWARM, "-H", `tcp://localhost:${port}`, ...flags]);
    commands.push(command);
    const opened = await open(await linkOf(command));
    await opened.locator("header", { hasText: who }).waitFor();
    return opened;
  }

  async function open(url: string): Promise<Page> {
    const opened = await browser.newPage({ viewport: LOOKS.light, ignoreHTTPSErrors: true });
    opened.setDefaultTimeout(WAIT_MS);
    opened.on("pageerror", (error) => errors.push(error.message));
    opened.on(
      "console",
      (line) => /^Loading .* Content Security/.test(line.text()) && errors.push(line.text()),
    );
    await opened.goto(url);
    return opened;
  }

  before(async function () {
    skipWhere(this, chromiumPath() === "" ? "needs Chromium" : sandboxRefusal());
    fs.mkdirSync(file("mnt"));
    browser = await openBrowser(chromiumPath());
    if (!isAdmin) {
      await needOverlays(this);
      page = await open(await formTeamSwarm(cluster, cleanups));
      await button("Continue with localhost").click();
      await page.getByLabel("Account").fill("ada");
      await button("Sign in").click();
      return page.locator("header", { hasText: "operator for shop" }).waitFor();
    }
    const { roots, certificate, key } = await (await createTestCa()).issue({ nodeId: "localhost" });
    const entry = (role: string, name: string): string =>
      `${role} name=${name} token=${createHash("sha256").update(name).digest("hex")}\n`;
    const access = entry("admin", "ops") + entry("viewer", "support");
    const files = { ca: roots, cert: certificate, key, access, ops: "ops", support: "support" };
    for (const [name, content] of Object.entries(files)) fs.writeFileSync(file(name), content);
    port = await reservePort();
    const tls = ["--tlscacert", file("ca"), "--tlscert", file("cert"), "--tlskey", file("key")];
    const flags = ["--host", `tcp://127.0.0.1:${port}`, ...tls, "--access", file("access")];
    await cluster.init(await cluster.add("m1", ["--runtime", "process", ...flags]));
    for (const name of ["w1", "w2"]) await cluster.join(await cluster.add(name), "Worker");
    await cluster.allReady(1);
    page = await login("ops");
  });

  afterEach(() => assert.deepEqual(errors.splice(0), []));

  const button = (name: string, within: Page | Locator = page): Locator =>
    within.getByRole("button", { name, exact: true });
  const dialog = (): Locator => page.getByRole("dialog");
  const row = (text: string): Locator => page.locator("tbody tr", { hasText: text });
  const go = (name: string): Promise<void> =>
    page.locator("nav").getByRole("link", { name }).click();
  const specOf = async (name: string): Promise<string> =>
    JSON.stringify((await cluster.service(name)).Spec);

  /** Checks the page in each display variant, and saves screenshots on request. */
  async function look(name: string): Promise<void> {
    for (const [title, { colorScheme, ...size }] of Object.entries(LOOKS)) {
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize(size);
      await page.evaluate("new Promise((drawn) => requestAnimationFrame(() => setTimeout(drawn)))");
      if (PICTURES) await page.screenshot({ path: path.join(PICTURES, `${name}-${title}.png`) });
      await assertReadable(page, `${name}, ${title}`);
    }
    await page.setViewportSize(LOOKS.light);
  }

  /** Confirms the open dialog, which must show `command`. */
  async function confirm(command: string | RegExp): Promise<void> {
    await dialog().locator(".command", { hasText: command }).waitFor();
    await dialog().locator("[type=submit]").click();
    await page.locator("body:not(:has(dialog)), dialog [role=alert]").waitFor();
    assert.deepEqual(await dialog().allInnerTexts(), []);
  }

  async function assertNotOffered(screen: string, action: string): Promise<void> {
    await page.locator("h1", { hasText: screen }).waitFor();
    assert.equal(await button(action).count(), 0);
  }

  async function search(words: string, entry: string): Promise<void> {
    await page.keyboard.press("/");
    await page.keyboard.type(words);
    await page.getByRole("option", { name: entry, selected: true }).waitFor();
    await page.keyboard.press("Enter");
  }

  it("creates a secret", async () => {
    await go("Secrets");
    await button("New secret").click();
    await dialog().getByRole("textbox", { name: "Name" }).fill("api_key");
    await dialog().getByRole("textbox", { name: "Content" }).fill("first-kéy");
    await confirm("swarm secret create api_key FILE");
    await row("api_key").getByText("unused").waitFor();
  });

  it("deploys a stack, after showing an inline error and the plan", async () => {
    await go("Stacks");
    await page.getByRole("link", { name: "Deploy a stack" }).click();
    await page.getByLabel("Name", { exact: true }).fill("shop");
    const text = compose(file("mnt"), isAdmin);
    await page
      .getByRole("textbox", { name: "compose.yaml" })
      .fill(text.replace("replicas: 2", "replicas: two"));
    await button("Review the plan").click();
    await page
      .getByRole("alert")
      .filter({ hasText: /Line 18.*replicas/ })
      .waitFor();
    await page.locator(".cm-lintRange-error").waitFor();
    const upload = { name: "shop.yaml", mimeType: "text/yaml", buffer: Buffer.from(text) };
    await page.getByLabel("Upload Compose files").setInputFiles(upload);
    await button("Replace my files").click();
    await page.getByRole("textbox", { name: "shop.yaml" }).waitFor();
    await button("Review the plan").click();
    await page.locator(".diff .added", { hasText: "service shop_api" }).waitFor();
    await page.getByText("swarm up -p shop -f shop.yaml").waitFor();
    await look("editor");
    await button("Deploy this plan").click();
    await row("shop_db").getByText("1/1").waitFor();
  });

  it("finds out why a task crashes, and fixes its environment", async () => {
    await go("Overview");
    const finding = page.locator(".finding", { hasText: "shop_api keeps failing" });
    await finding.getByText("DATABASE_URL is not set").waitFor();
    await finding.getByRole("link", { name: "Open the log" }).click();
    await page.locator(".title .state.bad").waitFor();
    await page.locator(".log").getByText("DATABASE_URL is not set").first().waitFor();
    await look("service-broken");
    await button("Edit environment", finding).click();
    await dialog()
      .getByRole("textbox", { name: "Variables" })
      .fill("LOG_LEVEL=info\nDATABASE_URL=postgres://db/a b");
    await look("environment");
    await confirm("swarm service update --env-add 'DATABASE_URL=postgres://db/a b' shop_api");
    await page.getByRole("combobox", { name: "Replica" }).selectOption("");
    await page.locator(".log").getByText("signing with first-kéy").first().waitFor();
    await page.locator(".log .ansi-green", { hasText: "200" }).first().waitFor();
    // The log can be ahead of the page's services, and an action on the old spec would be refused.
    await page.getByText("shop_api: update completed").waitFor();
  });

  it("scales it from the search", async () => {
    await search("scale api", "Scale shop_api");
    await dialog().getByRole("spinbutton").fill("4");
    await confirm("swarm service scale shop_api=4");
    await page.getByText("4 of 4 tasks run").waitFor();
  });

  it("rotates its secret, and rolls that back", async () => {
    await go("Secrets");
    await button("Rotate", row("shop_api")).click();
    await dialog().getByRole("textbox", { name: "Content" }).fill("second-key");
    await confirm(/--secret-rm api_key --secret-add source=api_key_v2,target=api_key/);
    await row("api_key_v2").getByRole("link", { name: "shop_api" }).click();
    await page.locator(".log").getByText("signing with second-key").first().waitFor();
    await button("Roll back").first().click();
    await confirm("swarm service rollback shop_api");
    assert.doesNotMatch(await specOf("shop_api"), /api_key_v2/);
    await page.getByText("shop_api: rollback completed").waitFor();
  });

  it("moves a volume, backs it up, and as an admin drains the node that it has left", async () => {
    await go("Volumes");
    const from = await row("shop_db.1").getByRole("link").first().innerText();
    // A new volume belongs to root, and a process has no image that could give it another owner.
    const data = file(`${from}/runtime/processes/volumes/shop_data/_data`);
    fs.chmodSync(data, 0o777);
    await until("it has a row", async () => fs.existsSync(path.join(data, "rows")) || undefined);
    await button("Move").click();
    await dialog().locator("[type=submit]").click();
    await dialog().getByText(`The old data stays on ${from}`).waitFor();
    await button("Close").click();
    await row("unused").getByText("superseded").last().waitFor();
    await row("shop_db.1").getByText("current").last().waitFor();
    assert.equal(await button("Remove", row("shop_db.1")).count(), 0);
    await look("volumes");
    await button("Download", row("shop_db.1")).click();
    const downloaded = page.waitForEvent("download");
    await confirm("swarm backup volume save");
    const archive = await (await downloaded).path();
    assert.equal(execFileSync("tar", ["-xOf", archive, "./rows"]).toString(), "row\nrow\n");
    await row("unused").getByRole("link", { name: from }).click();
    if (!isAdmin) return assertNotOffered(from, "Drain");
    await button("Drain").click();
    await dialog().getByText("will move to other nodes").waitFor();
    await look("drain");
    await confirm(`swarm node drain ${from}`);
    await page.getByText("It has no tasks.").waitFor();
    await cluster.running("shop_api", 4);
    await button("Edit labels").click();
    await dialog().getByRole("textbox", { name: "Labels" }).fill("zone=a");
    await confirm(`swarm node update --label-add zone=a ${from}`);
    await button("Activate").click();
    await confirm(`swarm node activate ${from}`);
    await page.getByText("zone=a").waitFor();
  });

  it("creates a network, and as an admin a token with which a node joins", async () => {
    await search("create network", "Create an overlay network");
    await dialog().getByRole("textbox", { name: "Name" }).fill("backend");
    await confirm("swarm network create backend");
    await (await cluster.manager()).get("/networks/backend");
    await go("Nodes");
    if (!isAdmin) return assertNotOffered("Nodes", "Add a node");
    await button("Add a node").click();
    await dialog().locator("[type=submit]").click();
    const line = await dialog().getByText("swarm join --token").innerText();
    await button("Close").click();
    const joined = await (await cluster.add("w3")).swarm(...line.split(" ").slice(1));
    assert.equal(joined.code, 0, joined.err);
    await row("w3").getByRole("link").click();
    await button("Remove").click();
    await confirm("swarm node rm --force w3");
    await until("it is gone", async () => (await cluster.list()).length === 3 || undefined);
  });

  it("edits the stored file of the stack, and shows the difference", async () => {
    await search("edit stack", "Edit stack shop");
    await page.getByRole("textbox", { name: "shop.yaml" }).getByText("api_key").first().waitFor();
    await button("Review the plan").click();
    await page.getByText("Your edits change no service").waitFor();
    await page.getByText("Variables, other files and options").click();
    await page.getByLabel("Undo changes made outside the files").check();
    await button("Review the plan").click();
    await page.locator(".diff .removed", { hasText: "Replicas: 4" }).waitFor();
    await page.locator(".diff .changed", { hasText: "-DATABASE_URL" }).waitFor();
    if (!isAdmin) return;
    const privileged = "services: { api: { image: x, privileged: true } }";
    await page.getByRole("textbox", { name: "shop.yaml" }).fill(privileged);
    await button("Review the plan").click();
    await page.getByText("has no effect without swarm stack deploy --allow-privileged").waitFor();
    await page.getByLabel("Allow privileged").check();
    await button("Review the plan").click();
    await page
      .locator(".diff .changed", { hasText: "gains access to its nodes: privileged" })
      .waitFor();
    await page.getByText("swarm stack deploy -c shop.yaml --allow-privileged shop").waitFor();
  });

  it("shows a rollout's steps, and which tasks are old and new", async () => {
    const manager = await cluster.manager();
    const flags = "--detach --update-steps 25%,wait,50% --env-add RELEASE=2 shop_api".split(" ");
    assert.equal((await manager.swarm("service", "update", ...flags)).code, 0);
    await search("shop_api", "shop_api");
    await page.getByText("Step 2: waiting for you").waitFor();
    await page.getByText("1 of 4 new tasks run, and 3 old ones").waitFor();
    assert.equal(await page.locator(".badge.old").count(), 3);
    await page.locator(".chart canvas").nth(2).waitFor();
    await look("service");
  });

  it("can be read on every screen", async () => {
    await cluster.create("mailer", {
      script: 'echo "connect: connection refused" >&2; exit 1',
      spec: isAdmin ? {} : { Labels: { "skep.runtime": "process", "skep.team": "shop" } },
    });
    await go("Overview");
    await page.getByText("connect: connection refused").waitFor();
    await page
      .locator(".chart", { hasText: /Memory \d[\d.]*MiB/ })
      .locator("canvas")
      .waitFor();
    await look("overview");
    for (const name of (await page.locator("nav a").allInnerTexts()).slice(1)) {
      await go(name);
      await page
        .locator("main :is(table, .steps, .empty:not(:has-text('…')), .command)")
        .first()
        .waitFor();
      await look(name.toLowerCase());
    }
    for (const [words, entry] of Object.entries({
      "stack shop": "shop stack",
      "node m1": "m1 node",
    })) {
      await search(words, entry);
      await row("shop_").or(page.getByText("It has no tasks.")).first().waitFor();
      await look(words.split(" ")[0] ?? "");
    }
    await page.keyboard.press("/");
    await page.keyboard.type("shop");
    await look("search");
    await page.keyboard.press("Escape");
  });

  if (isAdmin)
    it("offers a viewer no action", async () => {
      const viewer = await login("support");
      const { ID } = await cluster.object(cluster.node("w1"));
      const screens = await viewer
        .locator("nav a")
        .evaluateAll((all) => all.map((a) => a.getAttribute("href")));
      assert.ok(!screens.includes("#/secrets") && screens.includes("#/volumes"), screens.join());
      for (const hash of [...screens, "#/services/shop_api", "#/stacks/shop", `#/nodes/${ID}`]) {
        await viewer.goto(new URL(hash ?? "", viewer.url()).href);
        await viewer
          .locator("main :is(table, .steps, .empty:not(:has-text('…')), .command)")
          .first()
          .waitFor();
        const offers = viewer.locator(".actions button, a.button, a[href$=terminal], .banner");
        assert.deepEqual(await offers.allInnerTexts(), [], hash ?? "");
      }
      await viewer.keyboard.press("/");
      await viewer.keyboard.type("shop_api");
      assert.deepEqual(await viewer.getByRole("option").locator("span").allInnerTexts(), [
        "shop_api",
      ]);
    });

  it("removes the stack, after listing what will be removed", async () => {
    await search("remove stack shop", "Remove stack shop");
    await dialog()
      .getByText(/This removes 2 services: shop_(api|db), shop_(db|api)\./)
      .waitFor();
    await confirm("swarm stack rm shop");
    await page.getByText("No stacks.").waitFor();
  });
}

describe("daily work in the dashboard, without a terminal", () => {
  describe("as an admin", function () {
    dailyWork.call(this, true);
  });
  describe("as a team's operator, after a login at the provider", function () {
    dailyWork.call(this, false);
  });
});

import assert from "node:assert/strict";
import path from "node:path";
import type { Browser, Locator, Page } from "playwright-core";
import { reservePort } from "../fakes/reserve-port.ts";
import { skipWhere } from "../skip-where.ts";
import { useCluster } from "../system/cluster.ts";
import { chromiumPath, openBrowser } from "./open-browser.ts";
import { assertReadable } from "./readable.ts";

const WAIT_MS = 45_000;
/** A directory for screenshots. */
const PICTURES = process.env["SKEP_PICTURES"];

describe("teams in the dashboard", function () {
  this.timeout(6 * WAIT_MS);
  const cluster = useCluster(0, 0);
  const errors: string[] = [];
  const swarm = async (line: string): Promise<string> => {
    const { code, out, err } = await cluster.node("m1").swarm(...line.split(" "));
    assert.equal(code, 0, err);
    return out;
  };
  let browser: Browser;
  let admin: Page;
  let operator: Page;
  let viewer: Page;
  let origin = "";

  const row = (page: Page, text: string): Locator =>
    page.locator("tbody tr", { hasText: text }).first();
  const button = (within: Page | Locator, name: string): Locator =>
    within.getByRole("button", { name, exact: true }).first();
  const go = (page: Page, hash: string): Promise<unknown> =>
    page.goto(new URL(hash, page.url()).href);

  async function login(token: string): Promise<Page> {
    const page = await browser.newPage({ ignoreHTTPSErrors: true });
    page.setDefaultTimeout(WAIT_MS);
    page.on("pageerror", (error) => errors.push(error.message));
    await page.goto(`${origin}/dashboard/`);
    await page.getByLabel("Token or invitation").fill(token.trim());
    await button(page, "Log in").click();
    await page.locator("header .user").or(button(page, "Continue")).click();
    await page.locator("header .user").waitFor();
    return page;
  }

  /** Runs the action of a button. Returns the token that it shows, if any. */
  async function act(
    opener: Locator,
    fields: Record<string, string>,
    command: string,
  ): Promise<string> {
    const page = opener.page();
    const dialog = page.getByRole("dialog");
    await opener.click();
    for (const [name, value] of Object.entries(fields))
      if (name === "Team" || name === "Role")
        await dialog.getByRole("combobox", { name }).selectOption(value);
      else await dialog.getByRole("textbox", { name }).fill(value);
    await dialog.locator(".command", { hasText: command }).waitFor();
    await dialog.locator("[type=submit]").click();
    await page.locator("body:not(:has(dialog [type=submit])), dialog [role=alert]").waitFor();
    assert.deepEqual(await dialog.getByRole("alert").allInnerTexts(), []);
    const [token = ""] = await dialog.locator("code").allInnerTexts();
    await page.keyboard.press("Escape");
    return token;
  }

  async function look(page: Page, name: string): Promise<void> {
    for (const width of [360, 1360]) {
      await page.setViewportSize({ width, height: 860 });
      await page.evaluate("new Promise((drawn) => requestAnimationFrame(() => setTimeout(drawn)))");
      if (PICTURES) await page.screenshot({ path: path.join(PICTURES, `${name}-${width}.png`) });
      await assertReadable(page, name);
    }
  }

  before(async function () {
    skipWhere(this, chromiumPath() === "" ? "needs Chromium" : "");
    await cluster.init(await cluster.add("m1"));
    const opened = await swarm(`access open --port ${await reservePort()}`);
    origin = /https:\S+/.exec(opened)?.[0] ?? "";
    browser = await openBrowser(chromiumPath());
    admin = await login(await swarm("token create --role admin ops"));
  });
  afterEach(() => assert.deepEqual(errors.splice(0), []));
  after(() => browser?.close());

  it("lets an admin create a team with a quota, members and a token", async () => {
    await go(admin, "#/teams");
    await act(button(admin, "New team"), { Name: "red", Ports: "2" }, "team create --ports 2 red");
    await act(button(admin, "Edit quota"), { Tasks: "5", Ports: "" }, "--tasks 5 --ports none red");
    await row(admin, "0 of 5").waitFor();
    const Team = "red";
    operator = await login(
      await act(button(admin, "Invite"), { Name: "ann", Team }, "--ttl 3d ann"),
    );
    viewer = await login(
      await act(
        button(admin, "New token"),
        { Name: "wall", Team, Role: "viewer" },
        "--role viewer",
      ),
    );
    await act(
      button(admin, "Grant a role"),
      { Name: "bob", Team },
      "--team red --role operator bob",
    );
    await act(button(row(admin, "bob"), "Change role"), { Role: "viewer" }, "--team red bob");
    assert.match(await swarm("access ls"), /bob +user +viewer +red/);
    await look(admin, "teams");
  });

  it("lets an operator create a secret and a config, and shows the config", async () => {
    for (const kind of ["secret", "config"]) {
      await go(operator, `#/${kind}s`);
      await act(button(operator, `New ${kind}`), { Name: "site", Content: "grüezi" }, "site FILE");
    }
    await operator.locator("summary").click();
    await operator.getByText("grüezi").waitFor();
  });

  it("lets an operator create and remove a network", async () => {
    await go(operator, "#/networks");
    await act(button(operator, "New network"), { Name: "back" }, "network create");
    await act(button(row(operator, "back"), "Remove"), {}, "network rm back");
    await row(operator, "back").waitFor({ state: "detached" });
  });

  it("starts Rotate with the config's content", async () => {
    await swarm(
      "service create -d --name web --runtime process --label skep.team=red --network host --config site --constraint node.labels.gpu==yes -- sleep 600",
    );
    await go(admin, "#/configs");
    await button(admin, "Rotate").click();
    assert.equal(await admin.getByRole("textbox", { name: "Content" }).inputValue(), "grüezi");
    await admin.keyboard.press("Escape");
    await act(button(admin, "Rotate"), {}, "site_v2");
    assert.match(await swarm("config inspect --pretty site_v2"), /skep.team=red.*grüezi/s);
  });

  it("offers a rollback in a finding, and names its target", async () => {
    await go(admin, "#/services/web");
    await admin.locator(".facts").getByText("host", { exact: true }).waitFor();
    await button(admin.locator(".finding"), "Roll back").click();
    await admin.getByText(/This restores revision 1,/).waitFor();
    await admin
      .getByRole("dialog")
      .getByText(/site_v2 → site/)
      .waitFor();
    await swarm("service update -d --env-add A=1 web");
    await admin.locator("dialog [type=submit]").click();
    await admin.getByText(/was changed since you looked at it/).waitFor();
    await admin.keyboard.press("Escape");
  });

  it("shows members their quota, and no screen that fails", async () => {
    for (const page of [operator, viewer]) {
      await go(page, "#/");
      await page.locator("dd", { hasText: "1 of 5" }).waitFor();
      assert.equal(await page.locator("dd", { hasText: "(no limit)" }).count(), 4);
      const links = await page
        .locator("nav a")
        .evaluateAll((all) => all.map((a) => a.getAttribute("href") ?? ""));
      assert.ok(!links.includes("#/teams"));
      const { ID } = await cluster.object(cluster.node("m1"));
      for (const hash of [...links, "#/services/web", `#/nodes/${ID}`]) {
        await go(page, "#/teams");
        await page.getByText("Your role does not allow this screen").waitFor();
        await go(page, hash);
        await page
          .locator("main :is(table, .banner, .empty:not(:has-text('…')), p:has-text('No jobs'))")
          .first()
          .waitFor();
        const wrong = page.locator(page === viewer ? ".banner, .actions button" : ".banner");
        assert.deepEqual(
          await wrong.or(page.getByText(/may (not|only)/)).allInnerTexts(),
          [],
          hash,
        );
      }
    }
    await go(operator, "#/");
    await operator.locator("dd", { hasText: "1 of 5" }).waitFor();
    await look(operator, "member");
  });

  it("offers a time range for charts", async () => {
    await admin.getByLabel("Time range").selectOption("5", { timeout: 4 * WAIT_MS });
    await admin.locator(".chart canvas").first().waitFor();
    await look(admin, "charts");
  });

  it("lets an admin revoke a role and a token", async () => {
    await go(admin, "#/teams");
    await act(button(row(admin, "bob"), "Revoke"), {}, "access revoke --team red bob");
    await act(button(row(admin, "wallprogram"), "Revoke"), {}, "token rm");
    assert.doesNotMatch((await swarm("access ls")) + (await swarm("token ls")), /\b(bob|wall)\b/);
  });
});

import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import type { Browser, Locator, Page } from "playwright-core";
import { Client } from "../../client/client.ts";
import { STACK_LABEL } from "../../contract/api/labels.ts";
import { reservePort } from "../fakes/reserve-port.ts";
import { skipWhere } from "../skip-where.ts";
import { useCluster } from "../system/cluster.ts";
import { chromiumPath, openBrowser } from "./open-browser.ts";

const WAIT_MS = 60_000;

const button = (within: Page | Locator, name: string): Locator =>
  within.getByRole("button", { name, exact: true }).first();
const row = (page: Page, text: string | RegExp): Locator =>
  page.locator("tbody tr", { hasText: text }).first();
const go = (page: Page, hash: string): Promise<unknown> =>
  page.goto(new URL(hash, page.url()).href);

async function type(page: Page, words: string): Promise<void> {
  const input = page.getByRole("combobox", { name: "Search" });
  if (!(await input.isVisible())) await page.keyboard.press("/");
  await input.fill(words);
}

/** Searches for `words`, which must preselect `entry`, and takes that. */
async function take(page: Page, words: string, entry: string): Promise<void> {
  await type(page, words);
  await page.getByRole("option", { name: entry, selected: true }).waitFor();
  await page.keyboard.press("Enter");
}

/** Fills in and confirms the open dialog. Returns the text that it then shows, if any. */
async function confirm(page: Page, fields: Record<string, string> = {}): Promise<string> {
  const dialog = page.getByRole("dialog");
  for (const [name, value] of Object.entries(fields))
    if (name === "Name") await dialog.getByRole("textbox", { name }).fill(value);
    else await dialog.getByRole("combobox", { name }).selectOption(value);
  await dialog.locator("[type=submit]").click();
  await page.locator("body:not(:has(dialog [type=submit])), dialog [role=alert]").waitFor();
  assert.deepEqual(await dialog.getByRole("alert").allInnerTexts(), []);
  const [text = ""] = await dialog.allInnerTexts();
  await page.keyboard.press("Escape");
  return text;
}

describe("access in the dashboard, with two people and three managers", function () {
  this.timeout(4 * WAIT_MS);
  const cluster = useCluster(0, 0);
  const errors: string[] = [];
  let browser: Browser;
  let ada: Page;
  let bob: Page;
  let bobsToken = "";
  /** The dashboard's address on each manager, by the manager's name. */
  const urls = new Map<string, string>();

  async function swarm(line: string): Promise<string> {
    const { code, out, err } = await cluster.node("m2").swarm(...line.split(" "));
    assert.equal(code, 0, err);
    return out + err;
  }

  /** Logs in with the invitation in `text`, in a browser of its own. Returns the page, and the token to save. */
  async function logIn(text: string, manager: string): Promise<[Page, string]> {
    const context = await browser.newContext({ ignoreHTTPSErrors: true });
    context.setDefaultTimeout(WAIT_MS);
    context.on("weberror", (error) => errors.push(error.error().message));
    const page = await context.newPage();
    await page.goto(urls.get(manager)!);
    await page.getByLabel("Token or invitation").fill(/skep_\S+/.exec(text)![0]);
    await button(page, "Log in").click();
    await page.getByText("Save your token").waitFor();
    const token = await page.locator("code").innerText();
    await button(page, "Continue").click();
    await page.locator("header .user").waitFor();
    return [page, token];
  }

  async function invite(fields: Record<string, string>): Promise<string> {
    await go(ada, "#/teams");
    await button(ada, "Invite").click();
    return confirm(ada, fields);
  }

  async function giveShopTo(Team: string): Promise<void> {
    await go(ada, "#/stacks/shop");
    await button(ada, "Give to a team").click();
    await confirm(ada, { Team });
  }

  async function tabOf(page: Page, hash: string): Promise<Page> {
    const tab = await page.context().newPage();
    await tab.goto(new URL(hash, page.url()).href);
    return tab;
  }

  before(async function () {
    skipWhere(this, chromiumPath() === "" ? "needs Chromium" : "");
    await cluster.form(3, 0);
    // The other managers take the next ports.
    const [port] = [await reservePort(), await reservePort(), await reservePort()];
    const opened = await swarm(`access open --port ${port}`);
    // A team's tasks may not run as root.
    const { uid, username } = os.userInfo();
    const container = { User: uid === 0 ? "65534" : username };
    if (uid !== 0) await swarm(`update --process-accounts ${username}`);
    fs.chmodSync(cluster.root, 0o711);
    for (const [, name, origin] of opened.matchAll(/(m\d): (https:\S+)/g))
      urls.set(name!, `${origin}/dashboard/`);
    for (const team of ["red", "blue"]) await swarm(`team create ${team}`);
    const spec = { Labels: { "skep.runtime": "process", [STACK_LABEL]: "shop" } };
    const template = { Placement: { Constraints: ["node.hostname==m2"] } };
    for (const name of ["shop_db", "shop_web"]) {
      await cluster.create(name, {
        script: "echo serving; exec sleep 1000",
        spec,
        template,
        container,
      });
      await cluster.running(name, 1);
    }
    browser = await openBrowser(chromiumPath());
    [ada] = await logIn(await swarm("access invite ada --role admin"), "m2");
  });
  afterEach(() => assert.deepEqual(errors.splice(0), []));
  after(() => browser?.close());

  it("says where an invitation is used, and gives a token that also works outside the page", async () => {
    const text = await invite({ Name: "bob", Team: "red" });
    for (const url of urls.values()) assert.ok(text.includes(url), text);
    [bob, bobsToken] = await logIn(text, "m3");
    const client = await Client.open({ token: bobsToken });
    assert.equal((await client.send("GET /skep/v1/whoami")).Name, "bob");
  });

  it("keeps the role of somebody who is invited again", async () => {
    await invite({ Name: "vic", Team: "red", Role: "viewer" });
    await invite({ Name: "vic", Team: "red" });
    await invite({ Name: "ada", Team: "*" });
    const roles = await swarm("access ls");
    assert.match(roles, /vic +user +viewer +red/);
    assert.match(roles, /ada +user +admin/);
  });

  it("warns the last admin", async () => {
    await button(row(ada, "adawhole swarm"), "Revoke").click();
    await ada.getByText("ada is the last admin").waitFor();
    await button(ada, "Cancel").click();
  });

  it("finds actions by common words, and takes none on a near match", async () => {
    await go(ada, "#/");
    for (const [words, entry] of Object.entries({
      "restart shop": "Restart stack shop",
      "restart db": "Restart shop_db",
      "rollback shop": "Roll back stack shop",
      "delete project shop": "Remove stack shop",
      "assign shop": "Give stack shop to a team",
      "logs web": "Log of shop_web",
      "terminal web": "Open a terminal in shop_web",
      backup: "Volumes",
      invite: "Invite a user",
    })) {
      await type(ada, words);
      await ada.getByRole("option", { name: entry, selected: true }).waitFor();
    }
    for (const words of ["restart sho", "start shop", "restart", "remove shop_d", "terminal"]) {
      await type(ada, words);
      await ada.getByText("Choose one with the arrow keys").waitFor();
      await ada.keyboard.press("Enter");
      assert.equal(await ada.locator("#entries [aria-selected=true]").count(), 0, words);
      assert.equal(await ada.getByRole("combobox", { name: "Search" }).inputValue(), words);
    }
    await type(ada, "remove shop_d");
    await ada.keyboard.press("ArrowDown");
    await ada.keyboard.press("Enter");
    await ada.getByRole("heading", { name: "Remove service shop_db" }).waitFor();
    await button(ada, "Cancel").click();
  });

  it("opens the log of the task that crashed", async () => {
    const cause = path.join(cluster.root, "cause");
    fs.writeFileSync(cause, "Error: no database\n");
    await cluster.create("api", {
      script: `cat ${cause}; exit 1`,
      template: { RestartPolicy: { Condition: "any", Delay: 3e9 } },
    });
    const finding = ada.locator(".finding", { hasText: "api keeps failing" });
    await finding.locator("pre", { hasText: "no database" }).waitFor();
    await finding.getByRole("link", { name: "Open the log" }).click();
    await ada.locator(".log").getByText("no database").waitFor();
    const id = await ada.getByRole("combobox", { name: "Replica" }).inputValue();
    const task = (await cluster.tasks("api")).find(({ ID }) => ID === id);
    assert.equal(task?.Status.State, "failed");

    // The link to a task that has been removed leads to the log of the service.
    await ada.goto(ada.url().replace(id, "0".repeat(id.length)));
    await ada.reload();
    await ada.locator(".log").getByText("no database").waitFor();
    assert.equal(await ada.getByRole("combobox", { name: "Replica" }).inputValue(), "");
    await swarm("service rm api");
  });

  it("gives a project to a team, and ends the former team's terminals after a manager was killed", async () => {
    await giveShopTo("red");
    await cluster.node("m1").stop("SIGKILL");
    await cluster.leader();
    await go(bob, "#/");
    await bob.reload();
    await bob.getByText("shop", { exact: true }).first().waitFor();
    const other = await tabOf(bob, "#/services/shop_db");
    await other.locator(".log").getByText("serving").waitFor();
    await take(bob, "shell web", "Open a terminal in shop_web");
    await other.getByRole("link", { name: "Terminal", exact: true }).click();
    for (const tab of [bob, other])
      await tab.locator(".xterm-rows", { hasText: /[#$]\s*$/ }).waitFor();

    for (const tab of [bob, other])
      assert.equal(await tab.locator(".terminal > [role=status]").count(), 0);
    await giveShopTo("blue");
    for (const tab of [bob, other]) await tab.getByText("no longer have access").waitFor();
    await other.close();
  });

  it("gives an old session and token nothing of a later invitation", async () => {
    await go(bob, "#/");
    const other = await tabOf(bob, "#/services");
    await other.locator("header .user").waitFor();
    await go(ada, "#/teams");
    await button(row(ada, "bobred"), "Revoke").click();
    await confirm(ada);
    const text = await invite({ Name: "bob", Team: "blue" });
    await other.reload();
    for (const tab of [bob, other]) await tab.getByLabel("Token or invitation").waitFor();
    await bob.getByLabel("Token or invitation").fill(bobsToken);
    await button(bob, "Log in").click();
    await bob.getByText("wrong, used, expired").waitFor();
    await bob.context().close();
    [bob] = await logIn(text, "m3");
    await bob.getByText("operator for blue").waitFor();
  });

  it("does not record the removal of a revoked login's session under the next person's name", async () => {
    await button(row(ada, "boblogin"), "Revoke").click();
    await confirm(ada);
    await bob.getByLabel("Token or invitation").waitFor();
    await logIn(await invite({ Name: "eve", Team: "red" }), "m3");
    await go(ada, "#/history");
    await row(ada, "the removal of ended tokens").waitFor();
    const rows = await ada.locator("tbody tr", { hasText: "bob" }).allInnerTexts();
    assert.deepEqual(
      rows.filter((text) => /\beve\b/.test(text)),
      [],
    );
  });
});

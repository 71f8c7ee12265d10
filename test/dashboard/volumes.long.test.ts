import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import type { Browser, Locator, Page } from "playwright-core";
import type { Caller } from "../../contract/api/skep-types.ts";
import { sandboxRefusal } from "../../worker/runtime/process/sandbox.ts";
import { skipWhere } from "../skip-where.ts";
import { until, useCluster } from "../system/cluster.ts";
import type { RunningCommand } from "../system/swarm-process.ts";
import { chromiumPath, linkOf, openBrowser } from "./open-browser.ts";
import { assertReadable } from "./readable.ts";

const WAIT_MS = 60_000;

describe("the volume of a stopped replica in the dashboard", function () {
  this.timeout(3 * WAIT_MS);
  const cluster = useCluster(chromiumPath() === "" ? 0 : 1, 1);

  it("is not offered for removal, and is named when its node is removed", async function () {
    skipWhere(this, chromiumPath() === "" ? "needs Chromium" : sandboxRefusal());
    const Target = path.join(cluster.root, "mnt");
    fs.mkdirSync(Target);
    await cluster.create("db", {
      script: `echo row >${Target}/rows; exec sleep 3600`,
      container: { Mounts: [{ Type: "volume", Source: "data", Target }] },
      template: { Placement: { Constraints: ["node.role==worker"] } },
    });
    await cluster.running("db", 1);
    const manager = cluster.node("m1");
    assert.equal((await manager.swarm("service", "scale", "db=0")).code, 0);
    await until(
      "db has stopped",
      async () => (await manager.swarm("volume", "ls")).out.includes("db.1 (stopped)") || undefined,
    );
    await using browser = await openBrowser(chromiumPath());
    const page = await browser.newPage();
    page.setDefaultTimeout(WAIT_MS);
    const command = manager.follow("dashboard", "--url");
    try {
      await page.goto(await linkOf(command));
      const volumes = page.locator("nav").getByRole("link", { name: "Volumes" });
      const row = page.locator("tbody tr", { hasText: "db.1 (stopped)" });
      await volumes.click();
      await row.getByRole("button", { name: "Download" }).waitFor();
      assert.equal(await row.getByRole("button", { name: "Remove" }).count(), 0);

      await cluster.node("w1").stop("SIGKILL");
      await page.reload();
      await row.getByText("current, node not reachable").last().waitFor();
      assert.equal(await row.getByRole("button").count(), 0);
      await row.getByRole("link", { name: "w1" }).click();
      await page.getByRole("button", { name: "Remove", exact: true }).click();
      const dialog = page.getByRole("dialog");
      await dialog.getByText("Volume data (current): db.1 (stopped).").waitFor();
      await dialog.getByText("swarm backup recover w1").waitFor();
      await dialog.locator("[type=submit]").click();
      await page.waitForURL(/#\/nodes$/);
      await volumes.click();
      await row.getByText("node removed").last().waitFor();
      await page.setViewportSize({ width: 360, height: 800 });
      await assertReadable(page, "volumes on a phone");
    } finally {
      await command.stop();
    }
  });
});

describe("a move in the dashboard, after a reload", function () {
  this.timeout(3 * WAIT_MS);
  const cluster = useCluster(chromiumPath() === "" ? 0 : 1, 1);
  let browser: Browser;
  let page: Page;
  let command: RunningCommand;
  let [from, to] = ["m1", "w1"];

  const dataOn = (name: string): string =>
    path.join(cluster.node(name).dir, "runtime/processes/volumes/data/_data");
  const letReplicaEnd = (node: string): void =>
    fs.writeFileSync(path.join(dataOn(node), "end"), "");
  const moveButton = (): Locator => page.getByRole("button", { name: "Move", exact: true });
  const outcome = (text: string | RegExp): Locator =>
    page.locator(".outcome", { hasText: "Move of db.1" }).filter({ hasText: text });

  before(async function () {
    skipWhere(this, chromiumPath() === "" ? "needs Chromium" : sandboxRefusal());
    const Target = path.join(cluster.root, "mnt");
    fs.mkdirSync(Target);
    // A move waits for the replica, which ends only when the test lets it.
    await cluster.create("db", {
      script: `trap 'until [ -e ${Target}/end ]; do sleep 0.1; done; rm ${Target}/end; exit' TERM; echo row >${Target}/rows; while :; do sleep 0.1; done`,
      container: { Mounts: [{ Type: "volume", Source: "data", Target }], StopGracePeriod: 120e9 },
    });
    await cluster.running("db", 1);
    if (!fs.existsSync(dataOn(from))) [from, to] = [to, from];
    browser = await openBrowser(chromiumPath());
    page = await browser.newPage();
    page.setDefaultTimeout(WAIT_MS);
    command = cluster.node("m1").follow("dashboard", "--url");
    await page.goto(await linkOf(command));
    await page.locator("nav").getByRole("link", { name: "Volumes" }).click();
  });

  after(async () => {
    await browser?.close();
    await command?.stop();
  });

  /** Begins a move, and reloads the page while the move waits for the replica. */
  async function moveAndReload(): Promise<void> {
    await cluster.running("db", 1);
    await page.reload();
    await moveButton().click();
    await page.locator("dialog [type=submit]").click();
    await page.getByText("It goes on if you close this page").waitFor();
    await page.getByRole("dialog").getByText("Stopping db.1").waitFor();
    await page.reload();
    await outcome(": running.").waitFor();
  }

  it("is shown with its error when it fails", async () => {
    await moveAndReload();
    await cluster.changeNode(cluster.node(to), { Availability: "pause" });
    letReplicaEnd(from);
    const failed = outcome(`: failed. db.1 cannot run on node ${to}.`);
    await failed.waitFor();
    await page.reload();
    await failed.waitFor();
    await assertReadable(page, "a move that has failed");
    const { out } = await cluster.node("m1").swarm("backup", "operations");
    assert.match(out, /^move +db\.1 .* failed +1 +db\.1 cannot run/m);
    await cluster.changeNode(cluster.node(to), { Availability: "active" });
  });

  it("replaces the last result, and its volumes have no actions until it ends", async () => {
    await moveAndReload();
    assert.equal(await outcome("failed").count(), 0);
    await page.getByText(`Volume data is being moved from ${from} to ${to}.`).waitFor();
    assert.equal(await page.locator("tbody").getByRole("button").count(), 0);
    letReplicaEnd(from);
    const row = page.getByRole("row").filter({ has: moveButton() });
    await row.getByRole("link", { name: to }).waitFor();
    await outcome(": succeeded.").waitFor();
  });

  it("is shown as interrupted when its manager was killed", async () => {
    await moveAndReload();
    const manager = cluster.node("m1");
    await manager.stop("SIGKILL");
    manager.start();
    await outcome(": failed. it was interrupted.").waitFor();
  });
});

describe("the backups of a volume in the dashboard", function () {
  this.timeout(3 * WAIT_MS);
  const cluster = useCluster(chromiumPath() === "" ? 0 : 1, 0);

  it("are listed, and restored only after the replica's name is typed", async function () {
    skipWhere(this, chromiumPath() === "" ? "needs Chromium" : sandboxRefusal());
    const Target = path.join(cluster.root, "mnt");
    fs.mkdirSync(Target);
    await cluster.create("db", {
      script: "exec sleep 3600",
      container: { Mounts: [{ Type: "volume", Source: "data", Target }] },
      spec: { Labels: { "skep.runtime": "process", "skep.backup.schedule": "0 3 1 1 *" } },
    });
    await cluster.running("db", 1);
    const manager = cluster.node("m1");
    const rows = (volume: string): string =>
      path.join(manager.dir, "runtime/processes/volumes", volume, "_data/rows");
    fs.writeFileSync(rows("data"), "saved");
    const backup = await manager.swarm("backup", "create", "db");
    assert.equal(backup.code, 0, backup.err);
    fs.writeFileSync(rows("data"), "later");
    await using browser = await openBrowser(chromiumPath());
    const page = await browser.newPage();
    page.setDefaultTimeout(WAIT_MS);
    const command = manager.follow("dashboard", "--url");
    try {
      await page.goto(await linkOf(command));
      await page.locator("nav").getByRole("link", { name: "Volumes" }).click();
      await page.getByRole("row", { name: /^data .*Now .* ago/ }).waitFor();
      await page.route("**/v1/volumes?*", () => {});
      await page.keyboard.press("/");
      for (const query of ["backup", "back up", "backup db"]) {
        await page.getByRole("dialog").locator("input").fill(query);
        await page.getByRole("dialog").getByText("Back up the volumes of db").waitFor();
      }
      await page.keyboard.press("Escape");
      await page.unrouteAll();
      await page.setViewportSize({ width: 360, height: 800 });
      await assertReadable(page, "backups on a phone");
      await page.getByRole("button", { name: "Restore" }).first().click();
      const dialog = page.getByRole("dialog");
      await dialog.getByText(/This replaces all data in data on \w+ with that of/).waitFor();
      await assertReadable(page, "a restore on a phone");
      const confirm = async (typed: string): Promise<void> => {
        await dialog.getByRole("textbox").fill(typed);
        await dialog.getByRole("button", { name: "Restore", exact: true }).click();
      };
      await confirm("db");
      await dialog.getByRole("alert").getByText("Type db.1 to confirm.").waitFor();
      assert.equal(fs.readFileSync(rows("data"), "utf8"), "later");

      const arrival = Promise.withResolvers<void>();
      await page.route("**/volume-backups/restore*", (route) =>
        arrival.promise.then(() => route.continue()),
      );
      await confirm("db.1");
      await dialog.getByText("Sending the request.").waitFor();
      assert.doesNotMatch(await dialog.innerText(), /if you close this page/);
      const leave = 'dispatchEvent(new Event("beforeunload", { cancelable: true }))';
      assert.equal(await page.evaluate(leave), false);
      arrival.resolve();
      // Close is offered while the restore still runs.
      await dialog.locator("[type=submit]").waitFor({ state: "detached" });
      const [kept = ""] = /data\.skep-replaced-\d\w+/.exec(await dialog.innerText()) ?? [];
      assert.equal(fs.readFileSync(rows("data"), "utf8"), "saved");
      assert.equal(fs.readFileSync(rows(kept), "utf8"), "later");
    } finally {
      await command.stop();
    }
  });

  it("stop a service that asks for it, and name the role that a restore needs", async function () {
    skipWhere(this, chromiumPath() === "" ? "needs Chromium" : sandboxRefusal());
    const Target = path.join(cluster.root, "mnt2");
    fs.mkdirSync(Target);
    const Labels = {
      "skep.runtime": "process",
      "skep.backup.schedule": "0 3 1 1 *",
      "skep.backup.stop": "true",
    };
    await cluster.create("pg", {
      script: "exec sleep 3600",
      container: { Mounts: [{ Type: "volume", Source: "pgdata", Target }] },
      spec: { Labels },
    });
    await cluster.running("pg", 1);
    const manager = cluster.node("m1");
    const backup = await manager.swarm("backup", "create", "pg");
    assert.equal(backup.code, 0, backup.err);
    await using browser = await openBrowser(chromiumPath());
    const page = await browser.newPage();
    page.setDefaultTimeout(WAIT_MS);
    const command = manager.follow("dashboard", "--url");
    try {
      const link = await linkOf(command);
      const whoami = page.waitForResponse("**/api/skep/v1/whoami*").then((one) => one.json());
      await page.goto(link);
      const caller = (await whoami) as Caller;
      await page.locator("nav").getByRole("link", { name: "Volumes" }).click();
      await page
        .getByRole("row", { name: /^pgdata / })
        .getByRole("button", { name: "Download" })
        .click();
      const dialog = page.getByRole("dialog");
      assert.equal(await dialog.getByRole("checkbox").isChecked(), true);
      assert.match(
        await dialog.innerText(),
        /database may be unusable[^]*backup volume save --stop/,
      );
      await dialog.getByRole("button", { name: "Cancel" }).click();

      const restore = page.getByRole("button", { name: "Restore" });
      const hint = page.getByText("A restore needs the role admin");
      await restore.first().waitFor();
      assert.equal(await hint.count(), 0);
      const Allowed = caller.Allowed.filter((route) => !route.endsWith("/restore"));
      await page.route("**/api/skep/v1/whoami*", (route) =>
        route.fulfill({ json: { ...caller, Allowed } }),
      );
      await page.reload();
      await hint.waitFor();
      assert.equal(await restore.count(), 0);
    } finally {
      await command.stop();
    }
  });
});

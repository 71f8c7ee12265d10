import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import type { Browser, Locator, Page } from "playwright-core";
import type { Service } from "../../contract/api/service-types.ts";
import { isStopped } from "../../contract/views/stopped.ts";
import { sandboxRefusal } from "../../worker/runtime/process/sandbox.ts";
import { skipWhere } from "../skip-where.ts";
import { until, useCluster } from "../system/cluster.ts";
import type { RunningCommand } from "../system/swarm-process.ts";
import { chromiumPath, linkOf, openBrowser } from "./open-browser.ts";

const WAIT_MS = 40_000;
const SLEEP = "exec sleep 3600";
const CHANGED = /nothing was done, because service \w+ was changed since you looked at it/;

describe("an action in the dashboard applies to what the person saw", function () {
  this.timeout(4 * WAIT_MS);
  const cluster = useCluster(chromiumPath() === "" ? 0 : 1, 0);
  const commands: RunningCommand[] = [];
  let browser: Browser;
  /** Ann has two tabs. Bob has a session of his own. */
  let ann: Page;
  let annsOther: Page;
  let bob: Page;

  async function swarm(...words: readonly string[]): Promise<string> {
    const { code, out, err } = await cluster.node("m1").swarm(...words);
    assert.equal(code, 0, err);
    return out;
  }

  async function stored(name: string): Promise<Service> {
    return (await cluster.manager()).get<Service>(`/services/${name}`);
  }

  async function deploy(name: string, scripts: Record<string, string>): Promise<void> {
    const services = Object.fromEntries(
      Object.entries(scripts).map(([service, script]) => [
        service,
        {
          image: "process",
          command: ["sh", "-c", script],
          networks: ["host"],
          stop_grace_period: script.includes("trap") ? "10m" : "5s",
          volumes: service === "db" ? [`data:${path.join(cluster.root, "mnt")}`] : [],
          deploy: { labels: { "skep.runtime": "process" }, restart_policy: { delay: "100ms" } },
        },
      ]),
    );
    const file = { services, volumes: { data: {} }, networks: { host: { external: true } } };
    const Files = [{ Path: "c.yaml", Data: btoa(JSON.stringify(file)) }];
    const body = { Files, ComposeFiles: ["c.yaml"], ResolveImage: "never" };
    await (await cluster.manager()).post(`/skep/v1/stacks/${name}`, body, WAIT_MS);
  }

  async function person(): Promise<Page> {
    const command = cluster.node("m1").follow("dashboard", "--url");
    commands.push(command);
    const context = await browser.newContext();
    context.setDefaultTimeout(WAIT_MS);
    const page = await context.newPage();
    await page.goto(await linkOf(command));
    await page.locator("nav").waitFor();
    return page;
  }

  before(async function () {
    skipWhere(this, chromiumPath() === "" ? "needs Chromium" : sandboxRefusal());
    fs.mkdirSync(path.join(cluster.root, "mnt"));
    await swarm("update", "--backup-schedule", "off");
    await deploy("shop", { db: SLEEP, web: SLEEP });
    browser = await openBrowser(chromiumPath());
    [ann, bob] = [await person(), await person()];
    annsOther = await ann.context().newPage();
    await annsOther.goto(ann.url());
  });

  after(async () => {
    await browser?.close();
    for (const command of commands) await command.stop();
  });

  const button = (within: Page | Locator, name: string): Locator =>
    within.getByRole("button", { name, exact: true }).first();
  const dialog = (page: Page): Locator => page.getByRole("dialog");
  const submit = (page: Page): Promise<void> => dialog(page).locator("[type=submit]").click();

  async function open(page: Page, screen: string): Promise<void> {
    await page.goto(new URL(`#/${screen}`, page.url()).href);
    await page.reload();
  }

  async function ask(page: Page, screen: string, label: string): Promise<void> {
    await open(page, screen);
    await button(page.locator("main"), label).click();
  }

  async function confirm(page: Page): Promise<void> {
    await submit(page);
    await page.locator("body:not(:has(dialog [type=submit])), dialog [role=alert]").waitFor();
    assert.deepEqual(await dialog(page).getByRole("alert").allInnerTexts(), []);
  }

  async function refused(page: Page, reason: RegExp): Promise<void> {
    await submit(page);
    assert.match(await dialog(page).getByRole("alert").innerText(), reason);
  }

  it("is refused after a colleague's change, and not after a new status", async () => {
    await cluster.create("api", { script: SLEEP });
    await ask(ann, "services/api", "Scale");
    await ask(annsOther, "services/api", "Remove");
    await ask(bob, "services/api", "Scale");
    await bob.getByLabel("Replicas").fill("2");
    await confirm(bob);
    await refused(ann, CHANGED);
    await refused(annsOther, CHANGED);
    assert.equal((await stored("api")).Spec.Mode?.Replicated?.Replicas, 2);

    await cluster.running("api", 2);
    await ask(ann, "services/api", "Remove");
    const { Version } = await stored("api");
    // The start of a running service only changes its `Intent`.
    await (
      await cluster.manager()
    ).post("/skep/v1/intents", { Action: "start", Services: ["api"] });
    assert.notEqual((await stored("api")).Version.Index, Version.Index);
    await confirm(ann);
  });

  it("continues only the step that was shown, and says what an abort undoes", async () => {
    const Labels = { "skep.runtime": "process", "skep.update.steps": "50%, pause 1h, wait" };
    const spec = { Labels, UpdateConfig: { Parallelism: 1, Monitor: 1e8 } };
    await cluster.create("steps", { script: SLEEP, replicas: 2, spec });
    await cluster.running("steps", 2);
    await cluster.update("steps", { script: SLEEP, replicas: 2, spec, env: ["NEW=1"] });
    const phase = async (): Promise<string | undefined> =>
      (await stored("steps")).UpdateStatus?.Release?.Phase;
    for (const page of [ann, bob]) await ask(page, "services/steps", "Continue the rollout");
    await ann.getByText("This ends the pause of step 2").waitFor();
    await confirm(bob);
    await until("the update waits", async () => (await phase()) === "wait");
    await refused(ann, /has gone on to another step/);
    assert.equal(await phase(), "wait");

    await ask(ann, "services/steps", "Abort the rollout");
    await dialog(ann).getByText(/NEW/).waitFor();
    await confirm(ann);
  });

  it("does not stop or remove a service that the dialog has not named", async () => {
    await ask(ann, "stacks/shop", "Stop");
    await ask(annsOther, "stacks/shop", "Remove");
    const slow = `trap 'until [ -e ${cluster.root}/may-stop ]; do sleep 1; done; exit' TERM; sleep 3600 & wait`;
    await deploy("shop", { db: SLEEP, web: SLEEP, slow });
    for (const page of [ann, annsOther]) await refused(page, /shop_slow was added/);
    assert.equal(isStopped((await stored("shop_web")).Spec), false);
  });

  it("goes on after a reload, which shows its progress", async () => {
    await cluster.running("shop_slow", 1);
    await ask(ann, "stacks/shop", "Stop");
    await submit(ann);
    await button(dialog(ann), "Close").waitFor();
    assert.equal(await button(dialog(ann), "Cancel").count(), 0);
    await ann.reload();
    await ann.getByText("shop_slow: stopping").waitFor();
    fs.writeFileSync(path.join(cluster.root, "may-stop"), "");
    await ann.locator(".title .state", { hasText: "stopped" }).waitFor();
    for (const name of ["shop_db", "shop_web"]) {
      await ask(bob, `services/${name}`, "Start");
      await confirm(bob);
      assert.equal((await stored(name)).Intent?.Action, "start");
    }
  });

  it("backs up and restores a project without a schedule, and keeps the result", async () => {
    await cluster.running("shop_db", 1);
    await ask(ann, "stacks/shop", "Back up now");
    await confirm(ann);
    await ask(ann, "stacks/shop", "Back up all");
    await confirm(ann);
    await ask(bob, "stacks/shop", "Restore all");
    await bob.getByText("This replaces all data in shop_data on m1").waitFor();
    await bob.getByText("These stop for the exchange: shop_db.1").waitFor();
    await bob.getByLabel("Type shop to confirm").fill("shop");
    const released = Promise.withResolvers<void>();
    await bob.route("**/volume-backups/restore*", async (route) => {
      await released.promise;
      await route.continue();
    });
    await submit(bob);
    await button(dialog(bob), "Cancel").waitFor({ state: "detached" });
    for (let count = 0; count < 3; count++) await bob.keyboard.press("Escape");
    assert.ok(await dialog(bob).isVisible());
    released.resolve();
    await bob.getByText("Restore shop from its backup: done").waitFor();
    await open(ann, "stacks/shop");
    await ann
      .getByText(/Restore of shop.*: succeeded/)
      .first()
      .waitFor();
  });

  it("does not lead from a finding back to a release that was rolled back", async () => {
    const flag = path.join(cluster.root, "crash");
    const good = `while [ ! -e ${flag} ]; do sleep 0.2; done; exit 1`;
    await deploy("blog", { web: good });
    await cluster.running("blog_web", 1);
    await open(ann, "stacks/blog");
    await ann.getByRole("heading", { name: "Release 1 serving", exact: true }).waitFor();
    await deploy("blog", { web: `echo bad; ${SLEEP}` });
    await ann.getByRole("heading", { name: "Release 2 serving", exact: true }).waitFor();
    await button(ann, "Roll back").click();
    await ann.getByText("This returns to release 1").waitFor();
    await confirm(ann);
    for (const verb of ["stop", "start"]) await swarm(verb, "-p", "blog");
    fs.writeFileSync(flag, "");
    const finding = ann.locator(".finding", { has: button(ann, "Edit environment") });
    await finding.waitFor();
    assert.equal(await button(finding, "Roll back").count(), 0);
    await cluster.removeService("blog_web");
  });

  it("rolls back a stopped project, which stays stopped", async () => {
    await deploy("wiki", { web: SLEEP });
    await open(ann, "stacks/wiki");
    await ann.getByRole("heading", { name: "Release 1 serving", exact: true }).waitFor();
    await deploy("wiki", { web: `true; ${SLEEP}` });
    await swarm("stop", "-p", "wiki");
    await ask(ann, "stacks/wiki", "Roll back");
    await confirm(ann);
    await ann.getByRole("heading", { name: /^Release 3/ }).waitFor();
    await ann.locator(".title .state", { hasText: "stopped" }).waitFor();
    assert.doesNotMatch(await ann.locator("main").innerText(), /rolling (back|out)/);
  });

  it("offers a stopped job's start, and no run", async () => {
    const spec = { Labels: { "skep.runtime": "process", "skep.schedule": "0 3 * * *" } };
    await cluster.create("nightly", {
      script: "true",
      mode: { ReplicatedJob: {} },
      spec,
      template: { RestartPolicy: { Condition: "none" } },
    });
    await open(ann, "jobs");
    await ann.locator(".calendar .run").first().waitFor();
    await swarm("stop", "nightly");
    await button(ann, "Start").waitFor();
    assert.equal(await ann.locator(".calendar .run").count(), 0);
  });

  it("is dropped when the person goes back", async () => {
    await open(ann, "services/shop_db");
    await ask(ann, "services/shop_web", "Remove");
    await ann.goBack();
    await dialog(ann).waitFor({ state: "detached" });
  });

  it("fails while the manager hangs or is dead, and does not run later", async () => {
    const manager = cluster.node("m1");
    const before = (await stored("shop_web")).Intent;
    for (const page of [ann, bob]) await ask(page, "stacks/shop", "Stop");
    manager.freeze();
    try {
      await refused(ann, /^Nothing was sent/);
    } finally {
      manager.thaw();
    }
    await until("Bob can confirm", () => dialog(bob).locator("[type=submit]").isEnabled());
    // A page that knows of the loss disables the action, so the manager dies with the action's first request.
    const killed = Promise.withResolvers<unknown>();
    await bob.route(/\/v1\/whoami\??$/, async (route) => {
      killed.resolve(manager.stop("SIGKILL"));
      await killed.promise;
      await route.continue();
    });
    await refused(bob, /^Nothing was sent/);
    await killed.promise;
    manager.start();
    await cluster.answering(manager);
    await cluster.running("shop_web", 1);
    assert.deepEqual((await stored("shop_web")).Intent, before);
  });
});

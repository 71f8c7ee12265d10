/** What the dashboard's tests with process nodes cannot reach. */
import assert from "node:assert/strict";
import fs from "node:fs";
import type { Browser, Locator, Page } from "playwright-core";
import { chromiumPath, isLive } from "../../../dashboard/open-browser.ts";
import { bareHost } from "../../../lab/kernel-state.ts";
import { DOMAIN } from "../../../lab/team.ts";
import { ADA, missingForGitea, startGitea, type Gitea } from "../../../node/gitea.ts";
import { skipWhere } from "../../../skip-where.ts";
import { until } from "../../../system/until.ts";
import { setUpOffSite } from "./chapters/backups.ts";
import { firstDay } from "./chapters/first-day.ts";
import { openLaptopBrowser } from "./laptop-browser.ts";
import { tell, type Story } from "./story.ts";

const PROVIDER = "id.example.com";
const WAIT_MS = 180_000;

/** Registers the dashboard at Gitea, and makes the members of Ada's organization admins. */
async function trust(story: Story, { issuer, ca }: Gitea, origin: string): Promise<void> {
  const { laptop, site } = story.team;
  for (const machine of site.machines)
    fs.appendFileSync(machine.file("/etc/hosts"), `${laptop.address} ${PROVIDER}\n`);
  laptop.write("/root/gitea.crt", ca);
  const curl = `curl -f --cacert /root/gitea.crt -u ${ADA.name}:${ADA.password}`;
  const create = (path: string, body: object): Promise<string> =>
    laptop.run(`${curl} --json '${JSON.stringify(body)}' ${issuer}/api/v1/${path}`);
  await until("Gitea answers", () => laptop.run(`${curl} ${issuer}/api/v1/version`), WAIT_MS);
  await create("orgs", { username: "staff" });
  const client = JSON.parse(
    await create("user/applications/oauth2", {
      name: "Skep",
      confidential_client: true,
      redirect_uris: [`${origin}/dashboard/callback`],
    }),
  ) as { client_id: string; client_secret: string };
  laptop.write("/root/secret", client.client_secret);
  await story.type(
    `swarm access oidc set --issuer ${issuer} --client-id ${client.client_id} --client-secret-file ~/secret --origin ${origin} --ca-file ~/gitea.crt`,
  );
  await story.type("swarm access grant --group staff --role admin");
}

function dashboard(story: Story): void {
  describe("the dashboard", () => {
    let gitea: Gitea | undefined;
    let browser: Browser | undefined;
    let page: Page;
    let origin: string;
    const open = (route: string): Promise<unknown> => page.goto(`${origin}/dashboard/#/${route}`);
    const button = (name: string): Locator => page.getByRole("button", { name, exact: true });

    before(async function () {
      skipWhere(this, chromiumPath() === "" ? "needs Chromium" : missingForGitea());
      const { laptop, nodes } = story.team;
      const { address } = nodes[0] ?? assert.fail();
      origin = `https://${address}:2376`;
      const enter = bareHost(laptop.namespace).command();
      gitea = await startGitea({ name: PROVIDER, address: laptop.address, port: 3000, enter });
      await story.type("swarm access open");
      await trust(story, gitea, origin);
      const addresses = { [PROVIDER]: laptop.address, [DOMAIN]: address };
      browser = await openLaptopBrowser(story.team, addresses);
      const context = await browser.newContext({ ignoreHTTPSErrors: true });
      context.setDefaultTimeout(WAIT_MS);
      page = await context.newPage();
    });

    afterEach(async function () {
      if (this.currentTest?.state === "failed")
        process.stderr.write(`${page.url()}\n${await page.locator("body").innerText()}\n`);
    });

    after(async () => {
      await browser?.close();
      await gitea?.close();
    });

    it("logs in at Gitea, with the role of a group", async () => {
      await open("");
      await button(`Continue with ${PROVIDER}`).click();
      await page.locator("[name=user_name]").fill(ADA.name);
      await page.locator("[name=password]").fill(ADA.password);
      await page.keyboard.press("Enter");
      await button("Authorize Application").click();
      await page.locator("header .user", { hasText: `oidc:${ADA.email} admin` }).waitFor();
      await isLive(page);
    });

    it("shows the site with its certificate, and leads to it", async () => {
      await open("sites");
      const row = page.getByRole("row", { name: /^https:\S+ shop_web ready .*\d{4}-\d\d-\d\d/ });
      const [shop] = await Promise.all([
        page.waitForEvent("popup"),
        row.getByRole("link", { name: `https://${DOMAIN}` }).click(),
      ]);
      await shop.waitForURL(`https://${DOMAIN}/`);
      assert.equal((await shop.goto(`${shop.url()}motd.txt`))?.status(), 200);
      await shop.close();
    });

    it("runs a command in a container, and follows that container's log", async () => {
      await open("services/shop_db");
      await page.locator(".log li", { hasText: "ready to accept connections" }).first().waitFor();
      const terminal = await page.context().newPage();
      await terminal.goto(page.url());
      await terminal.getByText("opens a terminal").waitFor();
      await terminal.keyboard.press("t");
      await terminal.locator(".xterm-rows", { hasText: /[#$]\s*$/ }).waitFor();
      await terminal.keyboard.type(`psql -U postgres -c "select * from absent_$((6 * 7))"\n`);
      const error = 'relation "absent_42" does not exist';
      await terminal.locator(".xterm-rows", { hasText: error }).waitFor();
      await terminal.close();
      await page.locator(".log li", { hasText: error }).waitFor();
    });

    it("shows what the container uses, or that the kernel does not measure it", async () => {
      // Machines have no controllers where the host has them on cgroup v1.
      const controllers = await story.team.laptop.run("cat /sys/fs/cgroup/cgroup.controllers");
      const caption = (title: string, controller: string, figure: string): Promise<void> => {
        const value = controllers.split(/\s/).includes(controller) ? figure : "not measured";
        return page.locator("figcaption", { hasText: new RegExp(`^${title} ${value}`) }).waitFor();
      };
      await caption("CPUs", "cpu", "[0-9]");
      await caption("Memory", "memory", "[0-9.]+MiB");
    });

    it("backs the project up, and says whether the backup is off-site", async () => {
      await open("stacks/shop");
      await button("Back up all").click();
      const dialog = page.getByRole("dialog");
      await dialog.locator("[type=submit]").click();
      await dialog.locator("[type=submit]").waitFor({ state: "detached" });
      await page.keyboard.press("Escape");
      await open("");
      await page.getByRole("row", { name: /^shop .* ago, not off-site$/ }).waitFor();
      await setUpOffSite(story);
      await page.getByRole("row", { name: /^shop healthy .* ago, off-site$/ }).waitFor();
    });
  });
}

tell("a shop in the dashboard", 1, [firstDay, dashboard]);

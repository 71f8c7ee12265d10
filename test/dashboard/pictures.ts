/**
 * Renews docs/pictures from a shop on three nodes. It is run by hand, as docs/testing.md says. The tasks are processes,
 * because the lab's machines cannot measure usage on every host.
 */
import assert from "node:assert/strict";
import { spawn, type ChildProcess } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import type { Page } from "playwright-core";
import type { Usage } from "../../contract/api/skep-types.ts";
import { until, useCluster } from "../system/cluster.ts";
import { run } from "../system/swarm-process.ts";
import { chromiumPath, linkOf, openBrowser } from "./open-browser.ts";
import { assertReadable } from "./readable.ts";

const PICTURES = path.join(import.meta.dirname, "../../docs/pictures");
const VIEWPORT = { width: 1360, height: 860 };
const WAIT_MS = 360_000;
/** How many points the charts have. */
const POINTS = 9;

/** Each program does a little work, and logs a line every few seconds. */
const LINES = {
  db: "`checkpoint complete: ${40 + (n % 7) * 9} rows written`",
  web: "`GET ${['/', '/cart', '/products/' + n, '/checkout'][n % 4]} 200`",
  worker: "`sent the confirmation of order ${1040 + n}`",
} as const;

async function take(page: Page, name: string): Promise<void> {
  const file = path.join(PICTURES, `${name}.png`);
  await page.screenshot({ path: file });
  await assertReadable(page, name);
  assert.doesNotMatch(
    await page.locator("main").innerText(),
    /\b0B\b|unknown|not measured|\/tmp|unverified/,
  );
  // The package contains the pictures.
  const { code, err } = await run("pngquant", ["--nofs", "--strip", "-f", "-o", file, file]);
  assert.equal(code, 0, err);
}

describe("the pictures of the dashboard", function () {
  this.timeout(2 * WAIT_MS);
  const cluster = useCluster(0, 0).withRealTimeouts();
  let server: ChildProcess | undefined;
  after(() => server?.kill());

  async function swarm(line: string): Promise<void> {
    const { code, out, err } = await cluster.node("machine1").swarm(...line.split(" "));
    assert.equal(code, 0, out + err);
  }

  /** Uses the API, because the command would add this machine's name and paths to the release. */
  async function deploy(release: number, webLabels: object = {}): Promise<void> {
    const folder = path.join(cluster.root, "shop");
    const data = path.join(folder, "data");
    fs.mkdirSync(data, { recursive: true });
    for (const [name, line] of Object.entries(LINES))
      fs.writeFileSync(
        path.join(folder, `${name}.js`),
        `let n = process.pid + Date.now() % 50;
        setInterval(() => {
          require("node:crypto").pbkdf2Sync("a", "b", 40000, 32, "sha256");
          console.log(${line});
          n++;
        }, 3000);`,
      );
    const one = (name: keyof typeof LINES, replicas: number, labels: object = {}): object => ({
      image: "process",
      command: `node ${name}.js`,
      working_dir: folder,
      networks: ["host"],
      healthcheck: { test: "true", interval: "2s" },
      deploy: {
        replicas,
        update_config: { monitor: "2s" },
        labels: { "skep.runtime": "process", ...labels },
      },
    });
    const app = { environment: { RELEASE: release } };
    const services = {
      db: { ...one("db", 1), volumes: [`data:${data}`] },
      web: { ...one("web", 4, webLabels), ...app },
      worker: { ...one("worker", 2), ...app },
    };
    const file = { services, volumes: { data: {} }, networks: { host: { external: true } } };
    const Files = [{ Path: "compose.yaml", Data: btoa(JSON.stringify(file)) }];
    const body = { Files, ComposeFiles: ["compose.yaml"], ResolveImage: "never" };
    await cluster.node("machine1").post("/skep/v1/stacks/shop", body, WAIT_MS);
  }

  /** A directory of a manager would not count as off-site, so a REST server has the repository. */
  async function setUpOffSite(): Promise<void> {
    const args = ["serve", "restic", "--addr", "127.0.0.1:0", path.join(cluster.root, "off-site")];
    let printed = "";
    server = spawn("rclone", args, { stdio: ["ignore", "ignore", "pipe"] });
    server.stderr?.on("data", (chunk: Buffer) => (printed += chunk.toString()));
    const url = await until("rclone serves", async () => /http:[\d./:]+/.exec(printed)?.[0]);
    const password = path.join(cluster.root, "password");
    fs.writeFileSync(password, "sesame");
    await swarm(`backup offsite set rest:${url} --password-file ${password}`);
  }

  it("show a shop", async () => {
    const manager = await cluster.add("machine1");
    await cluster.init(manager);
    for (const name of ["machine2", "machine3"])
      await cluster.join(await cluster.add(name), "Manager");
    await cluster.allReady(3);
    await deploy(1);
    await cluster.running("shop_db", 1);
    await cluster.running("shop_web", 4);
    await deploy(2);
    await swarm("backup create shop");
    await setUpOffSite();
    const hasHistory = async (): Promise<true | undefined> =>
      (await manager.get<Usage>("/skep/v1/usage")).Points.length >= POINTS || undefined;
    await until("the charts have their points", hasHistory, WAIT_MS);

    await using browser = await openBrowser(chromiumPath());
    const page = await browser.newPage({ viewport: VIEWPORT, locale: "en-GB" });
    const command = manager.follow("dashboard", "--url");
    try {
      await page.goto(await linkOf(command));
      const shop = page.getByRole("row", { name: /^shop healthy .* ago, off-site$/ });
      await shop.waitFor();
      await page.locator("canvas").nth(2).waitFor();
      await page.getByText("the fullest node").waitFor();
      await take(page, "dashboard");

      await page.setViewportSize({ ...VIEWPORT, height: 1025 });
      await shop.getByRole("link", { name: "shop", exact: true }).click();
      await page.locator(".log li").first().waitFor();
      await page.getByRole("button", { name: "Restore", exact: true }).first().waitFor();
      await page.locator(".title .state", { hasText: "healthy" }).waitFor();
      await take(page, "project");

      await deploy(3, { "skep.update.steps": "25%,wait,50%" });
      await page.setViewportSize(VIEWPORT);
      await page.getByRole("link", { name: "shop_web", exact: true }).first().click();
      await page.locator(".log li").first().waitFor();
      await page.getByText("Step 2: waiting for you").waitFor();
      await page.getByText("The update of service shop_web waits for you").waitFor();
      await take(page, "service");
    } finally {
      await command.stop();
    }
  });
});

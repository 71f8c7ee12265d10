import assert from "node:assert/strict";
import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import https from "node:https";
import net from "node:net";
import path from "node:path";
import type { Browser, Page } from "playwright-core";
import { sandboxRefusal } from "../../worker/runtime/process/sandbox.ts";
import { blockWith } from "../docs/blocks.ts";
import { Example } from "../docs/example.ts";
import { createTestCa } from "../fakes/certificates.ts";
import { openIdentityProvider, type TestProvider } from "../fakes/identity-provider.ts";
import { reservePort } from "../fakes/reserve-port.ts";
import { skipWhere } from "../skip-where.ts";
import { until, useCluster } from "../system/cluster.ts";
import { SWARM } from "../system/swarm-process.ts";
import { chromiumPath, isLive, openBrowser } from "./open-browser.ts";
import { assertReadable } from "./readable.ts";

const WAIT_MS = 60_000;
/** The path of Caddy, which is then between the browser and the managers. */
const CADDY = process.env["SKEP_CADDY"];
const PICTURES = process.env["SKEP_PICTURES"];
const MANUAL = "docs/access.md";
const ADA = { email: "ada@example.com", email_verified: true, groups: ["developers"] };

describe(`the dashboard's login in a browser${CADDY ? ", behind Caddy" : ""}`, function () {
  this.timeout(4 * WAIT_MS);
  const cluster = useCluster(0, 0);
  const file = (name: string): string => path.join(cluster.root, name);
  const connections = new Set<net.Socket>();
  let managers: URL[];
  let target: URL;
  let origin: string;
  let plainOrigin: string;
  let provider: TestProvider;
  let caddy: ChildProcess | undefined;
  let browser: Browser;
  let page: Page;
  let material: { cert: string; key: string };

  /** A load balancer with one backend at a time. */
  const balancer = net.createServer((near) => {
    const far = net.connect(Number(target.port), target.hostname);
    connections.add(near);
    near
      .on("error", () => {})
      .on("close", () => far.destroy())
      .pipe(far);
    far.on("error", () => near.destroy()).pipe(near);
  });

  function useManager(index: number): void {
    target = managers[index]!;
    for (const socket of connections) socket.destroy();
  }

  async function swarm(line: string): Promise<string> {
    const { code, out, err } = await cluster.node("m1").swarm(...line.split(" "));
    assert.equal(code, 0, err);
    return out;
  }

  async function visit(url: string): Promise<void> {
    await page?.context().close();
    page = await (await browser.newContext({ ignoreHTTPSErrors: true })).newPage();
    page.setDefaultTimeout(WAIT_MS);
    await page.goto(url);
  }

  const click = (name: string) => page.getByRole("button", { name }).click();
  const shows = (who: string) => page.locator("header .user", { hasText: who }).waitFor();
  const tokenIn = (text: string): string => /skep_\S+/.exec(text)![0];

  async function logIn(token: string): Promise<void> {
    await page.getByLabel("Token or invitation").fill(token);
    await click("Log in");
  }

  async function look(name: string): Promise<void> {
    if (PICTURES) await page.screenshot({ path: path.join(PICTURES, `${name}.png`) });
    await assertReadable(page, name);
  }

  async function openTerminal(): Promise<void> {
    await page.getByText("opens a terminal").waitFor();
    await page.keyboard.press("t");
    await page.locator(".xterm-rows", { hasText: /[#$]\s*$/ }).waitFor();
    await page.keyboard.type("LEFT=1 exec /bin/sleep 1000\n");
    await until("it runs", async () => cluster.processes("LEFT=1").length === 1 || undefined);
  }

  async function startCaddy(program: string): Promise<void> {
    const [secure, plain] = [origin, plainOrigin];
    origin = `https://localhost:${await reservePort()}`;
    plainOrigin = `https://localhost:${await reservePort()}`;
    const Caddyfile = `{
        admin off
        auto_https off
        default_bind 127.0.0.1
      }
      ${origin} {
        tls cert key
        reverse_proxy ${secure} {
          header_up Host {hostport}
          transport http {
            tls_trust_pool file root
          }
        }
      }
      ${plainOrigin} {
        tls cert key
        reverse_proxy ${plain}
      }\n`;
    for (const [name, text] of Object.entries({ ...material, Caddyfile, root: await swarm("ca") }))
      fs.writeFileSync(file(name), text);
    caddy = spawn(program, ["run"], { cwd: cluster.root, env: { HOME: cluster.root } });
    let log = "";
    caddy.stderr!.on("data", (chunk) => (log += chunk));
    await until("Caddy has started", async () => /serving initial|Error:/.exec(log)?.[0]);
    assert.doesNotMatch(log, /Error:/);
  }

  before(async function () {
    skipWhere(this, chromiumPath() === "" ? "needs Chromium" : sandboxRefusal());
    const plain = `127.0.0.1:${await reservePort()}`;
    plainOrigin = `http://${plain}`;
    await cluster.init(
      await cluster.add("m1", ["--runtime", "process", "--dashboard-addr", plain]),
    );
    await cluster.join(await cluster.add("m2"), "Manager");
    await cluster.allReady(2);
    await swarm(`access open --name localhost --port ${await reservePort()}`);
    const port = await cluster
      .node("m1")
      .get<{ Managers: { Addr: string }[] }>("/skep/v1/access-port");
    managers = port.Managers.map(({ Addr }) => new URL(`https://${Addr}`)).sort(
      (a, b) => Number(a.port) - Number(b.port),
    );
    useManager(0);
    await once(balancer.listen(0, "127.0.0.1"), "listening");
    origin = `https://localhost:${(balancer.address() as net.AddressInfo).port}`;
    const { certificate: cert, key } = await (await createTestCa()).issue({ nodeId: "localhost" });
    material = { cert, key };
    if (CADDY) await startCaddy(CADDY);
    for (const team of ["pay", "web"]) {
      await swarm(`team create ${team}`);
      await cluster.create(`${team}-app`, { script: "exec /bin/sleep 1000" });
      await swarm(
        `service update --quiet --update-monitor 1s --user nobody --label-add skep.team=${team} ${team}-app`,
      );
    }
    provider = await openIdentityProvider(origin, { ada: ADA });
    fs.writeFileSync(file("secret.txt"), `${provider.settings.ClientSecret}\n`);
    fs.writeFileSync(file("ca.pem"), provider.settings.CACert);
    const example = new Example(MANUAL, blockWith(MANUAL, "oidc set").text);
    const next = (values = {}) => swarm(example.next({ "swarm ": "", ...values }));
    await next({
      "https://id.example.com": provider.settings.Issuer,
      "https://swarm.example.com": origin,
      "secret.txt": file("secret.txt"),
      "ca.pem": file("ca.pem"),
    });
    await next();
    assert.ok((await next()).includes(`${origin}/dashboard/callback`));
    example.assertUsed();
    await swarm("access grant oidc:ada@example.com --team pay");
    browser = await openBrowser(chromiumPath());
  });

  after(async () => {
    await browser?.close();
    caddy?.kill("SIGKILL");
    provider?.close();
    balancer.close();
    for (const socket of connections) socket.destroy();
  });

  it("leads to a shared link after the provider, whose callback reaches another manager", async () => {
    const link = `${origin}/dashboard/?team=web#/services/web-app`;
    await visit(link);
    await page.getByLabel("Token or invitation").waitFor();
    await look("login");
    await click("Continue with localhost");
    await page.getByLabel("Account").fill("ada");
    useManager(1);
    await click("Sign in");
    await shows("oidc:ada@example.com operator for web");
    await page.getByText("swarm at m2").waitFor();
    await page.getByRole("heading", { name: "web-app" }).waitFor();
    assert.equal(page.url(), link);
    await look("logged-in");
    await openTerminal();
  });

  it("reports its user's input to the swarm", async () => {
    await page.reload();
    await shows("operator for web");
    const answer = page.waitForResponse("**/activity");
    await page.keyboard.press("Shift");
    assert.equal((await answer).status(), 200);
  });

  it("switches the team", async () => {
    await page.getByLabel("Act for").selectOption("pay");
    await shows("operator for pay");
    await page.locator("nav").getByRole("link", { name: "Services" }).click();
    await page.getByRole("link", { name: "pay-app" }).first().waitFor();
    assert.equal(await page.getByText("web-app").count(), 0);
  });

  it("sends its cookie to no other port of the host", async () => {
    const task = https.createServer(material, ({ headers }, response) =>
      response.end(`got ${headers.cookie}`),
    );
    await once(task.listen(0, "127.0.0.1"), "listening");
    const answer = await page.goto(
      `https://localhost:${(task.address() as net.AddressInfo).port}/dashboard/`,
    );
    task.close();
    assert.doesNotMatch(await answer!.text(), /skep=/);
  });

  it("stays logged in on each manager, with the provider down and after a restart", async () => {
    provider.close();
    await page.goto((await swarm(`dashboard --url --origin ${plainOrigin}`)).trim());
    await shows("local");
    await cluster.node("m1").stop("SIGKILL");
    await page.goto(origin);
    await shows("oidc:ada@example.com");
    cluster.node("m1").start();
    await cluster.allReady(2);
    useManager(0);
    for (const address of [plainOrigin, origin]) {
      await page.goto(address);
      await page.getByText("swarm at m1").waitFor();
      await isLive(page);
    }
  });

  it("logs the command line in, until the logout", async () => {
    const cli = (line: string, input = "") =>
      spawnSync(process.execPath, [SWARM, ...line.split(" ")], {
        input,
        env: { HOME: file("home") },
        encoding: "utf8",
        timeout: WAIT_MS,
      });
    await click("CLI login");
    await page.locator("dialog [type=submit]").click();
    const text = tokenIn(await page.getByText(/skep_/).innerText());
    await look("cli-login");
    const login = cli("login -", text);
    assert.equal(login.status, 0, login.stderr);
    assert.match(cli("--team web service ls").stdout, /web-app/);
    await click("Close");
    await click("Log out");
    await page.getByRole("heading", { name: "Log in" }).waitFor();
    assert.match(cli("--team web service ls").stderr, /revoked/);
  });

  it("closes the terminal of a revoked token", async () => {
    await visit(`${plainOrigin}/dashboard/#/services/web-app`);
    await logIn("wrong");
    await page.getByRole("alert").getByText("is wrong").waitFor();
    await logIn(tokenIn(await swarm("token create ci --team web")));
    await openTerminal();
    await swarm("token rm ci");
    await cluster.noProcesses("LEFT=1");
    await page.getByText("Your session has ended.").waitFor();
  });

  it("takes an invitation, and asks before another user's link replaces the login", async () => {
    await swarm("access oidc rm");
    await visit(origin);
    await page.getByLabel("Token or invitation").waitFor();
    assert.equal(await page.getByText("Continue with").count(), 0);
    await logIn(tokenIn(await swarm("access invite bob --team web")));
    await page.getByText(/skep_/).waitFor();
    await look("invited");
    await click("Continue");
    await shows("bob");
    const asked = page.waitForEvent("dialog").then((dialog) => dialog.dismiss());
    await page.goto((await swarm(`dashboard --url --origin ${origin}`)).trim());
    await asked;
    await shows("bob");
  });

  it("opens a link without a quorum", async () => {
    await cluster.node("m2").stop("SIGKILL");
    await visit((await swarm(`dashboard --url --origin ${origin}`)).trim());
    await shows("local");
  });
});

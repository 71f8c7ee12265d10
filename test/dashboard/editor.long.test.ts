import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import type { Browser, Page } from "playwright-core";
import { reservePort } from "../fakes/reserve-port.ts";
import { skipWhere } from "../skip-where.ts";
import { until, useCluster } from "../system/cluster.ts";
import { chromiumPath, linkOf, openBrowser } from "./open-browser.ts";
import { assertReadable } from "./readable.ts";

const WAIT_MS = 60_000;
const PICTURES = process.env["SKEP_PICTURES"];

const SHOP = `services:
  api:
    image: api:1@sha256:${"a".repeat(64)}
    command: sleep 900
    environment:
      HOST: \${HOST:-localhost}
      LEVEL: info
    secrets: [key]
    deploy:
      replicas: 0
      labels: { note: one }
secrets:
  key: { environment: KEY }
`;

describe("the stack editor in a browser", function () {
  this.timeout(4 * WAIT_MS);
  const cluster = useCluster(1, 0);

  it("keeps a team's values, a draft over a reload, and a colleague's change", async function () {
    skipWhere(this, chromiumPath() === "" ? "needs Chromium" : "");
    const manager = await cluster.manager();
    const swarm = async (line: string): Promise<string> => {
      const { code, out, err } = await manager.swarm(...line.split(" "));
      assert.equal(code, 0, err);
      return out;
    };
    const opened = await swarm(`access open --port ${await reservePort()}`);
    const [origin] = /https:\/\/127[\d.]+:\d+/.exec(opened) ?? assert.fail(opened);
    await swarm("team create red");
    await using browser = await openBrowser(chromiumPath());
    async function logIn(name: string, screen: string) {
      const token = await swarm(`token create --role operator --team red ${name}`);
      const page = await browser.newPage({
        ignoreHTTPSErrors: true,
        viewport: { width: 1360, height: 860 },
      });
      page.setDefaultTimeout(WAIT_MS);
      page.on("dialog", (dialog) => void dialog.accept());
      await page.goto(`${origin}/#/${screen}`);
      const click = (label: string) => page.getByRole("button", { name: label }).click();
      await page.getByLabel("Token or invitation").fill(/skep_\S+/.exec(token)![0]);
      await click("Log in");
      return {
        page,
        click,
        file: page.getByRole("textbox", { name: "compose.yaml" }),
        async paste(variables: string): Promise<void> {
          await page.getByText("Variables, other files and options").click();
          await page.getByRole("textbox", { name: /^Variables/ }).fill(variables);
        },
        async deploy(): Promise<void> {
          await click("Review the plan");
          await click("Deploy this plan");
          await page.waitForURL(/stacks/);
        },
      };
    }

    const ann = await logIn("ann", "deploy/");
    await ann.file.fill(SHOP);
    await ann.page.getByLabel("Name", { exact: true }).fill("shop");
    await ann.paste('# production\nHOST="db.prod"\nKEY=private');
    await ann.deploy();

    const bob = await logIn("bob", "deploy/shop");
    await bob.file.fill(SHOP.replace("note: one", "note: two"));
    await bob.paste("KEY=private2");
    assert.doesNotMatch(
      await bob.page.evaluate<string>("JSON.stringify([sessionStorage, localStorage])"),
      /private/,
    );
    await bob.page.reload();
    await bob.file.getByText("two").waitFor();
    await bob.page.getByText("restored without its variables").waitFor();

    await ann.page.evaluate("location.hash = '#/deploy/shop'");
    await ann.file.fill(SHOP.replace("info", "debug # for a day"));
    await ann.deploy();

    await bob.click("Review the plan");
    await bob.page.locator(".diff .added", { hasText: "LEVEL: debug" }).waitFor();
    if (PICTURES) await bob.page.screenshot({ path: path.join(PICTURES, "conflict.png") });
    await assertReadable(bob.page, "a conflict");
    await bob.click("Merge into my draft");
    await bob.deploy();

    const spec = JSON.stringify((await cluster.service("shop_api")).Spec);
    for (const part of ['["HOST=db.prod","LEVEL=debug"]', '"note":"two"', '"shop_key"'])
      assert.ok(spec.includes(part), `${part} is not in ${spec}`);
    assert.match(await swarm("stack cat shop"), /for a day.*note: two/s);
  });
});

const service = (name: string, more = ""): string => `  ${name}:
    image: ${name}:1@sha256:${"a".repeat(64)}
    environment:
      LEVEL: info
      MODE: a
    deploy:
      replicas: 0
${more}`;

const BOTH = `# The shop\nservices:\n${service("web")}${service("old")}`;

describe("the stack editor with two people", function () {
  this.timeout(4 * WAIT_MS);
  after(() => browser?.close());
  const cluster = useCluster(chromiumPath() === "" ? 0 : 3, 0).withRealTimeouts();
  let browser: Browser;
  let origin = "";
  let ann: Page;
  let bob: Page;
  let port = 0;
  let freePort = 0;

  async function swarm(line: string): Promise<string> {
    const { code, out, err } = await cluster.node("m1").swarm(...line.split(" "));
    assert.equal(code, 0, err);
    return out + err;
  }

  const click = (page: Page, name: string): Promise<void> =>
    page.getByRole("button", { name, exact: true }).last().click();
  const fileIn = (page: Page) => page.getByRole("textbox", { name: "compose.yaml" });
  const specOf = async (name: string): Promise<string> =>
    JSON.stringify((await cluster.service(name)).Spec);

  async function logIn(name: string, role: string): Promise<Page> {
    const token = await swarm(`token create --role ${role} ${name}`);
    const context = await browser.newContext({ ignoreHTTPSErrors: true });
    context.setDefaultTimeout(WAIT_MS);
    const page = await context.newPage();
    await page.goto(origin);
    await page.getByLabel("Token or invitation").fill(/skep_\S+/.exec(token)![0]);
    await click(page, "Log in");
    await page.locator("header", { hasText: name }).waitFor();
    return page;
  }

  async function edit(page: Page, stack: string, text?: string): Promise<void> {
    await page.evaluate(`location.hash = "#/deploy/${stack}"`);
    await page.getByRole("heading", { name: `Edit stack ${stack}` }).waitFor();
    if (text !== undefined) await fileIn(page).fill(text);
  }

  async function deploy(page: Page): Promise<void> {
    await click(page, "Review the plan");
    await click(page, "Deploy this plan");
    await page.waitForURL(/stacks/);
  }

  async function download(page: Page): Promise<string> {
    const [saved] = await Promise.all([
      page.waitForEvent("download"),
      page.getByRole("button", { name: /^Download/ }).click(),
    ]);
    assert.equal(saved.suggestedFilename(), "compose.yaml");
    return fs.readFileSync(await saved.path(), "utf8");
  }

  async function merge(page: Page): Promise<void> {
    await click(page, "Review the plan");
    await click(page, "Merge into my draft");
    await page.getByRole("heading", { name: "Conflict" }).waitFor({ state: "detached" });
  }

  const upload = (page: Page, files: Readonly<Record<string, string>>): Promise<void> =>
    page.getByLabel("Upload Compose files").setInputFiles(
      Object.entries(files).map(([name, text]) => ({
        name,
        mimeType: "text/yaml",
        buffer: Buffer.from(text),
      })),
    );

  /** Deploys `text` from the command line. */
  function deployFile(stack: string, text: string, flags = "--detach"): Promise<string> {
    const file = path.join(cluster.root, "compose.yaml");
    fs.writeFileSync(file, text);
    return swarm(`stack deploy ${flags} -c ${file} ${stack}`);
  }

  before(async function () {
    skipWhere(this, chromiumPath() === "" ? "needs Chromium" : "");
    // Managers on one machine also take the ports after the access port.
    [port, freePort] = [await reservePort(), await reservePort()];
    const opened = await swarm(`access open --port ${await reservePort()}`);
    origin = /https:\/\/127[\d.]+:\d+/.exec(opened)?.[0] ?? assert.fail(opened);
    browser = await openBrowser(chromiumPath());
    [ann, bob] = [await logIn("ann", "operator"), await logIn("bob", "admin")];
  });

  it("reports a change of a deleted service as a conflict, and deploys no markers", async () => {
    await deployFile("gone", BOTH);
    const mine = BOTH.replace(service("old"), "");
    await edit(ann, "gone", mine);
    await edit(bob, "gone", `${BOTH}      labels: { note: bob }\n`);
    await deploy(bob);
    await merge(ann);
    const text = await download(ann);
    assert.ok(text.startsWith(`${mine}<<<<<<< your draft\n=======\n  old:`), text);
    await click(ann, "Review the plan");
    await ann.getByRole("alert").getByText("has both versions").waitFor();
    assert.doesNotMatch(await specOf("gone_web"), /bob/);
  });

  it("says whose change is overwritten, from the command line and from the page", async () => {
    await deployFile("lost", BOTH);
    await edit(ann, "lost", BOTH.replace("info", "debug"));
    await deploy(ann);
    assert.match(await deployFile("lost", BOTH), /lost_web loses what ann changed.*LEVEL/);
    await deployFile("lost", BOTH.replace("MODE: a", "MODE: b"));
    await edit(ann, "lost");
    await upload(ann, { "compose.yaml": BOTH });
    await fileIn(ann).getByText("MODE: b").waitFor({ state: "detached" });
    await click(ann, "Review the plan");
    await ann.getByText(/lost_web loses what .* changed.*MODE/).waitFor();
  });

  it("orders uploads as Compose does, and asks before it drops an edit", async () => {
    await edit(ann, "files", "# mine");
    await click(ann, "Discard my draft");
    await click(ann, "Cancel");
    const files = {
      "compose.override.yaml": "services: { web: { environment: { LEVEL: debug } } }",
      "compose.yaml": BOTH,
      "wrong.yaml": "[",
    };
    await upload(ann, files);
    await ann.getByRole("dialog").waitFor();
    await assertReadable(ann, "a question");
    await click(ann, "Cancel");
    assert.equal(await download(ann), "# mine");
    await upload(ann, files);
    await click(ann, "Replace my files");
    await click(ann, "Remove wrong.yaml");
    await ann.getByRole("dialog").getByRole("button", { name: "Remove" }).click();
    await ann.getByText("Variables, other files and options").click();
    await ann
      .getByLabel("Files that it refers to")
      .setInputFiles({ name: "key", mimeType: "text/plain", buffer: Buffer.from("k") });
    await click(ann, "Remove key");
    await ann.getByLabel("Path of file 1").waitFor({ state: "detached" });
    await deploy(ann);
    assert.match(await specOf("files_web"), /LEVEL=debug/);

    await edit(ann, "files", "# mine");
    await click(ann, "Discard my draft");
    await ann.getByRole("dialog").getByRole("button", { name: "Discard" }).click();
    await fileIn(ann).getByText("The shop").waitFor();
  });

  it("marks the leader's refusals at their lines", async () => {
    const ports = (...all: readonly number[]): string =>
      `    ports:\n${all.map((one) => `      - "${one}:80"`).join("\n")}`;
    await deployFile("holder", `services:\n${service("web", ports(port))}`);
    const label = (text: string): string => `      labels:\n        note: a\n        ${text}`;
    const wrong = [
      ports(freePort, port),
      `      mode: replicated-job\n${label("skep.schedule: 61 * * * *")}`,
      label("- skep.schedule=daily").replace("note: a", "- note=a"),
      label("skep.update.steps: 50%, 20%"),
      label("skep.update.steps: soon"),
      "      placement:\n        constraints:\n          - node.role==worker\n          - node.colour==red",
    ];
    let text = "services:\n";
    const lines = wrong.map((more, at) => {
      text += `${service(`s${at}`, more)}\n`;
      return text.split("\n").length - 1;
    });
    await edit(bob, "wrong", text);
    await click(bob, "Review the plan");
    const marks = bob.getByRole("button", { name: /^Line / });
    await marks.first().waitFor();
    assert.deepEqual(
      (await marks.allInnerTexts()).toSorted(),
      lines.map((line) => `Line ${line}`).toSorted(),
      (await bob.getByRole("alert").allInnerTexts()).join("\n"),
    );
  });

  it("recognises its own deployment after a lost answer", async () => {
    await deployFile("own", BOTH);
    await edit(ann, "own", BOTH.replace("info", "debug"));
    await click(ann, "Review the plan");
    await ann.getByRole("heading", { name: "Plan" }).waitFor();
    await ann.evaluate(`{
      const real = fetch;
      window.fetch = async (url, options) => {
        const answer = await real(url, options);
        if (options?.method !== "POST" || !answer.url.includes("/stacks/own")) return answer;
        window.fetch = real;
        throw new TypeError("Failed to fetch");
      };
    }`);
    await click(ann, "Deploy this plan");
    await ann.getByText("may have been deployed").waitFor();
    assert.match(await specOf("own_web"), /LEVEL=debug/);
    await click(ann, "Review the plan");
    await ann.getByText("have been deployed already").waitFor();
    assert.equal(await ann.getByRole("heading", { name: "Conflict" }).count(), 0);
  });

  it("keeps what is typed while a deployment is under way", async () => {
    await deployFile("typed", BOTH);
    const sent = BOTH.replace("info", "debug");
    await edit(ann, "typed", sent);
    await click(ann, "Review the plan");
    await ann.getByRole("heading", { name: "Plan" }).waitFor();
    const typed = Promise.withResolvers<void>();
    await ann.route(/v1\/stacks\/typed/, (route) => typed.promise.then(() => route.continue()), {
      times: 1,
    });
    await click(ann, "Deploy this plan");
    await fileIn(ann).fill(`${sent}# later`);
    typed.resolve();
    await ann.getByText("is still a draft").waitFor();
    assert.equal(await download(ann), `${sent}# later`);
  });

  it("offers to deploy the files again after an aborted release", async () => {
    const text = (level: string): string => `services:
  web:
    image: process
    command: [sleep, "900"]
    environment: [LEVEL=${level}]
    networks: [host]
    deploy:
      replicas: 2
      update_config: { monitor: 1ms }
      labels: { skep.runtime: process, skep.update.steps: "50%, wait" }
networks: { host: { external: true } }
`;
    const flags = "--detach --resolve-image never";
    await deployFile("undone", text("info"), flags);
    await cluster.running("undone_web", 2);
    await deployFile("undone", text("debug"), flags);
    await until("the release is aborted", () =>
      swarm("service update --abort --detach undone_web"),
    );
    await until("the old spec is back", async () =>
      (await specOf("undone_web")).includes("LEVEL=info"),
    );
    await edit(bob, "undone");
    await click(bob, "Review the plan");
    await click(bob, "Plan all that the files say");
    await bob.locator(".diff", { hasText: "LEVEL" }).waitFor();
    await swarm("stack rm undone");
  });

  it("keeps the drafts of two tabs and a colleague while the leader is killed", async () => {
    await deployFile("tabs", BOTH);
    const leader = await cluster.leader();
    const survivor = cluster.nodes.find((node) => node !== leader) ?? assert.fail();
    await edit(bob, "tabs", BOTH.replace("# The shop", "# Bob's shop"));
    await deploy(bob);
    const base = BOTH.replace("# The shop", "# Bob's shop");
    const command = survivor.follow("dashboard", "--url");
    try {
      const context = await browser.newContext();
      context.setDefaultTimeout(WAIT_MS);
      const [first, second] = [await context.newPage(), await context.newPage()];
      await first.goto(await linkOf(command));
      await second.goto(first.url());
      await edit(first, "tabs", base.replace("info", "debug"));
      await edit(second, "tabs", base.replace("MODE: a", "MODE: b # why"));
      await edit(bob, "tabs", base.replace("Bob's", "Our"));
      await deploy(bob);
      await leader.stop("SIGKILL");
      await until(
        "another manager leads",
        async () => (await survivor.swarm("stack", "cat", "tabs")).code === 0,
      );
      await merge(first);
      await deploy(first);
      await second.reload();
      await click(second, "Merge into my draft");
      await fileIn(second).getByText("debug").waitFor();
      await deploy(second);
      const { out } = await survivor.swarm("stack", "cat", "tabs");
      const wanted = base
        .replace("Bob's", "Our")
        .replace("info", "debug")
        .replace("MODE: a", "MODE: b # why");
      assert.ok(out.includes(wanted), out);
    } finally {
      await command.stop();
    }
  });
});

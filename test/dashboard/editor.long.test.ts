import assert from "node:assert/strict";
import path from "node:path";
import { reservePort } from "../fakes/reserve-port.ts";
import { skipWhere } from "../skip-where.ts";
import { useCluster } from "../system/cluster.ts";
import { chromiumPath, openBrowser } from "./open-browser.ts";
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

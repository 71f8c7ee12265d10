import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { skipWhere } from "../skip-where.ts";
import { useCluster } from "../system/cluster.ts";
import { chromiumPath, isLive, linkOf, openBrowser } from "./open-browser.ts";

const WAIT_MS = 60_000;
const PICTURES = process.env["SKEP_PICTURES"];

const compose = (mount: string): string => `services:
  database:
    image: process
    command: [sh, -c, "echo ready; exec sleep 900"]
    volumes: ["customers:${mount}"]
    configs: [settings]
    secrets: [password]
    deploy:
      labels: { skep.runtime: process, skep.backup.schedule: "0 3 * * *" }
      placement: { constraints: [node.role==worker] }
    networks: [host]
  storefront:
    image: process
    command: [sh, -c, "echo no database >&2; exit 3"]
    networks: [host]
    deploy: { labels: { skep.runtime: process } }
  report:
    image: process
    command: ["true"]
    networks: [host]
    deploy: { mode: replicated-job, labels: { skep.runtime: process, skep.schedule: "0 4 * * *" } }
networks: { host: { external: true } }
volumes: { customers: {} }
configs: { settings: { content: a } }
secrets: { password: { file: compose.yaml } }
`;

/** Lists the controls that are cut off or too narrow, the tables that scroll sideways, and the words of tables that span two lines. */
const FAULTS = `(() => {
  const faults = [];
  const all = (selector) => [...document.querySelectorAll(selector)].filter((one) => one.checkVisibility());
  if (document.documentElement.scrollWidth > innerWidth) faults.push("the page scrolls sideways");
  for (const one of all(".table"))
    if (one.scrollWidth > one.clientWidth) faults.push("scrolls sideways: " + one.innerText.slice(0, 40));
  for (const one of all("button, input, select")) {
    const { left, right, width } = one.getBoundingClientRect();
    if (left < 0 || right > innerWidth || (one.type === "search" && width < 150)) faults.push("cut off: " + one.outerHTML);
  }
  for (const cell of all("td, th, h1, h2")) {
    const texts = document.createTreeWalker(cell, NodeFilter.SHOW_TEXT);
    while (texts.nextNode())
      for (const { 0: word, index } of texts.currentNode.data.matchAll(/\\w+/g)) {
        const range = new Range();
        range.setStart(texts.currentNode, index);
        range.setEnd(texts.currentNode, index + word.length);
        if (new Set([...range.getClientRects()].map(({ top }) => top)).size > 1) faults.push("broken: " + word);
      }
  }
  return faults;
})()`;

describe("the dashboard's layout", function () {
  this.timeout(4 * WAIT_MS);
  const cluster = useCluster(0, 0);

  it("cuts nothing off and breaks no word at 390 and 1280 px, and filters ignore case", async function () {
    skipWhere(this, chromiumPath() === "" ? "needs Chromium" : "");
    const manager = await cluster.add("frankfurt-manager1");
    await cluster.init(manager);
    const worker = await cluster.add("helsinkistorage02");
    await cluster.join(worker, "Worker");
    await cluster.allReady(1);
    const [file, mount] = [path.join(cluster.root, "compose.yaml"), path.join(cluster.root, "mnt")];
    fs.mkdirSync(mount);
    fs.writeFileSync(file, compose(mount));
    for (const line of [
      `node update --label-add region=europe-north --label-add storage=nvme ${worker.name}`,
      "team create marketing",
      `stack deploy --detach -c ${file} webshop`,
    ]) {
      const { code, err } = await manager.swarm(...line.split(" "));
      assert.equal(code, 0, err);
    }
    const [task] = await cluster.running("webshop_database", 1);
    await using browser = await openBrowser(chromiumPath());
    const page = await browser.newPage();
    page.setDefaultTimeout(WAIT_MS);
    const command = manager.follow("dashboard", "--url");
    try {
      await page.goto(await linkOf(command));
      await isLive(page);
      await page.locator("nav a[href='#/teams']").waitFor();
      const menu = await page.evaluate<string[]>(
        "[...document.querySelectorAll('nav a')].map((a) => a.hash)",
      );
      const named = [
        "stacks/webshop",
        "services/webshop_database",
        "services/webshop_storefront",
        `nodes/${task?.NodeID}`,
        "deploy/webshop",
      ];
      const faults: string[] = [];
      for (const hash of [...menu, ...named.map((one) => `#/${one}`)]) {
        await page.evaluate(`location.hash = "${hash}"`);
        await page.evaluate(
          "new Promise((drawn) => requestAnimationFrame(() => setTimeout(drawn)))",
        );
        await page
          .locator(/volumes|history/.test(hash) ? "main > .table" : "main h1, main h2")
          .first()
          .waitFor();
        for (const width of [1280, 390]) {
          await page.setViewportSize({ width, height: 800 });
          const name = `${width}-${hash.replaceAll(/\W/g, "")}.png`;
          await page.screenshot({ fullPage: true, path: PICTURES && path.join(PICTURES, name) });
          const found = await page.evaluate<string[]>(FAULTS);
          faults.push(...found.map((one) => `${hash} at ${width}: ${one}`));
        }
      }
      assert.deepEqual(faults, []);

      await page.evaluate("location.hash = '#/nodes'");
      await page.getByLabel("Filter by name or label").fill("HELSINKI");
      await page.locator("tbody tr", { hasText: manager.name }).waitFor({ state: "detached" });
      await page.locator("tbody tr", { hasText: worker.name }).waitFor();
    } finally {
      await command.stop();
    }
  });
});

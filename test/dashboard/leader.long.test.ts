import assert from "node:assert/strict";
import type { Usage, UsagePoint } from "../../contract/api/skep-types.ts";
import { skipWhere } from "../skip-where.ts";
import { useCluster } from "../system/cluster.ts";
import { chromiumPath, isLive, linkOf, openBrowser } from "./open-browser.ts";

/** Longest wait for something on the page, milliseconds; generous for a busy machine. */
const WAIT_MS = 60_000;

describe("the dashboard of a swarm that loses its leader", function () {
  this.timeout(4 * WAIT_MS);
  const path = chromiumPath();
  before(function () {
    skipWhere(this, path === "" ? "needs Chromium: apt-get install chromium" : "");
  });
  const cluster = useCluster(path === "" ? 0 : 3, 0).withRealTimeouts();

  it("survives the leader's loss with its charts, warns that no further manager may fail, and is not live without a quorum", async () => {
    await using browser = await openBrowser(path);
    const page = await browser.newPage();
    page.setDefaultTimeout(WAIT_MS);
    const leader = await cluster.leader();
    const manager = cluster.nodes.find((node) => node !== leader);
    assert.ok(manager);
    await cluster.create("web", { script: "exec sleep 600" });
    const own = manager.follow("dashboard", "--url");
    try {
      await page.goto(await linkOf(own));
      await page.getByText("1 more may fail").waitFor();
      // With two points, the followers have copied at least the first.
      await page.getByLabel("Time range").waitFor({ timeout: 2 * WAIT_MS });
      const firstPoint = async (): Promise<UsagePoint | undefined> => {
        // Chromium does not always keep a body that the page has read, so the page sends its request once more.
        const request = (
          await page.waitForResponse((one) => one.ok() && one.url().includes("/v1/usage"))
        ).request();
        const usage = await page.evaluate(
          async ({ url, headers }) => (await (await fetch(url, { headers })).json()) as Usage,
          { url: request.url(), headers: request.headers() },
        );
        return usage.Points[0];
      };
      const before = await firstPoint();
      await leader.stop("SIGKILL");
      await page
        .getByText(/one more manager failure loses quorum/i)
        .first()
        .waitFor();
      await page.getByText(`Node ${leader.name} is down`).waitFor();
      await isLive(page);
      assert.deepEqual(await firstPoint(), before);
      await page.getByText("fails, the quorum is lost").waitFor();

      await cluster.nodes.find((node) => node !== leader && node !== manager)?.stop("SIGKILL");
      await page.getByText("not live", { exact: true }).waitFor();
      const nodes = page.getByRole("list", { name: "Nodes" });
      await nodes.getByText("no leader").waitFor();
      assert.equal(await nodes.locator(".state.good").count(), 0);
      await page.getByRole("link", { name: "Services", exact: true }).click();
      await page.getByRole("alert").getByText("This manager has no leader").waitFor();
    } finally {
      await own.stop();
    }
  });
});

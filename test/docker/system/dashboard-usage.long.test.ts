/** Whole machines measure nothing where the host has its controllers on cgroup v1, but an engine on the host does. */
import { chromiumPath, linkOf, openBrowser } from "../../dashboard/open-browser.ts";
import { skipWhere } from "../../skip-where.ts";
import { SystemCluster } from "../../system/cluster.ts";
import { IMAGE, useEngine } from "../engine.ts";

const WAIT_MS = 180_000;

describe("the usage of containers in the dashboard", function () {
  this.timeout(2 * WAIT_MS);
  const engine = useEngine();
  const cluster = new SystemCluster();
  after(() => cluster.remove());

  it("has the memory that a container holds, and its CPUs", async function () {
    skipWhere(this, chromiumPath() === "" ? "needs Chromium" : "");
    const flags = ["--runtime", "docker", "--docker-host", engine().host, "--prefer-local-images"];
    const manager = await cluster.add("m1", flags);
    await cluster.init(manager);
    const script = "head -c 41943040 /dev/zero >/dev/shm/held; while sleep 1; do seq 9999; done";
    const ContainerSpec = { Image: IMAGE, Args: ["sh", "-c", `{ ${script}; } >/dev/null`] };
    await manager.post("/services/create", { Name: "holder", TaskTemplate: { ContainerSpec } });
    await using browser = await openBrowser(chromiumPath());
    const page = await browser.newPage();
    page.setDefaultTimeout(WAIT_MS);
    const command = manager.follow("dashboard", "--url");
    try {
      await page.goto(await linkOf(command));
      await page.locator("nav").getByRole("link", { name: "Services" }).click();
      await page.getByRole("row", { name: /^holder .* 0\.\d+ 4\d(\.\d)?MiB/ }).waitFor();
    } finally {
      await command.stop();
    }
  });
});

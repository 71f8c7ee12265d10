import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { CADDY_IMAGE } from "../../../../../contract/sites/caddy-image.ts";
import { buildServerPackage } from "../../../../lab/server-package.ts";
import { DOMAIN } from "../../../../lab/team.ts";
import { buildRelease } from "../../../../system/releases.ts";
import type { Story } from "../story.ts";
import { visited } from "../visited.ts";
import { formSwarm, openShop } from "./first-day.ts";

/** Another first day: unmodified 0.5.0 deploys the project, and is then replaced by this version. */
export function upgrade(story: Story): void {
  const motd = (): Promise<string> => story.type(`curl -f https://${DOMAIN}/motd.txt`);
  const specs = (): Promise<string> =>
    story.type("swarm service inspect --format '{{json .Spec}}' $(swarm stack services -q shop)");

  describe("from 0.5.0", () => {
    it("forms the swarm", async () => {
      const checkout = path.join(story.team.site.dir, "release");
      buildRelease("0.5.0", checkout);
      // That is the proxy's default image in 0.5.0.
      for (const node of story.team.nodes) await node.run(`docker tag ${CADDY_IMAGE} caddy:2`);
      await formSwarm(story, buildServerPackage(path.join(checkout, "out"), "deb", checkout));
      fs.rmSync(checkout, { recursive: true });
    });

    it("deploys two releases", async () => {
      await openShop(story);
      await story.type(`cp motd.txt ~ && echo Sale >motd.txt && ${story.up}`);
      assert.equal(await motd(), "Sale\n");
    });

    it("upgrades without a failed request, after which swarm up changes nothing", async () => {
      const { site, laptop } = story.team;
      const before = [await story.tasks(), await specs()];
      await laptop.copy([buildServerPackage(site.dir, "deb")]);
      const upgrade = async (): Promise<void> => {
        await story.type("dpkg -i ~/skep_*.deb && swarm upgrade --package ~/skep_*.deb");
        await story.type(story.up);
      };
      // With or without an upgrade, the proxy of 0.5.0 cuts off some uploads that are answered before it has seen the end of
      // the body. On a busy machine, that can be after the service has read all of it.
      const { failures } = await visited(story, upgrade, "/cgi-bin/files/read-first");
      // The first new leader reloads each proxy. A request of that very moment fails with "socket hang up" (decision 36).
      assert.deepEqual(failures, []);
      assert.deepEqual([await story.tasks(), await specs()], before);
      assert.equal(
        await story.type("swarm config ls -q --filter name=shop"),
        "",
        "it has a record",
      );
      await story.assertDataIsWhole();
    });

    it("rolls back to the first release of 0.5.0", async () => {
      await story.type("swarm stack rollback shop");
      assert.equal(await motd(), "Hello from the shop\n");
      await story.type("mv ~/motd.txt .");
      await story.assertDataIsWhole();
    });
  });
}

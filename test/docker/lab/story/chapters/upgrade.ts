import assert from "node:assert/strict";
import path from "node:path";
import { buildServerPackage } from "../../../../lab/server-package.ts";
import { DOMAIN } from "../../../../lab/team.ts";
import { LAST_RELEASE, useRelease } from "../../../../system/releases.ts";
import type { Story } from "../story.ts";
import { visited } from "../visited.ts";
import { formSwarm, openShop } from "./first-day.ts";

/** Another first day: the unmodified last release deploys the project, and is then replaced by this version. */
export function upgrade(story: Story): void {
  const motd = (): Promise<string> => story.type(`curl -f https://${DOMAIN}/motd.txt`);
  const specs = (): Promise<string> =>
    story.type("swarm service inspect --format '{{json .Spec}}' $(swarm stack services -q shop)");

  describe(`from ${LAST_RELEASE}`, () => {
    const checkout = useRelease();

    it("forms the swarm", () => {
      const packages = path.join(story.team.site.dir, "release");
      return formSwarm(story, buildServerPackage(packages, "deb", checkout));
    });

    it("deploys two releases", async () => {
      await openShop(story);
      await story.type(`cp motd.txt ~ && echo Sale >motd.txt && ${story.up}`);
      assert.equal(await motd(), "Sale\n");
    });

    it("upgrades without a failed request, after which swarm up changes nothing", async () => {
      const { site, laptop } = story.team;
      // The first deployment drops this label, which the default has made unnecessary.
      const unlabelled = (await specs()).replaceAll(',"skep.volume":"sticky"', "");
      const before = [await story.tasks(), unlabelled];
      await laptop.copy([buildServerPackage(site.dir, "deb")]);
      const upgrade = async (): Promise<void> => {
        await story.type("dpkg -i ~/skep_*.deb && swarm upgrade --package ~/skep_*.deb");
        await story.type(story.up);
      };
      const { failures } = await visited(story, upgrade);
      assert.deepEqual(failures, []);
      assert.deepEqual([await story.tasks(), await specs()], before);
      await story.assertDataIsWhole();
    });

    it("rolls back to the first release from before the upgrade", async () => {
      await story.type("swarm stack rollback shop");
      assert.equal(await motd(), "Hello from the shop\n");
      await story.type("mv ~/motd.txt .");
      await story.assertDataIsWhole();
    });
  });
}

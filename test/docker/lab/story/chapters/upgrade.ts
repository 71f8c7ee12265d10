import assert from "node:assert/strict";
import path from "node:path";
import { removeLibatomic } from "../../../../lab/libatomic.ts";
import { buildServerPackage } from "../../../../lab/server-package.ts";
import { DOMAIN } from "../../../../lab/team.ts";
import { LAST_RELEASE, releaseNode, useRelease } from "../../../../system/releases.ts";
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
      return formSwarm(story, buildServerPackage(packages, "deb", checkout, releaseNode()));
    });

    it("deploys two releases", async () => {
      await openShop(story);
      await story.type(`cp motd.txt ~ && echo Sale >motd.txt && ${story.up}`);
      assert.equal(await motd(), "Sale\n");
    });

    it("leaves every node as it is while one lacks libatomic", async () => {
      const { site, laptop, nodes } = story.team;
      const deb = buildServerPackage(site.dir, "deb");
      const state = (): Promise<readonly string[]> =>
        Promise.all(
          nodes.map((one) => one.run("swarm --version; systemctl show -P MainPID swarmd")),
        );
      const before = await state();
      for (const node of nodes) await removeLibatomic(node);
      await laptop.copy([deb]);
      const upgrade = "swarm upgrade --package ~/skep_*.deb";
      // The old command checks nothing in advance, so the package says it.
      assert.match(await story.type(upgrade, 1), /Next: apt install libatomic1/);
      const last = nodes.at(-1)!;
      for (const node of nodes.slice(0, -1)) await node.run("apt-get install libatomic1");
      assert.match(
        await story.type(`dpkg -i ~/skep_*.deb && ${upgrade}`, 1),
        new RegExp(
          `nothing was changed.*\n +machine${nodes.length}: it lacks the library libatomic.*\n +Next: apt install libatomic1$`,
          "m",
        ),
      );
      await last.copy([deb]);
      assert.match((await last.try("dpkg -i skep_*.deb")).err, /libatomic1 is not installed/);
      assert.deepEqual(await state(), before);
      await last.run("apt-get install libatomic1");
    });

    it("upgrades without a failed request, after which swarm up changes nothing", async () => {
      // The first deployment drops this label, which the default has made unnecessary.
      const unlabelled = (await specs()).replaceAll(',"skep.volume":"sticky"', "");
      const before = [await story.tasks(), unlabelled];
      const upgrade = async (): Promise<void> => {
        await story.type("swarm upgrade --package ~/skep_*.deb");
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

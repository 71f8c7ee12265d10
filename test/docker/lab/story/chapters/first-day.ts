import assert from "node:assert/strict";
import { buildServerPackage } from "../../../../lab/server-package.ts";
import { DOMAIN } from "../../../../lab/team.ts";
import type { Story } from "../story.ts";

/** Installs a package on the laptop, and forms the swarm with its proxy. */
export async function formSwarm(story: Story, packageFile: string): Promise<void> {
  const { laptop, nodes, acmeFlags } = story.team;
  await laptop.copy([packageFile]);
  await story.type("apt install ~/skep_*.deb && rm ~/skep_*.deb && systemctl disable --now swarmd");
  const hosts = nodes.map(({ address }) => `root@${address}`).join(" ");
  await story.type(`swarm node add --init --role manager --yes ${hosts}`);
  await story.type(`swarm proxy enable ${acmeFlags}`);
}

export async function openShop(story: Story): Promise<void> {
  const said = await story.type(`${story.up} --https web=${DOMAIN}:8000`);
  assert.ok(said.includes(`https://${DOMAIN} ready`), said);
  story.openShop();
  await story.assertDataIsWhole();
}

/** The tutorial's commands, with a real project. */
export function firstDay(story: Story): void {
  describe("the first day", () => {
    it("forms the swarm", () => formSwarm(story, buildServerPackage(story.team.site.dir, "deb")));

    it("builds the project, and serves it over HTTPS", () => openShop(story));
  });
}

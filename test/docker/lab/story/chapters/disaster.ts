import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import type { Machine } from "../../../../lab/machine.ts";
import { buildServerPackage } from "../../../../lab/server-package.ts";
import { addSpare, DOMAIN } from "../../../../lab/team.ts";
import { until } from "../../../../system/until.ts";
import { OFF_SITE, RESTIC, PROJECT, type Story } from "../story.ts";

const SETTLE_MS = 120_000;
const SPECS = `swarm service inspect --format '{{json .Spec.TaskTemplate}}' $(swarm stack services -q shop | sort)`;
const FILES = "swarm stack cat shop";

/** What shows which certificate the machine at `address` has. The certificate authority goes with the laptop. */
const serialAt = (address: string): string =>
  `curl -f -m 10 -o /dev/null -w '%{certs}' --connect-to ::${address}: https://${DOMAIN}/motd.txt | grep -m 1 '^Serial Number'`;

/** Everything is destroyed except the repository, its password and the project's source. Nothing can follow this chapter. */
export function disaster(story: Story): void {
  const before = { specs: "", files: "", serial: "", motd: "" };
  const spares: Machine[] = [];
  const first = (): Machine => spares[0] ?? assert.fail("there is no new machine");
  const page = (machine: Machine, name: string): Promise<string> =>
    first().run(`curl -f -m 10 --connect-to ::${machine.address}: 'https://${DOMAIN}/${name}'`);

  describe("the disaster", () => {
    it("would lose nothing, as the doctor says", async () => {
      const { laptop, nodes } = story.team;
      await story.assertAllIsWell(PROJECT);
      await story.type("swarm backup offsite copy");
      const codes = (await story.findings()).map(({ Code }) => Code);
      assert.doesNotMatch(codes.join(), /not-off-site|volumes-without-backup/);
      const { address } = nodes.find(({ isRunning }) => isRunning) ?? assert.fail();
      before.specs = await laptop.run(SPECS);
      before.files = await laptop.run(FILES);
      before.serial = await laptop.run(serialAt(address));
      before.motd = await laptop.run(
        `curl -f --connect-to ::${address}: https://${DOMAIN}/motd.txt`,
      );
    });

    it("destroys all machines and the laptop", async () => {
      const { site, laptop, nodes } = story.team;
      await story.end();
      for (const node of nodes) await node.scrap();
      // The laptop has also played the storage provider, the Git server and the visitors' list of trusted roots.
      const others = "off-site password root.crt .curlrc";
      const source = `--exclude data --exclude pgdata ${path.basename(story.folder)}`;
      const saved = path.join(site.dir, "outside.tar");
      await laptop.run(`tar -cf outside.tar ${source} && tar -rf outside.tar ${others}`);
      fs.copyFileSync(laptop.file("/root/outside.tar"), saved);
      await laptop.scrap();

      while (spares.length < story.size)
        spares.push(await addSpare(site, `new${spares.length + 1}`));
      const records = spares.map(({ address }) => `${address} ${DOMAIN}\n`).join("");
      for (const machine of spares) {
        fs.appendFileSync(machine.file("/etc/hosts"), records);
        await machine.copy([RESTIC], "/usr/local/bin");
        assert.equal(await machine.run("docker image ls --quiet"), "");
      }
      await first().copy([saved, buildServerPackage(site.dir, "deb")]);
      await first().run("tar -xf outside.tar && rm outside.tar && apt install ~/skep_*.deb");
    });

    it("brings back the site with one command, with its certificate, its images and all backed-up data", async () => {
      const repository = `sftp:root@${first().address}:${OFF_SITE.directory}`;
      const others = spares.slice(1).map(({ address }) => `root@${address}`);
      const said = await first().run(
        `swarm backup offsite restore ${repository} --password-file ${OFF_SITE.passwordFile} --package ~/skep_*.deb ${others.join(" ")} 2>&1`,
      );
      assert.match(said, /The image shop\S+ is back[^]*The swarm is back, and its services run\./);
      assert.equal(await first().run(SPECS), before.specs);
      for (const machine of spares) {
        const serve = (name: string): Promise<string> =>
          until(`${machine.name} serves ${name}`, () => page(machine, name), SETTLE_MS);
        assert.equal(await serve("motd.txt"), before.motd);
        assert.equal(await first().run(serialAt(machine.address)), before.serial);
        for (const [kind, name] of [
          ["rows", "rows"],
          ["files", "files?files"],
        ] as const) {
          const found = new Set((await serve(`cgi-bin/${name}`)).split("\n"));
          const wanted = story.customer.acknowledged(kind, story.backedUp);
          assert.ok(wanted.length > 0);
          assert.deepEqual(
            wanted.filter((one) => !found.has(one)),
            [],
            `${kind} are missing at ${machine.name}`,
          );
        }
      }
      await story.assertPasswordHolds(first(), spares);
    });

    it("lets the team go on from a fresh clone, which replaces no task", async () => {
      assert.equal(await first().run(FILES), before.files);
      const tasks = "swarm stack ps -q --filter desired-state=running shop | sort";
      const running = await first().run(tasks);
      assert.match(
        await first().run(`cd ${story.folder} && ${story.up} 2>&1`),
        /Keeping the image/,
      );
      assert.equal(await first().run(tasks), running);
      assert.match(await first().run("swarm backup offsite copy"), /are off-site/);
    });
  });
}

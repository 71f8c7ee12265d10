import assert from "node:assert/strict";
import { OFF_SITE, type Story } from "../story.ts";

/** Backups and off-site copies are switched on beside the Compose file. Later chapters expect both. */
export function backups(story: Story): void {
  describe("backups", () => {
    it("sets up off-site copies", async () => {
      const { laptop } = story.team;
      laptop.write(OFF_SITE.passwordFile, "sesame\n");
      const repository = `sftp:root@${laptop.address}:${OFF_SITE.directory}`;
      const set = `swarm backup offsite set ${repository} --password-file ${OFF_SITE.passwordFile}`;
      assert.match(await story.type(set), /are off-site/);
    });

    it("follows the doctor's advice about backups, and deploys again", async () => {
      for (const volume of ["the database", "the uploads"]) {
        const findings = await story.findings();
        // The story keeps to schedules of single services, which renames and deployments have to carry along.
        const note = findings.find(({ Code }) => Code === "volumes-without-backup");
        const [, advice] = /only one service: (.*?)\. If /.exec(note?.Evidence ?? "") ?? [];
        assert.ok(advice, `no advice for ${volume}: ${JSON.stringify(findings)}`);
        await story.type(advice);
        story.scheduled = [...story.scheduled, advice.split(" ").at(-1) ?? ""];
      }
      await story.assertUpChangesNothing();
      assert.doesNotMatch(JSON.stringify(await story.findings()), /volumes-without-backup/);
      await story.assertAllIsWell(story.scheduled);
    });
  });
}

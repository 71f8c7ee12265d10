import assert from "node:assert/strict";
import { OFF_SITE, type Story } from "../story.ts";

export async function setUpOffSite(story: Story): Promise<void> {
  const { laptop } = story.team;
  laptop.write(OFF_SITE.passwordFile, "sesame\n");
  const repository = `sftp:root@${laptop.address}:${OFF_SITE.directory}`;
  const set = `swarm backup offsite set ${repository} --password-file ${OFF_SITE.passwordFile}`;
  assert.match(await story.type(set), /are off-site/);
}

/** Backups and off-site copies are switched on beside the Compose file. Later chapters expect both. */
export function backups(story: Story): void {
  describe("backups", () => {
    it("sets up off-site copies", () => setUpOffSite(story));

    it("follows the doctor's advice about backups, and deploys again", async () => {
      const evidence = async (): Promise<string> =>
        (await story.findings()).find(({ Code }) => Code === "volumes-without-backup")?.Evidence ??
        "";
      // The story keeps to schedules of single services, which renames and deployments have to carry along.
      const [, advice = ""] = /only one service: (.*?) shop_db\. If /.exec(await evidence()) ?? [];
      assert.ok(advice, await evidence());
      await story.type(`${advice} shop_db`);
      // Several services share the uploads, so this schedule is the team's own idea.
      assert.match(await evidence(), /^shop_uploads [^.]*\. If a service needs none/);
      await story.type(`${advice} shop_web`);
      story.scheduled = [...story.scheduled, "shop_db", "shop_web"];
      await story.assertUpChangesNothing();
      assert.doesNotMatch(JSON.stringify(await story.findings()), /volumes-without-backup/);
      await story.assertAllIsWell(story.scheduled);
    });
  });
}

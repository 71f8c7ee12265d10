import assert from "node:assert/strict";
import { OFF_SITE, PROJECT, type Story } from "../story.ts";

export async function setUpOffSite(story: Story): Promise<void> {
  const { laptop } = story.team;
  laptop.write(OFF_SITE.passwordFile, "sesame\n");
  const repository = `sftp:root@${laptop.address}:${OFF_SITE.directory}`;
  const set = `swarm backup offsite set ${repository} --password-file ${OFF_SITE.passwordFile}`;
  assert.match(await story.type(set), /are off-site/);
}

/** The swarm backs itself up, so only the off-site copies are set up. Later chapters expect them. */
export function backups(story: Story): void {
  describe("backups", () => {
    it("sets up off-site copies", () => setUpOffSite(story));

    it("covers all data with no setting, and backs up the project by its name", async () => {
      assert.doesNotMatch(JSON.stringify(await story.findings()), /volumes-without-backup/);
      await story.assertAllIsWell(PROJECT);
      await story.assertUpChangesNothing();
    });
  });
}

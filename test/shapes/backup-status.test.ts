/** What the swarm says about backups that exist, after their schedule has changed. */
import assert from "node:assert/strict";
import { send } from "../../client/api.ts";
import { lastBackups } from "../../client/views/last-backup.ts";
import { splitWords } from "../../lib/words.ts";
import { swarmCommand } from "./sim/swarm-command.ts";
import { plain, story, VOLUME, type Project } from "./story.ts";

async function swarm({ cluster }: Project, line: string): Promise<string> {
  const { isDone, text } = await cluster.command((client) =>
    swarmCommand(cluster, client, splitWords(line), {}),
  );
  assert.ok(isDone, `${line}: ${text}`);
  return text;
}

async function stateOf({ api }: Project): Promise<string> {
  const services = await send(api, "GET /services");
  const nodes = await send(api, "GET /nodes");
  return lastBackups(services, { IsSet: false }, nodes)(services).State;
}

describe("the last backup of a service", function () {
  this.timeout(60_000);

  story(
    "still counts after the swarm's backups were switched off",
    async (project) => {
      await swarm(project, "update --backup-schedule default");
      await project.begin(plain("db", VOLUME));
      await project.backUp("db");
      assert.match(await swarm(project, "update --backup-schedule off"), /db, nor its state/);
      assert.equal(await stateOf(project), "saved");
    },
    "wait",
  );
});

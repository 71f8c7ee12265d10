import assert from "node:assert/strict";
import { until } from "../../../../system/until.ts";
import { PROJECT, type Story } from "../story.ts";

/** How long the managers may take to give a node up. */
const NOTICE_MS = 180_000;

/** The database's machine is gone for good. Needs three machines. */
export function lostNode(story: Story): void {
  /** Resolves to the command once the doctor names it. */
  async function advised(command: string): Promise<string> {
    const isNamed = async (): Promise<boolean> =>
      (await story.attempt("swarm doctor")).out.includes(command);
    await until(`the doctor advises ${command}`, isNamed, NOTICE_MS);
    return command;
  }

  describe("a lost node", () => {
    it("follows the doctor, and gets back all that the backups have", async () => {
      const { site, nodes } = story.team;
      await story.assertAllIsWell(PROJECT);
      await story.assertDataIsWhole();
      const lost = site.machine(story.postgres.homes()[0] ?? "");
      const uploads =
        "swarm service ps --filter desired-state=running --format '{{.Node}}' shop_worker";
      const hasUploads = (await story.type(uploads)).trim() === lost.name;
      await lost.powerOff();
      const other = nodes.find((node) => node !== lost);
      await story.type(`swarm context create other --host ssh://root@${other?.address}`);
      await story.type("swarm context use other");

      const recover = await advised(`swarm backup recover ${lost.name}`);
      assert.deepEqual(story.postgres.homes(), [], "the database waits for its data");
      story.customer.giveUp("rows", story.backedUp);
      if (hasUploads) story.customer.giveUp("files", story.backedUp);
      await story.type(recover);
      await story.assertDataIsWhole();

      await story.type(
        await advised(`swarm node demote ${lost.name} && swarm node rm ${lost.name}`),
      );
      await story.type(story.up);
      await story.assertAllIsWell(PROJECT);
    });
  });
}

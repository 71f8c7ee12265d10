import assert from "node:assert/strict";
import type { VolumeBackup } from "../../../contract/api/data-types.ts";
import type { Client, MixedSwarm } from "./mixed-swarm.ts";

export interface Volumes {
  /** Adds the tests of moves, backups and restores, with this command at this manager. */
  itKeepsRows(client: Client, manager: string): void;
  /** Adds the test that restores the release's own set, which has only the first row. */
  itGoesOn(): void;
}

/** Has the release create a service with a volume, write a row and back it up. The replica is on m3 between tests. */
export function useVolumes(mixed: MixedSwarm): Volumes {
  const READ = "service exec ledger cat /mnt/rows";
  let rows = "";
  let firstSet = "";

  async function append(client: Client, manager: string, row: string): Promise<string> {
    await mixed.swarm(client, manager, "service exec ledger sh -c", `echo ${row} >>/mnt/rows`);
    return `${row}\n`;
  }

  before(async () => {
    const swarm = (line: string): Promise<string> => mixed.swarm("old", "m1", line);
    await swarm(
      "service create -q --name ledger --runtime process --mount source=ledger,target=/mnt -- sleep 100000",
    );
    // No set may expire, and none is due. A worker of the release cannot pause a process, so backups stop it.
    await mixed.swarm(
      "old",
      "m1",
      "service update -q ledger --label-add skep.backup.keep=50 --label-add skep.backup.stop=true --label-add",
      "skep.backup.schedule=0 3 1 1 *",
    );
    rows = await append("old", "m1", "first");
    await swarm("backup create -q ledger");
    const [backup] = JSON.parse(await swarm("backup ls -o json ledger")) as VolumeBackup[];
    firstSet = backup?.Set ?? assert.fail("there is no set");
    const node = await swarm("service ps ledger --filter desired-state=running --format {{.Node}}");
    if (node !== "m3\n") await swarm("service move -q ledger --to m3");
  });

  function itKeepsRows(client: Client, manager: string): void {
    const swarm = (line: string): Promise<string> => mixed.swarm(client, manager, line);

    it(`the ${client} command at ${manager} moves a volume to each worker, and restores it there`, async () => {
      for (const node of ["w1", "w2"]) {
        await swarm(`service move -q --overwrite ledger --to ${node}`);
        rows += await append(client, manager, node);
        await swarm("backup create -q ledger");
        await append(client, manager, "unsaved");
        await swarm("backup restore ledger");
        assert.equal(await swarm(READ), rows);
      }
      await swarm("service move -q --overwrite ledger --to m3");
      assert.equal(await swarm(READ), rows);
    });
  }

  function itGoesOn(): void {
    it("restores a set that the release has made", async () => {
      await mixed.swarm("new", "m1", `backup restore --set ${firstSet} ledger`);
      assert.equal(await mixed.swarm("new", "m1", READ), "first\n");
    });
  }

  return { itKeepsRows, itGoesOn };
}

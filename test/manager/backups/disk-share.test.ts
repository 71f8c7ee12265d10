import assert from "node:assert/strict";
import { backupId } from "../../../contract/backup-id.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { makeRoomInShare, spaceOf } from "../../../manager/backups/disk-share.ts";
import type { DataModules } from "../../../manager/volumes/modules.ts";
import type { End } from "../../../manager/node-work/node-calls.ts";
import { Store } from "../../../manager/store/store.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  BackupFileWorkStep as Step,
  NodeState,
  type StoredBackup,
} from "../../../proto/generated.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

const DAY_MS = 86_400_000;
const NODE = make("Node", { id: "m1", status: make("NodeStatus", { state: NodeState.READY }) });

describe("the share of the disk for default backups", () => {
  const clock = new SimClock();
  let stored: StoredBackup[];

  function set(service: string, ageDays: number, fields: Fields<StoredBackup> = {}): StoredBackup {
    const madeAtMs = clock.now() - ageDays * DAY_MS;
    const id = backupId({ service, slot: "1", volume: "data", madeAtMs, isEncrypted: false });
    return make("StoredBackup", { id, nodeId: "m1", sizeBytes: 10, isUnasked: true, ...fields });
  }

  /** Makes room for 10 bytes on a node whose disk would have `bytes` free without its backups. */
  function makeRoom(bytes: number): Promise<string> {
    const nodes = {
      nameOf: (id: string) => id,
      async *outputs() {
        yield { kind: "inventory", inventory: make("Inventory", { backups: stored }) };
      },
      async call({ work }: End) {
        assert.ok(work.kind === "backupFile");
        const { step, backup } = work.backupFile;
        if (step === Step.REMOVE) stored = stored.filter(({ id }) => id !== backup?.id);
        else if ((backup?.sizeBytes ?? 0) > bytes - spaceOf(stored))
          throw new SwarmError("exhausted", "no room");
      },
    };
    const store = new Store({ clock, random: new SeededRandom("share") });
    const modules = { store, nodes, clock, log: silentLog } as unknown as DataModules;
    return makeRoomInShare(NODE, [set("db", 0)], modules, new AbortController().signal);
  }

  it("is half of the space, and the oldest sets are evicted for a new one", async () => {
    const all = [set("db", 3), set("db", 2), set("db", 1)];
    stored = [...all];
    await makeRoom(80);
    assert.deepEqual(stored, all);
    await makeRoom(79);
    assert.deepEqual(stored, all.slice(1));
  });

  it("names the services whose sets have given way", async () => {
    stored = [set("wiki", 3), set("wiki", 2), set("db", 1)];
    assert.equal(await makeRoom(80), "");
    assert.match(await makeRoom(79), /^old backups of wiki were deleted early on node m1/);
  });

  it("deletes nothing for a set that does not fit beside the newest one", async () => {
    stored = [set("db", 3), set("db", 2), set("db", 1)];
    await assert.rejects(makeRoom(39), { code: "exhausted" });
    assert.equal(stored.length, 3);
  });

  it("never deletes a set that was asked for, or the last sound one of its data", async () => {
    stored = [
      set("db", 5, { isUnasked: false }),
      set("db", 4, { dataId: "lost" }),
      set("db", 3),
      set("db", 2, { damage: "a wrong checksum" }),
    ];
    await assert.rejects(makeRoom(89), { code: "exhausted" });
    assert.equal(stored.length, 4);
  });

  it("keeps the last set of a removed service however old it looks, and names it", async () => {
    const all = [set("old", 367), set("old", 366), set("db", 1)];
    stored = [...all];
    await makeRoom(60);
    assert.deepEqual(stored, all.slice(1));
    await assert.rejects(makeRoom(59), {
      code: "exhausted",
      message: new RegExp(`swarm backup rm ${all[1]!.id}`),
    });
    assert.deepEqual(stored, all.slice(1));
  });

  it("counts the files that trees share once", () => {
    const trees = [3, 2, 1].map((age) => set("db", age, { isIncremental: true, addedBytes: 2 }));
    assert.equal(spaceOf(trees), 14);
  });
});

import assert from "node:assert/strict";
import { backupId } from "../../../contract/backup-id.ts";
import {
  backupsOf,
  expired,
  latestPlausibleMs,
  madeAtMs,
} from "../../../manager/backups/retention.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import type { StoredBackup } from "../../../proto/generated.ts";
import { Tables } from "../../../manager/store/tables.ts";

const DAY_MS = 86_400_000;
const NOW_MS = 10 * DAY_MS;
const OLD = { dataId: "", sourceNodeId: "" };

function on(day: number, fields: Fields<StoredBackup> = {}, volume = "data"): StoredBackup {
  const id = backupId({
    service: "db",
    slot: "1",
    volume,
    madeAtMs: day * DAY_MS,
    isEncrypted: false,
  });
  return make("StoredBackup", { id, dataId: "own", sourceNodeId: "w1", nodeId: "m1", ...fields });
}

const days = (backups: readonly StoredBackup[]): number[] =>
  backups.map((one) => madeAtMs(one) / DAY_MS);

const keeping = (last: number) => ({
  counts: { last, daily: 0, weekly: 0, monthly: 0 },
  timeZone: "",
  changedAtMs: 0,
  minAgeMs: 0,
  nowMs: NOW_MS,
});

describe("the retention of backups", () => {
  const dropped = (
    made: StoredBackup,
    others: readonly StoredBackup[],
    keep = 1,
    lostOn: string[] = [],
  ): number[] =>
    days(
      expired([...others, made], {
        made: [made],
        ...keeping(keep),
        lostOn: () => new Set(lostOn),
      }),
    );

  it("counts a backup once, and removes all its files", () => {
    const twice = (day: number) => [on(day), on(day, { nodeId: "m2" })];
    assert.deepEqual(dropped(on(10), [...twice(8), ...twice(9)], 2), [8, 8]);
  });

  it("keeps or removes a set as a whole, and does not count one that is incomplete", () => {
    const setVolumes = ["data", "wal"];
    const set = (day: number, isEmpty = false) => [
      on(day, { setVolumes }),
      on(day, { setVolumes, dataId: "log", isEmpty }, "wal"),
    ];
    const [made, remnant] = [set(10, true), set(9)[0]!];
    const all = [...set(6), ...set(7), ...set(8, true), remnant, ...made];
    // Day 7 has the last backup of the second volume that is not empty.
    assert.deepEqual(
      days(expired(all, { made, ...keeping(2), lostOn: () => new Set() })),
      [6, 6, 9],
    );
  });

  it("does not touch other lineages, which are identified by node if there are no records", () => {
    assert.deepEqual(dropped(on(10), [on(8, { dataId: "lost" }), on(9)]), [9]);
    const unrecorded = [on(8, { dataId: "", sourceNodeId: "w2" }), on(9, { dataId: "" })];
    assert.deepEqual(dropped(on(10, { dataId: "" }), unrecorded), [9]);
  });

  it("keeps the last backup of a copy that was left behind, also after its recovery", () => {
    assert.deepEqual(dropped(on(10, { sourceNodeId: "w2" }), [on(8), on(9)], 1, ["w1"]), [8]);
  });

  it("keeps the last backup with data, and the last one on another machine", () => {
    assert.deepEqual(dropped(on(10, { isEmpty: true }), [on(8), on(9)]), [8]);
    assert.deepEqual(dropped(on(10, { nodeId: "w1" }), [on(8), on(9)]), [8]);
  });

  it("replaces no backup of unknown origin, and lets none replace another", () => {
    assert.deepEqual(dropped(on(10), [on(7, OLD), on(8, OLD), on(9)]), [9]);
    assert.deepEqual(dropped(on(10), [on(7), on(8), on(9, OLD)], 2), [7]);
    assert.deepEqual(dropped(on(10, OLD), [on(7, OLD), on(8, OLD), on(9)]), []);
  });

  it("offers a backup of unknown origin last for a recovery", () => {
    const claims = [{ service: "db", slot: 1, hasLeft: false }];
    const copy = make("VolumeCopy", { name: "data", nodeId: "w1", dataId: "own", claims });
    assert.deepEqual(days(backupsOf(copy, [on(9, OLD), on(8)], NOW_MS)), [8, 9]);
  });

  it("takes the kind of a backup from any node that knows it", () => {
    const requested = [on(9), on(9, { nodeId: "m2", requestedBy: "user" })];
    assert.deepEqual(dropped(on(10), [on(7), on(8), ...requested], 2), [7]);
  });

  it("treats a backup dated in the future as the oldest", () => {
    const copy = make("VolumeCopy", { name: "data", dataId: "own" });
    assert.deepEqual(dropped(on(10), [on(9), on(17)], 2), [17]);
    assert.deepEqual(days(backupsOf(copy, [on(17), on(8), on(9)], NOW_MS)), [9, 8, 17]);
  });

  it("treats a future-dated backup as the latest if the schedule has made none since", () => {
    const copy = make("VolumeCopy", { name: "data", dataId: "own" });
    const bestAfter = (day: number): number | undefined => {
      const spec = make("ServiceSpec", { volumeBackup: make("VolumeBackup") });
      const backupStatus = make("BackupStatus", { madeAtMs: day * DAY_MS });
      const limitMs = latestPlausibleMs(
        new Tables().view,
        [make("Service", { spec, backupStatus })],
        NOW_MS,
      );
      return days(backupsOf(copy, [on(11), on(9)], limitMs))[0];
    };
    assert.deepEqual([11, 9].map(bestAfter), [11, 9]);
  });
});

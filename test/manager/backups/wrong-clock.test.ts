import assert from "node:assert/strict";
import { backupId } from "../../../contract/backup-id.ts";
import { DAY_MS } from "../../../lib/keep-by-age.ts";
import { evictableSets } from "../../../manager/backups/disk-share.ts";
import { expiredCopies } from "../../../manager/backups/offsite/plan.ts";
import { expired, madeAtMs, retentionOf } from "../../../manager/backups/retention.ts";
import { ruleOf } from "../../../manager/store/backup-coverage.ts";
import { Tables, type StoreView } from "../../../manager/store/tables.ts";
import { setBackOf } from "../../../model/backup-retention.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import type { BackupStatus, Service, StoredBackup } from "../../../proto/generated.ts";
import { aService } from "../../fakes/objects.ts";

const range = (first: number, last: number): number[] =>
  Array.from({ length: last - first + 1 }, (_, at) => first + at);

function on(day: number, isUnasked = true): StoredBackup {
  const name = { service: "db", slot: "1", volume: "data", isEncrypted: false };
  const id = backupId({ ...name, madeAtMs: day * DAY_MS });
  return make("StoredBackup", { id, dataId: "own", sourceNodeId: "w1", nodeId: "m1", isUnasked });
}

const days = (files: readonly StoredBackup[]): number[] =>
  files.map((one) => madeAtMs(one) / DAY_MS).sort((a, b) => a - b);

/** A swarm with the service `db`, both created on `createdDay`. Its latest set is from `latestDay`. */
function swarm(
  createdDay: number,
  latestDay: number,
  {
    spec,
    clockSetBackAtMs = 0,
    setBack = null,
  }: { spec?: Fields<Service["spec"] & object> } & Fields<BackupStatus> = {},
): StoreView {
  const tables = new Tables();
  const createdAtMs = createdDay * DAY_MS;
  const cluster = { id: "c", spec: make("ClusterSpec"), backupScheduleSetAtMs: createdAtMs };
  tables.load("cluster", make("Cluster", cluster));
  const keepers = { 1: make("BackupKeepers", { backupId: on(latestDay).id }) };
  const status = { madeAtMs: latestDay * DAY_MS, keepers, clockSetBackAtMs, setBack };
  tables.load("service", {
    ...aService("db", { spec: spec ?? {} }),
    meta: make("Meta", { createdAtMs }),
    backupStatus: make("BackupStatus", status),
  });
  return tables.view;
}

function dropped(view: StoreView, files: readonly StoredBackup[], today: number): number[] {
  const [service] = view.service.all();
  const made = on(today);
  const retention = retentionOf(view, service!, ruleOf(view, service)!, [made], today * DAY_MS);
  return days(expired([...files, made], retention));
}

describe("backups after a clock was wrong", () => {
  it("keep the latest sets for the grace after the clock has gone back", () => {
    const spec = {
      volumeBackup: make("VolumeBackup", { cron: "0 0 * * *", keep: 1, keepDaily: 3 }),
    };
    const files = [40, 70, 98, 99, 100].map((day) => on(day));
    assert.deepEqual(dropped(swarm(1, 100, { spec }), files, 90), []);
    const noted = { spec, clockSetBackAtMs: 90 * DAY_MS };
    assert.deepEqual(dropped(swarm(1, 92, noted), files, 92), []);
    assert.deepEqual(dropped(swarm(1, 93, noted), files, 93), [98, 99, 100]);
  });

  it("expire by the default schedule of a swarm that was made two years ahead, also off-site", () => {
    const view = swarm(830, 140);
    const files = [on(90, false), ...range(130, 139).map((day) => on(day))];
    const surplus = dropped(view, files, 140);
    assert.ok(surplus.includes(131) && !surplus.includes(90), surplus.join());
    const copies = range(60, 140).map((day) => on(day));
    assert.ok(days(expiredCopies(view, copies, 140 * DAY_MS)).includes(61));
  });

  it("keep the latest set, which a clock that was behind has dated, until another is made", () => {
    const evicted = (...files: StoredBackup[]): number[] =>
      evictableSets(swarm(1, 5), files, 100 * DAY_MS).flatMap(days);
    assert.deepEqual(evicted(on(5), on(89), on(90)), [89]);
    assert.deepEqual(evicted(on(5), on(90), on(100)), [5, 90]);
  });

  it("count the sets of a clock that was behind as the latest ones after its correction", () => {
    const spec = { volumeBackup: make("VolumeBackup", { cron: "0 0 * * *", keep: 3 }) };
    // After day 100, the clock showed the days 10 to 14.
    const setBack = setBackOf(swarm(1, 100).service.resolve("db"), 10 * DAY_MS);
    const files = [...range(10, 14), 98, 99, 100].map((day) => on(day));
    assert.deepEqual(dropped(swarm(1, 106, { spec, setBack }), files, 106), [10, 11, 12, 98]);
    const later = [13, 14, 106, 107].map((day) => on(day));
    assert.deepEqual(dropped(swarm(1, 108, { spec, setBack }), later, 108), [13, 14]);
    const evicted = evictableSets(swarm(1, 106, { setBack }), [...files, on(106)], 106 * DAY_MS);
    assert.deepEqual(evicted.flatMap(days), [98, 99, 100, ...range(10, 14)]);
  });

  it("give up a set from the future for room, but last, and only once another has been made", () => {
    const files = [on(99), on(100), on(830)];
    const evicted = (latestDay: number): number[] =>
      evictableSets(swarm(1, latestDay), files, 100 * DAY_MS).flatMap(days);
    assert.deepEqual(evicted(830), [99]);
    assert.deepEqual(evicted(100), [99, 830]);
  });
});

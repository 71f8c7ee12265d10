import assert from "node:assert/strict";
import { serviceJson } from "../../../api/translate/service.ts";
import { dueBackups } from "../../../manager/backups/schedule.ts";
import { applyDraft } from "../../../manager/orchestrator/apply-draft.ts";
import { Draft } from "../../../manager/orchestrator/plan/draft.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  MountType,
  SteerUpdateRequestAction,
  UpdateServiceRequestRollback,
  UpdateStatusState,
  type Service,
  type ServiceSpec,
  type UpdateServiceRequest,
  type VolumeBackup,
} from "../../../proto/generated.ts";
import { SimClock } from "../../fakes/sim-clock.ts";
import { aServiceSpec, ControlHarness } from "../control/harness.ts";
import { Isolation } from "../../../manager/store/isolation.ts";
import { backupScheduleTimes } from "../../../manager/conversions/backup-schedule-times.ts";
import { CONVERSIONS } from "../../../manager/conversions/conversions.ts";
import { Converter } from "../../../manager/conversions/converter.ts";
import { silentLog } from "../../../lib/log.ts";

const AT_THREE = { cron: "0 3 * * *" };
const AT_FOUR = { cron: "0 4 * * *" };

function specOf(rule: Fields<VolumeBackup> | null, more: Fields<ServiceSpec> = {}): ServiceSpec {
  const mounts = [make("Mount", { type: MountType.VOLUME, source: "data", target: "/data" })];
  const container = make("ContainerSpec", { image: "busybox", mounts });
  const task = make("TaskSpec", { runtime: "container", container });
  return aServiceSpec("db", { task, volumeBackup: rule && make("VolumeBackup", rule), ...more });
}

// Each look has only the store, as a new leader has.
describe("the backup schedule of a service", () => {
  let clock: SimClock;
  let h: ControlHarness;

  const db = (): Service => h.store.view.service.resolve("db");
  const goTo = (day: number, hour: number): void =>
    clock.set(Date.UTC(2026, 4, day, hour) - clock.now());
  const store = (fields: Partial<Service>): Promise<void> =>
    h.store.update((tx) => tx.update("service", { ...db(), ...fields }));
  const noteBackup = (): Promise<void> =>
    store({ backupStatus: make("BackupStatus", { triedAtMs: clock.now() }) });
  const ask = (fields: Fields<UpdateServiceRequest>): Promise<unknown> =>
    h.api.updateService(
      make("UpdateServiceRequest", { id: db().id, version: db().meta?.version ?? null, ...fields }),
      h.call,
    );
  const update = (...args: Parameters<typeof specOf>): Promise<unknown> =>
    ask({ spec: specOf(...args) });

  async function convert(): Promise<void> {
    const modules = { store: h.store, clock, log: silentLog };
    await new Converter(CONVERSIONS, modules).convertAll(new AbortController().signal);
    assert.deepEqual(backupScheduleTimes.pending(h.store.view), []);
  }

  function isDueAt(day: number, hour: number): boolean {
    goTo(day, hour);
    return (
      [...dueBackups([], { store: h.store, clock }, new Isolation({ loop: "backups" }, {}))]
        .length > 0
    );
  }

  beforeEach(async () => {
    clock = new SimClock();
    h = new ControlHarness({ clock });
    goTo(1, 12);
    await h.api.createService(make("CreateServiceRequest", { spec: specOf(AT_THREE) }), h.call);
  });

  const CHANGES: Readonly<Record<string, () => Promise<unknown>>> = {
    "another time": () => update(AT_FOUR),
    "another time zone": () => update({ ...AT_THREE, timeZone: "Atlantic/Cape_Verde" }),
    "its removal and return": () => update(null).then(() => update(AT_FOUR)),
    "a user's rollback": () => ask({ rollback: UpdateServiceRequestRollback.PREVIOUS }),
    "an aborted update": async () => {
      await store({ updateStatus: make("UpdateStatus", { state: UpdateStatusState.PAUSED }) });
      await h.api.steerUpdate(
        make("SteerUpdateRequest", { ref: "db", action: SteerUpdateRequestAction.ABORT }),
        h.call,
      );
    },
    "the rollback of a failed update": () => {
      const draft = new Draft();
      draft.updateService({ ...db(), spec: db().previousSpec });
      return h.store.update((tx) => applyDraft(draft, tx, { clock, random: h.random }));
    },
  };
  for (const [what, change] of Object.entries(CHANGES))
    it(`counts from ${what}`, async () => {
      goTo(2, 3);
      await noteBackup();
      await store({ previousSpec: specOf(AT_FOUR) });
      goTo(2, 12);
      await change();
      assert.equal(Date.parse(serviceJson(db()).BackupScheduleSetAt ?? ""), clock.now());
      assert.deepEqual([isDueAt(2, 12), isDueAt(3, 3), isDueAt(3, 4)], [false, false, true]);
    });

  it("is not postponed by other changes, even before the first backup", async () => {
    assert.deepEqual([isDueAt(2, 2), isDueAt(2, 4)], [false, true]);
    for (let keep = 1; keep <= 12; keep++) await update({ ...AT_THREE, keep });
    assert.ok(isDueAt(2, 4));
  });

  it("counts from the first start of a service that had nothing to back up", async () => {
    await update(AT_THREE, { stopped: true });
    assert.ok(!isDueAt(5, 12));
    await update(AT_THREE);
    assert.deepEqual([isDueAt(5, 12), isDueAt(6, 3)], [false, true]);
  });

  it("counts from the last update if it has no stored time, or from the last backup", async () => {
    goTo(5, 12);
    await store({ backupScheduleSetAtMs: 0 });
    goTo(5, 18);
    await convert();
    assert.equal(db().backupScheduleSetAtMs, Date.UTC(2026, 4, 5, 12));
    assert.deepEqual([isDueAt(5, 18), isDueAt(6, 3)], [false, true]);
    await update({ ...AT_THREE, keep: 1 });
    assert.ok(isDueAt(6, 3));
    await noteBackup();
    goTo(7, 12);
    await store({ backupScheduleSetAtMs: 0 });
    assert.deepEqual(backupScheduleTimes.pending(h.store.view), []);
    await update({ ...AT_THREE, keep: 2 });
    assert.ok(isDueAt(7, 12));
  });
});

import assert from "node:assert/strict";
import { mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import { createReadStream } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { unsealed } from "../../contract/sealed-stream.ts";
import { unlockKeyText } from "../../contract/unlock-key.ts";
import { SwarmError } from "../../lib/errors.ts";
import { silentLog } from "../../lib/log.ts";
import { SeededRandom } from "../../lib/random.ts";
import {
  backupName,
  BackupSchedule,
  planBackups,
  type ManagerSettings,
  type ScheduleOptions,
} from "../../node/backup-schedule.ts";
import { eventually } from "../fakes/eventually.ts";
import { SimClock } from "../fakes/sim-clock.ts";
import { FakeSwarmNode } from "../fakes/swarm-node.ts";

const HOUR = 3_600_000;
const START = Date.parse("2026-12-24T18:00:00Z");

describe("backup planning", () => {
  const rule = { times: { everyMs: 6 * HOUR }, keep: 2 };
  const c1 = { clusterId: "c1", unlockKey: null };
  const names = [0, 6, 12].map((hours) => backupName("c1", START + hours * HOUR));

  it("reads backup times from the file names", () => {
    assert.equal(names[0], "swarm-c1-20261224T180000Z.backup");
    const others = [backupName("c2", START), "notes", "swarm-c1.backup"];
    const { dueMs, expired } = planBackups([...others, ...names], c1, rule, START + 13 * HOUR);
    assert.equal(dueMs, START + 18 * HOUR);
    assert.deepEqual(expired, [names[0]]);
    assert.deepEqual(planBackups(others, c1, rule, START), {
      dueMs: START,
      expired: [],
      newest: undefined,
    });
  });

  it("ignores files dated in the future, from a clock that was ahead", () => {
    assert.equal(planBackups(names, c1, rule, START).dueMs, START + 6 * HOUR);
    const early = [...names, backupName("c1", START - HOUR)];
    assert.deepEqual(planBackups(early, c1, rule, START).expired, []);
    assert.equal(planBackups(names.slice(1), c1, rule, START).dueMs, START);
  });
});

describe("scheduled backups", () => {
  let dir: string;
  let clock: SimClock;
  let node: FakeSwarmNode;
  let settings: ManagerSettings;
  let life: AbortController;
  let running: Promise<void>;
  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-schedule-"));
    clock = new SimClock();
    node = new FakeSwarmNode();
    settings = { clusterId: "c1", unlockKey: null, isOff: false };
    life = new AbortController();
  });
  afterEach(async () => {
    life.abort(new SwarmError("cancelled", "over"));
    await running;
    await rm(dir, { recursive: true });
  });

  function start(options: Partial<ScheduleOptions> = {}): BackupSchedule {
    const all = { dir: join(dir, "b"), everyMs: HOUR, keep: 2, passphraseFile: undefined };
    return startWith({ ...all, ...options });
  }

  function startWith(chosen?: ScheduleOptions): BackupSchedule {
    const schedule = new BackupSchedule(
      { defaultDir: join(dir, "default"), formerDir: join(dir, "former"), chosen },
      {
        clock,
        random: new SeededRandom("schedule"),
        log: silentLog,
        node,
        settings: () => (node.localState().controlAvailable ? settings : undefined),
        prove: async (backup) => {
          if ((await text(Readable.from(backup))) === "the whole state") return node.restored;
          throw new SwarmError("invalid", "it is damaged");
        },
      },
    );
    running = schedule.run(life.signal);
    return schedule;
  }

  const files = (): Promise<string[]> => readdir(join(dir, "b"));

  /** Advances the clock by one minute at a time until `condition` holds. */
  const later = (what: string, condition: () => boolean | Promise<boolean>): Promise<boolean> =>
    eventually(what, async () => {
      await clock.advance(60_000);
      return condition();
    });

  it("are made while the node is a manager, and the newest are kept", async () => {
    const schedule = start();
    await clock.advance(HOUR);
    assert.deepEqual(await readdir(dir), [], "a worker makes none");
    node.activate();
    const began = clock.now();
    await later("three were made", () => (schedule.counts?.made ?? 0) >= 3);
    assert.ok(clock.now() - began >= 2 * HOUR, "one an hour");
    await later("two are left", async () => (await files()).length === 2);
    const [name = ""] = await files();
    assert.equal(await readFile(join(dir, "b", name), "utf8"), "the whole state");
    assert.equal(schedule.counts?.failed, 0);
  });

  it("continue without extra deletions when the clock is set back by a year", async () => {
    node.activate();
    const schedule = start();
    await eventually("one was made", () => schedule.counts?.made === 1);
    await eventually("it waits for the next", () => clock.pending > 0);
    clock.set(-365 * 24 * HOUR);
    await clock.advance(HOUR);
    await later("another was made", () => schedule.counts?.made === 2);
    assert.equal((await files()).length, 2);
  });

  it("are counted when they fail, and tried again", async () => {
    node.activate();
    node.failure = new SwarmError("unavailable", "the manager is busy");
    const schedule = start();
    await eventually("one failed", () => schedule.counts?.failed === 1);
    assert.deepEqual(await files(), []);
    node.failure = undefined;
    await later("one was made", () => schedule.counts?.made === 1);
  });

  it("are encrypted with the passphrase in a file", async () => {
    node.activate();
    const passphraseFile = join(dir, "passphrase");
    await writeFile(passphraseFile, "secret words\n");
    const schedule = start({ passphraseFile });
    await eventually("one was made", () => schedule.counts?.made === 1);
    const [name = ""] = await files();
    assert.match(await readFile(join(dir, "b", name), "latin1"), /^skep-sealed 1\n/);
  });

  describe("without a --backup-dir", () => {
    const defaults = (): Promise<string[]> => readdir(join(dir, "default"));
    const madeBy = (schedule: BackupSchedule, count: number): Promise<boolean> =>
      eventually(`${count} were made`, () => schedule.counts?.made === count && clock.pending > 0);

    it("are made at once and then each night, for the owner only, and seven are kept", async () => {
      node.activate();
      const schedule = startWith();
      for (let count = 1; count < 9; count++) {
        await madeBy(schedule, count);
        const { dueAtMs = 0 } = schedule.report() ?? {};
        assert.equal(dueAtMs % (24 * HOUR), 3 * HOUR);
        clock.set(dueAtMs - clock.now());
        schedule.wake();
      }
      await madeBy(schedule, 9);
      assert.equal((await defaults()).length, 7);
      assert.equal((await stat(schedule.report()?.path ?? "")).mode & 0o777, 0o600);
      assert.equal((await stat(join(dir, "default"))).mode & 0o777, 0o700);
    });

    it("make up for missed nights once, and report the newest file after a restart", async () => {
      node.activate();
      await madeBy(startWith(), 1);
      const madeMs = clock.now();
      life.abort(new SwarmError("cancelled", "restart"));
      await running;
      life = new AbortController();
      const schedule = startWith();
      await madeBy(schedule, 0);
      assert.equal(schedule.counts?.lastMadeMs, madeMs - (madeMs % 1000));
      clock.set(5 * 24 * HOUR);
      schedule.wake();
      await madeBy(schedule, 1);
      assert.equal((await defaults()).length, 2);
    });

    it("end and start again with the swarm's switch, which does not affect a --backup-dir", async () => {
      node.activate();
      settings = { ...settings, isOff: true };
      const schedule = startWith();
      await eventually("it waits", () => clock.pending > 0);
      assert.deepEqual([await readdir(dir), schedule.report()?.dueAtMs], [[], 0]);
      const first = running;
      const chosen = start();
      running = Promise.all([first, running]).then(() => {});
      await madeBy(chosen, 1);
      settings = { ...settings, isOff: false };
      await later("one was made", () => schedule.counts?.made === 1);
      settings = { ...settings, isOff: true };
      await later("none is due", () => schedule.report()?.dueAtMs === 0);
      assert.equal(
        schedule.report()?.path,
        (await defaults()).map((one) => join(dir, "default", one)).at(-1),
      );
    });

    it("all need the present unlock key, also while they are switched off", async () => {
      node.activate();
      const schedule = startWith();
      await madeBy(schedule, 1);
      for (const count of [2, 3]) {
        const unlockKey = new Uint8Array(32).fill(count);
        settings = { ...settings, unlockKey };
        schedule.wake();
        await madeBy(schedule, count);
        const [name = "", ...others] = await defaults();
        assert.deepEqual(others, []);
        const file = createReadStream(join(dir, "default", name));
        const clear = unsealed(file, async () => unlockKeyText(unlockKey), { mustBeSealed: true });
        assert.equal(await text(Readable.from(clear)), "the whole state");
      }
      settings = { ...settings, unlockKey: new Uint8Array(32), isOff: true };
      schedule.wake();
      await eventually("none is left", async () => (await defaults()).length === 0);
    });

    it("take along those of an earlier membership in this swarm, when the key changes", async () => {
      const keyOf = (byte: number) => new Uint8Array(32).fill(byte);
      const [plain, locked] = [backupName("c1", START), backupName("c1", START, keyOf(1))];
      const foreign = backupName("c2", START);
      const former = async () => (await readdir(join(dir, "former"))).toSorted();
      await mkdir(join(dir, "former"));
      for (const name of [plain, locked, foreign]) await writeFile(join(dir, "former", name), "");
      node.activate();
      settings = { ...settings, unlockKey: keyOf(2) };
      const schedule = startWith();
      await madeBy(schedule, 1);
      assert.deepEqual(await former(), [locked, foreign]);
      settings = { ...settings, unlockKey: keyOf(3) };
      schedule.wake();
      await madeBy(schedule, 2);
      assert.deepEqual(await former(), [foreign]);
    });

    it("wait for the upgrade of the other managers, without saying that they are switched off", async () => {
      node.activate();
      const schedule = startWith();
      await madeBy(schedule, 1);
      settings = { ...settings, isWaiting: true };
      await clock.advance(48 * HOUR);
      await eventually("they wait", () => schedule.report() === null);
      assert.equal((await defaults()).length, 1);
      settings = { ...settings, isWaiting: false };
      schedule.wake();
      await madeBy(schedule, 2);
    });

    it("report a failure until one is made", async () => {
      node.activate();
      node.failure = new SwarmError("unavailable", "the manager is busy");
      const schedule = startWith();
      await eventually("one failed", () => schedule.report()?.error === "the manager is busy");
      node.failure = undefined;
      await later("one was made", () => schedule.report()?.error === "");
      assert.equal(schedule.counts?.made, 1);
    });
  });
});

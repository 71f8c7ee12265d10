import assert from "node:assert/strict";
import { mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { SwarmError } from "../../lib/errors.ts";
import { silentLog } from "../../lib/log.ts";
import { SeededRandom } from "../../lib/random.ts";
import {
  backupName,
  BackupSchedule,
  planBackups,
  type ScheduleOptions,
} from "../../node/backup-schedule.ts";
import { eventually } from "../fakes/eventually.ts";
import { SimClock } from "../fakes/sim-clock.ts";
import { FakeSwarmNode } from "../fakes/swarm-node.ts";

const HOUR = 3_600_000;
const START = Date.parse("2026-12-24T18:00:00Z");

describe("backup planning", () => {
  const rule = { everyMs: 6 * HOUR, keep: 2 };
  const names = [0, 6, 12].map((hours) => backupName("c1", START + hours * HOUR));

  it("reads backup times from the file names", () => {
    assert.equal(names[0], "swarm-c1-20261224T180000Z.backup");
    const others = [backupName("c2", START), "notes", "swarm-c1.backup"];
    const { dueMs, expired } = planBackups([...others, ...names], "c1", rule, START + 13 * HOUR);
    assert.equal(dueMs, START + 18 * HOUR);
    assert.deepEqual(expired, [names[0]]);
    assert.deepEqual(planBackups(others, "c1", rule, START), { dueMs: START, expired: [] });
  });

  it("ignores files dated in the future, from a clock that was ahead", () => {
    assert.equal(planBackups(names, "c1", rule, START).dueMs, START + 6 * HOUR);
    const early = [...names, backupName("c1", START - HOUR)];
    assert.deepEqual(planBackups(early, "c1", rule, START).expired, []);
    assert.equal(planBackups(names.slice(1), "c1", rule, START).dueMs, START);
  });
});

describe("scheduled backups", () => {
  let dir: string;
  let clock: SimClock;
  let node: FakeSwarmNode;
  let life: AbortController;
  let running: Promise<void>;
  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-schedule-"));
    clock = new SimClock();
    node = new FakeSwarmNode();
    life = new AbortController();
  });
  afterEach(async () => {
    life.abort(new SwarmError("cancelled", "over"));
    await running;
    await rm(dir, { recursive: true });
  });

  function start(options: Partial<ScheduleOptions> = {}): BackupSchedule {
    const all = { dir: join(dir, "b"), everyMs: HOUR, keep: 2, passphraseFile: undefined };
    const schedule = new BackupSchedule(
      { ...all, ...options },
      {
        clock,
        random: new SeededRandom("schedule"),
        log: silentLog,
        node,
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
    await later("three were made", () => schedule.counts.made >= 3);
    assert.ok(clock.now() - began >= 2 * HOUR, "one an hour");
    await later("two are left", async () => (await files()).length === 2);
    const [name = ""] = await files();
    assert.equal(await readFile(join(dir, "b", name), "utf8"), "the whole state");
    assert.equal(schedule.counts.failed, 0);
  });

  it("continue without extra deletions when the clock is set back by a year", async () => {
    node.activate();
    const schedule = start();
    await eventually("one was made", () => schedule.counts.made === 1);
    await eventually("it waits for the next", () => clock.pending > 0);
    clock.set(-365 * 24 * HOUR);
    await clock.advance(HOUR);
    await later("another was made", () => schedule.counts.made === 2);
    assert.equal((await files()).length, 2);
  });

  it("are counted when they fail, and tried again", async () => {
    node.activate();
    node.failure = new SwarmError("unavailable", "the manager is busy");
    const schedule = start();
    await eventually("one failed", () => schedule.counts.failed === 1);
    assert.deepEqual(await files(), []);
    node.failure = undefined;
    await later("one was made", () => schedule.counts.made === 1);
  });

  it("are encrypted with the passphrase in a file", async () => {
    node.activate();
    const passphraseFile = join(dir, "passphrase");
    await writeFile(passphraseFile, "secret words\n");
    const schedule = start({ passphraseFile });
    await eventually("one was made", () => schedule.counts.made === 1);
    const [name = ""] = await files();
    assert.match(await readFile(join(dir, "b", name), "latin1"), /^skep-sealed 1\n/);
  });
});

import assert from "node:assert/strict";
import { mkdir, mkdtemp, readdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  removeStates,
  REPLACED_STATES_MAX,
  replacedStates,
  replaceState,
  setStateAside,
  settleState,
  undoReplacement,
} from "../../../../raft/shell/offline/replaced-state.ts";

const SECOND_MS = 1000;

describe("a replaced Raft state", () => {
  let dir: string;
  let raft: string;
  let nowMs = Date.parse("2026-12-24T18:00:00Z");
  const clock = { now: () => nowMs };
  const content = (directory: string): Promise<string> =>
    readFile(join(directory, "log", "entries"), "utf8");
  const write = (directory: string, text: string): Promise<void> =>
    writeFile(join(directory, "log", "entries"), text);

  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-replaced-"));
    raft = join(dir, "raft");
    await mkdir(join(raft, "log"), { recursive: true });
    await write(raft, "old");
  });
  afterEach(() => rm(dir, { recursive: true }));

  it("is kept unchanged in a timestamped directory", async () => {
    const { result, replaced } = await replaceState(raft, clock, async (copy) => {
      await write(copy, "new");
      assert.equal(await content(raft), "old");
      return 7;
    });
    assert.deepEqual([result, replaced], [7, join(dir, "raft.replaced-20261224T180000Z")]);
    assert.deepEqual([await content(raft), await content(replaced)], ["new", "old"]);
    assert.deepEqual(replacedStates(raft), [replaced]);
  });

  it("stays in place when the repair fails, with advice if the disk is full", async () => {
    const full = Object.assign(new Error("no space"), { code: "ENOSPC" });
    const repair = async (copy: string): Promise<void> => {
      await write(copy, "half");
      throw full;
    };
    await assert.rejects(replaceState(raft, clock, repair), { code: "exhausted" });
    assert.deepEqual(await readdir(dir), ["raft"]);
    assert.equal(await content(raft), "old");
  });

  it("leaves the old or the new state for the next start after a kill at any point", async () => {
    const begun = join(dir, "raft.new");
    await mkdir(join(begun, "log"), { recursive: true });
    await write(begun, "ha");
    await settleState(raft);
    assert.deepEqual(await readdir(dir), ["raft"]);
    assert.equal(await content(raft), "old");

    await mkdir(join(begun, "log"), { recursive: true });
    await write(begun, "new");
    await rename(raft, join(dir, "raft.replaced-20261224T180000Z"));
    await settleState(raft);
    assert.equal(await content(raft), "new");
  });

  it("can be restored, and the restore can be undone", async () => {
    await replaceState(raft, clock, (copy) => write(copy, "new"));
    nowMs += SECOND_MS;
    await undoReplacement(raft, clock);
    assert.equal(await content(raft), "old");
    nowMs += SECOND_MS;
    await undoReplacement(raft, clock);
    assert.equal(await content(raft), "new");
    await removeStates(raft);
    await assert.rejects(undoReplacement(raft, clock), { code: "not-found" });
  });

  it("is pruned to the newest few, regardless of the clock", async () => {
    for (let i = 1; i <= REPLACED_STATES_MAX + 1; i++) {
      await replaceState(raft, clock, (copy) => write(copy, `new ${i}`));
      nowMs += SECOND_MS;
    }
    assert.equal(replacedStates(raft).length, REPLACED_STATES_MAX);
    nowMs = 0;
    const aside = await setStateAside(raft, clock);
    assert.equal(await content(aside), `new ${REPLACED_STATES_MAX + 1}`);
    assert.equal(replacedStates(raft).length, REPLACED_STATES_MAX);
    await removeStates(raft);
    assert.deepEqual(await readdir(dir), []);
  });
});

import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { mkdir, mkdtemp, readdir, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { keptFilesNotice } from "../../node/leave-backups.ts";
import { StateDir } from "../../node/state-dir.ts";

describe("a state directory", () => {
  let dir: string;
  let state: StateDir;

  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-state-"));
    state = await StateDir.open(dir);
  });
  afterEach(async () => {
    await state.close();
    await rm(dir, { recursive: true });
  });

  const ENDED = `${process.pid} 1`;
  const STALE = {
    "no lock": () => Promise.resolve(),
    "a stale lock": () => writeFile(state.join("swarmd.pid"), `${ENDED}\n`),
    "the remains of a start that was killed": async () => {
      await writeFile(state.join("swarmd.pid"), "");
      await symlink(ENDED, state.join("swarmd.pid.guard"));
      await symlink(ENDED, state.join("swarmd.pid.guard.guard"));
    },
  };

  for (const [what, leave] of Object.entries(STALE))
    it(`is locked by exactly one of several that start together on ${what}`, async () => {
      const open = async (turns: number): Promise<string> => {
        for (let turn = 0; turn < turns; turn++) await setImmediate();
        return StateDir.open(dir).then(
          () => "locked",
          (error) => error.code,
        );
      };
      // The stagger changes which steps overlap.
      for (let stagger = 0; stagger < 20; stagger++) {
        await state.close();
        await leave();
        const outcomes = await Promise.all([0, 1, 2, 3].map((at) => open(at * stagger)));
        assert.deepEqual(outcomes.toSorted(), ["exists", "exists", "exists", "locked"]);
        assert.deepEqual(await readdir(dir), ["swarmd.pid"]);
      }
    });

  it("deletes only the membership's files when it is wiped", async () => {
    await state.save({
      version: 1,
      nodeId: "n1",
      clusterId: "c1",
      listen: { host: "127.0.0.1", port: 2377 },
      advertise: { host: "127.0.0.1", port: 2377 },
      raftPort: 2378,
      managers: [],
    });
    for (const name of ["certificates", "raft", "runtime", "worker", "photos"]) {
      await mkdir(state.join(name));
      await writeFile(state.join(name, "file"), "");
    }
    await writeFile(state.join("thesis.txt"), "");
    await writeFile(state.join("audit.log"), "");
    await state.wipe();
    assert.equal(await state.load(), undefined);
    const left = ["audit.log", "photos", "swarmd.pid", "thesis.txt"];
    assert.deepEqual((await readdir(dir)).sort(), left);
  });

  it("keeps the mounted files that tasks have changed, and no unchanged copy", async () => {
    const digest = hash("sha256", "first").slice(0, 24);
    const changed = [`a.o.${digest}`, `a.o.${digest}.json`, `a.o.${digest}.left-1-2.${digest}`];
    const copies = state.join("runtime/writable-files");
    await mkdir(copies, { recursive: true });
    for (const name of [...changed, `b.o.${digest}.json`, `c.o.${digest}.new`])
      await writeFile(join(copies, name), "other");
    await writeFile(join(copies, `b.o.${digest}`), "first");
    await symlink(join(copies, changed[0]!), join(copies, `d.o.${digest}`));
    await state.wipe();
    assert.deepEqual((await readdir(copies)).sort(), changed);
    assert.ok(keptFilesNotice(state.path)[0]?.includes(copies));
    for (const name of changed) await rm(join(copies, name));
    await state.wipe();
    assert.deepEqual(keptFilesNotice(state.path), []);
  });

  it("sets the backups of the state aside, until their own swarm goes on without the node", async () => {
    const names = [
      "swarm-c1-20261224T180000Z.key-1a2b3c4d.backup",
      "swarm-c2-20261225T180000Z.backup",
    ];
    for (const name of names) {
      await mkdir(state.stateBackupsDir);
      for (const file of [name, `${name}.unproved-1`])
        await writeFile(join(state.stateBackupsDir, file), "");
      assert.deepEqual(await state.wipe(), [join(state.formerStateBackupsDir, name)]);
    }
    assert.deepEqual(await state.wipe(), []);
    assert.deepEqual((await readdir(state.formerStateBackupsDir)).sort(), names);
    await state.removeStateBackups("c2");
    assert.deepEqual(await readdir(state.formerStateBackupsDir), [names[0]]);
  });

  it("keeps the data of local and still mounted volumes", async () => {
    const data = ["runtime/processes/volumes/db/_data", "worker/volumes/v1/target"];
    for (const path of [...data, "runtime/processes/logs", "worker/tasks"]) {
      await mkdir(state.join(path), { recursive: true });
      await writeFile(state.join(path, "file"), "");
    }
    await state.wipe();
    for (const path of data) assert.deepEqual(await readdir(state.join(path)), ["file"]);
    assert.deepEqual(await readdir(state.join("worker")), ["volumes"]);
    assert.deepEqual(await readdir(state.join("runtime/processes")), ["volumes"]);
    for (const path of data) await rm(state.join(path, "../.."), { recursive: true });
    await mkdir(state.join("worker/volumes"));
    await state.wipe();
    assert.deepEqual(await readdir(dir), ["swarmd.pid"]);
  });
});

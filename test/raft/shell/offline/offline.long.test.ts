import assert from "node:assert/strict";
import { cp, readFile, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { forceNewCluster } from "../../../../raft/shell/offline/force-new-cluster.ts";
import { inspectRaft, type EntryLine } from "../../../../raft/shell/offline/inspect.ts";
import { seedState } from "../../../../raft/shell/offline/seed-state.ts";
import { systemClock } from "../../../../lib/clock.ts";
import { SeededRandom } from "../../../../lib/random.ts";
import { replayRaft } from "../../../../raft/shell/offline/replay.ts";
import { eventually } from "../../../fakes/eventually.ts";
import { RaftGroup } from "../../../fakes/raft-group.ts";
import { RecordingMachine } from "../../../fakes/recording-machine.ts";
import { OWN_ADDRESS } from "../../../fakes/loopback.ts";

describe("the offline tools", () => {
  let group: RaftGroup;
  afterEach(() => group.close());

  it("show a whole log: members, entries, snapshot", async () => {
    group = await RaftGroup.start(2, { snapshots: { intervalEntries: 10, keepEntries: 1000 } });
    for (let i = 0; i < 14; i++) await group.propose(`line ${i}`);
    await eventually("a snapshot stands", () => group.snapshots("node1"));
    await group.propose("after the snapshot");
    await Promise.all(group.members.map(({ node }) => node.stop()));
    const lines: EntryLine[] = [];
    const report = await inspectRaft(group.stateDir("node1"), null, (line) => lines.push(line));
    assert.equal(report.damage, null);
    assert.equal(report.nodeId, "node1");
    assert.equal(lines.length, report.lastIndex);
    assert.equal(
      /add-voter \d+ \(node1 at (.+?):\d+\)/.exec(lines[0]?.change ?? "")?.[1],
      OWN_ADDRESS,
    );
    assert.equal(lines.filter(({ bytes, type }) => type === "normal" && bytes > 0).length, 15);
    assert.ok((report.snapshot?.index ?? 0) >= 10);
  });

  it("show what a killed member left in its journal", async () => {
    group = await RaftGroup.start(1);
    for (let i = 0; i < 15; i++) await group.propose(`line ${i}`);
    const killed = `${group.stateDir("node1")}-killed`;
    await cp(group.stateDir("node1"), killed, { recursive: true });
    const lines: EntryLine[] = [];
    const report = await inspectRaft(killed, null, (line) => lines.push(line));
    assert.equal(report.damage, null);
    assert.equal(lines.filter(({ bytes, type }) => type === "normal" && bytes > 0).length, 15);
    assert.deepEqual(await inspectRaft(killed, null), report);
  });

  it("rebuild a stopped member's state from its snapshot and log", async () => {
    group = await RaftGroup.start(1, { snapshots: { intervalEntries: 10, keepEntries: 1 } });
    const lines = Array.from({ length: 15 }, (_, i) => `line ${i}`);
    for (const line of lines.slice(0, -1)) await group.propose(line);
    await eventually("a snapshot stands", () => group.snapshots("node1"));
    await group.propose(lines.at(-1) ?? "");
    await group.members[0]?.node.stop();
    const directory = group.stateDir("node1");
    const before = await inspectRaft(directory, null);
    const machine = new RecordingMachine();
    await replayRaft(directory, null, machine);
    assert.ok(machine.restoredAt >= 10);
    // The commit index of the last entry is stored only with the next write.
    assert.deepEqual(machine.lines, lines.slice(0, machine.lines.length));
    assert.ok(machine.lines.length >= 14, `${machine.lines.length} lines`);
    assert.deepEqual(await inspectRaft(directory, null), before, "nothing has changed");
  });

  it("report missing state, or that a key is needed", async () => {
    group = await RaftGroup.start(1);
    const [member] = group.members;
    assert.ok(member);
    await assert.rejects(inspectRaft(group.stateDir("nobody"), null), { code: "not-found" });
    member.node.setLock(Buffer.alloc(32, 1));
    await member.node.stop();
    await assert.rejects(inspectRaft(group.stateDir("node1"), null), {
      details: { locked: "true" },
    });
    assert.equal((await inspectRaft(group.stateDir("node1"), Buffer.alloc(32, 1))).damage, null);
  });

  it("create a member from imported state, locked if that state is locked", async () => {
    group = await RaftGroup.start(1);
    const kek = Buffer.alloc(32, 1);
    for (const key of [null, kek]) {
      const directory = group.stateDir(key ? "locked" : "open");
      const seed = { clusterId: "c1", nodeId: "n1", index: 1_000, kek: key };
      const state = (async function* () {
        yield Buffer.from("the whole ");
        yield Buffer.from("state");
      })();
      await seedState(directory, seed, state, new SeededRandom("seed"));
      if (key) await assert.rejects(inspectRaft(directory, null), { details: { locked: "true" } });
      const report = await inspectRaft(directory, key);
      assert.deepEqual([report.damage, report.clusterId, report.nodeId], [null, "c1", "n1"]);
      assert.deepEqual([report.commit, report.lastIndex, report.term], [1_000, 1_000, 1]);
      assert.deepEqual([report.snapshot?.index, report.snapshot?.bytes], [1_000, 15]);
    }
  });

  it("make a survivor the only member, with everything it had", async () => {
    group = await RaftGroup.start(3);
    const lines = Array.from({ length: 20 }, (_, i) => `line ${i}`);
    for (const line of lines) await group.propose(line);
    await group.agree(lines);
    await Promise.all(group.members.map(({ node }) => node.stop()));
    const [survivor, ...others] = group.members;
    assert.ok(survivor);
    const forced = await forceNewCluster(group.stateDir(survivor.name), null, systemClock);
    assert.deepEqual(new Set(forced.removed), new Set(others.map(({ node }) => node.id)));
    await group.restart(survivor);
    await group.propose("after");
    await group.agree([...lines, "after"], [survivor]);
    assert.deepEqual(
      survivor.node.status().members.map(({ nodeId }) => nodeId),
      [survivor.name],
    );
  });

  it("salvage the readable part of a damaged log", async () => {
    group = await RaftGroup.start(1);
    const lines = Array.from({ length: 50 }, (_, i) => `line ${i}`);
    for (const line of lines) await group.propose(line);
    const [member] = group.members;
    assert.ok(member);
    // As left by a killed process: everything is still in the journal.
    const directory = group.stateDir("node1");
    await cp(directory, `${directory}-killed`, { recursive: true });
    await member.node.stop();
    await rm(directory, { recursive: true });
    await rename(`${directory}-killed`, directory);
    const path = join(directory, "journal");
    const bytes = await readFile(path);
    const at = Math.floor(bytes.findLastIndex((byte) => byte !== 0) * 0.6);
    bytes.fill(0, at, at + 64);
    await writeFile(path, bytes);
    const { damage } = await inspectRaft(group.stateDir("node1"), null);
    assert.ok(damage, "the damage is found");
    await assert.rejects(group.restart(member), /damaged/);
    const forced = await forceNewCluster(group.stateDir("node1"), null, systemClock);
    assert.equal(forced.damage, damage);
    assert.equal((await inspectRaft(forced.replaced, null)).damage, damage, "the old one stays");
    await group.restart(member);
    await group.propose("after");
    const kept = member.machine.lines.slice(0, -1);
    assert.ok(kept.length > 5 && kept.length < 50, `${kept.length} lines were kept`);
    assert.deepEqual(kept, lines.slice(0, kept.length));
  });
});

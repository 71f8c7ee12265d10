import assert from "node:assert/strict";
import { systemClock } from "../../../lib/clock.ts";
import { openThread } from "../../../raft/shell/open-raft.ts";
import type { HistogramCounts } from "../../../lib/histogram.ts";
import type { RaftThread } from "../../../raft/shell/thread/raft-thread.ts";
import { eventually } from "../../fakes/eventually.ts";
import { RaftGroup, type OpenRaft } from "../../fakes/raft-group.ts";

const BLOCKED_MS = 1000;

// Each thread takes a second to start from the sources, so the tests share one group.
describe("a Raft group with each member in its own thread", () => {
  let group: RaftGroup;
  const threads = new Map<number, RaftThread>();
  const lines: string[] = [];
  /** The size of the memory behind each applied entry, by its text. */
  const memory = new Map<string, number[]>();
  const open: OpenRaft = async (options, modules, signal) => {
    const { stateMachine } = modules;
    const apply = stateMachine.apply.bind(stateMachine);
    stateMachine.apply = (entries) => {
      for (const { data } of entries)
        memory.getOrInsert(Buffer.from(data).toString(), []).push(data.buffer.byteLength);
      apply(entries);
    };
    const { host, thread } = await openThread(options, modules, signal);
    threads.set(host.id, thread);
    return host;
  };
  before(async () => {
    group = await RaftGroup.start(3, {}, open);
  });
  after(() => group.close());

  it("keeps its leader while the process's main thread is blocked", async () => {
    await group.propose("before");
    const leader = await group.leader();
    const { term } = leader.node.status();
    const until = systemClock.monotonic() + BLOCKED_MS;
    while (systemClock.monotonic() < until);
    await group.propose("after");
    assert.equal(leader.node.status().term, term);
    lines.push("before", "after");
    await group.agree(lines);
  });

  it("measures commits, and the writes of its thread to the disk", async () => {
    const { node } = await group.leader();
    const { signal } = new AbortController();
    const total = ({ counts }: HistogramCounts): number =>
      counts.reduce((sum, count) => sum + count, 0);
    const before = await node.latencies(signal);
    await group.propose("measured");
    lines.push("measured");
    const { commit, logWrite } = await node.latencies(signal);
    assert.equal(total(commit), total(before.commit) + 1);
    assert.ok(total(logWrite) > total(before.logWrite));
    assert.ok(commit.sum > before.commit.sum && logWrite.sum > before.logWrite.sum);
  });

  it("keeps only the bytes of a proposal that is part of a larger buffer", async () => {
    const { node } = await group.leader();
    await node.propose(Buffer.from("only a part of it").subarray(7, 11));
    lines.push("part");
    await group.agree(lines);
    assert.deepEqual(memory.get("part"), [4, 4, 4]);
  });

  it("does not open a state directory that is in use", async () => {
    const [member] = group.members;
    assert.ok(member);
    await assert.rejects(group.restart(member), { code: "failed-precondition" });
  });

  it("continues when its leader dies, loses nothing confirmed, and lets it rejoin", async () => {
    const leader = await group.leader();
    const more = Array.from({ length: 200 }, (_, i) => `line ${i}`);
    await Promise.all(more.map((line) => leader.node.propose(Buffer.from(line))));
    threads.get(leader.node.id)?.port.post({ kind: "halt" });
    await leader.node.closed();
    const rest = group.members.filter((member) => member !== leader);
    await eventually("another leads", () => rest.some(({ node }) => node.status().leading > 0));
    await group.propose("last");
    lines.push(...more, "last");
    await group.agree(lines, rest);
    await group.restart(leader);
    await group.agree(lines);
  });
});

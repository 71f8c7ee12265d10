import assert from "node:assert/strict";
import fs from "node:fs";
import { join } from "node:path";
import { eventually } from "../../fakes/eventually.ts";
import { RaftGroup, type TestMember } from "../../fakes/raft-group.ts";

describe("a Raft group in which a disk goes back in time", () => {
  let group: RaftGroup;
  afterEach(() => group.close());

  const stop = (...members: TestMember[]) => Promise.all(members.map(({ node }) => node.stop()));

  /** Members keep their ports, because the others are down when they start. */
  async function start(...members: TestMember[]): Promise<void> {
    for (const member of members) {
      const { addr } = member.node;
      await group.restart(member, { listenAddr: addr, advertiseAddr: addr });
    }
  }

  /** Copies a member's directory. Returns a function that puts the copy back. */
  async function snapshotOf(member: TestMember): Promise<() => void> {
    const directory = group.stateDir(member.name);
    await stop(member);
    fs.cpSync(directory, `${directory}-copy`, { recursive: true });
    await start(member);
    return () => {
      fs.rmSync(directory, { recursive: true });
      fs.renameSync(`${directory}-copy`, directory);
    };
  }

  it("tells that member after a restart of all, and it withdraws", async () => {
    group = await RaftGroup.start(2);
    const [witness, victim] = group.members as [TestMember, TestMember];
    const putBack = await snapshotOf(victim);
    await group.propose("forgotten");
    const { commit } = (await group.leader()).node.status();
    await eventually("the mark is saved", () => {
      const file = join(group.stateDir(witness.name), "marks.json");
      return (
        fs.existsSync(file) &&
        JSON.parse(fs.readFileSync(file, "utf8")).marks[0]?.[1].index >= commit
      );
    });
    await stop(witness, victim);
    putBack();
    await start(victim, witness);
    await eventually("it knows", () => victim.node.status().hasLostEntries);
    assert.equal(witness.node.status().hasLostEntries, undefined);
  });

  it("starts although a power failure has left the marks empty", async () => {
    group = await RaftGroup.start(1);
    const member = await group.leader();
    await stop(member);
    fs.writeFileSync(join(group.stateDir(member.name), "marks.json"), "");
    await start(member);
    await group.propose("after");
    await group.agree(["after"]);
  });

  it("goes on without a member that has entries which the others have lost", async () => {
    group = await RaftGroup.start(3);
    const [odd, victim, absent] = group.members as [TestMember, TestMember, TestMember];
    await group.propose("common");
    await group.agree(["common"]);
    await stop(absent);
    const putBack = await snapshotOf(victim);
    const lost = ["lost 1", "lost 2", "lost 3", "lost 4", "lost 5", "lost 6"];
    for (const line of lost) await group.propose(line);
    // The victim's restart may cause an election, after which a proposal is made twice.
    await eventually("they are committed", () => odd.machine.lines.includes("lost 6"));
    await stop(odd, victim);
    putBack();
    // It knows that the victim had these entries, but comes too late.
    const marks = [[victim.node.status().id, { term: 1, index: odd.node.status().commit + 100 }]];
    fs.writeFileSync(join(group.stateDir(odd.name), "marks.json"), JSON.stringify({ marks }));
    await start(victim, absent);
    while ((await group.leader()).node.status().term <= odd.node.status().term) {
      await (await group.leader()).node.transferLeadership(group.signal).catch(() => {});
    }
    await start(odd);
    await eventually("it withdraws", () => odd.node.status().hasOtherEntries);
    await group.propose("later");
    for (const { machine } of [victim, absent]) {
      await eventually("it has the later line", () => machine.lines.includes("later"));
      assert.deepEqual([...new Set(machine.lines)], ["common", "later"]);
    }
  });
});

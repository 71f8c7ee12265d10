import assert from "node:assert/strict";
import { hostname } from "node:os";
import { systemClock } from "../../lib/clock.ts";
import { removeStaleLocks, type Lock, type Locks } from "../../programs/restic-locks.ts";

type Listed = Record<string, Lock | "damaged" | "unreadable">;

/** The commands that run if the repository has `first`, and `then` at a second look. */
async function commandsFor(first: Listed, then: Listed = first): Promise<string[]> {
  const commands: string[] = [];
  await removeStaleLocks({
    read: async (): Promise<Locks> => new Map(Object.entries(commands.length > 0 ? then : first)),
    unlock: async (...flags) => commands.push(["unlock", ...flags].join(" ")),
  });
  return commands;
}

describe("the removal of restic's stale locks", () => {
  /** Its ID belongs to a program that is not restic. */
  const reused = (ageMinutes: number, host = hostname()): Lock => ({
    time: new Date(systemClock.now() - ageMinutes * 60_000).toISOString(),
    hostname: host,
    pid: process.pid,
  });

  it("does nothing without locks", async () => {
    assert.deepEqual(await commandsFor({}), []);
  });

  it("waits as long as restic would signal another program", async () => {
    assert.deepEqual(await commandsFor({ a: reused(31), b: reused(29) }), []);
    assert.deepEqual(await commandsFor({ a: reused(-60) }), []);
    assert.deepEqual(await commandsFor({ a: reused(31) }), ["unlock"]);
    assert.deepEqual(await commandsFor({ a: reused(1, "other.invalid") }), ["unlock"]);
  });

  it("removes a damaged lock only if it stays damaged, and no other is left", async () => {
    const live = reused(1, "other.invalid");
    const all = ["unlock", "unlock --remove-all"];
    assert.deepEqual(await commandsFor({ a: "damaged", b: reused(31) }, { a: "damaged" }), all);
    const others: Listed[] = [
      {},
      { a: live },
      { a: "unreadable" },
      { b: "damaged" },
      { a: "damaged", b: live },
    ];
    for (const then of others)
      assert.deepEqual(await commandsFor({ a: "damaged" }, then), ["unlock"]);
  });
});

import assert from "node:assert/strict";
import { checkAccess } from "../../contract/offsite/repository.ts";
import {
  chooseState,
  expiredStates,
  stateLabel,
  statesAmong,
} from "../../contract/offsite/snapshots.ts";

const DAY_MS = 24 * 3_600_000;

function state(id: string, takenAtMs: number, sinceMs = 0, clusterId = "c1") {
  const label = stateLabel({ clusterId, sinceMs }, takenAtMs, []);
  const tags: readonly string[] = [...label.tags, "whole"];
  return { ...label, id, tags };
}
const choose = (snapshots: ReturnType<typeof state>[], id = "") =>
  chooseState(statesAmong(snapshots), id).id;

describe("the copies of a swarm's state in a repository", () => {
  it("are read in format 1", () => {
    const tags = ["skep-1", "about:eyJ0YWtlbkF0TXMiOjV9", "whole"];
    const stored = { id: "a", host: "skep-c1-3", file: "swarm.backup", tags };
    assert.deepEqual(statesAmong([stored]), [
      { ...stored, clusterId: "c1", sinceMs: 3, takenAtMs: 5, serial: 0 },
    ]);
  });

  it("count only when they are whole", () => {
    const part = { ...stateLabel({ clusterId: "c1", sinceMs: 0 }, 9, []), id: "part" };
    assert.equal(choose([state("old", 1), part]), "old");
    assert.throws(() => choose([part]), /has no copy of a swarm's state/);
  });

  it("are restored from the latest, also after an earlier disaster or a finished test", () => {
    assert.equal(choose([state("original", 10), state("restored", 30, 20)]), "restored");
    assert.equal(choose([state("original", 40), state("test", 30, 20)]), "original");
  });

  it("need the user's choice if a test has outlived the original, or another swarm has written", () => {
    const outlived = [state("original", 25), state("test", 30, 20)];
    assert.throws(
      () => choose(outlived),
      /several swarms[^]*test .* restored at[^]*original[^]*--snapshot/,
    );
    assert.equal(choose(outlived, "orig"), "original");
    assert.throws(() => choose([state("lost", 1), state("new", 9, 0, "c2")]), /several swarms/);
  });

  it("expire but for the latest three and the last of 30 days, however long ago those were", () => {
    const hourly = Array.from({ length: 40 * 24 }, (_, hour) =>
      state(`h${hour}`, hour * 3_600_000),
    );
    const all = statesAmong(hourly);
    const expired = new Set(expiredStates(all));
    const kept = all.filter((one) => !expired.has(one)).map(({ id }) => id);
    assert.deepEqual([kept.length, kept.slice(0, 4)], [32, ["h959", "h958", "h957", "h935"]]);
  });

  it("expire in the order in which they were written, whatever their dates are", () => {
    const written: ReturnType<typeof state>[] = [];
    const days = [9_999, ...Array.from({ length: 29 }, (_, at) => 100 + at), 5];
    for (const day of days) {
      const label = stateLabel({ clusterId: "c1", sinceMs: 0 }, day * DAY_MS, written);
      written.push({ ...label, id: `day${day}`, tags: [...label.tags, "whole"] });
    }
    assert.deepEqual(
      expiredStates(statesAmong(written)).map(({ id }) => id),
      ["day9999"],
    );
    assert.equal(choose(written), "day5");
  });
});

describe("the settings of a repository", () => {
  const check = (repository: string, env = {}, password = "p") =>
    checkAccess({ repository, password, env });

  it("may name any backend of restic", () => {
    for (const name of [
      "/srv/r",
      "s3:https://s3.example.com:9000/b",
      "sftp:me@host:/r",
      "sftp://me@host:22//r",
      "b2:b:r",
    ])
      assert.doesNotThrow(() => check(name, { AWS_ACCESS_KEY_ID: "k", HTTPS_PROXY: "p" }));
  });

  it("are refused with the cause, which quotes no credential", () => {
    for (const name of ["backups", "local:backups", "--help", ""])
      assert.throws(() => check(name), /invalid repository/);
    assert.throws(
      () => check("rest:https://me:sesame@host/"),
      /^(?!.*sesame).*must not contain a password/,
    );
    assert.throws(() => check("/r", {}, ""), /password is empty/);
    for (const name of ["LD_PRELOAD", "RESTIC_PASSWORD_COMMAND", "RESTIC_REPOSITORY_FILE"])
      assert.throws(() => check("/r", { [name]: "x" }), /is not a variable of restic's backends/);
  });
});

import assert from "node:assert/strict";
import { checkAccess, type Snapshot } from "../../contract/offsite/repository.ts";
import {
  claimOf,
  chooseState,
  entriesOf,
  expiredStates,
  markerLabel,
  stateLabel,
  statesAmong,
} from "../../contract/offsite/snapshots.ts";
import { errorWith } from "../assert-error.ts";

const DAY_MS = 24 * 3_600_000;

/** A state as Skep 0.5.0 wrote it. */
function state(id: string, takenAtMs: number, sinceMs = 0, clusterId = "c1", serial = 1): Snapshot {
  const about = Buffer.from(JSON.stringify({ takenAtMs, serial })).toString("base64url");
  const tags = ["skep-1", `about:${about}`, "whole"];
  return {
    id,
    tree: id,
    timeMs: 0,
    host: `skep-${clusterId}-${sinceMs}`,
    file: "swarm.backup",
    tags,
  };
}
const WRITER = { clusterId: "c1", sinceMs: 0 };
const unmarked = (id: string, takenAtMs: number): Snapshot => ({
  ...stateLabel(WRITER, takenAtMs),
  id,
  tree: id,
  timeMs: 0,
});
/** Adds a state and its marker. */
function write(all: Snapshot[], id: string, takenAtMs: number): void {
  all.push(unmarked(id, takenAtMs));
  const entries = entriesOf(all);
  all.push({
    ...markerLabel(WRITER, entries.slice(-1), entries),
    id: `marker-${id}`,
    tree: "",
    timeMs: 0,
  });
}
const statesOf = (snapshots: readonly Snapshot[]) => statesAmong(entriesOf(snapshots));
const choose = (snapshots: readonly Snapshot[], id = "") => chooseState(statesOf(snapshots), id).id;

describe("the copies of a swarm's state in a repository", () => {
  it("keep their order when Skep 0.5.0 leads in between, whatever the serials and dates", () => {
    const all = [state("first", 9, 0, "c1", 7)];
    write(all, "second", 8);
    assert.equal(choose(all), "second");
    all.splice(0, 1, state("third", 7));
    assert.equal(choose(all), "third");
    write(all, "fourth", 6);
    assert.equal(choose(all), "fourth");
  });

  it("count after restic has given them new IDs, but not with other content or a tag that is not Skep's", () => {
    const all: Snapshot[] = [{ ...unmarked("foreign", 1), tags: ["skep-2", "about:?"] }];
    write(all, "a", 1);
    assert.equal(choose(all.map((one) => ({ ...one, id: "copied" }))), "copied");
    assert.deepEqual(statesOf(all.map((one) => ({ ...one, tree: "shortened" }))), []);
  });

  it("leave their markers incomplete, except the latest", () => {
    const all: Snapshot[] = [];
    for (const id of ["a", "b"]) write(all, id, 1);
    const left = entriesOf(all.filter(({ id }) => id.startsWith("marker")));
    assert.deepEqual(
      left.map(({ kind }) => kind),
      ["incomplete", "marker"],
    );
  });

  it("count only when they are whole", () => {
    const part = unmarked("part", 9);
    const oldPart = state("old-part", 9);
    const untagged = { ...oldPart, tags: oldPart.tags.filter((tag) => tag !== "whole") };
    assert.equal(choose([state("old", 1), part, untagged]), "old");
    // Only a snapshot that may have lost its marker is kept for what it claims to be.
    assert.deepEqual(
      entriesOf([part, untagged]).map((entry) => claimOf(entry).about["takenAtMs"]),
      [9, undefined],
    );
    assert.throws(
      () => choose([part]),
      errorWith({ code: "not-found", mentions: ["restic snapshots"] }),
    );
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
    const all = statesOf(hourly);
    const expired = new Set(expiredStates(all));
    const kept = all.filter((one) => !expired.has(one)).map(({ id }) => id);
    assert.deepEqual([kept.length, kept.slice(0, 4)], [32, ["h959", "h958", "h957", "h935"]]);
  });

  it("expire in the order in which they were written, whatever their dates are", () => {
    const written: Snapshot[] = [];
    const days = [9_999, ...Array.from({ length: 29 }, (_, at) => 100 + at), 5];
    for (const day of days) write(written, `day${day}`, day * DAY_MS);
    assert.deepEqual(
      expiredStates(statesOf(written)).map(({ id }) => id),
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
      assert.throws(
        () => check("/r", { [name]: "x" }),
        errorWith({ code: "invalid", mentions: [name, "--env-file"] }),
      );
  });
});

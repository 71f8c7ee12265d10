import assert from "node:assert/strict";
import type { Snapshot } from "../../../contract/offsite/repository.ts";
import { entriesOf } from "../../../contract/offsite/snapshots.ts";
import { inheritanceOf, visibleTo } from "../../../manager/backups/offsite/inheritance.ts";
import type { OffsiteInheritance } from "../../../proto/generated.ts";

/** As Skep 0.5.0 wrote them: a state with its serial, or else a backup. */
function old(id: string, sinceMs: number, timeMs: number, serial?: number): Snapshot {
  const about = Buffer.from(JSON.stringify(serial ? { takenAtMs: timeMs, serial } : {})).toString(
    "base64url",
  );
  const file = serial ? "swarm.backup" : id;
  return {
    id,
    tree: id,
    timeMs,
    host: `skep-c-${sinceMs}`,
    file,
    tags: ["skep-1", `about:${about}`, "whole"],
  };
}

const LINE = [0, 50].map((sinceMs) => ({ clusterId: "c", sinceMs }));

function seen(snapshots: readonly Snapshot[], settled: readonly OffsiteInheritance[] = []): string {
  const all = entriesOf(snapshots);
  const visible = visibleTo(LINE[1]!, inheritanceOf(LINE, settled, all), all);
  return visible.flatMap(({ id, file }) => (id === file ? id : [])).join();
}

describe("what a restored swarm inherits from Skep 0.5.0", () => {
  it("is all that is there at first, whatever its dates, and nothing that comes later", () => {
    const before = [old("s1", 0, 90, 1), old("after-the-state", 0, 91)];
    const settled = inheritanceOf(LINE, [], entriesOf(before));
    assert.equal(seen([...before, old("later", 0, 10)], settled), "after-the-state");
  });

  it("is everything of a swarm that was lost, although 0.5.0 restored it with a clock that was behind", () => {
    assert.equal(seen([old("s1", 0, 90, 1), old("last", 0, 91), old("s2", 50, 51, 2)]), "last");
  });

  it("ends at a rehearsal that 0.5.0 made, if the original has gone on", () => {
    const rehearsal = [old("s1", 0, 10, 1), old("before", 0, 11), old("s2", 50, 51, 2)];
    assert.equal(seen([...rehearsal, old("s3", 0, 20, 3), old("later", 0, 21)]), "before");
    assert.equal(seen([...rehearsal, old("later", 0, 55), old("s3", 0, 60, 3)]), "before");
  });
});

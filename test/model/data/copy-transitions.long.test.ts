import assert from "node:assert/strict";
import * as fc from "fast-check";
import { superseded, usedBy } from "../../../model/data/copy-state.ts";
import { TRANSITIONS, type Cause, type Transition } from "../../../model/data/copy-transitions.ts";
import { make } from "../../../proto/codec.ts";
import { VolumeCopyState } from "../../../proto/generated.ts";
import { checkCopyChange } from "../../sim/copy-changes.ts";
import { Stage, worlds, WRITERS, type World } from "./copy-worlds.ts";

const CAUSES = Object.keys(TRANSITIONS) as Cause[];

/** Lets each writer change the world, and returns the rows of the table that they have used. */
function rowsIn(world: World): readonly Transition[] {
  const stage = new Stage(world);
  return CAUSES.flatMap((cause) => {
    for (const write of WRITERS[cause]) write(stage);
    const causes: Cause[] =
      cause === "report" && stage.hasRejoined ? [cause, "rejoining"] : [cause];
    return stage.changes.splice(0).flatMap(([old, copy]) => checkCopyChange(old, copy, causes));
  });
}

describe("the transitions of a volume's copy", () => {
  it("are all that any writer makes, whatever the records are", async () => {
    await fc.assert(
      fc.property(worlds, (world) => void rowsIn(world)),
      { numRuns: 1_000, plugins: [fc.unbiased()] },
    );
  });

  it("all occur", async () => {
    const sample = await fc.sample(fc.noBias(worlds), { seed: 1, numRuns: 1_500 });
    const used = new Set(sample.flatMap(rowsIn));
    const all = CAUSES.flatMap((cause): readonly Transition[] => TRANSITIONS[cause]);
    assert.deepEqual(
      all.filter((row) => !used.has(row)),
      [],
    );
  });

  const copy = usedBy(make("VolumeCopy", { isPresent: true }), { service: "db", slot: 1 });

  it("let no task or report supersede a copy, or end a doubt", () => {
    const causes: Cause[] = ["task", "report"];
    assert.throws(() => checkCopyChange(copy, superseded(copy), causes), /in-use → superseded/);
    for (const doubt of [{ restoredVersion: 3 }, { hasGoneBack: true }, { lostAtMs: 1 }])
      assert.throws(() => checkCopyChange({ ...copy, ...doubt }, copy, causes), /→ confirmed/);
  });

  it("let no replica use an outdated copy", () => {
    const wrong = { ...copy, state: VolumeCopyState.SUPERSEDED };
    assert.throws(() => checkCopyChange(copy, wrong, ["task"]), /a replica uses/);
  });
});

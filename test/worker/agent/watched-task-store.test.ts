import assert from "node:assert/strict";
import { SwarmError } from "../../../lib/errors.ts";
import { WatchedTaskStore } from "../../../worker/agent/watched-task-store.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

describe("a watched task store", () => {
  it("reports a write failure once, whichever file fails, and the recovery once", async () => {
    let failure = "";
    const told: string[] = [];
    const store = new WatchedTaskStore(
      {
        load: () => Promise.resolve({ assigned: [], unassigned: [] }),
        save: () =>
          failure === ""
            ? Promise.resolve()
            : Promise.reject(new SwarmError("unavailable", failure)),
        close: () => Promise.resolve(),
      },
      new SimClock(),
      (trouble) => told.push(trouble),
    );
    for (failure of ["000005.ldb: no space", "MANIFEST-000004: no space"])
      await assert.rejects(store.save([]));
    failure = "";
    await store.save([]);
    await store.save([]);
    assert.deepEqual(told, ["000005.ldb: no space", ""]);
  });

  it("treats a hanging write as failed", async () => {
    const clock = new SimClock();
    const told: string[] = [];
    const never = (): Promise<never> => new Promise(() => {});
    const store = new WatchedTaskStore(
      { load: never, save: never, close: never },
      clock,
      (trouble) => told.push(trouble),
    );
    const refused = assert.rejects(store.save([]), { code: "unavailable" });
    await clock.advance(30_000);
    await refused;
    assert.deepEqual(told, ["the disk has not answered for 30 s"]);
  });
});

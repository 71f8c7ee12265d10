import assert from "node:assert/strict";
import { diagnose } from "../../../manager/health/diagnose.ts";
import type { DataOperation } from "../../../contract/api/data-types.ts";
import { STACK_LABEL } from "../../../contract/api/labels.ts";
import { at, MINUTE, NOW, service, swarm } from "../../fakes/lists.ts";

/** The commands that the doctor names for a stopped service of the stack `shop`. */
function adviceDuring(more: Partial<DataOperation>): readonly (string | undefined)[] {
  const held = service("shop_db", { HalfRestoredSlots: [1] });
  const services = [{ ...held, Spec: { ...held.Spec, Labels: { [STACK_LABEL]: "shop" } } }];
  const restore = { ID: "o1", Kind: "restore", Subject: "shop", Stack: "shop", Attempts: 1 };
  const operations = [{ ...restore, Phase: "failed", CreatedAt: at(MINUTE), ...more }];
  const self = {
    NodeID: "n1",
    NodeAddr: "",
    LocalNodeState: "active",
    ControlAvailable: true,
  } as const;
  const { Findings } = diagnose({
    ...swarm({ services }),
    operations,
    nowMs: NOW,
    swarm: self,
    failures: {},
  });
  return Findings.filter(({ Code }) => Code === "restore-unfinished").map(({ Next }) => Next);
}

describe("the finding restore-unfinished in a stack", () => {
  it("is not raised while the restore of that stack runs", () => {
    assert.deepEqual(adviceDuring({ Phase: "running" }), []);
    assert.equal(adviceDuring({ Phase: "running", Stack: "wiki" }).length, 1);
  });

  it("names the command that finishes the whole restore, or the undo", () => {
    const At = "2026-01-31T08:00:00Z";
    assert.deepEqual(adviceDuring({ At }), [`swarm backup restore project/shop --at ${At}`]);
    assert.deepEqual(adviceDuring({ At, IsUndo: true }), [
      "swarm backup restore --undo project/shop",
    ]);
  });
});

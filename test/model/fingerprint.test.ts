import assert from "node:assert/strict";
import { checkSeen, fingerprintsOf } from "../../model/fingerprint.ts";
import { make } from "../../proto/codec.ts";
import { UpdateStatusState, type Service } from "../../proto/generated.ts";
import { aService } from "../fakes/objects.ts";

describe("the fingerprint of a service", () => {
  const inState = (state: UpdateStatusState): Service => ({
    ...aService("web"),
    updateStatus: make("UpdateStatus", { state }),
  });
  const { spec, step } = fingerprintsOf(inState(UpdateStatusState.UPDATING));

  it("of its spec outlasts the end of an update, unlike that of its step", () => {
    const completed = inState(UpdateStatusState.COMPLETED);
    checkSeen([completed], [spec]);
    assert.throws(() => checkSeen([completed], [step]), /has gone on to another step/);
  });

  it("is missing for a service that was added", () => {
    assert.throws(() => checkSeen([aService("cache")], [spec]), /cache was added since/);
  });

  it("does not match after a rollback, also once a stop and a start have erased its status", () => {
    const rolledBack = inState(UpdateStatusState.ROLLBACK_COMPLETED);
    for (const service of [rolledBack, { ...rolledBack, updateStatus: null, starts: 1 }])
      assert.throws(() => checkSeen([service], [spec]), /web was changed/);
  });
});

import assert from "node:assert/strict";
import { make, type Fields } from "../../../proto/codec.ts";
import type { SiteState } from "../../../proto/generated.ts";
import { siteJson } from "../../../api/routes/sites.ts";

describe("the state of a site that is not served", () => {
  function shown(site: Fields<SiteState>): readonly unknown[] {
    const { State, WaitsFor } = siteJson(make("SiteState", site));
    return [State, WaitsFor];
  }
  const problem = { code: "site-certificate-expiring", text: "it expires", silentAddresses: [] };

  it("is down while its service has no ready task, whatever else is wrong", () => {
    assert.deepEqual(shown({ lacksOnlyTask: true }), ["down", "a ready task"]);
    assert.deepEqual(shown({ lacksOnlyTask: true, problem }), ["down", "a ready task"]);
  });

  it("is pending until it has a certificate, unless there is a problem", () => {
    assert.deepEqual(shown({}), ["pending", "its certificate"]);
    assert.deepEqual(shown({ hasTls: true }), ["pending", "the proxies"]);
    assert.deepEqual(shown({ problem }), ["failing", undefined]);
  });
});

/** The quick part of matrix.long.test.ts. */
import assert from "node:assert/strict";
import { SERVICE_OPTIONS } from "../../../contract/options/table.ts";
import { ROUTES, type RouteKey } from "../../../contract/routes/table.ts";
import { OPTION_TRIALS, ROUTE_TRIALS } from "./trials.ts";

describe("the trials of rights", () => {
  it("state the role of every route", () => {
    for (const key of Object.keys(ROUTES) as RouteKey[])
      assert.equal(
        ROUTE_TRIALS[key]?.needsTeam ? "admin" : (ROUTE_TRIALS[key]?.role ?? "admin"),
        ROUTES[key].right.role,
        `add or correct ${key} in trials.ts`,
      );
  });

  it("have a value for every option", () => {
    assert.deepEqual(Object.keys(OPTION_TRIALS).sort(), Object.keys(SERVICE_OPTIONS).sort());
  });
});

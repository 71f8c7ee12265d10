import assert from "node:assert/strict";
import { drills } from "../../../manager/health/drill-checks.ts";
import type { Facts } from "../../../manager/health/facts.ts";
import type { Service } from "../../../contract/api/service-types.ts";
import { at, findingsIn, MINUTE, service, swarm } from "../../fakes/lists.ts";
import { assertMentions } from "../../assert-error.ts";

const HOUR = 60 * MINUTE;
const Failure = { Set: "db.1/T", At: at(0), Reason: "exit code 3", Output: "no\ntable" };

const findingsOf = (DrillStatus: Service["DrillStatus"]) =>
  findingsIn(swarm({ services: [service("db", { DrillStatus })] }));
const codesOf = (status: Service["DrillStatus"]) => findingsOf(status).map(({ Code }) => Code);

describe("the findings about restore drills", () => {
  it("are absent after a pass, and while a drill may still be running", () => {
    assert.deepEqual(codesOf({ PassedAt: at(100 * HOUR), DueSince: at(11 * HOUR) }), []);
  });

  it("name the set that has failed, and what its check has printed", () => {
    const [{ Code, Evidence, Next } = assert.fail()] = findingsOf({ Failure });
    assert.deepEqual(
      [Code, Evidence, Next],
      ["volume-drill-failed", "set db.1/T: exit code 3: no table", "swarm backup drill db"],
    );
  });

  it("name a failure of the off-site copy, for as long as there is a repository", () => {
    const DrillStatus = { PassedAt: at(0), OffsiteFailure: "the copy is damaged" };
    const services: readonly Service[] = [service("db", { DrillStatus })];
    // Only admins can read the repository's settings.
    const offsiteContents: Facts["offsiteContents"] = { IsSet: true, ImageIDs: [] };
    const facts = { services, offsiteContents, nowMs: 0 } as Facts;
    const [found] = drills(facts)!.findings;
    assert.equal(found?.Code, "offsite-drill-failed");
    assertMentions(found?.Evidence, "the copy is damaged", "swarm backup save --node off-site");
    const surveyed = { services, offsite: { Repository: "/r" }, nowMs: 0 } as Facts;
    assert.deepEqual(drills(surveyed)!.findings, [found]);
    assert.deepEqual(codesOf(DrillStatus), []);
  });

  it("keep a failure while the next drill cannot be made", () => {
    assert.deepEqual(codesOf({ Failure, Error: "full", DueSince: at(HOUR) }), [
      "volume-drill-failed",
      "volume-drill-not-made",
    ]);
  });

  it("report a drill that has had no result for half a day", () => {
    for (const Error of [undefined, "full"])
      assert.deepEqual(codesOf({ Error, DueSince: at(13 * HOUR) }), ["volume-drill-overdue"]);
  });
});

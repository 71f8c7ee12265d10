import assert from "node:assert/strict";
import type { Facts } from "../../../manager/health/facts.ts";
import { EMPTY_NOTIFICATION_LOG, Tracker } from "../../../manager/health/notices/tracker.ts";
import { sites } from "../../../manager/health/site-checks.ts";

/** The findings for a service whose names are not served because of `Code`. */
function findingsOf(Code: string, ...names: readonly string[]) {
  const all = names.map((name) => ({
    URL: `https://${name}`,
    ServiceID: "web",
    ServiceName: "web",
    State: "failing",
    Problem: { Code, Text: `${name} fails`, Next: "fix it" },
  }));
  return sites({ sites: all } as unknown as Facts)!.findings;
}

describe("the findings about sites", () => {
  it("name every site of a service that has the problem", () => {
    assert.deepEqual(
      findingsOf("site-dns-wrong", "a.test", "b.test").map(({ Cause, Evidence }) => [
        Cause,
        Evidence,
      ]),
      [
        [
          "https://a.test is not served, https://b.test is not served",
          "a.test fails; b.test fails",
        ],
      ],
    );
  });

  it("are not resolved while the site fails for another reason", () => {
    const tracker = new Tracker();
    let notificationLog = EMPTY_NOTIFICATION_LOG;
    function notices(findings: ReturnType<typeof findingsOf>): readonly string[] {
      const input = { findings, patienceMs: () => 1, isChecked: () => true };
      for (let turn = 0; turn < 3; turn++)
        notificationLog = tracker.next(notificationLog, input, 3_600_000);
      return notificationLog.queue.map(({ State }) => State);
    }
    assert.deepEqual(notices(findingsOf("site-certificate-failed", "a.test")), ["new"]);
    assert.deepEqual(notices(findingsOf("proxy-failing", "a.test")), ["new", "new"]);
    assert.deepEqual(notices([]), ["new", "new", "resolved", "resolved"]);
  });
});

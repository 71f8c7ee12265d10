import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import type { Report } from "../../bench/report.ts";

const MINUTES = Number(process.env["SKEP_CHURN_MINUTES"] ?? 60);

describe(`a leader that creates and removes services for ${MINUTES} minutes`, function () {
  this.timeout((MINUTES + 5) * 60_000);

  it("retains no state of removed services, and its memory reaches a plateau", async () => {
    const words = `cluster --nodes 10 --only churn --minutes ${MINUTES} --json`.split(" ");
    // The leader must stay the same, but hands over if a write to its disk stalls. So the state is kept in memory.
    const options = { env: { ...process.env, TMPDIR: "/dev/shm" }, maxBuffer: 2 ** 26 };
    const run = promisify(execFile)("npm", ["run", "-s", "bench", "--", ...words], options);
    run.child.stderr!.pipe(process.stderr);
    const { stdout } = await run;
    const { results } = JSON.parse(stdout) as Report;
    const ofQuarter = (quarter: number, what: string): number =>
      results.find((result) => result.case === `churn/${quarter}/${what}`)!.ours!;
    const services = ofQuarter(4, "services") - ofQuarter(2, "services");
    assert.ok(services > 1_000, `only ${services} services in the second half`);
    // The bounded caches and histories are full after the first half.
    assert.ok(ofQuarter(4, "heap") < ofQuarter(2, "heap") + 3, stdout);
    assert.ok(ofQuarter(4, "memory") < ofQuarter(2, "memory") * 1.2, stdout);
  });
});

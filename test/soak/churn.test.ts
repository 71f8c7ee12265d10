import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import type { Report } from "../../bench/report.ts";

const MINUTES = Number(process.env["SKEP_CHURN_MINUTES"] ?? 60);

describe(`a leader that creates and removes services for ${MINUTES} minutes`, function () {
  this.timeout((MINUTES + 5) * 60_000);

  it("retains no state of removed services, and its memory reaches a plateau", async () => {
    const words = `cluster --nodes 10 --only churn --minutes ${MINUTES} --json`.split(" ");
    const { stdout } = await promisify(execFile)("npm", ["run", "-s", "bench", "--", ...words]);
    const { results } = JSON.parse(stdout) as Report;
    const after = (quarter: number, what: string): number =>
      results.find((result) => result.case === `churn/${quarter}/${what}`)!.ours!;
    const services = after(4, "services") - after(2, "services");
    assert.ok(services > 1_000, `only ${services} services in the second half`);
    // The bounded caches and histories are full after the first half.
    assert.ok(after(4, "heap") < after(2, "heap") + 3, stdout);
    assert.ok(after(4, "memory") < after(2, "memory") * 1.2, stdout);
  });
});

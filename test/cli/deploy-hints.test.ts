import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import path from "node:path";

/** The lines of the product's source that match `pattern`, as `FILE:LINE:TEXT`, except in the `allowed` files. */
function linesWith(pattern: string, allowed: readonly string[]): readonly string[] {
  const others = ["test", "bench", "docs", "*.md"].map((one) => `:!${one}`);
  const found = execFileSync("git", ["grep", "--untracked", "-nIE", pattern, "--", ...others], {
    cwd: path.join(import.meta.dirname, "../.."),
    encoding: "utf8",
  });
  const lines = found.trimEnd().split("\n");
  const fileOf = (line: string): string => line.slice(0, line.indexOf(":"));
  const needless = allowed.filter((file) => !lines.map(fileOf).includes(file));
  assert.deepEqual(needless, [], "these need no exception any more");
  return lines.filter((line) => !allowed.includes(fileOf(line)));
}

describe("hints, errors and examples", () => {
  it("name swarm up for deploying, except for stacks outside Compose mode", () => {
    const allowed = [
      "cli/commands/apply.ts",
      "cli/commands/invite.ts",
      "cli/examples.ts",
      "manager/stacks/planner/mode.ts",
      "contract/deploy-command.ts",
      "dashboard/editor/draft-options.tsx",
      "dashboard/editor/draft.ts",
    ];
    assert.deepEqual(linesWith("(swarm |swarmLine\\(.)(stack deploy|apply)", allowed), []);
  });
});

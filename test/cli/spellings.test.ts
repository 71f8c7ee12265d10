import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import path from "node:path";
import type { SwarmCommand } from "../../cli/command.ts";
import { BACKUP_COMMANDS } from "../../cli/commands/backup/family.ts";
import { buildProgram } from "../../cli/program.ts";
import { contextOf, runSwarm, words } from "./harness.ts";

const pathOf = (spelling: string): string[] => words(spelling.replace(/ FILE$/, "")).slice(1);

/** The arguments and flags that a command accepts. */
async function syntaxOf(spelling: string): Promise<readonly string[]> {
  let command = buildProgram(contextOf(undefined));
  for (const word of pathOf(spelling)) {
    command = command.commands.find((one) => one.name() === word) as SwarmCommand;
    await command.load();
  }
  return [
    ...command.registeredArguments.map((argument) => argument.name()),
    ...command.options.map(({ flags }) => flags),
  ];
}

const printed = async (...args: string[]): Promise<string> => (await runSwarm(args, undefined)).out;

describe("the older spellings of swarm backup", () => {
  it("have the arguments and flags of the usual ones, which their help names", async () => {
    for (const { older, usual } of BACKUP_COMMANDS) {
      assert.deepEqual(await syntaxOf(older), await syntaxOf(usual), older);
      assert.match(
        await printed(...pathOf(older), "--help"),
        RegExp(`older spelling of '${usual}`),
      );
      assert.doesNotMatch(await printed(...pathOf(usual), "--help"), /older spelling/);
    }
  });

  it("are left out of lists and of completion, but their flags are completed", async () => {
    for (const { older, usual } of BACKUP_COMMANDS.filter((one) => !one.older.endsWith("FILE")))
      for (const spelling of [older, usual]) {
        const own = pathOf(spelling);
        const parent = own.slice(0, -1);
        const listed = RegExp(`^ {0,2}${own.at(-1)}( {3}|\t)`, "m");
        const help = await printed("help", ...(parent.length > 0 ? parent : ["all"]));
        assert.equal(listed.test(help), spelling === usual, spelling);
        const offered = await printed("__complete", "--", ...parent, "");
        assert.equal(listed.test(offered), spelling === usual, spelling);
        assert.match(await printed("__complete", "--", ...own, "--"), /^--\w/, spelling);
      }
  });
});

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
  it("name backups only in the usual spellings", () => {
    const older = BACKUP_COMMANDS.map((one) => one.older.replace(/^swarm /, "")).join("|");
    // `swarmLine` is how the dashboard writes a command.
    const pattern = `(swarm |swarmLine\\(.)(${older}|backup (/|--[efpq]))`;
    const allowed = ["cli/commands/backup/family.ts", "cli/commands/backup/index.ts"];
    assert.deepEqual(linesWith(pattern, allowed), []);
  });

  it("name swarm up for deploying, except for stacks outside Compose mode", () => {
    const allowed = [
      "cli/commands/apply.ts",
      "cli/commands/invite.ts",
      "cli/examples.ts",
      "client/stack/planner/mode.ts",
      "contract/deploy-command.ts",
      "dashboard/editor/draft-options.tsx",
      "dashboard/editor/draft.ts",
    ];
    assert.deepEqual(linesWith("(swarm |swarmLine\\(.)(stack deploy|apply)", allowed), []);
  });
});

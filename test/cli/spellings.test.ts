import assert from "node:assert/strict";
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
        const path = pathOf(spelling);
        const parent = path.slice(0, -1);
        const listed = RegExp(`^ {0,2}${path.at(-1)}( {3}|\t)`, "m");
        const help = await printed("help", ...(parent.length > 0 ? parent : ["all"]));
        assert.equal(listed.test(help), spelling === usual, spelling);
        const offered = await printed("__complete", "--", ...parent, "");
        assert.equal(listed.test(offered), spelling === usual, spelling);
        assert.match(await printed("__complete", "--", ...path, "--"), /^--\w/, spelling);
      }
  });
});

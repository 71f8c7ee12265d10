import assert from "node:assert/strict";
import { examplesOf, FIRST_STEPS } from "../../cli/examples.ts";
import type { SwarmCommand } from "../../cli/command.ts";
import { DAILY_COMMANDS, seeAlso } from "../../cli/help-index.ts";
import { fullName, visibleCommands } from "../../cli/help.ts";
import { buildProgram } from "../../cli/program.ts";
import { contextOf, runSwarm, words } from "./harness.ts";

/** Every command with an action, loaded. */
async function actors(command: SwarmCommand): Promise<readonly SwarmCommand[]> {
  await command.load();
  const below = await Promise.all(command.commands.map((sub) => actors(sub as SwarmCommand)));
  const isActor = command.commands.length === 0 || command.registeredArguments.length > 0;
  return [...(isActor ? [command] : []), ...below.flat()];
}

describe("help", () => {
  it("fits the daily commands on one screen, and says where the others are", async () => {
    const { out, status } = await runSwarm(["--help"], undefined);
    assert.equal(status, 0);
    const lines = out.trimEnd().split("\n");
    assert.ok(lines.length <= 24 && lines.every(({ length }) => length <= 80), out);
    assert.match(lines.at(-1) ?? "", /'swarm help all'/);
    for (const name of ["init", "join", "service", "up", "compose"])
      assert.ok(out.includes(`\n  ${name} `), name);
    for (const args of [[], ["help"]]) assert.equal((await runSwarm(args, undefined)).out, out);
    for (const name of Object.values(DAILY_COMMANDS).flatMap(Object.keys)) {
      assert.ok(out.includes(`\n  ${name} `), name);
      const own = await runSwarm(words(`help ${name}`), undefined);
      assert.ok(own.out.startsWith(`Usage:  swarm ${name}`), name);
    }
  });

  it("prints for help COMMAND what COMMAND --help prints", async () => {
    for (const name of ["backup", "backup state save", "service list", "backup rm"]) {
      const { out, status } = await runSwarm(words(`help ${name}`), undefined);
      assert.equal(status, 0);
      assert.equal(out, (await runSwarm(words(`${name} --help`), undefined)).out);
    }
    const { err, status } = await runSwarm(words("help backup nope"), undefined);
    assert.equal(status, 1);
    assert.match(err, /^swarm: "swarm backup" has no command 'nope'\n/);
  });

  it("begins the full page with the five commands that people need first", async () => {
    const { out, status } = await runSwarm(["help", "all"], undefined);
    assert.equal(status, 0);
    assert.equal(FIRST_STEPS.length, 5);
    const places = FIRST_STEPS.map(([line]) => out.indexOf(`\n  ${line}`));
    assert.deepEqual(
      places,
      places.toSorted((a, b) => a - b),
    );
    assert.ok(places.every((at) => at > 0 && at < out.indexOf("Options:")));
  });

  it("has an example for each command, which the command accepts", async () => {
    const program = buildProgram(contextOf(undefined));
    let ran = "";
    const names: string[] = [];
    for (const command of await actors(program)) {
      const name = fullName(command);
      command.action(() => void (ran = name));
      // Hidden commands, which only programs run, have no description.
      if (command.description() !== "") names.push(fullName(command));
    }
    assert.ok(names.includes("swarm service create"), names.join());
    for (const name of names)
      assert.ok(examplesOf(name).length > 0, `add an example of "${name}" to cli/examples.ts`);
    const lines = [...FIRST_STEPS, ...examplesOf("swarm")].map(([line]) => line);
    for (const line of lines) {
      await program.parseAsync(words(line.replace(/ > .*/, "")).slice(1), { from: "user" });
      assert.ok(`${line} `.startsWith(`${ran} `), line);
    }
  });

  it("lists every command once, on one line, in small groups before the options", async () => {
    const { out } = await runSwarm(["help", "all"], undefined);
    const groups = out.slice(out.indexOf("Set up a swarm:"), out.indexOf("\n\nOptions:"));
    const rows = groups.split("\n\n").map((group) => group.split("\n").slice(1));
    assert.ok(
      rows.every(({ length }) => length <= 7),
      groups,
    );
    assert.deepEqual(
      rows
        .flat()
        .map((row) => row.trim().replace(/ +/, " "))
        .toSorted(),
      visibleCommands(buildProgram(contextOf(undefined)))
        .map((command) => `${command.name()} ${command.description()}`)
        .toSorted(),
    );
  });

  it("names confusable commands before the options", async () => {
    const pairs = [
      ["update", "upgrade"],
      ["backup state restore", "recover"],
      ["recover", "rejoin"],
      ["rejoin", "backup state restore"],
      ["backup state restore", "backup restore"],
      ["backup recover", "recover"],
      ["backup create", "backup state save"],
    ];
    for (const [name, other] of pairs) {
      const { out } = await runSwarm(words(`${name} --help`), undefined);
      assert.match(out, new RegExp(`\nSee also:\n(  .*\n)*  swarm ${other}  [^]*\nOptions:`));
    }
  });

  it("refers only to commands that exist and refer back", async () => {
    const names = (await actors(buildProgram(contextOf(undefined)))).map(fullName);
    for (const name of names)
      for (const [other] of seeAlso(name)) {
        assert.ok(names.includes(other) && other !== name, `${name}: ${other}`);
        assert.ok(new Map(seeAlso(other)).has(name), `${other}: ${name}`);
      }
  });

  it("ends with the examples", async () => {
    const { out } = await runSwarm(words("service rollback --help"), undefined);
    assert.match(out, /\n\nExamples:\n {2}swarm service rollback web {10}go back [^]*revision 3/);
  });
});

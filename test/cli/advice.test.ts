/** Every `swarm …` command that the source prints must exist, with its flags. The truth test also runs the doctor's. */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import type { SwarmCommand } from "../../cli/command.ts";
import { buildProgram } from "../../cli/program.ts";
import { ROOT } from "../docs/blocks.ts";
import { contextOf } from "./harness.ts";

const FOLDERS = "api ca cli client contract dashboard lib manager model node programs raft worker";

/** There, "swarm" is an argument of the shells' own commands. */
const SHELL_SCRIPTS = "cli/complete/scripts.ts";

/** Stands for a value that is inserted at run time. */
const VALUE = "§";

/** After these words, "swarm" is a noun. */
const AS_NOUN =
  /(?:\b(?:the|this|that|an?|its|own|your|one|no|each|new|old|of|in|same|whole|lost|another|Docker|Docker's|docker)|[-/.$])\s?$/i;

/** After these, it can only begin a command. */
const AS_COMMAND = /(?:(?:Next|See|First|run): |&& |\\"|[a-z] ")$/;

/** The words after an operand of these belong to another program. */
const PASSES_ON: ReadonlySet<string> = new Set(["exec", "run"]);

interface Mention {
  readonly words: readonly string[];
  readonly isSurelyCommand: boolean;
}

function mentionsIn(source: string): readonly Mention[] {
  const code = source.replaceAll(/^\s*(?:\/\/|\/?\*).*/gm, "");
  return [...code.matchAll(/\bswarm (?=[a-z-])/g)].flatMap(({ index }) => {
    const before = code.slice(Math.max(0, index - 20), index);
    if (AS_NOUN.test(before)) return [];
    const rest = code
      .slice(index + "swarm ".length, code.indexOf("\n", index))
      .replaceAll(/\$\{(?:[^{}]|\{[^{}]*\})*\}/g, VALUE);
    const [line = ""] = rest
      .replaceAll(/ '[^']*'/g, ` ${VALUE}`)
      .split(/["'`;,|&()<>]|[.:](?![\w§/])|\\n|\$\{| {2}|\bswarm /);
    return { words: line.split(" ").filter(Boolean), isSurelyCommand: AS_COMMAND.test(before) };
  });
}

/** Why the command tree does not accept the words; empty if it does. Values, and whether any are missing, are not judged. */
async function refusalOf(root: SwarmCommand, mention: Mention): Promise<string> {
  let command = root;
  let hasOperand = false;
  const words = [...mention.words];
  for (let word; (word = words.shift()) !== undefined && word !== "--";) {
    if (/^--?[a-z]/i.test(word)) {
      const [name = "", value] = word.split("=");
      const flags = /^-\w\w/.test(name) ? name.match(/\w/g)!.map((one) => `-${one}`) : [name];
      for (const flag of flags.filter((one) => one !== "--help" && !one.includes(VALUE, 3))) {
        const option = command.options.find(({ long, short }) =>
          [long, short].includes(flag.replace(VALUE, "")),
        );
        if (!option || "reason" in option) return `unknown flag ${flag}`;
        if (option.required && value === undefined) words.shift();
      }
      continue;
    }
    const sub = command.commands.find((one) => [one.name(), ...one.aliases()].includes(word));
    if (sub && !hasOperand) {
      command = sub as SwarmCommand;
      await command.load();
      continue;
    }
    const isGroup = command.commands.length > 0 && command.registeredArguments.length === 0;
    if (!isGroup && !PASSES_ON.has(command.name())) hasOperand = true;
    else if (!isGroup || !/^[a-z-]+$/.test(word)) return "";
    else return command !== root || mention.isSurelyCommand ? `unknown command ${word}` : "";
  }
  return "";
}

async function refusalsIn(source: string, root: SwarmCommand): Promise<readonly string[]> {
  const refusals: string[] = [];
  for (const mention of mentionsIn(source)) {
    const refusal = await refusalOf(root, mention);
    if (refusal) refusals.push(`swarm ${mention.words.join(" ")}: ${refusal}`);
  }
  return refusals;
}

describe("the commands in hints and findings", function () {
  this.timeout(60_000);
  const root = buildProgram(contextOf(undefined));

  it("exist, and have the flags that they are given", async () => {
    const files = FOLDERS.split(" ").flatMap((folder) =>
      fs
        .readdirSync(path.join(ROOT, folder), { recursive: true, encoding: "utf8" })
        .filter((name) => /\.tsx?$/.test(name))
        .map((name) => path.join(folder, name))
        .filter((file) => file !== SHELL_SCRIPTS),
    );
    const refusals: string[] = [];
    let count = 0;
    for (const file of files) {
      const source = fs.readFileSync(path.join(ROOT, file), "utf8");
      count += mentionsIn(source).length;
      refusals.push(...(await refusalsIn(source, root)).map((one) => `${file}: ${one}`));
    }
    assert.ok(count > 500, `only ${count} commands were found`);
    assert.deepEqual(refusals, []);
  });

  it("are told from prose, and a wrong one is noticed", async () => {
    const source = [
      'const a = "the swarm has no leader. Next: swarm docter";',
      "const b = `swarm service pss ${name}`;",
      "const c = `swarm node rm ${shellWord(name)} --forced && swarm logs --tail 20 -fz web`;",
      'const d = "swarm exec web ls --all. Then: swarm up --plan";',
      "",
    ].join("\n");
    assert.deepEqual(
      (await refusalsIn(source, root)).map((one) => one.split(": ")[1]),
      ["unknown command docter", "unknown command pss", "unknown flag --forced", "unknown flag -z"],
    );
  });
});

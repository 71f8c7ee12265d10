import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import path from "node:path";
import type { Command } from "commander";
import { SwarmCommand } from "../../cli/command.ts";
import { SHORT_FORMS } from "../../cli/commands/compose/index.ts";
import { RefusedOption } from "../../cli/flags/refused.ts";
import { fullName } from "../../cli/help.ts";
import { buildProgram } from "../../cli/program.ts";
import { systemClock } from "../../lib/clock.ts";
import { swarmdCommand } from "../../node/options.ts";
import { raftCommand, verifyBackupCommand } from "../../node/subcommands.ts";
import { contextOf } from "../cli/harness.ts";
import { ROOT } from "../docs/blocks.ts";
import { CONTAINER_EFFECTS } from "./container-effects.ts";
import { DOCKER_SETTINGS } from "./docker-api.ts";
import { REFUSED, TESTED_ELSEWHERE } from "./entries.ts";
import { FILTER_EFFECTS } from "./filter-effects.ts";
import { FLAG_EFFECTS } from "./flag-effects.ts";

const wordsOf = (text: string): readonly string[] => text.match(/\S+/g) ?? [];

const PROJECT_FLAG = /^--(env-file|file|profile|project-directory|project-name)$/;

/** `Mount.Type`, `GET /nodes filter role`, `swarm init --autolock`. A short form has the settings of `swarm compose`. */
function setting(owner: string, name: string): string {
  const short = SHORT_FORMS.find((one) => owner === `swarm ${one}`);
  if (short) return `swarm compose ${PROJECT_FLAG.test(name) ? "" : `${short} `}${name}`;
  return `${owner}${/^swarm|\//.test(owner) ? " " : "."}${name}`;
}

async function flagsOf(command: Command): Promise<readonly string[]> {
  if (command instanceof SwarmCommand) await command.load();
  // `-H`, `--context` and `--team` of `swarm` are repeated, hidden, on each command.
  // test/cli/compose.test.ts tries each `RefusedOption`.
  const own = command.options.filter(
    (option) =>
      !(option instanceof RefusedOption) &&
      !(option.hidden && /^swarm(Host|Context|Team)$/.test(option.attributeName())),
  );
  const below = await Promise.all(command.commands.map(flagsOf));
  return [
    ...own.map(({ long, flags }) => setting(fullName(command), long ?? flags)),
    ...below.flat(),
  ];
}

async function allSettings(): Promise<readonly string[]> {
  const defaults = { stateDir: "", socket: "", hostname: "", version: "1" };
  const swarmd = swarmdCommand(defaults, () => Promise.resolve())
    .addCommand(raftCommand("", systemClock))
    .addCommand(verifyBackupCommand(systemClock));
  return [
    ...Object.entries(DOCKER_SETTINGS).flatMap(([owner, names]) =>
      wordsOf(names).map((name) => setting(owner, name)),
    ),
    ...(await flagsOf(buildProgram(contextOf(undefined)))),
    ...(await flagsOf(swarmd)),
  ];
}

const POINTERS = TESTED_ELSEWHERE.trim()
  .split(/\n+(?=\S)/)
  .flatMap((block) => {
    const [owner = "", ...rows] = block.split(/\n {2}(?=\S)/);
    return rows.flatMap((row) => {
      const [file = "", names = ""] = row.split(": ");
      return wordsOf(names).map((entry) => {
        const [name = "", word = name.split(".").at(-1) ?? ""] = entry.split("=");
        return {
          name: setting(owner, name),
          file: file.endsWith(".json") ? file : `${file}.test.ts`,
          word,
        };
      });
    });
  });

/** The settings in the first column of the table in docs/docker.md. `A` after `B.C` or `B C` is one of `B`. */
function listedSettings(): readonly string[] {
  const page = readFileSync(path.join(ROOT, "docs/docker.md"), "utf8");
  const section =
    page.split(/^## /m).find((text) => text.startsWith("Settings without an effect")) ?? "";
  return [...section.matchAll(/^\| (`.+?) \|.*\| \S.* \|$/gm)].flatMap(([, cell = ""]) => {
    const names = [...cell.matchAll(/`(.+?)`/g)].map(([, name = ""]) => name);
    let owner = "";
    return names.map((name) => {
      owner = /^.*[. ]/.exec(name)?.[0] ?? owner;
      return name.startsWith(owner) ? name : owner + name;
    });
  });
}

function entries(): readonly string[] {
  return [
    ...Object.keys(CONTAINER_EFFECTS),
    ...Object.entries(FILTER_EFFECTS).flatMap(([route, filters]) =>
      Object.keys(filters).map((key) => `GET ${route} filter ${key}`),
    ),
    ...Object.entries(FLAG_EFFECTS).flatMap(([line, effects]) =>
      Object.keys(effects).map((flag) =>
        setting(`swarm ${line.split(" | ")[0]}`.trim(), wordsOf(flag)[0] ?? ""),
      ),
    ),
    ...Object.keys(REFUSED).flatMap((key) => {
      const [owner = "", names = ""] = key.split(": ");
      return wordsOf(names).map((name) => setting(owner, name));
    }),
    ...POINTERS.map(({ name }) => name),
    ...listedSettings(),
  ];
}

/** A field's name may go on, as in `delayNs`; a flag's may not. */
function mentions(text: string, word: string): boolean {
  return new RegExp(
    word.startsWith("-") ? `(?<![\\w-])${word}(?![\\w-])` : `(?<![a-z])${word}`,
    "i",
  ).test(text);
}

describe("settings: the list", () => {
  it("has an entry for every field of Docker's swarm API and every flag", async () => {
    const known = new Set(entries());
    const missing = (await allSettings()).filter((name) => !known.has(name));
    assert.deepEqual(missing, [], `see "Settings" in docs/testing.md for ${missing.join(", ")}`);
  });

  it("has no entry for a setting that does not exist", async () => {
    const all = new Set(await allSettings());
    assert.deepEqual(
      entries().filter((name) => !all.has(name)),
      [],
    );
  });

  it("names only tests that exist and mention the setting", () => {
    const files = new Set(POINTERS.map(({ file }) => file));
    const texts = new Map(
      [...files].map((file) => [file, readFileSync(path.join(ROOT, "test", file), "utf8")]),
    );
    const silent = POINTERS.filter(({ file, word }) => !mentions(texts.get(file) ?? "", word));
    assert.deepEqual(
      silent.map(({ name, file }) => `${name}: ${file}`),
      [],
    );
  });

  it("has requests for refusals that contain the settings", () => {
    const unsent = Object.entries(REFUSED).flatMap(([key, [request, , body]]) =>
      wordsOf(key.split(": ")[1] ?? "").filter(
        (name) => !name.split(".").every((word) => mentions(request + JSON.stringify(body), word)),
      ),
    );
    assert.deepEqual(unsent, []);
  });
});

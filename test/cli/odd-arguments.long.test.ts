import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import type { Command } from "commander";
import { cancelled } from "../../lib/abort.ts";
import { systemClock } from "../../lib/clock.ts";
import type { SwarmCommand } from "../../cli/command.ts";
import { fullName } from "../../cli/help.ts";
import { buildProgram } from "../../cli/program.ts";
import { FakeDockerApi } from "../fakes/docker-api.ts";
import { contextOf, runSwarm } from "./harness.ts";
import { fillSwarm, service, task } from "./objects.ts";

/** Exit statuses that docs/configuration.md documents. */
const STATUSES = [0, 1, 125, 126, 127, 130];
/** Texts that only programming errors produce. */
const INTERNAL =
  /bug in swarm|undefined|\bnull\b|NaN|\[object|TypeError|Cannot read|is not a|ERR_|\n {4}at /;
/** Endless commands are interrupted after this time. */
const PATIENCE_MS = 150;

/** Every command that has an action, with its arguments and flags. */
async function* leaves(command: SwarmCommand): AsyncGenerator<SwarmCommand> {
  await command.load();
  if (command.commands.length === 0) yield command;
  for (const sub of command.commands) yield* leaves(sub as SwarmCommand);
}

/** Valid and invalid arguments for a command. */
function argumentLists(command: Command): readonly (readonly string[])[] {
  const needed = command.registeredArguments.filter((argument) => argument.required);
  const all = (word: string): string[] => needed.map(() => word);
  const valued = command.options.filter((option) => option.required && !option.hidden);
  return [
    [],
    all("web").slice(1),
    ...["web", "", " ", "=", "web=", "..", "%zz", "{{", "\u0000", "-1", "no such"].map(all),
    [...all("web"), "web", "web"],
    ["--help", "--help"],
    ["--no-such-flag"],
    ...["", "=", ",", "a=b=c", "{{"].map((value) => [
      ...valued.flatMap(({ long }) => [`${long}=${value}`]).slice(0, 1),
      ...all("web"),
    ]),
    ...valued.map(({ long }) => [`${long}=\u2028`, `${long}=`, ...all("web")]),
    ...valued.slice(-1).map(({ long }) => [...all("web"), long ?? ""]),
  ];
}

describe("every command, with missing, doubled and odd arguments", () => {
  let api: FakeDockerApi;
  const checkout = process.cwd();
  let dir: string;
  beforeEach(async () => {
    // Some commands take an argument as the name of a file to write.
    dir = fs.mkdtempSync(path.join(os.tmpdir(), "skep-odd-"));
    process.chdir(dir);
    api = await FakeDockerApi.open();
    fillSwarm(api);
    api.objects.services.push(service("s", "web", 1));
    api.objects.tasks.push(task("t", { service: "s", slot: 1, node: "aa" }, "running"));
  });
  afterEach(() => {
    process.chdir(checkout);
    fs.rmSync(dir, { recursive: true });
    return api.close();
  });

  it("exits with a documented status and a readable message", async function () {
    this.timeout(600_000);
    const wrong: string[] = [];
    const objects = structuredClone(api.objects);
    for await (const command of leaves(buildProgram(contextOf(api)))) {
      const words = fullName(command).split(" ").slice(1);
      for (const args of argumentLists(command)) {
        const line = [...words, ...args];
        const patience = new AbortController();
        const cancel = systemClock.after(PATIENCE_MS, () => patience.abort(cancelled("enough")));
        Object.assign(api.objects, structuredClone(objects));
        const { status, out, err } = await runSwarm(line, api, { signal: patience.signal });
        cancel();
        // The findings of `swarm status` and of both doctors are their regular output.
        const told = /^(?:status|(?:network )?doctor)\b/.test(words.join(" ")) ? out + err : err;
        const isFine =
          STATUSES.includes(status) && !INTERNAL.test(told) && (status < 1 || told !== "");
        if (!isFine && status !== 130) wrong.push(`${JSON.stringify(line)}: ${status}, ${err}`);
      }
    }
    assert.deepEqual(wrong, []);
  });
});

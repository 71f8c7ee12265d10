import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { systemClock } from "../../lib/clock.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { STATE_FORMATS } from "../../node/formats.ts";
import { raftCommand } from "../../node/subcommands.ts";
import { StateDir } from "../../node/state-dir.ts";
import { unpackGolden } from "../golden/open-golden.ts";

/** All commands that open a state directory. The HTTP API answers only after the first one has succeeded. */
const COMMANDS: Readonly<Record<string, (directory: string) => Promise<unknown>>> = {
  swarmd: (directory) => StateDir.open(directory),
  "swarmd raft verify": (directory) => raftTool("verify", directory),
  "swarmd raft dump": (directory) => raftTool("dump", directory),
  "swarmd raft force-new-cluster": (directory) => raftTool("force-new-cluster", directory),
};

function raftTool(name: string, directory: string): Promise<unknown> {
  const command = raftCommand("/nowhere", systemClock).exitOverride();
  return command.parseAsync([name, "--state-dir", directory], { from: "user" });
}

/** Position of the format number in binary files; for the head also in its second slot. */
const DIGITS: Readonly<Record<string, readonly number[]>> = {
  "raft/head": [3, 4096 + 3],
  "raft/journal": [20 + 3],
};

/** `content` as written by a version with the format after `newest`. */
function asNewer(path: string, newest: number, at: number | undefined, content: Buffer): Buffer {
  const version = newest + 1;
  if (at !== undefined) {
    const known = content.toString("latin1", at - 3, at + 1);
    assert.equal(known, `skp${newest}`, `${path} begins as known`);
    const digit = Buffer.from(String(version));
    return Buffer.concat([content.subarray(0, at), digit, content.subarray(at + 1)]);
  }
  if (!path.endsWith(".json") && !/records|ports/.test(path))
    return Buffer.concat([Buffer.from(`skep file ${version}\n`), content]);
  const fields = content.length === 0 ? {} : (JSON.parse(content.toString()) as object);
  return Buffer.from(JSON.stringify({ ...fields, version }));
}

/** A file of that kind in the state, or a possible name for one. */
async function oneOf(directory: string, path: string): Promise<string> {
  const [before = "", after] = path.split("*");
  if (after === undefined) return path;
  const found = existsSync(join(directory, before)) ? await readdir(join(directory, before)) : [];
  return `${before}${found.toSorted()[0] ?? "x"}${after}`;
}

/** All files below `directory` with their contents. */
async function contentOf(directory: string): Promise<ReadonlyMap<string, string>> {
  const entries = await readdir(directory, { recursive: true, withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile());
  const paths = files.map((file) => join(file.parentPath, file.name)).toSorted();
  const read = async (path: string) => [path, (await readFile(path)).toString("latin1")] as const;
  return new Map(await Promise.all(paths.map(read)));
}

describe("a state directory written by a newer version", () => {
  let directory: string;
  before(async () => {
    directory = await unpackGolden("manager-killed");
  });
  after(() => rm(directory, { recursive: true }));

  for (const { path, newest } of STATE_FORMATS)
    for (const at of DIGITS[path] ?? [undefined])
      it(`is refused as newer and left unchanged by every command: ${path}${at ? `, byte ${at}` : ""}`, async () => {
        const name = await oneOf(directory, path);
        const file = join(directory, name);
        const old = existsSync(file) ? await readFile(file) : undefined;
        await mkdir(dirname(file), { recursive: true });
        await writeFile(file, asNewer(path, newest, at, old ?? Buffer.alloc(0)));
        try {
          const before = await contentOf(directory);
          for (const [command, run] of Object.entries(COMMANDS)) {
            await assert.rejects(run(directory), (error) => {
              assert.ok(isSwarmError(error, "failed-precondition"), `${command}: ${String(error)}`);
              const said = `${file} has format ${newest + 1} and was written by a newer version`;
              assert.ok(error.message.startsWith(said), `${command}: ${error.message}`);
              assert.ok(error.message.includes(`up to format ${newest}.`), error.message);
              assert.doesNotMatch(error.message, /delete|remove|leave|wipe|force|join/i);
              return true;
            });
            assert.deepEqual(await contentOf(directory), before, `${command} changed something`);
          }
        } finally {
          await (old ? writeFile(file, old) : rm(file));
        }
      });

  it("can be used again when all files have a known format", async () => {
    const state = await StateDir.open(directory);
    assert.equal((await state.load())?.version, 1);
    await state.close();
  });
});

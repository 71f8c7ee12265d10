/**
 * V8's compiled code of `swarm`, stored beside its bundle (docs/decisions/0008-bundles.md).
 * `node tools/code-cache.ts BUNDLE` writes it for the Node.js that runs this file, and {@link cachedLoader} reads it.
 */
import fs from "node:fs";
import { createRequire } from "node:module";
import path from "node:path";
import vm from "node:vm";
import { crc32 } from "node:zlib";

/** V8 can store the code of a script after it has run, but not that of a CommonJS module. */
const HEAD = "(function(require,__dirname,__filename){";
const TAIL = "\n})";

/** The cache has the functions that these call before they find no server. V8 compiles any other at its first call. */
const COMMANDS = ["--help", "node ls", "service ls", "service inspect web", "service ps web", "ps"];

/**
 * Statements that run the ASCII bundle `name` of their own directory, with its cache if that fits. V8 compares only its own
 * version and flags and the length of the source, and may crash on damaged code. So the name of the cache has the version of
 * Node.js, and its first four bytes are a checksum of the bundle and the code. Coverage needs the loader of Node.js.
 */
export function cachedLoader(name: string): string {
  return `const fs = require("node:fs"), filename = __dirname + "/${name}";
function cachedScript() {
  try {
    const cache = fs.readFileSync(filename + "." + process.version + "-" + process.arch + ".cache");
    const source = fs.readFileSync(filename), cachedData = cache.subarray(4), { crc32 } = require("node:zlib");
    if (process.env.NODE_V8_COVERAGE || cache.readUInt32LE() !== crc32(cachedData, crc32(source))) return;
    const text = ${JSON.stringify(HEAD)} + source.toString("latin1") + ${JSON.stringify(TAIL)};
    return new (require("node:vm").Script)(text, { filename, cachedData });
  } catch {}
}
const script = cachedScript();
if (script) script.runInThisContext()(require, __dirname, filename);
else require(filename);`;
}

/** Runs {@link COMMANDS} in this process, and replaces all caches of the bundle when they have ended. */
function writeCache(filename: string): void {
  const directory = path.dirname(filename);
  const source = fs.readFileSync(filename);
  // Without a file name, which the cache would contain.
  const script = new vm.Script(HEAD + source.toString("latin1") + TAIL);
  const run = script.runInThisContext() as (load: NodeJS.Require, ...paths: string[]) => void;
  // The commands read nothing of the user who builds.
  process.env = { HOME: directory };
  process.chdir(directory);
  process.setMaxListeners(0);
  for (const command of COMMANDS) {
    process.argv = ["node", "swarm", "-H", `unix://${directory}/none.sock`, ...command.split(" ")];
    run(createRequire(filename), directory, filename);
  }
  process.once("beforeExit", () => {
    for (const old of fs.globSync("*.cache")) fs.rmSync(old);
    const code = script.createCachedData();
    const checksum = Buffer.alloc(4);
    checksum.writeUInt32LE(crc32(code, crc32(source)));
    const file = `${filename}.${process.version}-${process.arch}.cache`;
    fs.writeFileSync(file, Buffer.concat([checksum, code]));
    process.exitCode = 0;
  });
}

if (import.meta.main) writeCache(path.resolve(process.argv[2]!));

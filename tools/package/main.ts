/** Packs the built checkout with a Node.js runtime, for servers (docs/install.md). Prints the path of each file. */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { Command, Option } from "commander";
import { systemClock } from "../../lib/clock.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { buildMetadata } from "../build-metadata.ts";
import { makeBundle, type Bundle } from "./bundle.ts";
import { writeDeb } from "./deb.ts";
import { writeChecksums, writeSbom } from "./records.ts";
import { hasRpmbuild, writeRpm } from "./rpm.ts";
import { runtimeAt, supportWarning } from "./runtime.ts";
import { writeTarball } from "./tarball.ts";
import { runTool } from "./tool.ts";

const ROOT = path.join(import.meta.dirname, "..", "..");

const FORMATS = { deb: writeDeb, rpm: writeRpm, tar: writeTarball };

interface Flags {
  readonly out: string;
  readonly node: string;
  readonly format?: keyof typeof FORMATS;
}

function warn(text: string): void {
  if (text !== "") process.stderr.write(`WARNING: ${text}\n`);
}

function allWriters(): readonly ((bundle: Bundle, out: string) => string)[] {
  const hasRpm = hasRpmbuild();
  if (!hasRpm) warn("no .rpm is built, because rpmbuild is missing. On Debian: apt install rpm");
  return [writeDeb, ...(hasRpm ? [writeRpm] : []), writeTarball, writeSbom];
}

function pack({ out, node, format }: Flags): void {
  const runtime = runtimeAt(node);
  warn(supportWarning(runtime.version, systemClock.now()));
  const work = fs.mkdtempSync(path.join(os.tmpdir(), "skep-package-"));
  try {
    const bundle = makeBundle(ROOT, runtime, path.join(work, "skep"));
    const built = runTool(path.join(bundle.directory, "bin", "swarm"), ["--version"]).trim();
    if (!built.endsWith(buildMetadata(ROOT)))
      warn(`the build (${built}) is not of this checkout. Run: npm run build`);
    fs.mkdirSync(out, { recursive: true });
    for (const write of format ? [FORMATS[format]] : allWriters())
      process.stdout.write(`${write(bundle, path.resolve(out))}\n`);
    writeChecksums(out);
  } finally {
    fs.rmSync(work, { recursive: true });
  }
}

try {
  new Command("npm run package --")
    .option("--out <dir>", "directory for the packages", path.join(ROOT, "packages"))
    .option("--node <path>", "the Node.js to include", process.execPath)
    .addOption(new Option("--format <name>", "build only this one").choices(Object.keys(FORMATS)))
    .action(pack)
    .parse();
} catch (error) {
  if (!isSwarmError(error)) throw error;
  process.stderr.write(`${error.message}\n`);
  process.exitCode = 1;
}

/** Packs the built checkout with a Node.js runtime, for servers (docs/install.md). Prints the path of each file. */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { Command, Option } from "commander";
import { isSwarmError } from "../../lib/errors.ts";
import { makeBundle } from "./bundle.ts";
import { writeDeb } from "./deb.ts";
import { runtimeAt } from "./runtime.ts";
import { writeTarball } from "./tarball.ts";

const ROOT = path.join(import.meta.dirname, "..", "..");

const FORMATS = { deb: writeDeb, tar: writeTarball };

interface Flags {
  readonly out: string;
  readonly node: string;
  readonly format?: keyof typeof FORMATS;
}

function pack({ out, node, format }: Flags): void {
  const runtime = runtimeAt(node);
  const work = fs.mkdtempSync(path.join(os.tmpdir(), "skep-package-"));
  try {
    const bundle = makeBundle(ROOT, runtime, path.join(work, "skep"));
    fs.mkdirSync(out, { recursive: true });
    for (const write of format ? [FORMATS[format]] : Object.values(FORMATS))
      process.stdout.write(`${write(bundle, path.resolve(out))}\n`);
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

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { promisify } from "node:util";
import { eventually } from "../fakes/eventually.ts";
import type { Machine } from "./machine.ts";

const ROOT = path.join(import.meta.dirname, "..", "..");

/** The socket on which swarmd listens after `swarm install`. */
export const SWARM_SOCKET = "/run/swarm/swarm.sock";

/** By checkout. Each is made once in a process. */
const prefixes = new Map<string, Promise<string>>();

/**
 * A prefix with the npm package of a built checkout. Machines reach no npm registry, so the package is installed here and
 * copied to them. That can take half a minute, while requests to other machines are open, so it does not block.
 */
async function installPrefix(checkout: string): Promise<string> {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), "skep-prefix-"));
  process.once("exit", () => fs.rmSync(dir, { recursive: true }));
  const npm = (...args: readonly string[]) => promisify(execFile)("npm", args, { cwd: dir });
  const tarball = (await npm("pack", checkout, "--ignore-scripts", "--silent")).stdout.trim();
  const options = ["--global", "--prefix", "usr", "--prefer-offline", "--no-audit"];
  // The scripts would compile two optional add-ons of an SSH client that Skep does not use. test/package runs them.
  await npm("install", "--ignore-scripts", ...options, `./${tarball}`);
  return path.join(dir, "usr");
}

/** Puts the npm package below /usr/local, as `npm install --global` does. */
export async function copyPackage(machine: Machine, checkout = ROOT): Promise<void> {
  if (!prefixes.has(checkout)) prefixes.set(checkout, installPrefix(checkout));
  const prefix = await prefixes.get(checkout)!;
  await machine.run("rm -rf /usr/local/lib/node_modules/skep");
  const parts = ["bin", "lib"].map((part) => path.join(prefix, part));
  await machine.copy(parts, "/usr/local");
}

/** Installs the npm package and runs `swarm install`; resolves when swarmd listens. */
export async function installSkep(machine: Machine, checkout = ROOT): Promise<void> {
  await copyPackage(machine, checkout);
  await machine.run("swarm install");
  await eventually(`swarmd listens on ${machine.name}`, () =>
    fs.existsSync(machine.live(SWARM_SOCKET)),
  );
  assert.equal(await machine.run("systemctl is-active swarmd"), "active");
}

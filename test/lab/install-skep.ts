import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { eventually } from "../fakes/eventually.ts";
import type { Machine } from "./machine.ts";

const ROOT = path.join(import.meta.dirname, "..", "..");

/** The socket on which swarmd listens after `swarm install`. */
export const SWARM_SOCKET = "/run/swarm/swarm.sock";

/** By checkout. */
const prefixes = new Map<string, string>();

/**
 * A prefix with the npm package of a built checkout, made once for each process. Machines reach no npm registry, so
 * the package is installed here and copied to them.
 */
function installedPrefix(checkout: string): string {
  const known = prefixes.get(checkout);
  if (known) return known;
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), "skep-prefix-"));
  process.once("exit", () => fs.rmSync(dir, { recursive: true }));
  const npm = (...args: readonly string[]): string =>
    execFileSync("npm", args, { cwd: dir, encoding: "utf8", stdio: "pipe" });
  const tarball = npm("pack", checkout, "--ignore-scripts", "--silent").trim();
  const options = ["--global", "--prefix", "usr", "--prefer-offline", "--no-audit"];
  // The scripts would compile two optional add-ons of an SSH client that Skep does not use. test/package runs them.
  npm("install", "--ignore-scripts", ...options, `./${tarball}`);
  const prefix = path.join(dir, "usr");
  prefixes.set(checkout, prefix);
  return prefix;
}

/** Puts the npm package below /usr/local, as `npm install --global` does. */
export async function copyPackage(machine: Machine, checkout = ROOT): Promise<void> {
  await machine.run("rm -rf /usr/local/lib/node_modules/skep");
  const parts = ["bin", "lib"].map((part) => path.join(installedPrefix(checkout), part));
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

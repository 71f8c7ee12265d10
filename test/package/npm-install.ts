/** Installs Skep with npm outside of the checkout, and checks the installation. Needs the npm registry or its cache. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { copyFile, mkdir, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { packageVersion } from "../../lib/package-root.ts";
import { eventually } from "../fakes/eventually.ts";
import { OWN_ADDRESS } from "../fakes/loopback.ts";
import { run, type Run } from "../system/swarm-process.ts";

export const ROOT = path.join(import.meta.dirname, "..", "..");

/** All that an installation finds in PATH besides Node.js and npm: what git needs, but no compiler, make or Python. */
const TOOLS = ["sh", "git", "basename", "sed", "uname"];

/** What `npm pack --json` says of a tarball. */
export interface Packed {
  readonly filename: string;
  readonly unpackedSize: number;
  readonly files: readonly { readonly path: string }[];
}

/** The paths of a Node.js executable and of npm's. */
export interface Toolchain {
  readonly node: string;
  readonly npm: string;
}

/** The standard output of a command that has to succeed. */
export async function outputOf(running: Promise<Run>): Promise<string> {
  const { code, out, err } = await running;
  assert.equal(code, 0, `${out}\n${err}`);
  return out.trim();
}

/** The path of a program in PATH. */
export function which(name: string): Promise<string> {
  return outputOf(run("sh", ["-c", 'command -v "$0"', name]));
}

/** Packs the checkout into `directory`, as it was last built. */
export async function pack(directory: string): Promise<Packed> {
  const args = ["pack", ROOT, "--pack-destination", directory, "--ignore-scripts", "--json"];
  const [packed] = JSON.parse(await outputOf(run("npm", args))) as [Packed];
  return { ...packed, filename: path.join(directory, packed.filename) };
}

/** A global npm prefix in a directory of its own. */
export class Installation {
  /** The directory of the installed package. */
  readonly root: string;
  readonly #prefix: string;
  readonly #tools: string;

  private constructor(prefix: string) {
    this.root = path.join(prefix, "lib/node_modules/skep");
    this.#prefix = prefix;
    this.#tools = path.join(prefix, "tools");
  }

  /** Creates an empty prefix. */
  static async create(prefix: string, { node, npm }: Toolchain): Promise<Installation> {
    const created = new Installation(prefix);
    await mkdir(created.#tools, { recursive: true });
    await symlink(node, path.join(created.#tools, "node"));
    await symlink(npm, path.join(created.#tools, "npm"));
    for (const tool of TOOLS) await symlink(await which(tool), path.join(created.#tools, tool));
    return created;
  }

  /** Installs a tarball or a git URL. `args` are that source and further flags. */
  async install(...args: readonly string[]): Promise<void> {
    const flags = ["--global", "--prefix", this.#prefix, "--prefer-offline", "--no-audit"];
    await outputOf(run("env", [`PATH=${this.#tools}`, "npm", "install", ...flags, ...args]));
  }

  /** Runs `node`, `swarm` or `swarmd` of this installation. */
  run(program: string, ...args: readonly string[]): Promise<Run> {
    return run("env", [this.#path, program, ...args]);
  }

  get #path(): string {
    return `PATH=${path.join(this.#prefix, "bin")}:${this.#tools}:${process.env["PATH"]}`;
  }

  /** Checks that both programs have the same version, and returns it. */
  async version(): Promise<string> {
    const version = await outputOf(this.run("swarm", "--version"));
    assert.equal(await outputOf(this.run("swarmd", "--version")), version);
    assert.equal(version.split("+")[0], packageVersion(ROOT));
    return version;
  }

  /** Checks that the example of docs/api.md deploys a stack with the installed library. */
  async #checkExample(host: string): Promise<void> {
    const program = path.join(this.#prefix, "lib", "deploy-stack.mjs");
    const file = path.join(this.#prefix, "compose.yaml");
    await copyFile(path.join(ROOT, "docs/examples/deploy-stack.mjs"), program);
    const deploy = "{ mode: replicated-job, labels: { skep.runtime: process } }";
    const job = `{ image: process, command: echo, networks: [host], deploy: ${deploy} }`;
    await writeFile(file, `services: { once: ${job} }\nnetworks: { host: { external: true } }`);
    const out = await outputOf(this.run(`SWARM_HOST=${host}`, "node", program, "app", file));
    assert.equal(out, "create service app_once\napp_once running");
  }

  /** Checks that swarmd starts, creates a swarm, runs a task and reports its version. */
  async checkSwarm(): Promise<void> {
    const state = path.join(this.#prefix, "state");
    const socket = path.join(state, "swarm.sock");
    const host = ["--host", `unix://${socket}`];
    const flags = ["--state-dir", state, ...host, "--runtime", "process", "--data-plane", "proxy"];
    const swarmd = spawn("env", [this.#path, "swarmd", ...flags, "--log-level", "error"], {
      stdio: ["ignore", "inherit", "inherit"],
    });
    const exit = once(swarmd, "exit");
    const swarm = (...args: readonly string[]): Promise<string> =>
      outputOf(this.run("swarm", ...host, ...args));
    try {
      await eventually("swarmd listens", () => existsSync(socket));
      await swarm("init", "--listen-addr", `${OWN_ADDRESS}:0`, "--advertise-addr", OWN_ADDRESS);
      const job = ["--name", "hello", "--mode", "replicated-job", "--runtime", "process"];
      await swarm("service", "create", "--quiet", ...job, "--", "echo", "hello");
      assert.equal(await swarm("service", "logs", "--raw", "hello"), "hello");
      await this.#checkExample(`unix://${socket}`);
      const version = await this.version();
      const row = (await swarm("node", "ls", "-o", "wide")).split(/ +/);
      assert.deepEqual(row.slice(-2), [version, "ok"]);
      assert.ok((await swarm("version")).includes(`\nServer: Skep ${version}\n`));
      await swarm("leave", "--force");
    } finally {
      swarmd.kill("SIGTERM");
      await exit;
    }
  }
}

/** Reads a project with Docker Compose and with Skep, and names the differences. */
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { Context } from "../../../cli/context.ts";
import { readStack } from "../../../cli/stack/read-stack.ts";
import type { Stack } from "../../../compose/load.ts";
import { checkRefusedAddresses } from "../../../manager/stacks/planner/refused-addresses.ts";
import { isSwarmError, SwarmError } from "../../../lib/errors.ts";
import { composeMeaning } from "./compose-meaning.ts";
import { isAnnounced, isKnownRefusal } from "./limits.ts";
import { skepMeaning } from "./skep-meaning.ts";

/** The program of Docker Compose 5 or later. */
export const COMPOSE = process.env["SKEP_COMPOSE"] ?? "docker-compose";

/** What the user gives besides the folder. */
export interface Call {
  readonly files?: readonly string[];
  readonly profiles?: readonly string[];
  readonly envFiles?: readonly string[];
  readonly name?: string;
  readonly variables?: Readonly<Record<string, string>>;
}

export interface Project extends Call {
  /** Contents by their paths in the folder. */
  readonly folder: Readonly<Record<string, string>>;
}

export interface Verdict {
  /** The message of each program that refuses the project. */
  readonly refusals: { readonly compose?: string; readonly skep?: string };
  /** Those that Skep neither warns of nor is known to refuse. */
  readonly differences: readonly string[];
}

const VARIABLES = { SET: "set", EMPTY: "", NUMBER: "3", HOME: "/users/ann" };
/** Secrets and configs name these variables, whose values Compose does not print. */
const OF_SECRETS = { ...VARIABLES, DOT: "dot" };

function runCompose(
  cwd: string,
  { files = [], profiles = [], envFiles = [], name, variables }: Call,
) {
  const args = [
    ...files.map((file) => `--file=${file}`),
    ...profiles.map((profile) => `--profile=${profile}`),
    ...envFiles.map((file) => `--env-file=${file}`),
    ...(name ? [`--project-name=${name}`] : []),
  ];
  const env = { ...VARIABLES, ...variables, PATH: process.env["PATH"] };
  return spawnSync(COMPOSE, [...args, "config", "--format=json"], { cwd, env, encoding: "utf8" });
}

async function runSkep(directory: string, call: Call): Promise<Stack | string> {
  const context = {
    env: { ...VARIABLES, ...call.variables },
    readFile: async (path: string) => {
      if (!fs.existsSync(path)) throw new SwarmError("not-found", `there is no file ${path}`);
      return fs.readFileSync(path);
    },
    err: { write: () => true },
  } as unknown as Context;
  const source = {
    compose: true,
    composeFile: call.files,
    profile: call.profiles,
    envFile: call.envFiles,
  };
  const before = process.cwd();
  process.chdir(directory);
  try {
    const stack = await readStack(call.name ?? "", source, context);
    // Only a service that is deployed already goes on without an address that it cannot have.
    checkRefusedAddresses(() => {}, stack, []);
    return stack;
  } catch (error) {
    if (isSwarmError(error)) return error.message;
    throw error;
  } finally {
    process.chdir(before);
  }
}

export async function compareFolder(directory: string, call: Call = {}): Promise<Verdict> {
  const { status, stdout, stderr } = runCompose(directory, call);
  const stack = await runSkep(directory, call);
  const skep = typeof stack === "string" ? stack : undefined;
  if (status !== 0) return { refusals: { compose: stderr, skep }, differences: [] };
  if (typeof stack === "string")
    return {
      refusals: { skep },
      differences: stack.split("\n").filter((line) => !isKnownRefusal(line)),
    };
  // The output is a Compose file again, in which a dollar sign is doubled.
  const wanted = composeMeaning(JSON.parse(stdout.replaceAll("$$", "$")), directory, OF_SECRETS);
  const found = skepMeaning(stack);
  const warnings = stack.warnings.map(({ message }) => message);
  const differences = [...new Set([...wanted.keys(), ...found.keys()])]
    .filter((path) => wanted.get(path) !== found.get(path))
    .filter((path) => !isAnnounced(path, wanted.has(path), warnings))
    .map((path) => `${path}: Compose has ${wanted.get(path)}, Skep has ${found.get(path)}`);
  return { refusals: {}, differences };
}

export async function compare({ folder, ...call }: Project): Promise<Verdict> {
  const top = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), "skep-compose-")));
  const directory = join(top, "project");
  try {
    for (const [name, text] of Object.entries(folder)) {
      fs.mkdirSync(dirname(join(directory, name)), { recursive: true });
      fs.writeFileSync(join(directory, name), text);
    }
    return await compareFolder(directory, call);
  } finally {
    fs.rmSync(top, { recursive: true });
  }
}

import { readdirSync } from "node:fs";
import path from "node:path";
import { invalid, SwarmError } from "../../lib/errors.ts";
import { readIfThere } from "../../lib/read-if-there.ts";
import { readJsonSync } from "../../lib/stored-json.ts";
import type { CertificateFiles } from "../../client/transport/endpoint.ts";

/**
 * How to reach a swarmd, saved under a name (`swarm context`). Certificates, keys and tokens stay where they are:
 * only their paths are saved.
 */
export interface SavedContext {
  readonly host: string;
  readonly description?: string;
  readonly certificates?: CertificateFiles;
  readonly team?: string | undefined;
  /** Other managers, in case `host` does not answer. */
  readonly fallbacks?: readonly string[];
  /** Whether the SSH user needs sudo for root's swarmd. */
  readonly sudo?: boolean | undefined;
  /** Set by `node add --init`: only this swarm is used, through any of its known nodes. */
  readonly swarmId?: string | undefined;
  /** Set if `swarm login` made it. */
  readonly login?: {
    readonly dockerContexts: readonly string[];
    /** The team to act for if the user has chosen none. Each login decides it again. */
    readonly team?: string | undefined;
  };
}

/** The context without a file: `SWARM_HOST`, or the default socket. */
export const DEFAULT_CONTEXT = "default";

/** Names of contexts, as docker restricts them; they are also file names. */
const NAME = /^[a-zA-Z0-9][a-zA-Z0-9_.+-]{0,99}$/;

function folder(configDir: string): string {
  return path.join(configDir, "contexts");
}

/** The file of a context. Throws `invalid` for a name that no context can have. */
export function contextFile(configDir: string, name: string): string {
  if (NAME.test(name)) return path.join(folder(configDir), `${name}.json`);
  throw invalid(
    `invalid context name "${name}": use letters, digits and _.+-, beginning with a letter or digit`,
  );
}

export function currentFile(configDir: string): string {
  return path.join(configDir, "current-context");
}

/** Reads a context. Throws `not-found`, and `failed-precondition` when its file is damaged. */
export function readContext(configDir: string, name: string): SavedContext {
  const saved = readJsonSync<SavedContext>(contextFile(configDir, name), {
    advice: `Create the context again: swarm context rm ${name}`,
    fits: ({ host }) => typeof host === "string",
  });
  if (saved) return saved;
  throw new SwarmError("not-found", `no such context: ${name}. "swarm context ls" lists them`);
}

export function contextNames(configDir: string): readonly string[] {
  try {
    return readdirSync(folder(configDir))
      .filter((file) => file.endsWith(".json"))
      .map((file) => file.slice(0, -".json".length));
  } catch {
    return [];
  }
}

/** The context that `swarm context use` chose. */
export function currentContext(configDir: string): string {
  return readIfThere(currentFile(configDir))?.toString().trim() || DEFAULT_CONTEXT;
}

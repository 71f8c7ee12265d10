/** Environment variables whose values are secrets. A spec has only `VARIABLE=TARGET`. */
import { invalid } from "../lib/errors.ts";
import type { ContainerSpec } from "../proto/generated.ts";

/** Linux starts no program with a variable of 128 KiB. */
const VALUE_BYTES_MAX = 64 << 10;
const NEWLINE = 0x0a;

type Variables = Pick<ContainerSpec, "env" | "secretEnv">;

export const variableOf = (entry: string): string => entry.replace(/=.*/s, "");

export const targetOf = (entry: string): string => entry.slice(variableOf(entry).length + 1);

/** Merges plain and secret variables. A variable in `own` replaces an inherited one of the same name, plain or secret. */
export function mergeVariables(inherited: Variables, own: Variables): Variables {
  const replaced = new Set([...own.env, ...own.secretEnv].map(variableOf));
  const isKept = (entry: string): boolean => !replaced.has(variableOf(entry));
  return {
    env: [...inherited.env.filter(isKept), ...own.env],
    secretEnv: [...inherited.secretEnv.filter(isKept), ...own.secretEnv],
  };
}

function flawOf(data: Uint8Array): string {
  if (data.length > VALUE_BYTES_MAX) return `is larger than ${VALUE_BYTES_MAX >> 10} KiB`;
  if (data.includes(0)) return "contains a NUL byte";
  return Buffer.from(Buffer.from(data).toString("utf8")).equals(data) ? "" : "is not UTF-8 text";
}

/**
 * The value for an entry of `secretEnv`. It has no trailing newlines, as with `$(cat FILE)`, which is how images read
 * their `_FILE` variables. Throws `invalid`, without quoting `data`.
 */
export function secretValue(entry: string, data: Uint8Array): string {
  const flaw = flawOf(data);
  if (flaw)
    throw invalid(
      `the secret at ${targetOf(entry)} ${flaw}, so it cannot be the variable ${variableOf(entry)}: let the program read the file`,
    );
  const end = data.findLastIndex((byte) => byte !== NEWLINE) + 1;
  return Buffer.from(data.subarray(0, end)).toString("utf8");
}

/** Throws `invalid` if options of a log driver may copy a secret variable into log lines. Expressions are not evaluated. */
export function checkLogOptions(
  secretEnv: readonly string[],
  options: Readonly<Record<string, string>>,
): void {
  if (secretEnv.length === 0) return;
  const logged = new Set(options["env"]?.split(","));
  const option =
    (secretEnv.some((entry) => logged.has(variableOf(entry))) && "env") ||
    (options["env-regex"] && "env-regex") ||
    (options["tag"]?.includes("ContainerEnv") && "tag");
  if (option)
    throw invalid(
      `the log option ${option} could write a secret variable to the log: remove it, or override a default of the ` +
        `swarm or the engine with --log-driver DRIVER --log-opt ${option}=`,
    );
}

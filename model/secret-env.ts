/** Environment variables whose values are secrets. A spec has only `VARIABLE=TARGET`. */
import type { ContainerSpec } from "../proto/generated.ts";

type Variables = Pick<ContainerSpec, "env" | "secretEnv">;

/** The variable that an entry of `env` or `secretEnv` sets. */
export const variableOf = (entry: string): string => entry.replace(/=.*/s, "");

/** The target of the secret in an entry of `secretEnv`. */
export const targetOf = (entry: string): string => entry.slice(variableOf(entry).length + 1);

/** The variables of both. One of `own` replaces an inherited one of either kind. */
export function mergeVariables(inherited: Variables, own: Variables): Variables {
  const replaced = new Set([...own.env, ...own.secretEnv].map(variableOf));
  const isKept = (entry: string): boolean => !replaced.has(variableOf(entry));
  return {
    env: [...inherited.env.filter(isKept), ...own.env],
    secretEnv: [...inherited.secretEnv.filter(isKept), ...own.secretEnv],
  };
}

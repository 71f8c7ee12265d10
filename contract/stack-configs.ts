/**
 * Recognises the configs that manager/conversions/stack-configs.ts turns into a stack's record: `STACK.compose.N` with
 * the stored Compose files, and `STACK.previous.N` with the rollback target. No other code reads their content.
 */
import { failedPrecondition, type SwarmError } from "../lib/errors.ts";
import type { Labels } from "./api/base-types.ts";
import { STACK_FILES_LABEL, STACK_LABEL } from "./api/labels.ts";

export interface StackConfig {
  readonly stack: string;
  readonly part: "files" | "previous";
  /** An interrupted deployment may have left several configs of one part. The highest number counts. */
  readonly number: number;
}

/** Identifies a config that holds part of a stack's record; undefined for any other config. */
export function stackConfigOf(
  name: string,
  labels: Labels | null | undefined,
): StackConfig | undefined {
  const { [STACK_LABEL]: stack, [STACK_FILES_LABEL]: value } = labels ?? {};
  if (!stack || !value) return undefined;
  if (Number(value) > 0) return { stack, part: "files", number: Number(value) };
  const prefix = `${stack}.previous.`;
  const number = name.startsWith(prefix) ? Number(name.slice(prefix.length)) : 0;
  return number > 0 ? { stack, part: "previous", number } : undefined;
}

/** The error for a stack whose record is still in `config`. Deploying it would lose its settings and its previous release. */
export function unconvertedStack(stack: string, config: string): SwarmError {
  return failedPrecondition(
    `stack ${stack} is still stored in the config ${config}, which the leader has not converted yet, so nothing was changed. ` +
      'Finish the upgrade of the managers with "swarm upgrade". If it is finished, "swarm doctor" says why the config is not converted',
    { details: { reason: "stack-unconverted" } },
  );
}

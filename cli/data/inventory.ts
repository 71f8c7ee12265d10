import type { SkippedNode } from "../../contract/api/data-types.ts";
import type { Context } from "../context.ts";
import { printable } from "../render/printable.ts";

/** Maximum number of missing nodes to name; the rest are counted. */
const NAMED_MAX = 5;

export function warnOfSkipped(skipped: readonly SkippedNode[], { err }: Context): void {
  for (const { Reason } of skipped.slice(0, NAMED_MAX))
    err.write(`The list is incomplete: ${printable(Reason)}\n`);
  if (skipped.length > NAMED_MAX)
    err.write(`${skipped.length - NAMED_MAX} more nodes have not answered.\n`);
}

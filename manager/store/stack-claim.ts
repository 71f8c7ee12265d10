import { joinedStack, STACK_KINDS, stackRefusal, type StackKind } from "../../model/stack-owner.ts";
import type { Refusal } from "./claims.ts";
import type { Change, StoreView } from "./tables.ts";
import type { Proposal } from "./transaction.ts";

const hasStack = (change: Change): change is Extract<Change, { kind: StackKind }> =>
  STACK_KINDS.some((kind) => kind === change.kind);

/**
 * Refuses a team's addition of an object to a stack that has another owner. It runs when the entry is applied, so of
 * two teams that take a stack's name concurrently, only one succeeds.
 */
export function checkStackClaim({ changes, team }: Proposal, view: StoreView): Refusal | undefined {
  if (team === "") return undefined;
  for (const change of changes.filter(hasStack)) {
    if (change.action === "remove") continue;
    const { id, spec } = change.object;
    const stack = joinedStack(spec, view[change.kind].get(id)?.spec);
    const message = stack && stackRefusal(stack, team, (kind) => view[kind].all());
    if (message)
      return {
        code: "denied",
        message,
        details: { reason: "other-owner", kind: "stack", name: stack },
      };
  }
  return undefined;
}

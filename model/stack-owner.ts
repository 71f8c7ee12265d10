/**
 * The kinds of objects that make up a stack. A team may add to a stack only if the stack is new, or all these objects
 * in it are the team's own.
 */
import { STACK_LABEL } from "../contract/api/labels.ts";
import { shellWord } from "../lib/words.ts";
import { labelOf, ownerOf, type Annotated } from "./owner.ts";

export const STACK_KINDS = ["service", "network", "secret", "config"] as const;
export type StackKind = (typeof STACK_KINDS)[number];

const HOLDERS_NAMED = 3;

/** The stack that an object enters when `spec` replaces `stored`; empty if none. */
export function joinedStack(spec: Annotated | null, stored: Annotated | null | undefined): string {
  const stack = labelOf(spec, STACK_LABEL);
  return stack === labelOf(stored, STACK_LABEL) ? "" : stack;
}

/** Why `team` may not add to `stack`; empty if it may. Objects of other stacks are ignored. */
export function stackRefusal(
  stack: string,
  team: string,
  objectsOf: (kind: StackKind) => Iterable<{ readonly spec: Annotated | null }>,
): string {
  const holders = STACK_KINDS.flatMap((kind) =>
    [...objectsOf(kind)]
      .filter(({ spec }) => labelOf(spec, STACK_LABEL) === stack && ownerOf(spec) !== team)
      .map(({ spec }) => ({ kind, name: spec?.annotations?.name, owner: ownerOf(spec) })),
  );
  const [first] = holders;
  if (!first) return "";
  const named = holders.slice(0, HOLDERS_NAMED).map(({ kind, name }) => `${kind} ${name}`);
  if (holders.length > named.length) named.push(`${holders.length - named.length} more`);
  const owner = first.owner ? `team ${first.owner}` : "no team";
  const text = `stack ${stack} already exists, and belongs to ${owner} (${named.join(", ")}): choose another name, or ask`;
  if (first.kind === "service")
    return `${text} an admin to run: swarm invite NAME --project ${shellWord(stack)}`;
  // If the objects belong to a team, only that team is advised to remove the stack: an admin's `stack rm` would also
  // remove the objects of other owners.
  return first.owner
    ? `${text} that team, which has no service in it, to free the name: swarm stack rm ${shellWord(stack)}`
    : `${text} an admin to remove these, or to give them to a team with swarm team assign`;
}

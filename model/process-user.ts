import type { ProcessSpec } from "../proto/generated.ts";

/**
 * Whether the spec openly asks for root, or chooses its groups. Only admins may do that. Managers see only the text, so
 * the node makes sure that no other spec ends up with root's user or group.
 */
export function asksForRootOrGroups({ user, groups }: ProcessSpec): boolean {
  return /^(|root|0+)$|:/.test(user) || groups.length > 0;
}

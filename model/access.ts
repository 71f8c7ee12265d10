/** Rules for the tokens and role bindings in the store. */
import type { AccessToken, AccessTokenSpec } from "../proto/generated.ts";

/** The subjects of the role bindings that apply to a token without a role of its own. */
export function subjectsOf({ user, groups }: AccessTokenSpec): readonly string[] {
  return [`user:${user}`, ...groups.map((group) => `group:${group}`)];
}

/** Whether a token, and each one that it was derived from, exists and has not expired. */
export function isValid(
  token: AccessToken | undefined,
  tokens: { get(id: string): AccessToken | undefined },
  nowMs: number,
): boolean {
  if (!token || token.expiresAtMs <= nowMs) return false;
  return !token.spec?.parentId || isValid(tokens.get(token.spec.parentId), tokens, nowMs);
}

/** Tells which tokens of programs have ended with a change of roles, so that nobody is surprised when a CI job stops. */
import type { AccessToken } from "../../contract/api/access-types.ts";
import { grantText, isBelowAdmin, type RoleChange } from "../../contract/views/roles.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { send, type Requests } from "../api.ts";

export async function readProgramTokens(api: Requests): Promise<readonly AccessToken[]> {
  return (await send(api, "GET /skep/v1/tokens")).filter(({ Purpose }) => Purpose === "program");
}

/** `ci (ID, operator in team web)`. */
export function programTokenText({ Name, ID, Role = "viewer", Team }: AccessToken): string {
  return `${Name} (${ID}, ${grantText({ Role, Team })})`;
}

const listOf = (tokens: readonly AccessToken[]): string => tokens.map(programTokenText).join(", ");

/** Makes `change` by calling `apply`, and passes what has become of the tokens to `tell`. */
export async function tellingEndedTokens<T>(
  api: Requests,
  change: RoleChange,
  tell: (message: string) => void,
  apply: () => Promise<T>,
): Promise<T> {
  const before = isBelowAdmin(change) ? await readProgramTokens(api) : [];
  const result = await apply();
  if (before.length === 0) return result;
  const after = await readProgramTokens(api).catch((error: unknown) => {
    if (isSwarmError(error)) return undefined;
    throw error;
  });
  // The tokens could not be listed again, as when admins have removed their own admin role.
  if (!after) {
    const own = before.filter(({ CreatedBy }) => CreatedBy && CreatedBy === change.User);
    if (own.length > 0)
      tell(
        `These tokens end if their creator is no admin now: ${listOf(own)}. To check, an admin runs: swarm token ls`,
      );
    return result;
  }
  const left = new Set(after.map(({ ID }) => ID));
  const ended = before.filter(({ ID }) => !left.has(ID));
  if (ended.length > 0)
    tell(
      `These tokens have ended with their creator's role: ${listOf(ended)}. To give a program a new one: swarm token create`,
    );
  const unknown = change.Role ? [] : after.filter(({ CreatedBy }) => CreatedBy === undefined);
  if (unknown.length > 0)
    tell(
      `These tokens stay valid, because their creator is not recorded: ${listOf(unknown)}. To end one: swarm token rm ID`,
    );
  return result;
}

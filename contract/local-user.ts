/** The names under which users of a node's socket are recorded. `swarmd` cannot tell them apart, so a name is only their claim. */

const LOCAL_USER = "local";

const CLAIM_PREFIX = `${LOCAL_USER} (unverified: `;

/** With the prefix, a name fits into an entry of the audit log. */
const CLAIM_CHARS_MAX = 100;

/** The name of a session whose user has claimed none. */
export const UNNAMED_SESSION: string = `${LOCAL_USER} user`;

/** The recorded name of a user of the socket who claims to be `claim`. The dashboard passes such a name on, and it stays the same. */
export function localUserName(claim: string): string {
  const bare = claim.startsWith(CLAIM_PREFIX) ? claim.slice(CLAIM_PREFIX.length, -1) : claim;
  if (["", LOCAL_USER, UNNAMED_SESSION].includes(bare)) return LOCAL_USER;
  // A claim must not close the parenthesis, or control a terminal.
  return `${CLAIM_PREFIX}${bare.slice(0, CLAIM_CHARS_MAX).replaceAll(/[^\w@.%+$-]/g, "?")})`;
}

/** The part of a recorded name that a manager has verified. Only that may decide anything. */
export function verifiedName(name: string): string {
  return name.startsWith(CLAIM_PREFIX) ? LOCAL_USER : name;
}

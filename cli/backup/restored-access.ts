import { programTokenText, readProgramTokens } from "../../client/access/ended-tokens.ts";
import { send, type Requests } from "../../client/api.ts";
import type { BackupSummary } from "../../contract/backup-summary.ts";
import { grantText } from "../../contract/views/roles.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { printable } from "../render/printable.ts";

const section = (title: string, lines: readonly string[]): string =>
  lines.length === 0
    ? ""
    : `\n${title}\n\n${lines.map((one) => `    ${printable(one)}\n`).join("")}`;

/** Names the tokens and roles that a restored swarm accepts, which may have been revoked since its backup. */
export async function restoredAccessText(
  api: Requests,
  { objects }: BackupSummary,
): Promise<string> {
  if (!objects["accessToken"] && !objects["roleBinding"]) return "";
  const ended =
    "\nAll logins, browser sessions and invitations have ended. To let somebody in again: swarm access invite NAME\n";
  try {
    const tokens = await readProgramTokens(api);
    const roles = await send(api, "GET /skep/v1/role-bindings");
    return (
      ended +
      section(
        "These tokens of programs are valid, even if you revoked them after the backup. To end one: swarm token rm ID",
        tokens.map(programTokenText),
      ) +
      section(
        "These roles apply, even if you revoked them after the backup. To remove them: swarm access revoke [--group] NAME",
        roles.map((one) => `${one.User ?? `group ${one.Group}`}: ${grantText(one)}`),
      )
    );
  } catch (error) {
    // The swarm is restored, so the command must still print its other advice.
    if (!isSwarmError(error)) throw error;
    return `${ended}Tokens and roles that you revoked after the backup are back, and could not be listed: ${error.message}. Next: swarm token ls, and swarm access ls\n`;
  }
}

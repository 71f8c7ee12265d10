/** What `swarm doctor` and `swarm status` ask. */
import { send } from "../../client/api.ts";
import { readHealth } from "../../client/calls/health.ts";
import { searchLimitMs } from "../../client/transport/ssh.ts";
import { abortable } from "../../lib/abort.ts";
import { deadline } from "../../lib/deadline.ts";
import type { KnownFinding, Health } from "../../contract/api/skep-types.ts";
import { isSwarmError, messageOf } from "../../lib/errors.ts";
import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { systemSwarmdAdvice } from "../system-swarmd.ts";

/** A responsive swarmd reports what it could not read within this timeout. */
const ANSWER_LIMIT_MS = 20_000;
/** Time limit for asking for the user's role. It is short, because the findings are already printed by then. */
const ROLE_LIMIT_MS = 2_000;

/** Says which next steps the user cannot take. Empty for an admin, and if swarmd does not tell the role. */
export async function roleNote(command: SwarmCommand, context: Context): Promise<string> {
  try {
    using limit = deadline(context.clock, ROLE_LIMIT_MS, context.signal);
    const api = await apiOf(command, context);
    const { Role } = await abortable(send(api, "GET /skep/v1/whoami"), limit.signal);
    if (Role !== "operator" && Role !== "viewer") return "";
    const more = Role === "viewer" ? " Logs and changes to services need an operator." : "";
    return `Your role is ${Role}: ask an admin for the steps on nodes, their networks and the swarm's settings.${more}\n`;
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    return "";
  }
}

/** Reads the findings of the health checks. If swarmd cannot be asked, that is the only finding. */
export async function examine(
  command: SwarmCommand,
  context: Context,
  isGrouped: boolean,
): Promise<Health> {
  try {
    const api = await apiOf(command, context);
    const limitMs = searchLimitMs(api.endpoint) + ANSWER_LIMIT_MS;
    using limit = deadline(context.clock, limitMs, context.signal);
    return await abortable(readHealth(api, true, isGrouped), limit.signal);
  } catch (error) {
    if (!isSwarmError(error, "unavailable") && !isSwarmError(error, "deadline")) throw error;
    const advice = await systemSwarmdAdvice(error, context);
    const isDenied =
      advice !== undefined || ["EACCES", "EPERM"].includes(error.details["errno"] ?? "");
    const finding: KnownFinding = {
      Code: isDenied ? "swarmd-denied" : "swarmd-down",
      Level: "broken",
      Subject: { Kind: "node", ID: "", Name: "" },
      Cause: isDenied
        ? "nothing was checked, because this user cannot ask swarmd"
        : "swarmd does not answer",
      Evidence: advice ?? messageOf(error),
      Next: isDenied ? `sudo swarm ${command.name()}` : "systemctl status swarmd",
    };
    return { Findings: [finding], Passed: [] };
  }
}

/** Whether {@link examine} has not reached swarmd. */
export function isUnanswered({ Findings }: Health): boolean {
  return Findings.some(({ Code }) => Code === "swarmd-down" || Code === "swarmd-denied");
}

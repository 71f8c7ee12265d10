import { send } from "../../client/api.ts";
import { readHealth } from "../../client/calls/health.ts";
import { searchLimitMs } from "../../client/transport/ssh.ts";
import { abortable } from "../../lib/abort.ts";
import { deadline } from "../../lib/deadline.ts";
import type { KnownFinding, Health } from "../../contract/api/skep-types.ts";
import { isSwarmError, messageOf } from "../../lib/errors.ts";
import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { exitBy, findingsText, unknownText } from "../doctor/findings-output.ts";
import { textFlag } from "../flags/option.ts";
import { systemSwarmdAdvice } from "../system-swarmd.ts";
import { addAnswerFlags, printAnswer, type AnswerFlags } from "../verbs/answer.ts";

/** A responsive swarmd reports what it could not read within this timeout. */
const ANSWER_LIMIT_MS = 20_000;
/** The findings are already printed when the role is asked for. */
const ROLE_LIMIT_MS = 2_000;

/** `swarm doctor`: shows everything that is wrong. It also works when the swarm does not. */
export function addDoctor(command: SwarmCommand, context: Context): void {
  const about = "Also write versions, findings and recent logs for a bug report, without secrets";
  command.addOption(textFlag("bundle", about, "file"));
  addAnswerFlags(command).action(async (flags: AnswerFlags & { readonly bundle?: string }) => {
    // Scripts look for the code of each finding.
    const health = await examine(command, context, !flags.format);
    const { Findings, Passed, Unknown = [] } = health;
    const text = (): string =>
      findingsText(Findings, Passed, flags.isColoured) + unknownText(Unknown);
    printAnswer(health, flags, text, context);
    if (Findings.some(({ Next }) => Next !== ""))
      context.err.write(await roleNote(command, context));
    if (flags.bundle !== undefined) {
      const { collectBundle, writeBundle } = await import("../doctor/bundle.ts");
      await writeBundle(
        flags.bundle,
        await collectBundle(health, await apiOf(command, context), context),
        context,
      );
    }
    exitBy(Findings);
  });
}

/** Says which next steps the user cannot take. Empty for an admin, and if swarmd does not tell the role. */
async function roleNote(command: SwarmCommand, context: Context): Promise<string> {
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

async function examine(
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
      Next: isDenied ? "sudo swarm doctor" : "systemctl status swarmd",
    };
    return { Findings: [finding], Passed: [], Well: [] };
  }
}

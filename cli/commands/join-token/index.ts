import { invalid } from "../../../lib/errors.ts";
import { send, type Api } from "../../../client/api.ts";
import { readNode } from "../../../client/calls/nodes.ts";
import { updateSwarm } from "../../../client/calls/swarm.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { boolFlag } from "../../flags/option.ts";
import { joinAdvice, tokenOf, type Role } from "../../render/join-advice.ts";
import { addRm } from "../../verbs/rm.ts";

interface JoinTokenFlags {
  readonly quiet?: boolean;
  readonly rotate?: boolean;
}

/**
 * `swarm join-token worker|manager`: prints the command with which nodes join, and rotates the token on request.
 * The subcommands are for additional tokens that users create.
 */
export function addJoinToken(command: SwarmCommand, context: Context): void {
  command
    .argument("(worker|manager)")
    .addOption(boolFlag("q,quiet", "Only display token"))
    .addOption(boolFlag("rotate", "Rotate join token"))
    .action(async (role: string, flags: JoinTokenFlags) => {
      if (role !== "worker" && role !== "manager")
        throw invalid(`unknown role "${role}": use worker or manager`);
      await runJoinToken(role, flags, await apiOf(command, context), context);
    });
  command.later("create", "Create a join token with limits, labels and more", async (create) => {
    (await import("./create.ts")).addJoinTokenCreate(create, context);
  });
  const list = command.later("ls", "List the join tokens that users created", async (ls) => {
    (await import("./ls.ts")).addJoinTokenLs(ls, context);
  });
  list.alias("list");
  addRm(command, context, {
    noun: "JOIN-TOKEN",
    route: "DELETE /skep/v1/join-tokens/:id",
    description: "Revoke one or more join tokens that users created",
  });
}

async function runJoinToken(
  role: Role,
  flags: JoinTokenFlags,
  api: Api,
  context: Context,
): Promise<void> {
  if (flags.rotate) {
    await updateSwarm(api, (spec) => spec, context, {
      rotateWorkerToken: role === "worker",
      rotateManagerToken: role === "manager",
    });
    if (!flags.quiet) context.out.write(`Successfully rotated ${role} join token.\n\n`);
  }
  const cluster = await send(api, "GET /swarm");
  if (flags.quiet) {
    context.out.write(`${tokenOf(role, cluster)}\n`);
    return;
  }
  context.out.write(joinAdvice(role, tokenOf(role, cluster), await readNode(api, "self")));
}

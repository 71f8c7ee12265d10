import { invalid } from "../../../lib/errors.ts";
import { readNode } from "../../../client/calls/nodes.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { toMap } from "../../flags/fields.ts";
import {
  boolFlag,
  choiceFlag,
  durationFlag,
  listFlag,
  textFlag,
  uintFlag,
} from "../../flags/option.ts";
import { joinAdvice, type Role } from "../../render/join-advice.ts";
import { send } from "../../../client/api.ts";
import type { JoinTokenRequest } from "../../../contract/api/request-types.ts";

interface CreateFlags {
  readonly availability?: JoinTokenRequest["Availability"];
  readonly expires?: number;
  readonly from?: readonly string[];
  readonly label?: readonly string[];
  readonly name?: string;
  readonly quiet?: boolean;
  readonly role?: Role;
  readonly uses?: number;
}

/** `swarm join-token create`: prints the new token. It is not shown anywhere else. */
export function addJoinTokenCreate(command: SwarmCommand, context: Context): void {
  command
    .addOptions(
      choiceFlag("availability", "Availability of the nodes that join with it (default active)", [
        "active",
        "pause",
        "drain",
      ]),
      durationFlag("expires", "Lifetime of the token (default: until it is removed)"),
      listFlag("from", "Addresses from which nodes may join with it", "cidr"),
      listFlag("l,label", 'Label of the nodes that join with it ("key=value")'),
      textFlag("name", "Name of the token, for ls and rm"),
      boolFlag("q,quiet", "Only display token"),
      choiceFlag("role", "Role of the nodes that join with it (default worker)", [
        "worker",
        "manager",
      ]),
      uintFlag("uses", "Number of nodes that may join with it (default unlimited)"),
    )
    .action(async (flags: CreateFlags) => {
      // To the API, 0 means no limit, which is the opposite of what the user asked for.
      for (const flag of ["expires", "uses"] as const)
        if (flags[flag] === 0)
          throw invalid(`--${flag} must be above 0: for no limit, leave it out`, {
            details: { reason: "invalid-value", field: `--${flag}` },
          });
      const api = await apiOf(command, context);
      const made = await send(api, "POST /skep/v1/join-tokens", {
        body: {
          Name: flags.name,
          Labels: toMap(flags.label ?? []),
          Role: flags.role,
          Availability: flags.availability,
          Lifetime: flags.expires,
          UsesMax: flags.uses,
          From: flags.from,
        },
      });
      if (flags.quiet) {
        context.out.write(`${made.Token}\n`);
        return;
      }
      context.out.write(
        `${joinAdvice(made.Role, made.Token, await readNode(api, "self"))}` +
          "Save the token, it is not shown again. To revoke it:\n\n" +
          `    swarm join-token rm ${made.Name ?? made.ID}\n`,
      );
    });
}

import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { boolFlag } from "../flags/option.ts";
import { printable } from "../render/printable.ts";
import { send } from "../../client/api.ts";

export function addLeave(command: SwarmCommand, context: Context): void {
  command
    .addOption(boolFlag("f,force", "Leave even as a manager, ignoring warnings"))
    .action(async (flags: { readonly force?: boolean }) => {
      const api = await apiOf(command, context);
      const query = { force: flags.force ? 1 : undefined } as const;
      const reply = await send(api, "POST /swarm/leave", { query });
      context.out.write("Node left the swarm.\n");
      for (const warning of reply?.Warnings ?? []) context.err.write(`${printable(warning)}\n`);
    });
}

import { linked } from "../../lib/abort.ts";
import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { printPicture, showTop } from "../top/run.ts";

/** `swarm top`: nodes, services and waiting tasks, live on a terminal. Elsewhere it prints them once. */
export function addTop(command: SwarmCommand, context: Context): void {
  command.action(async () => {
    // Ends the streams that are still open when the user leaves.
    using link = linked(context.signal);
    const api = await apiOf(command, { ...context, signal: link.signal });
    try {
      const isLive = context.out.isTTY && context.terminal.isInputTTY;
      await (isLive ? showTop : printPicture)(api, context);
    } finally {
      link.abort();
    }
  });
}

import { UsageError, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { fullHelp, fullName } from "../help.ts";

/** `swarm help`, `swarm help all` and `swarm help COMMAND`. */
export function addHelp(command: SwarmCommand, root: SwarmCommand, context: Context): void {
  command
    .argument("[WORD...]", "all, or the words of a command")
    .action(async (words: string[]) => {
      if (words.join(" ") === "all") return context.out.write(fullHelp(root));
      let found = root;
      for (const word of words) {
        const below = found.commands.find((one) => [one.name(), ...one.aliases()].includes(word));
        if (!below) throw new UsageError(found, `"${fullName(found)}" has no command '${word}'`);
        found = below as SwarmCommand;
        await found.load();
      }
      found.outputHelp();
    });
}

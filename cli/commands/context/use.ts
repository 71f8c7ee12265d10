import type { SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { useContext } from "../../contexts/write-context.ts";

/** Variables that have precedence over the context of `use`. */
const STRONGER = ["SWARM_HOST", "SWARM_ACCESS_TOKEN", "SWARM_CONTEXT"];

export function warnOfVariables({ env, err }: Context): void {
  for (const variable of STRONGER.filter((key) => env[key]))
    err.write(`${variable} is set and has precedence. To use the context: unset ${variable}\n`);
}

export function addContextUse(parent: SwarmCommand, context: Context): void {
  parent
    .command("use")
    .description("Set the current context")
    .argument("CONTEXT")
    .action((name: string) => {
      useContext(context.configDir, name);
      context.out.write(`${name}\n`);
      warnOfVariables(context);
    });
}

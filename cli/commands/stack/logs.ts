import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { readKnownStack } from "../../../client/stack/stack-objects.ts";
import { addLogFlags, runLogs, serviceSource, type LogFlags } from "../service/logs.ts";

/** `swarm stack logs`: the merged logs of all its services, each line prefixed with its source. */
export function addStackLogs(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("logs")
    .description("Fetch the logs of all services in the stack")
    .argument("STACK");
  addLogFlags(command).action(async (name: string, flags: LogFlags) => {
    const api = await apiOf(command, context);
    const { services } = await readKnownStack(api, name);
    const sources = services.map(serviceSource);
    await Promise.all(sources.map((source) => runLogs(source, flags, api, context)));
  });
}

import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";

/** `swarm rejoin`: gives a node the new addresses of its managers. */
export function addRejoin(command: SwarmCommand, context: Context): void {
  command.argument("HOST:PORT...").action(async (addrs: readonly string[]) => {
    const api = await apiOf(command, context);
    await api.request({ method: "POST", path: "/skep/v1/managers", body: { Addrs: addrs } });
    context.out.write("This node has reconnected to its swarm. Its tasks kept running.\n");
  });
}

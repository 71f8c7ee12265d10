import { once } from "node:events";
import { createServer, type AddressInfo } from "node:net";
import { systemClock } from "../../lib/clock.ts";
import { systemRandom } from "../../lib/random.ts";
import { NAME_SERVER } from "../../manager/sites/caddy/tasks.ts";
import { addressResponse, readQuestion } from "../../worker/network/names/core/message.ts";
import { Listener, type Respond } from "../../worker/network/names/listener.ts";

export interface TaskNames {
  /** Caddy's configuration with this server in the place of the node's. */
  readonly leadHere: (config: string) => string;
  readonly close: () => Promise<void>;
}

/** A node's name server on loopback, for the proxy. It answers `tasks.ID` with the addresses that `tasksOf` gives for the id. */
export async function serveTaskNames(
  tasksOf: (serviceId: string) => readonly string[],
): Promise<TaskNames> {
  const respond: Respond = (query, { isStream }) => {
    const question = readQuestion(query);
    if (typeof question !== "object") return undefined;
    const tasks = tasksOf(question.name.replace("tasks.", ""));
    return addressResponse(query, question, tasks, { isStream, random: systemRandom });
  };
  const listener = new Listener({ clock: systemClock, respond });
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  listener.serveTcp(server);
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return {
    leadHere: (config) => config.replaceAll(NAME_SERVER, NAME_SERVER.replace(/[\d.:]+$/, address)),
    close: () => listener.close(),
  };
}

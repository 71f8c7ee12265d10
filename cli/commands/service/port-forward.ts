import type { Duplex } from "node:stream";
import { isSwarmError } from "../../../lib/errors.ts";
import { callTo, type Api } from "../../../client/api.ts";
import { CLIENT_HEADER } from "../../../contract/api/extensions.ts";
import type { Task } from "../../../contract/api/types.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { parseForward } from "../../flags/forward.ts";
import { textFlag } from "../../flags/option.ts";
import { choiceFlags, findTask, type ChoiceFlags } from "../../task-access/find-task.ts";
import { forwardPorts } from "../../task-access/port-forward.ts";

/** Default address for the local ports: only programs on this machine can connect. */
const ADDRESS_DEFAULT = "127.0.0.1";

interface ForwardFlags extends ChoiceFlags {
  readonly address?: string;
}

export function addPortForward(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("port-forward")
    .description("Forward local TCP ports to a running task, wherever it runs")
    .argument("SERVICE|TASK")
    .argument("<[LOCAL:]REMOTE>")
    .argument("[[LOCAL:]REMOTE...]");
  command.addOption(textFlag("address", 'Address to listen on (default "127.0.0.1")'));
  for (const flag of choiceFlags()) command.addOption(flag);
  command.action(
    async (name: string, first: string, rest: readonly string[], flags: ForwardFlags) => {
      const host = flags.address ?? ADDRESS_DEFAULT;
      const forwards = [first, ...rest].map((text) => parseForward(text, host));
      const api = await apiOf(command, context);
      const route = new TaskRoute(api, () => findTask(api, name, flags), context.client);
      const task = await route.task();
      await forwardPorts(
        forwards,
        {
          dial: (port) => route.dial(port),
          onListening: (forward, local) =>
            context.out.write(
              `Forwarding ${forward.host}:${local} to port ${forward.remote} of task ${task.ID}\n`,
            ),
          onFailure: (message) => context.err.write(`swarm: a connection failed: ${message}\n`),
        },
        context.signal,
      );
    },
  );
}

/** Connects to a task, and to another task of its service once that one has ended. */
class TaskRoute {
  readonly #api: Api;
  readonly #find: () => Promise<Task>;
  readonly #client: string;
  #task: Promise<Task> | undefined;

  constructor(api: Api, find: () => Promise<Task>, client: string) {
    this.#api = api;
    this.#find = find;
    this.#client = client;
  }

  async task(): Promise<Task> {
    this.#task ??= this.#find();
    try {
      return await this.#task;
    } catch (error) {
      this.#task = undefined;
      throw error;
    }
  }

  async dial(port: number): Promise<Duplex> {
    try {
      return await this.#dial(port, await this.task());
    } catch (error) {
      if (!isSwarmError(error, "not-found", "invalid")) throw error;
      this.#task = undefined;
      return this.#dial(port, await this.task());
    }
  }

  #dial(port: number, task: Task): Promise<Duplex> {
    return this.#api.upgrade(
      callTo("POST /skep/v1/tasks/:id/dial", {
        id: task.ID,
        query: { port },
        headers: { [CLIENT_HEADER]: this.#client },
      }),
    );
  }
}

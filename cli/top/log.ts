import type { Readable } from "node:stream";
import { messageOf } from "../../lib/errors.ts";
import { shortId } from "../../lib/ids.ts";
import { shellWord } from "../../lib/words.ts";
import { callTo, type Api } from "../../client/api.ts";
import { LogReader, merge, type Line } from "../../client/logs/log-lines.ts";
import { serviceName, type Swarm } from "../../contract/views/swarm.ts";
import { printable } from "../render/printable.ts";
import { taskName } from "../render/task-rows.ts";
import type { Subject } from "./core/lists.ts";

/** Number of log lines read per task. */
const TAIL = 200;

/** Reads the last lines of logs, one log at a time. */
export class LogTail {
  readonly #api: Api;
  #stream: Readable | undefined;

  constructor(api: Api) {
    this.#api = api;
  }

  /** The last lines of a service's or task's log, or why there are none. Cancels the previous read. */
  async read({ kind, id, name }: Subject, swarm: Swarm): Promise<readonly string[]> {
    this.#stream?.destroy();
    const task = swarm.tasks.find(({ ID }) => ID === id);
    const service = swarm.services.find(({ ID }) => ID === (task?.ServiceID ?? id));
    if ((task?.Spec ?? service?.Spec.TaskTemplate)?.ContainerSpec?.TTY)
      return [`It writes to a terminal of its own: swarm logs --raw ${shellWord(name)}`];
    let lines: readonly Line[] = [];
    try {
      const stream = await this.#api.stream(
        callTo(kind === "task" ? "GET /tasks/:id/logs" : "GET /services/:id/logs", {
          id,
          query: { details: 1, stdout: 1, stderr: 1, tail: TAIL, timestamps: 1, warnings: 1 },
        }),
      );
      this.#stream = stream;
      const reader = new LogReader();
      for await (const chunk of stream) lines = merge(lines, reader.push(chunk as Uint8Array));
    } catch (error) {
      return [...textsOf(lines, swarm), printable(messageOf(error))];
    }
    return textsOf(lines, swarm);
  }
}

/** Prefixes each line with its task's name. */
function textsOf(lines: readonly Line[], swarm: Swarm): readonly string[] {
  const services = new Map(swarm.services.map((service) => [service.ID, serviceName(service)]));
  const view = { serviceName: (id: string): string => services.get(id) ?? id };
  const names = new Map(swarm.tasks.map((task) => [task.ID, taskName(task, view)]));
  return lines.map(({ taskId, text }) => {
    const name = names.get(taskId) ?? shortId(taskId);
    return printable(taskId === "" ? text : `${name} | ${text}`);
  });
}

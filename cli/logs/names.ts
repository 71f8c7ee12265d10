import { shortId } from "../../lib/ids.ts";
import { send, ifFound, type Api } from "../../client/api.ts";
import { REQUESTS_CONTAINER } from "../../contract/sites/site-option.ts";
import { slotOf } from "../../contract/views/task-place.ts";
import type { LogLine } from "../../client/logs/line.ts";

export interface LogNameFlags {
  /** False for `--no-resolve`. */
  readonly resolve?: boolean;
  /** False for `--no-task-ids`. */
  readonly taskIds?: boolean;
  /** False for `--no-trunc`. */
  readonly trunc?: boolean;
}

/** Names the origin of lines, such as `web.1.k2j3h4k5j6h7@node1`. */
export type LogNames = (line: LogLine) => Promise<string>;

/** Reads each task once. Objects that no longer exist are shown by their IDs. */
export function openLogNames(api: Api, flags: LogNameFlags, slotDigits: number): LogNames {
  const known = new Map<string, Promise<string>>();
  const nameOf = async (line: LogLine): Promise<string> => {
    const isPlain = flags.resolve === false;
    // A line about an HTTPS request comes from a task of the proxy, which a team may not see.
    const isRequest = line.container === REQUESTS_CONTAINER;
    const [task, service, node] = await Promise.all([
      isRequest ? undefined : ifFound(send(api, "GET /tasks/:id", { id: line.taskId })),
      isPlain ? undefined : ifFound(send(api, "GET /services/:id", { id: line.serviceId })),
      isPlain ? undefined : ifFound(send(api, "GET /nodes/:id", { id: line.nodeId })),
    ]);
    const host = node?.Description.Hostname ?? line.nodeId;
    if (isRequest) return `${service?.Spec.Name ?? line.serviceId}@${host}`;
    const shorten = (id: string): string => (flags.trunc === false ? id : shortId(id));
    const place = String((task && slotOf(task)) ?? line.nodeId);
    const name = `${service?.Spec.Name ?? line.serviceId}.${place}`;
    const full = flags.taskIds === false ? name : `${name}.${shorten(line.taskId)}`;
    const padding = " ".repeat(Math.max(slotDigits - place.length, 0));
    return `${full}@${host}${padding}`;
  };
  return (line) => {
    let name = known.get(line.taskId);
    if (!name) known.set(line.taskId, (name = nameOf(line)));
    return name;
  };
}

/** The logs of several services in one answer, because a browser opens only six connections to a server. */
import type http from "node:http";
import type { Readable } from "node:stream";
import { callTo, type ApiStreams, type Call } from "../../client/api.ts";
import { LogReader, type Line } from "../../client/logs/log-lines.ts";
import { CLIENT_HEADER } from "../../contract/api/extensions.ts";
import { onAbort } from "../../lib/abort.ts";
import { invalid, messageOf } from "../../lib/errors.ts";
import { JOINED_LOGS_MAX } from "../core/joined-logs.ts";

/**
 * Answers with a line of JSON for each `Line` of the services `ids`. Each log is a request of the asker, so swarmd checks
 * their rights for each. One that fails adds a message, and the others go on.
 */
export async function passJoinedLogs(
  ids: readonly string[],
  query: Call["query"],
  response: http.ServerResponse,
  {
    api,
    client,
    signal,
  }: { readonly api: ApiStreams; readonly client: string; readonly signal: AbortSignal },
): Promise<void> {
  if (ids.length > JOINED_LOGS_MAX) throw invalid(`a log has at most ${JOINED_LOGS_MAX} services`);
  if (!ids.every((id) => /^\w+$/.test(id)))
    throw invalid("a log of several services needs their IDs");
  const calls = new Map(ids.map((id) => [id, callTo("GET /services/:id/logs", { id })]));
  const bodies: Readable[] = [];
  onAbort(signal, () => bodies.forEach((body) => body.destroy()));
  response.flushHeaders();
  // It waits for a slow page. If that has gone, the signal aborts.
  const write = (service: string, lines: readonly Line[]): Promise<unknown> => {
    const text = lines.map((line) => `${JSON.stringify({ ...line, service })}\n`).join("");
    return new Promise((resolve) => response.write(text, resolve));
  };
  const pass = async ([id, call]: readonly [string, Call]): Promise<void> => {
    try {
      const body = await api.stream({ ...call, query, headers: { [CLIENT_HEADER]: client } });
      if (signal.aborted) return void body.destroy();
      bodies.push(body);
      const reader = new LogReader();
      for await (const chunk of body) await write(id, reader.push(chunk as Buffer));
    } catch (error) {
      if (!signal.aborted)
        await write(id, [{ key: 0, time: "", taskId: "", text: messageOf(error) }]);
    }
  };
  await Promise.all([...calls].map(pass));
  response.end();
}

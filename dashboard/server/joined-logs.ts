/** The logs of several services in one answer, because a browser limits its connections to a server. */
import type { Readable } from "node:stream";
import { callTo, type ApiStreams, type Call } from "../../client/api.ts";
import { LogReader, type Line } from "../../client/logs/log-lines.ts";
import { CLIENT_HEADER } from "../../contract/api/extensions.ts";
import type { RouteKey } from "../../contract/routes/table.ts";
import { linked, onAbort } from "../../lib/abort.ts";
import { invalid, isSwarmError, messageOf } from "../../lib/errors.ts";
import { JOINED, JOINED_LOGS_MAX } from "../core/joined-logs.ts";

/** Where an answer goes: an HTTP response or a WebSocket. */
export interface Sink {
  /** Tells the page that its request was accepted. */
  readonly open: () => void;
  /** Waits for a slow page. */
  readonly write: (data: string | Buffer) => Promise<unknown>;
}

export function isJoined(route: RouteKey, { query = {} }: Call): boolean {
  return route === "GET /services/:id/logs" && JOINED in query;
}

/**
 * Answers with a line of JSON for each `Line` of the services in the path. Each log is a request of the asker, so swarmd
 * checks their rights for each. One that is refused adds a message, and the others go on. If a followed log breaks off,
 * the whole answer ends, so that the page asks again.
 */
export async function passJoinedLogs(
  { path, query: asked }: Call,
  sink: Sink,
  {
    api,
    client,
    signal: parent,
  }: { readonly api: ApiStreams; readonly client: string; readonly signal: AbortSignal },
): Promise<void> {
  const query = { ...asked };
  delete query[JOINED];
  const ids = (path.split("/").at(-2) ?? "").split(/,|%2C/i);
  if (ids.length > JOINED_LOGS_MAX) throw invalid(`a log has at most ${JOINED_LOGS_MAX} services`);
  if (!ids.every((id) => /^\w+$/.test(id)))
    throw invalid("a log of several services needs their IDs");
  const bodies: Readable[] = [];
  using link = linked(parent);
  const { signal } = link;
  onAbort(signal, () => bodies.forEach((body) => body.destroy()));
  sink.open();
  const write = async (service: string, lines: readonly Line[]): Promise<void> => {
    const text = lines.map((line) => `${JSON.stringify({ ...line, service })}\n`).join("");
    if (!signal.aborted) await sink.write(text);
  };
  const broken = Promise.withResolvers<void>();
  const pass = async (id: string): Promise<void> => {
    try {
      const call = callTo("GET /services/:id/logs", { id });
      const body = await api.stream({ ...call, query, headers: { [CLIENT_HEADER]: client } });
      if (signal.aborted) return void body.destroy();
      bodies.push(body);
      const reader = new LogReader();
      for await (const chunk of body) await write(id, reader.push(chunk as Buffer));
    } catch (error) {
      await write(id, [{ key: 0, time: "", taskId: "", text: messageOf(error) }]);
      if (isSwarmError(error, "denied", "not-found")) return;
    }
    if ("follow" in query) broken.resolve();
  };
  await Promise.race([Promise.all([...new Set(ids)].map(pass)), broken.promise]);
  // The caller ends the answer now, and a write to an HTTP response after its end would be an uncaught error.
  link.abort();
}

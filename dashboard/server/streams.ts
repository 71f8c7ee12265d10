import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import { WebSocketServer, type WebSocket } from "ws";
import { callTo, type Call } from "../../client/api.ts";
import { CLIENT_HEADER } from "../../contract/api/extensions.ts";
import { linked, onAbort } from "../../lib/abort.ts";
import { sleep, type Clock } from "../../lib/clock.ts";
import { isSwarmError, messageOf, SwarmError } from "../../lib/errors.ts";
import { streamRoute } from "./calls.ts";
import { isJoined, passJoinedLogs, type Sink } from "./joined-logs.ts";
import type { Asker } from "./pass-on.ts";
import { HEARTBEAT_MS, HEARTBEAT_PATH, type StreamMessage } from "./stream-messages.ts";

/** Streams of one session. A tab has up to three. */
const STREAMS_MAX = 256;

/** The only method with which a WebSocket opens, so a stream changes nothing. */
const HANDSHAKE_METHOD = "GET";

interface Asked {
  /** The rest of the address: the path and query of a request for swarmd. */
  readonly url: string;
  readonly key: string;
  /** Checks the session, and returns its present rights. */
  readonly asker: () => Promise<Asker>;
}

async function passAnswer(call: Call, sink: Sink, { api, client, signal }: Asker): Promise<void> {
  const body = await api.stream({ ...call, headers: { [CLIENT_HEADER]: client } });
  if (signal.aborted) return void body.destroy();
  const release = onAbort(signal, () => body.destroy());
  try {
    sink.open();
    for await (const chunk of body) await sink.write(chunk as Buffer);
  } finally {
    release();
  }
}

/** Events, followed logs and heartbeats. Each is a WebSocket, which does not count against a browser's six connections. */
export class Streams {
  readonly #server = new WebSocketServer({ noServer: true, maxPayload: 128 });
  /** The key of each stream's session. */
  readonly #keys = new WeakMap<WebSocket, string>();
  readonly #clock: Pick<Clock, "after">;

  constructor(clock: Pick<Clock, "after">) {
    this.#clock = clock;
  }

  close(): void {
    for (const socket of this.#server.clients) socket.terminate();
  }

  /** Takes over a connection whose origin has been checked. A refusal is a message, because a page cannot read the status of a handshake. */
  open(asked: Asked, request: IncomingMessage, connection: Duplex, head: Buffer): void {
    this.#server.handleUpgrade(request, connection, head, (socket) => {
      // An error closes the socket, and the listener for `close` cleans up.
      socket.on("error", () => {});
      const tell = (message: StreamMessage): void => socket.send(JSON.stringify(message));
      const sink: Sink = {
        open: () => tell({ kind: "open" }),
        write: (data) => new Promise((resolve) => socket.send(data, { binary: true }, resolve)),
      };
      void this.#serve(socket, asked, sink)
        .then(
          () => tell({ kind: "end" }),
          (error: unknown) => {
            const code = error instanceof SwarmError ? error.code : "unavailable";
            tell({ kind: "error", code, message: messageOf(error) });
          },
        )
        .finally(() => socket.close());
    });
  }

  async #serve(socket: WebSocket, asked: Asked, sink: Sink): Promise<void> {
    const gone = new AbortController();
    socket.once("close", () => gone.abort());
    const asker = await asked.asker().catch((error: unknown) => {
      // Somebody without a role keeps their heartbeat, which tells the page when they get one.
      if (isSwarmError(error, "denied") && asked.url.startsWith(HEARTBEAT_PATH)) return undefined;
      throw error;
    });
    this.#keys.set(socket, asked.key);
    const own = [...this.#server.clients].filter((one) => this.#keys.get(one) === asked.key);
    if (own.length > STREAMS_MAX)
      throw new SwarmError("exhausted", "too many tabs of the dashboard are open: close some");
    const [path = "", search = ""] = asked.url.split("?", 2);
    if (!asker || path === HEARTBEAT_PATH) return this.#beat(asked, sink, gone.signal);
    const route = streamRoute(HANDSHAKE_METHOD, path);
    if (!route) throw new SwarmError("denied", "the dashboard may not open this stream");
    const { team: _, ...query } = Object.fromEntries(new URLSearchParams(search));
    const call: Call = { method: HANDSHAKE_METHOD, path, query };
    using link = linked(asker.signal);
    onAbort(gone.signal, () => link.abort());
    const pass = isJoined(route, call) ? passJoinedLogs : passAnswer;
    await pass(call, sink, { ...asker, signal: link.signal });
  }

  /**
   * Sends heartbeats. Each is an answer of swarmd to `whoami`, so they also stop if swarmd is gone while
   * `swarm dashboard`, which serves the page, still runs.
   */
  async #beat(asked: Asked, sink: Sink, signal: AbortSignal): Promise<void> {
    sink.open();
    for (;;) {
      try {
        const call = callTo("GET /skep/v1/whoami", {});
        await passAnswer(call, { ...sink, open: () => {} }, { ...(await asked.asker()), signal });
      } catch (error) {
        if (!isSwarmError(error, "denied")) throw error;
        await sink.write("denied");
      }
      await sink.write("\n");
      await sleep(this.#clock, HEARTBEAT_MS, signal);
    }
  }
}

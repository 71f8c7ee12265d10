import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import { WebSocketServer, type WebSocket } from "ws";
import { onAbort } from "../../lib/abort.ts";
import { containerNameOf, taskIdOf } from "../../contract/api/extra-containers.ts";
import { invalid, messageOf } from "../../lib/errors.ts";
import { runExec, startExec } from "../../client/calls/exec.ts";
import { endTerminal, isCount, PageTerminal } from "./page-terminal.ts";
import type { Asker } from "./pass-on.ts";
import { MESSAGE_BYTES_MAX, SHELLS, type Shell, type Size } from "./terminal-messages.ts";

/** Terminals that may be open at a time, in all windows of the browser. */
const TERMINALS_MAX = 16;

interface Asked {
  readonly target: string;
  readonly shell: Shell;
  readonly size: Size;
}

/** Reads `/TASK[.CONTAINER]?shell=sh&rows=24&columns=80`. Throws `invalid`. */
function readAsked(url: string): Asked {
  const [path = "", search = ""] = url.split("?", 2);
  const target = /^\/(\w[\w.-]*)$/.exec(path)?.[1];
  const query = new URLSearchParams(search);
  const shell = SHELLS.find((name) => name === query.get("shell"));
  const rows = Number(query.get("rows"));
  const columns = Number(query.get("columns"));
  if (target === undefined || shell === undefined || !isCount(rows) || !isCount(columns))
    throw invalid("a terminal needs a task, a shell and a size");
  return { target, shell, size: { rows, columns } };
}

/** Shells in tasks. Each runs as long as its WebSocket. */
export class Terminals {
  readonly #server = new WebSocketServer({
    noServer: true,
    maxPayload: MESSAGE_BYTES_MAX,
    perMessageDeflate: false,
  });
  /** The key of each terminal's session. */
  readonly #keys = new WeakMap<WebSocket, string>();

  close(): void {
    for (const socket of this.#server.clients) socket.terminate();
  }

  /** Takes over a connection whose request has been checked; `url` is the rest of its address. Throws `invalid`. */
  open(
    { url, key, asker }: { readonly url: string; readonly key: string; readonly asker: Asker },
    request: IncomingMessage,
    connection: Duplex,
    head: Buffer,
  ): void {
    const asked = readAsked(url);
    this.#server.handleUpgrade(request, connection, head, (socket) => {
      // The socket closes itself after an error, so the error needs no handling.
      socket.on("error", () => {});
      this.#keys.set(socket, key);
      const own = [...this.#server.clients].filter((one) => this.#keys.get(one) === key);
      const error = `${TERMINALS_MAX} terminals are open already. Close one of them`;
      if (own.length > TERMINALS_MAX) endTerminal(socket, { error });
      else void this.#serve(socket, asked, asker);
    });
  }

  async #serve(socket: WebSocket, { target, shell, size }: Asked, asker: Asker): Promise<void> {
    const { api, signal, client } = asker;
    const gone = new AbortController();
    socket.once("close", () => gone.abort());
    const terminal = new PageTerminal(socket, size);
    const cancel = onAbort(signal, () => {
      endTerminal(socket, { error: "the session has expired. For a new one: swarm dashboard" });
      gone.abort();
    });
    const mode = { stdin: true, tty: true };
    const place = { taskId: taskIdOf(target), container: containerNameOf(target) || undefined };
    const command = { ...mode, ...place, words: [shell], env: [], user: "", dir: "" };
    try {
      const far = await startExec(api, command, size, client);
      endTerminal(socket, { exit: await runExec(far, mode, terminal, gone.signal) });
    } catch (error) {
      if (!gone.signal.aborted) endTerminal(socket, { error: messageOf(error) });
    } finally {
      cancel();
    }
  }
}

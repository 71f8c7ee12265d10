import type { Terminal } from "@xterm/xterm";
import {
  MESSAGE_BYTES_MAX,
  SHELLS,
  type EndMessage,
  type PageMessage,
  type Shell,
} from "../server/terminal-messages.ts";
import { ENDED } from "../api.ts";
import { chosenTeam, sessionPath } from "../session.ts";

/** Exit statuses of a command that cannot be executed or does not exist. */
const MISSING: readonly number[] = [126, 127];

const NO_SHELL = `The task has no shell: neither ${SHELLS.join(" nor ")} is there.`;

/** What the key Enter sends. */
const ENTER = 13;

/** How a shell has ended, and whether a line was entered before. */
interface Ended {
  readonly end: EndMessage;
  readonly isUsed: boolean;
}

/** Connects `terminal` to a shell in the task until one of them ends, or `signal` aborts. */
function connect(
  terminal: Terminal,
  target: string,
  shell: Shell,
  signal: AbortSignal,
): Promise<Ended> {
  const size = { rows: String(terminal.rows), columns: String(terminal.cols) };
  const query = new URLSearchParams({ shell, ...size, team: chosenTeam() }).toString();
  const url = new URL(sessionPath(`terminal/${target}?${query}`), location.href);
  url.protocol = url.protocol === "https:" ? "wss:" : "ws:";
  url.hash = "";
  const socket = new WebSocket(url);
  socket.binaryType = "arraybuffer";
  let end: EndMessage = { error: ENDED };
  let isUsed = false;
  const send = (data: Uint8Array<ArrayBuffer> | string): void => {
    if (socket.readyState === WebSocket.OPEN) socket.send(data);
  };
  const tell = (message: PageMessage): void => send(JSON.stringify(message));
  const type = (bytes: Uint8Array<ArrayBuffer>): void => {
    isUsed ||= bytes.includes(ENTER);
    for (let at = 0; at < bytes.length; at += MESSAGE_BYTES_MAX)
      send(bytes.subarray(at, at + MESSAGE_BYTES_MAX));
  };
  // Focus the terminal only once the socket is open, because anything typed earlier would be lost.
  socket.addEventListener("open", () => terminal.focus());
  socket.addEventListener("message", ({ data }: MessageEvent<string | ArrayBuffer>) => {
    if (typeof data === "string") end = JSON.parse(data) as EndMessage;
    else terminal.write(new Uint8Array(data), () => tell({ drawn: data.byteLength }));
  });
  const listeners = [
    terminal.onData((text) => type(new TextEncoder().encode(text))),
    terminal.onBinary((text) => type(Uint8Array.from(text, (char) => char.charCodeAt(0)))),
    terminal.onResize(({ rows, cols }) => tell({ rows, columns: cols })),
  ];
  signal.addEventListener("abort", () => socket.close(), { once: true });
  return new Promise((resolve) => {
    socket.addEventListener("close", () => {
      for (const listener of listeners) listener.dispose();
      resolve({ end, isUsed });
    });
  });
}

/** Runs the best shell that the task has, and returns how it ended. `onShell` is called with each one that is tried. */
export async function runShell(
  terminal: Terminal,
  target: string,
  onShell: (shell: Shell) => void,
  signal: AbortSignal,
): Promise<EndMessage> {
  for (const shell of SHELLS) {
    onShell(shell);
    const { end, isUsed } = await connect(terminal, target, shell, signal);
    const isMissing = "exit" in end && MISSING.includes(end.exit) && !isUsed;
    if (!isMissing || signal.aborted) return end;
    terminal.reset();
  }
  return { error: NO_SHELL };
}

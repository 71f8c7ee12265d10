/**
 * Node.js cannot enter a network namespace, and a helper for each task or each probe would cost too much. But a socket
 * stays in the namespace in which it was created. So a short-lived helper creates many there, and each probe connects one.
 */
import { Socket, type SocketConstructorOpts } from "node:net";
import { unavailable } from "../../../lib/errors.ts";
import { onAbort } from "../../../lib/abort.ts";
import { KNOWN_SOCKETS } from "../../../lib/inherited-files.ts";
import { spawn } from "../../../lib/spawn.ts";
import { nodeCommand } from "../../../lib/node-command.ts";

const ERROR_CHARS_MAX = 200;

/**
 * Node.js has no API for an unconnected socket. Binding to a port that is in use leaves one, because libuv reports that
 * error only later. It occupies none of the task's ports.
 */
const HELPER = `
  const net = require("node:net"), [, namespace, count] = process.argv;
  if (require("node:fs").readlinkSync("/proc/self/ns/net") !== namespace) process.exit(1);
  const server = net.createServer().listen(0, "127.0.0.1", () => {
    for (let i = 0; i < count; i++) process.send(i, net._createServerHandle("127.0.0.1", server.address().port, 4));
    server.close();
  });
  process.on("disconnect", () => process.exit(0));
`;

/** Node's native handle of an unconnected TCP socket. */
export interface SpareSocket {
  readonly fd: number;
  close(): void;
}

export function closeSpares(spares: readonly SpareSocket[]): void {
  for (const spare of spares) {
    KNOWN_SOCKETS.delete(spare.fd);
    spare.close();
  }
}

/** Wraps a spare socket, which the result then owns. */
export function socketOf(handle: SpareSocket): Socket {
  KNOWN_SOCKETS.delete(handle.fd);
  return new Socket({ handle, manualStart: true } as unknown as SocketConstructorOpts);
}

/**
 * Creates `count` sockets. Throws `unavailable` unless the command prefix `enter` leads into `namespace`, or if `signal`
 * aborts.
 */
export function openSpares(
  enter: readonly string[],
  namespace: string,
  count: number,
  signal: AbortSignal,
): Promise<readonly SpareSocket[]> {
  const [program = "", ...words] = [
    ...enter,
    ...nodeCommand("-e", HELPER, namespace, String(count)),
  ];
  const env = { PATH: process.env["PATH"] };
  const helper = spawn(program, words, { env, stdio: ["ignore", "ignore", "pipe", "ipc"] });
  const spares: SpareSocket[] = [];
  let problem = "";
  const note = (text: unknown): void =>
    void (problem ||= String(text).trim().slice(0, ERROR_CHARS_MAX));
  helper.on("error", note).stderr?.on("data", note);
  helper.on("message", (_index, handle: unknown) => {
    if (!handle) return;
    KNOWN_SOCKETS.add((handle as SpareSocket).fd);
    if (spares.push(handle as SpareSocket) === count) helper.kill("SIGKILL");
  });
  const release = onAbort(signal, () => helper.pid !== undefined && helper.kill("SIGKILL"));
  return new Promise((resolve, reject) => {
    helper.once("close", () => {
      release();
      if (spares.length === count) return resolve(spares);
      closeSpares(spares);
      reject(unavailable(`its network namespace cannot be entered${problem && `: ${problem}`}`));
    });
  });
}

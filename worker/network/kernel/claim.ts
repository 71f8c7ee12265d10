import { once } from "node:events";
import { connect, createServer, type Server } from "node:net";
import type { Clock } from "../../../lib/clock.ts";
import { isErrnoException } from "../../../lib/errno.ts";

/** Abstract unix socket. It exists once per network namespace, and vanishes with the process that holds it. */
const SOCKET = "\0skep-data-plane";
/** Maximum time that the holder may take to send its process id, milliseconds. */
const ANSWER_MS = 1_000;

/** The exclusive right to the overlays of this network namespace. */
export interface Claim {
  release(): Promise<void>;
}

/** Returns the claim, or the process id of its holder; empty if the holder does not answer. */
export async function claimNetworks(clock: Clock): Promise<Claim | string> {
  const server = createServer((socket) => {
    socket.on("error", () => {});
    socket.end(`${process.pid}`, () => socket.destroy());
  });
  server.listen(SOCKET);
  try {
    await once(server, "listening");
  } catch (error) {
    if (isErrnoException(error, "EADDRINUSE")) return askHolder(clock);
    throw error;
  }
  server.unref();
  return claimOf(server);
}

function claimOf(server: Server): Claim {
  return { release: () => new Promise((resolve) => void server.close(() => resolve())) };
}

function askHolder(clock: Clock): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect(SOCKET).setEncoding("utf8");
    let answer = "";
    socket.on("data", (text) => (answer += text));
    const cancel = clock.after(ANSWER_MS, () => socket.destroy());
    socket.on("error", () => {});
    socket.on("close", () => {
      cancel();
      resolve(/^\d+$/.test(answer) ? answer : "");
    });
  });
}

/** Runs in the network namespace of a task or a host: answers with its name, and asks other programs for theirs. */
import { createSocket } from "node:dgram";
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import { systemClock } from "../../../lib/clock.ts";
import { isErrnoException } from "../../../lib/errno.ts";
import { messageOf } from "../../../lib/errors.ts";
import { newUdpClient } from "../../lab/app/udp-client.ts";
import { serveCalls } from "./call-process.ts";

/** Timeout of an answer, milliseconds. */
const ANSWER_MS = 2_000;

export interface Target {
  readonly protocol: "tcp" | "udp";
  readonly address: string;
  readonly port: number;
  /** The client's own address, if it has several. */
  readonly from?: string;
}

/** Number of answers by name, and of failures by reason. */
export type Answers = Readonly<Record<string, number>>;

const held: Socket[] = [];

function tcpAnswer({ address, port, from }: Target): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host: address, port, localAddress: from });
    socket.setTimeout(ANSWER_MS, () => socket.destroy(new Error("timeout")));
    socket.once("data", (name) => {
      resolve(name.toString());
      socket.end();
    });
    socket.once("error", reject);
    socket.once("end", () => reject(new Error("ended")));
  });
}

async function udpAnswer({ address, port, from }: Target): Promise<string> {
  const socket = await newUdpClient(address, from);
  const late = new AbortController();
  const cancel = systemClock.after(ANSWER_MS, () => late.abort());
  try {
    socket.connect(port, address);
    await once(socket, "connect");
    socket.send("?");
    const [name] = await once(socket, "message", { signal: late.signal });
    return String(name);
  } finally {
    cancel();
    socket.close();
  }
}

function failureOf(error: unknown): string {
  if (isErrnoException(error)) return error.code;
  return error instanceof Error && error.name === "AbortError" ? "timeout" : messageOf(error);
}

/** A socket for both IP versions reports 10.0.0.5 as ::ffff:10.0.0.5. */
function plain(address = ""): string {
  return address.replace(/^::ffff:/, "");
}

const calls = {
  /**
   * Listens on every address of the namespace, of both IP versions. Answers with its name or, without one, with the client's address.
   * @param echoes answers with what it is sent instead
   */
  async serve({
    name,
    port,
    echoes,
  }: {
    readonly name?: string;
    readonly port: number;
    readonly echoes?: boolean;
  }): Promise<void> {
    const tcp = createServer((socket) => {
      socket.on("error", () => {});
      if (echoes) {
        socket.pipe(socket);
        return;
      }
      socket.write(name ?? plain(socket.remoteAddress));
      socket.pipe(socket);
    });
    tcp.listen(port, "::");
    const udp = createSocket("udp6");
    udp.on("message", (_, from) => udp.send(name ?? plain(from.address), from.port, from.address));
    udp.bind(port);
    await Promise.all([once(tcp, "listening"), once(udp, "listening")]);
  },

  async ask(
    input: Target & { readonly times: number; readonly parallel?: number },
  ): Promise<Answers> {
    const answers: Record<string, number> = {};
    let left = input.times;
    const worker = async (): Promise<void> => {
      while (left-- > 0) {
        const answer = input.protocol === "tcp" ? tcpAnswer(input) : udpAnswer(input);
        const name = await answer.catch(failureOf);
        answers[name] = (answers[name] ?? 0) + 1;
      }
    };
    await Promise.all(Array.from({ length: input.parallel ?? 1 }, worker));
    return answers;
  },

  /** The IPv4 addresses that the resolver at 127.0.0.11 has for a name, or the error. */
  lookUp(name: string): Promise<string> {
    const resolver = new Resolver({ timeout: ANSWER_MS, tries: 1 });
    resolver.setServers(["127.0.0.11"]);
    return resolver.resolve4(name).then((found) => found.join(), failureOf);
  },

  /** Sends data to a server that echoes it; returns whether it came back unchanged. */
  async exchange({ address, port, bytes }: Target & { readonly bytes: number }): Promise<boolean> {
    const sent = Buffer.from(Uint32Array.from({ length: bytes / 4 }, (_, at) => at).buffer);
    const socket = connect({ host: address, port });
    socket.setTimeout(ANSWER_MS, () => socket.destroy(new Error("timeout")));
    socket.end(sent);
    return (await buffer(socket)).equals(sent);
  },

  /** Opens a connection that stays open; returns its number and the name of the server. */
  async hold(target: Target): Promise<{ readonly id: number; readonly name: string }> {
    const socket = connect({ host: target.address, port: target.port });
    socket.on("error", () => {});
    const [name] = await once(socket, "data");
    return { id: held.push(socket) - 1, name: String(name) };
  },

  /** Sends data on such a connection; returns the answer, or the error. */
  async say({ id }: { readonly id: number }): Promise<string> {
    const socket = held[id];
    if (!socket || socket.destroyed) return socket?.errored ? failureOf(socket.errored) : "closed";
    return new Promise((resolve) => {
      socket.once("data", (text) => resolve(String(text)));
      socket.once("error", (error) => resolve(failureOf(error)));
      socket.write("still there");
    });
  },
};

export type PeerCalls = typeof calls;

serveCalls(calls);

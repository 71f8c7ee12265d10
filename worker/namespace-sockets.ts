import type { ChildProcess } from "node:child_process";
import type { Socket as Datagrams, SocketType } from "node:dgram";
import { Socket, type Server } from "node:net";
import { abortable } from "../lib/abort.ts";
import type { Cancel, Clock } from "../lib/clock.ts";
import { SwarmError, unavailable } from "../lib/errors.ts";
import type { HostPort } from "../lib/host-port.ts";
import { spawn } from "../lib/spawn.ts";
import type { Sockets } from "./sockets.ts";
import { nodeCommand } from "../lib/node-command.ts";

const HELPER_IDLE_MS = 30_000;
/** Timeout of the helper's connection attempts, milliseconds. */
const CONNECT_MAX_MS = 10_000;
const WAITING_MAX = 10_000;

/** Runs in the namespace, opens sockets on request and passes them back. No data flows through it. */
const HELPER = `
  const net = require("node:net"), dgram = require("node:dgram");
  process.on("message", ({ id, kind, host, port }) => {
    const socket =
      kind === "connect" ? net.connect({ host, port, allowHalfOpen: true, noDelay: true, timeout: ${CONNECT_MAX_MS} }).pause()
      : kind === "listen" ? net.createServer().listen({ host, port })
      : dgram.createSocket(kind).bind({ port });
    socket.once("timeout", () => socket.destroy(Object.assign(new Error("timeout"), { code: "ETIMEDOUT" })));
    socket.once("error", ({ code, message }) => process.send({ id, code, message }));
    if (kind === "connect") socket.once("connect", () => process.send({ id }, socket.setTimeout(0)));
    else socket.once("listening", () => process.send({ id }, socket, () => socket.close()));
  });
  process.on("disconnect", () => process.exit(0));
`;

interface Request extends Partial<HostPort> {
  readonly kind: "connect" | "listen" | SocketType;
}

interface Reply {
  readonly id: number;
  readonly code?: string;
  readonly message?: string;
}

type Handle = Socket | Server | Datagrams;

interface Waiting {
  readonly resolve: (handle: Handle) => void;
  readonly reject: (error: Error) => void;
}

/**
 * Opens sockets in another network namespace, which Node.js cannot enter itself: a helper process there passes them
 * over. It is started on demand and ends when it is idle. All methods throw `unavailable` if the namespace cannot be
 * entered.
 */
export class NamespaceSockets implements Sockets {
  readonly #enter: readonly string[];
  readonly #clock: Clock;
  readonly #onIdle: () => void;
  readonly #waiting = new Map<number, Waiting>();
  #helper: ChildProcess | undefined;
  #lastId = 0;
  #cancelIdle: Cancel = () => {};

  /**
   * @param enter command prefix for running in the namespace
   * @param onIdle called when the helper has ended
   */
  constructor(enter: readonly string[], clock: Clock, onIdle: () => void = () => {}) {
    this.#enter = enter;
    this.#clock = clock;
    this.#onIdle = onIdle;
  }

  async connect({ host, port }: HostPort, signal: AbortSignal): Promise<Socket> {
    const opening = this.#open<Socket>({ kind: "connect", host, port });
    try {
      return await abortable(opening, signal);
    } catch (error) {
      // If the caller has given up, the socket may still arrive.
      opening.then(
        (late) => late.destroy(),
        () => {},
      );
      throw error;
    }
  }

  /** @param port on all addresses; 0 = any */
  udp(type: SocketType, port: number = 0): Promise<Datagrams> {
    return this.#open({ kind: type, port });
  }

  listen({ host, port }: HostPort): Promise<Server> {
    return this.#open({ kind: "listen", host, port });
  }

  /** Stops the helper unless a socket request is pending. For callers that will not need another socket soon. */
  rest(): void {
    if (this.#waiting.size === 0) this.close();
  }

  /** Ends the helper; open sockets stay. */
  close(): void {
    const helper = this.#helper;
    if (!helper) return;
    this.#helper = undefined;
    this.#cancelIdle();
    if (helper.connected) helper.disconnect();
    const error = unavailable("the network namespace cannot be entered");
    for (const { reject } of this.#waiting.values()) reject(error);
    this.#waiting.clear();
    this.#onIdle();
  }

  #open<T extends Handle>(request: Request): Promise<T> {
    if (this.#waiting.size >= WAITING_MAX)
      return Promise.reject(new SwarmError("exhausted", "too many sockets are being opened"));
    const helper = this.#helper ?? this.#start();
    const id = ++this.#lastId;
    this.#cancelIdle();
    return new Promise((resolve, reject) => {
      this.#waiting.set(id, { resolve: (handle) => resolve(handle as T), reject });
      // If the helper has ended, its `exit` or `error` reports it.
      if (helper.connected) helper.send({ id, ...request }, () => {});
    });
  }

  #start(): ChildProcess {
    const [program = "", ...words] = [...this.#enter, ...nodeCommand("-e", HELPER)];
    const env = { PATH: process.env["PATH"] };
    const helper = spawn(program, words, { env, stdio: ["ignore", "ignore", "ignore", "ipc"] });
    this.#helper = helper;
    helper.on("message", (reply: Reply, handle) => this.#settle(reply, handle as Handle));
    const ended = (): void => {
      if (this.#helper === helper) this.close();
    };
    return helper.once("error", ended).once("exit", ended);
  }

  #settle({ id, code, message }: Reply, handle: Handle | undefined): void {
    const waiting = this.#waiting.get(id);
    this.#waiting.delete(id);
    if (waiting && this.#waiting.size === 0)
      this.#cancelIdle = this.#clock.after(HELPER_IDLE_MS, () => this.close());
    if (handle instanceof Socket) handle.on("error", () => {}).allowHalfOpen = true;
    if (!handle) waiting?.reject(Object.assign(new Error(message), { code }));
    else if (waiting) waiting.resolve(handle);
    else if (handle instanceof Socket) handle.destroy();
    else handle.close();
  }
}

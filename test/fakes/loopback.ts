import { createSocket, type Socket as UdpSocket } from "node:dgram";
import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Server, type Socket } from "node:net";
import { text } from "node:stream/consumers";

const { pid } = process;
/**
 * A loopback address that no other test process uses. A server that must get its port back after a restart listens
 * here: on 127.0.0.1, any outgoing connection may take the port meanwhile, and holds it for a minute after closing.
 */
export const OWN_ADDRESS = `127.${128 + (pid >> 16)}.${(pid >> 8) & 255}.${pid & 255}`;
/** Puts a node at {@link OWN_ADDRESS}: as fields of a request to init or join, and as flags. */
export const AT_OWN_ADDRESS = { ListenAddr: `${OWN_ADDRESS}:0`, AdvertiseAddr: OWN_ADDRESS };
export const OWN_ADDRESS_FLAGS = [
  "--listen-addr",
  `${OWN_ADDRESS}:0`,
  "--advertise-addr",
  OWN_ADDRESS,
];

/** A TCP server on an address of this machine. */
export interface TcpProgram extends AsyncDisposable {
  readonly port: number;
  readonly server: Server;
  /** All connections so far, including closed ones. */
  readonly sockets: readonly Socket[];
}

/** Serves each connection with `serve`, which may leave it half-open. */
export async function serveTcp(
  host: string,
  serve: (socket: Socket) => void,
  port = 0,
): Promise<TcpProgram> {
  const sockets: Socket[] = [];
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    socket.on("error", () => {});
    sockets.push(socket);
    serve(socket);
  });
  server.listen(port, host);
  await once(server, "listening");
  return {
    server,
    sockets,
    port: (server.address() as AddressInfo).port,
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy();
      if (server.listening) await new Promise((resolve) => server.close(resolve));
    },
  };
}

/** A UDP server that answers every datagram with the result of `answer`. */
export async function serveUdp(
  host: string,
  answer: (data: string) => string,
): Promise<{ readonly port: number; readonly socket: UdpSocket } & AsyncDisposable> {
  const socket = createSocket("udp4");
  socket.on("message", (data, from) =>
    socket.send(answer(data.toString()), from.port, from.address),
  );
  socket.bind(0, host);
  await once(socket, "listening");
  return {
    socket,
    port: socket.address().port,
    async [Symbol.asyncDispose]() {
      await new Promise<void>((resolve) => socket.close(resolve));
    },
  };
}

/** Opens a connection; the test must handle its errors. */
export async function dial(host: string, port: number): Promise<Socket> {
  const socket = connect({ host, port, allowHalfOpen: true });
  await once(socket, "connect");
  socket.on("error", () => {});
  return socket;
}

/** Sends `request`, closes that direction, and returns what is received until the server closes the other. */
export async function ask(host: string, port: number, request = ""): Promise<string> {
  const socket = await dial(host, port);
  socket.end(request);
  return text(socket);
}

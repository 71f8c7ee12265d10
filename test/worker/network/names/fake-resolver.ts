import { createSocket, type Socket as UdpSocket } from "node:dgram";
import { once } from "node:events";
import { createServer, type Server } from "node:net";
import dnsPacket from "dns-packet";

/** The messages with which a resolver answers a query, in this order. */
export type Say = (query: Buffer, isStream: boolean) => readonly Buffer[];

/** A response with one address for any question. */
export function addressFor(query: Buffer, address: string, flags = 0): Buffer {
  const { id = 0, questions = [] } = dnsPacket.decode(query);
  const name = questions[0]?.name ?? "";
  const answers = address === "" ? [] : [{ type: "A" as const, name, ttl: 77, data: address }];
  return dnsPacket.encode({ type: "response", id, flags, questions, answers });
}

/** A resolver next to the name server, with the behaviour that a test needs. */
export class FakeResolver {
  /** Names in the queries. */
  readonly asked: string[] = [];
  /** Ids of the queries. */
  readonly ids: number[] = [];
  /** Source ports of the UDP queries. */
  readonly ports: number[] = [];
  readonly #say: Say;
  readonly #udp: UdpSocket = createSocket("udp4");
  readonly #tcp: Server;

  constructor(say: Say) {
    this.#say = say;
    this.#udp.on("message", (query, { port, address }) => {
      this.ports.push(port);
      for (const response of this.#hear(query, false)) this.#udp.send(response, port, address);
    });
    this.#tcp = createServer((socket) => {
      socket.on("error", () => {});
      socket.on("data", (framed: Buffer) => {
        for (const response of this.#hear(framed.subarray(2), true)) {
          const length = Buffer.alloc(2);
          length.writeUInt16BE(response.length);
          socket.write(Buffer.concat([length, response]));
        }
      });
    });
  }

  async open(address: string, port: number): Promise<void> {
    this.#udp.bind(port, address);
    this.#tcp.listen(port, address);
    await Promise.all([once(this.#udp, "listening"), once(this.#tcp, "listening")]);
  }

  close(): void {
    this.#udp.close();
    this.#tcp.close();
  }

  #hear(query: Buffer, isStream: boolean): readonly Buffer[] {
    const { id = 0, questions } = dnsPacket.decode(query);
    this.asked.push(questions?.[0]?.name ?? "");
    this.ids.push(id);
    return this.#say(query, isStream);
  }
}

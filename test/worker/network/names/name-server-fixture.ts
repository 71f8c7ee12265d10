import { createSocket } from "node:dgram";
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { createServer } from "node:net";
import { systemClock, type Clock } from "../../../../lib/clock.ts";
import { silentLog } from "../../../../lib/log.ts";
import { SeededRandom, systemRandom } from "../../../../lib/random.ts";
import { Directory } from "../../../../worker/network/names/core/directory.ts";
import { Listener } from "../../../../worker/network/names/listener.ts";
import {
  OverlayNameServer,
  type Containers,
} from "../../../../worker/network/names/name-server.ts";
import { mapsOf, OverlayFixture } from "./overlay-fixture.ts";
import { reservePort } from "../../../fakes/reserve-port.ts";

const NODE = "here";
const NO_CONTAINERS: Containers = {
  addressesOf: () => [],
  ask: () => Promise.reject(new Error("there is no container")),
};

/** Loopback addresses of one test; those of other tests differ in the middle bytes. */
export class Addresses {
  readonly #middle = `${1 + systemRandom.int(254)}.${systemRandom.int(256)}`;

  at(last: number): string {
    return `127.${this.#middle}.${last}`;
  }

  get subnet(): string {
    return `${this.at(0)}/24`;
  }
}

export interface NameServerFixtureOptions {
  readonly clock?: Clock;
  readonly containers?: Containers;
  readonly resolvConf?: string;
  readonly nameserversOf?: (taskId: string) => readonly string[];
}

/** A name server with one overlay: this node has .1, and a task that sends queries has .2. */
export class NameServerFixture {
  readonly addresses = new Addresses();
  readonly overlay = new OverlayFixture({ name: "backend", subnets: [this.addresses.subnet] });
  readonly asker = this.addresses.at(2);
  readonly directory = new Directory();
  readonly #options: NameServerFixtureOptions;
  #port = 0;
  #listener: Listener | undefined;
  #server: OverlayNameServer | undefined;

  constructor(options: NameServerFixtureOptions = {}) {
    this.#options = options;
    this.overlay.node(NODE, `${this.addresses.at(1)}/24`);
    this.overlay.node("there", `${this.addresses.at(9)}/24`);
    this.overlay.task("asker", { address: this.asker, nodeId: NODE, names: ["shell"] });
  }

  get port(): number {
    return this.#port;
  }

  get server(): OverlayNameServer {
    if (!this.#server) throw new Error("the fixture is not open");
    return this.#server;
  }

  async open(): Promise<void> {
    const {
      clock = systemClock,
      resolvConf = "/dev/null",
      containers = NO_CONTAINERS,
      nameserversOf = () => [],
    } = this.#options;
    const { directory, overlay, addresses } = this;
    this.#port = await reservePort();
    directory.follow(mapsOf([overlay]), [overlay.whole()]);
    this.#server = new OverlayNameServer(
      { resolverPort: this.#port, resolvConf },
      {
        clock,
        random: new SeededRandom("names"),
        log: silentLog,
        directory,
        containers,
        nameserversOf,
      },
    );
    const udp = createSocket("udp4").bind(this.#port, addresses.at(1));
    const tcp = createServer().listen(this.#port, addresses.at(1));
    await Promise.all([once(udp, "listening"), once(tcp, "listening")]);
    this.#listener = new Listener({ clock, respond: this.#server.respond });
    this.#listener.serveUdp(udp);
    this.#listener.serveTcp(tcp);
  }

  async close(): Promise<void> {
    await this.#listener?.close();
  }

  /** A resolver as a program of the task at `from` uses it. */
  resolver(from = this.asker): Resolver {
    const resolver = new Resolver({ tries: 1, timeout: 20_000 });
    resolver.setServers([`${this.addresses.at(1)}:${this.#port}`]);
    resolver.setLocalAddress(from);
    return resolver;
  }

  /** Sends one message by UDP and returns the response. */
  async send(message: Buffer, from = this.asker): Promise<Buffer> {
    const socket = createSocket("udp4");
    try {
      socket.bind(0, from);
      await once(socket, "listening");
      const answered = once(socket, "message");
      socket.send(message, this.#port, this.addresses.at(1));
      const [response] = await answered;
      return response as Buffer;
    } finally {
      socket.close();
    }
  }
}

import type { Socket } from "node:net";
import { ClientPolicyProxyProtocol, PortProtocol } from "../../../proto/generated.ts";
import type { PortModules, PortOptions, PortServer } from "./port-server.ts";
import { hasProxyHeader, proxyHeader } from "./proxy-header.ts";
import { dialUpstream, relay } from "./relay.ts";
import { placeOf } from "./rotation.ts";
import { afterAwake } from "../../../lib/stalls.ts";

/** Timeout for connecting to a task's node, milliseconds; allows for one lost packet. */
const CONNECT_LIMIT_MS = 2_000;
/**
 * Time allowed for another node to send the PROXY header of a forwarded connection, milliseconds. A connection that
 * starts with other data, or none, comes from a program on that node, which is then the client.
 */
const FORWARDED_HEADER_MS = 200;
const NOTHING = Buffer.alloc(0);

/** A published TCP port: forwards each client to the next task that accepts the connection. */
export class TcpPort implements PortServer {
  readonly #options: PortOptions;
  readonly #modules: PortModules;
  #stop: () => void = () => {};

  constructor(options: PortOptions, modules: PortModules) {
    this.#options = options;
    this.#modules = modules;
  }

  async listen(): Promise<void> {
    const { port, host } = this.#options;
    const { sockets, log } = this.#modules;
    this.#stop = await sockets.listen(
      { port, host },
      {
        onClient: (client) => this.#accept(client),
        onError: (error) => log.warn({ port, err: error }, "a connection could not be accepted"),
      },
    );
  }

  /** Open connections stay with their task. */
  retarget(): void {}

  close(): void {
    this.#stop();
    this.#stop = () => {};
  }

  #accept(client: Socket): void {
    const { connections } = this.#modules;
    // The `close` event follows, and the other connection is reset with it.
    client.on("error", () => {});
    if (!connections.add(client)) {
      client.resetAndDestroy();
      return;
    }
    client.once("close", () => connections.delete(client));
    void this.#headerFor(client).then((header) => this.#connect(client, header, new Set()));
  }

  async #headerFor(client: Socket): Promise<Buffer> {
    const { header, mayHaveHeader } = this.#options;
    const { remoteAddress, remotePort, localAddress, localPort } = client;
    if (header === ClientPolicyProxyProtocol.NONE || !remoteAddress || !localAddress)
      return NOTHING;
    if (mayHaveHeader(remoteAddress) && (await this.#beginsWithHeader(client))) return NOTHING;
    return proxyHeader(
      header,
      { address: remoteAddress, port: remotePort ?? 0 },
      { address: localAddress, port: localPort ?? 0 },
    );
  }

  #beginsWithHeader(client: Socket): Promise<boolean> {
    return new Promise((resolve) => {
      const look = (): void => {
        cancel();
        client.off("readable", look).off("close", look);
        const data = client.destroyed ? null : (client.read() as Buffer | null);
        if (data) client.unshift(data);
        resolve(data !== null && hasProxyHeader(data));
      };
      const cancel = this.#modules.clock.after(FORWARDED_HEADER_MS, look);
      client.once("readable", look).once("close", look);
    });
  }

  /** Connects the client to the next target whose address is not in `tried`. */
  #connect(client: Socket, header: Buffer, tried: Set<string>): void {
    if (client.destroyed) return;
    const { clock, counts, held } = this.#modules;
    const { rotation } = this.#options;
    if (rotation.isAwaited) {
      const port = { ...this.#options, protocol: PortProtocol.TCP };
      held.hold(port, client, () => this.#connect(client, header, new Set()));
      return;
    }
    const target = rotation.take(tried, client.remoteAddress ?? "");
    if (!target) {
      counts.unreachable++;
      client.destroy();
      return;
    }
    const settle = (): void => {
      cancel();
      client.off("close", giveUp);
    };
    const giveUp = (): void => {
      settle();
      abandon();
    };
    const next = (): void => {
      giveUp();
      tried.add(placeOf(target));
      this.#connect(client, header, tried);
    };
    const onError = (): void => {
      rotation.avoid(target);
      next();
    };
    const onConnect = (upstream: Socket): void => {
      // The task was told to stop in the meantime and must not get new connections.
      if (!rotation.has(target)) {
        upstream.unpipe().destroy();
        next();
        return;
      }
      settle();
      rotation.trust(target);
      rotation.count(target);
      if (header.length > 0) upstream.write(header);
      relay(client, upstream);
    };
    const abandon = dialUpstream(client, target, { onConnect, onError }, this.#modules.upstream);
    const cancel = afterAwake(clock, CONNECT_LIMIT_MS, onError);
    client.once("close", giveUp);
  }
}

import type { Socket as Datagrams } from "node:dgram";
import { closeSync, fstatSync, openSync, statSync } from "node:fs";
import type { Clock } from "../../../lib/clock.ts";
import { NamespaceSockets } from "../../namespace-sockets.ts";
import type { Greeting } from "./protocol.ts";
import { enterNetwork } from "./run-script.ts";

/**
 * swarmd's handle of the fabric, the network namespace with the node's overlays. It holds a descriptor, so that its
 * commands can never end up in another namespace.
 */
export class Fabric {
  /** Refers to the fabric's namespace while this handle is open. */
  readonly file: string;
  /** Command prefix for running there. */
  readonly enter: readonly string[];
  readonly sockets: NamespaceSockets;
  /** The idle process that keeps the namespace alive; 0 if it is mounted on a file. See {@link Greeting.keeper}. */
  readonly pausePid: number;
  readonly #descriptor: number;
  #probeSocket: Promise<Datagrams> | undefined;

  constructor({ namespace, keeper, userNamespace }: Greeting, clock: Clock) {
    this.#descriptor = openSync(namespace, "r");
    // Commands in a user namespace cannot open this process's descriptors, nor enter any namespace of the machine.
    this.file = userNamespace === 0 ? `/proc/${process.pid}/fd/${this.#descriptor}` : namespace;
    this.enter = enterNetwork(this.file, userNamespace);
    this.sockets = new NamespaceSockets(this.enter, clock);
    this.pausePid = keeper;
  }

  /** Whether the process that has sent `greeting` serves this fabric. */
  isOf({ namespace }: Greeting): boolean {
    return statSync(namespace, { throwIfNoEntry: false })?.ino === fstatSync(this.#descriptor).ino;
  }

  /** A UDP socket for all probes. It is kept, because a new one costs a process. */
  probeSocket(): Promise<Datagrams> {
    this.#probeSocket ??= this.#openProbeSocket();
    return this.#probeSocket;
  }

  close(): void {
    this.#probeSocket?.then(
      (socket) => socket.close(),
      () => {},
    );
    this.sockets.close();
    closeSync(this.#descriptor);
  }

  async #openProbeSocket(): Promise<Datagrams> {
    try {
      // A probe that cannot even be sent counts as lost.
      return (await this.sockets.udp("udp4")).on("error", () => {}).setMaxListeners(0);
    } catch (error) {
      this.#probeSocket = undefined;
      throw error;
    } finally {
      this.sockets.rest();
    }
  }
}

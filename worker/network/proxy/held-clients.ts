import type { Socket } from "node:net";
import type { BaseModules } from "../../../lib/base-modules.ts";
import type { Clock } from "../../../lib/clock.ts";
import { Condition } from "../../../lib/condition.ts";
import type { Logger } from "../../../lib/log.ts";
import { portName } from "../../../model/port-name.ts";
import type { PublishedPort } from "./published-ports.ts";

/** Clients that a node holds (keeps waiting until their service has a serving task) at once; more are refused. */
const HELD_MAX = 1_000;
/** How long a client waits for a task, milliseconds. Then it is refused. */
export const HOLD_MAX_MS = 60_000;
const WARN_EVERY_MS = 60_000;

type Port = Pick<PublishedPort, "serviceId" | "protocol" | "port">;

interface HeldClient {
  readonly port: Port;
  /** Ends the wait, and lets the client proceed. */
  readonly proceed: () => void;
}

export class HeldClients {
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #held = new Set<HeldClient>();
  /** Notified when a client begins to wait. */
  readonly begun = new Condition();
  #warnedAt = -Infinity;

  constructor({ clock, log }: Pick<BaseModules, "clock" | "log">) {
    this.#clock = clock;
    this.#log = log;
  }

  get serviceIds(): ReadonlySet<string> {
    return new Set([...this.#held].map(({ port }) => port.serviceId));
  }

  /** Holds the client of a port until {@link release}, and then calls `goOn`. Refuses it if that takes too long. */
  hold(port: Port, client: Socket, goOn: () => void): void {
    if (this.#held.size >= HELD_MAX) {
      this.#refuse(port, client, `${HELD_MAX} clients wait already`);
      return;
    }
    const end = (): void => {
      cancel();
      client.off("close", end);
      this.#held.delete(held);
    };
    const held: HeldClient = {
      port,
      proceed: () => {
        end();
        goOn();
      },
    };
    const cancel = this.#clock.after(HOLD_MAX_MS, () => {
      end();
      this.#refuse(port, client, `no task served within ${HOLD_MAX_MS / 1_000} s`);
    });
    client.once("close", end);
    this.#held.add(held);
    this.begun.notifyAll();
  }

  release({ protocol, port }: Pick<Port, "protocol" | "port">): void {
    for (const held of this.#held)
      if (held.port.protocol === protocol && held.port.port === port) held.proceed();
  }

  #refuse(port: Port, client: Socket, reason: string): void {
    client.resetAndDestroy();
    const now = this.#clock.monotonic();
    if (now - this.#warnedAt < WARN_EVERY_MS) return;
    this.#warnedAt = now;
    this.#log.warn(
      { port: portName(port), service: port.serviceId, reason },
      "clients of a service that was scaled to zero are refused",
    );
  }
}

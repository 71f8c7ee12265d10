import { linked, type Linked } from "../../lib/abort.ts";
import type { BaseModules } from "../../lib/base-modules.ts";
import { sleep } from "../../lib/clock.ts";
import { isSwarmError } from "../../lib/errors.ts";
import type { Scope } from "../../lib/scope.ts";
import { afterAwake } from "../../lib/stalls.ts";
import type { Caller } from "../../proto/call.ts";
import { StandbyService } from "../../proto/generated.ts";
import type { AgentConnection } from "./session.ts";

/** How long a manager may take for its first answer. */
const ANSWER_MS_MAX = 60_000;

export interface StandbysModules extends Pick<BaseModules, "clock" | "random"> {
  readonly caller: Caller;
  readonly connect: (addr: string) => AgentConnection;
  /** The manager at `addr` says that it leads. */
  readonly onLeader: (addr: string, term: number) => void;
}

interface Standby {
  readonly link: Linked;
  /** Set once the manager has answered. */
  connection?: AgentConnection;
}

/** Idle connections to the managers that may lead next. On them, a new leader announces itself and needs no handshakes. */
export class Standbys {
  readonly #modules: StandbysModules;
  readonly #scope: Scope;
  readonly #byAddr = new Map<string, Standby>();

  constructor(modules: StandbysModules, scope: Scope) {
    this.#modules = modules;
    this.#scope = scope;
  }

  /** The connection to `addr`, if it is open. A session may use it, and closes it if it is broken. */
  get(addr: string): AgentConnection | undefined {
    return this.#byAddr.get(addr)?.connection;
  }

  /**
   * Opens the missing connections to `addrs`, each at a random time within `spreadMs`, and closes all others. `current`
   * is the manager with the session: no connection to it is opened, and an open one is kept.
   */
  keep(addrs: readonly string[], current: string, spreadMs: number): void {
    for (const [addr, standby] of this.#byAddr)
      if (addr === current ? !standby.connection : !addrs.includes(addr)) {
        standby.link.abort();
        this.#byAddr.delete(addr);
      }
    for (const addr of addrs) {
      if (addr === current || this.#byAddr.has(addr)) continue;
      const standby = { link: linked(this.#scope.signal) };
      this.#byAddr.set(addr, standby);
      this.#scope.run(() => this.#run(addr, standby, spreadMs));
    }
  }

  async #run(addr: string, standby: Standby, spreadMs: number): Promise<void> {
    const { clock, random } = this.#modules;
    using link = standby.link;
    try {
      await sleep(clock, random.float() * spreadMs, link.signal);
      await this.#watch(addr, standby);
    } catch (error) {
      if (!isSwarmError(error)) throw error;
    } finally {
      if (this.#byAddr.get(addr) === standby) this.#byAddr.delete(addr);
    }
  }

  async #watch(addr: string, standby: Standby): Promise<void> {
    const { clock, caller, connect, onLeader } = this.#modules;
    const { link } = standby;
    const connection = connect(addr);
    const cancel = afterAwake(clock, ANSWER_MS_MAX, () => link.abort());
    try {
      const call = { caller, signal: link.signal };
      for await (const { term } of connection.api(StandbyService).watchLeadership({}, call)) {
        cancel();
        standby.connection = connection;
        if (term > 0) onLeader(addr, term);
      }
    } finally {
      cancel();
      connection.close();
    }
  }
}

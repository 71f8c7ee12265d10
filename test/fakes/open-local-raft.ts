import { onAbort } from "../../lib/abort.ts";
import type { RaftNode } from "../../raft/index.ts";
import { BoundMember, type MemberModules } from "../../raft/shell/bound-member.ts";
import {
  toPortError,
  type Defer,
  type DriverPort,
  type FromDriver,
  type HostPort,
  type Port,
  type ToDriver,
} from "../../raft/shell/driver/port.ts";
import {
  deferToNextTurn,
  memberOptions,
  newIdentity,
  openHost,
  type RaftModules,
  type RaftOptions,
} from "../../raft/shell/raft-options.ts";

/** One direction of a local port: collects the messages of a turn and delivers them in a later one. */
class Lane<T> {
  readonly #defer: Defer;
  #queue: T[] = [];
  #listener: ((messages: readonly T[]) => void) | undefined;
  #scheduled = false;

  constructor(defer: Defer) {
    this.#defer = defer;
  }

  post(message: T): void {
    this.#queue.push(message);
    this.#schedule();
  }

  listen(listener: (messages: readonly T[]) => void): void {
    this.#listener = listener;
    if (this.#queue.length > 0) this.#schedule();
  }

  #schedule(): void {
    if (this.#scheduled || !this.#listener) return;
    this.#scheduled = true;
    this.#defer(() => {
      this.#scheduled = false;
      const messages = this.#queue;
      this.#queue = [];
      this.#listener?.(messages);
    });
  }
}

function end<In, Out>(incoming: Lane<In>, outgoing: Lane<Out>): Port<In, Out> {
  return {
    post: (message) => outgoing.post(message),
    // Listeners run in a turn of their own anyway, so that neither end runs inside the other.
    flush: () => {},
    onMessages: (listener) => incoming.listen(listener),
  };
}

/** Creates both ends of a port within one thread. */
function localPorts(defer: Defer): { readonly host: HostPort; readonly driver: DriverPort } {
  const toDriver = new Lane<ToDriver>(defer);
  const fromDriver = new Lane<FromDriver>(defer);
  return { host: end(fromDriver, toDriver), driver: end(toDriver, fromDriver) };
}

/**
 * Like `openRaft`, but runs the member in the calling thread, with the given clock and random source. Resolves when
 * the state machine has loaded the stored snapshot and the member takes part. `signal` cancels opening; it does not
 * stop a running node.
 * @throws SwarmError `unavailable` (port taken), `failed-precondition` (directory of another node,
 *   or in use), `internal` (damaged state), `exhausted` (disk full)
 */
export async function openLocalRaft(
  options: RaftOptions,
  modules: RaftModules & Pick<MemberModules, "freeBytes">,
  signal: AbortSignal,
): Promise<RaftNode> {
  signal.throwIfAborted();
  const memberModules = { ...modules, defer: deferToNextTurn };
  const bound = await BoundMember.bind(memberOptions(options), memberModules);
  try {
    const identity =
      bound.identity ?? (await newIdentity(options, bound.addr, modules.random, signal));
    const ports = localPorts(deferToNextTurn);
    const self = { id: identity.id, addr: bound.addr };
    const host = await openHost(self, options, modules, ports.host);
    const release = onAbort(signal, () => void host.stop());
    const begun = bound.begin(identity, ports.driver).catch((error: unknown) => {
      ports.driver.post({ kind: "failed", error: toPortError(error) });
      throw error;
    });
    await Promise.all([begun, host.ready()]);
    release();
    return host;
  } catch (error) {
    await bound.release();
    throw error;
  }
}

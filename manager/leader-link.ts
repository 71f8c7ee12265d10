import { setMaxListeners } from "node:events";
import { sleep, type Clock } from "../lib/clock.ts";
import { SwarmError } from "../lib/errors.ts";
import type { RpcService } from "../proto/method.ts";
import type { NodeTls } from "../proto/node-tls.ts";
import { RpcConnection } from "../proto/rpc-client.ts";
import type { RaftNode } from "../raft/index.ts";
import type { Call } from "../proto/call.ts";

/** A busy leader may answer late, and a broken connection would end each restore, move and terminal that it carries. */
const PING_TIMEOUT_MS = 15_000;

/** A former leader that is alive ends its calls itself within this time, and can say what has become of them. */
const LAST_ANSWERS_MS = 3_000;

export interface LeaderLinkModules {
  readonly raft: Pick<RaftNode, "status" | "watchStatus">;
  readonly tls: NodeTls;
  readonly clock: Clock;
}

export class LeaderLink {
  readonly #modules: LeaderLinkModules;
  readonly #timeoutFactor: number;
  #connection: RpcConnection | undefined;
  /** One controller for each leader's address that calls were sent to. Aborting it fails those calls. */
  readonly #leaders = new Map<string, AbortController>();
  readonly #forgetUpdates: () => void;

  constructor(options: { readonly timeoutFactor: number }, modules: LeaderLinkModules) {
    this.#timeoutFactor = options.timeoutFactor;
    this.#modules = modules;
    // A connection keeps the certificate it was opened with. Calls in progress still finish.
    this.#forgetUpdates = modules.tls.onUpdate(() => this.#drop());
  }

  /** The leader's control address as known here; undefined during an election. */
  get leaderAddr(): string | undefined {
    const { leaderId, members } = this.#modules.raft.status();
    return members.find((member) => member.id === leaderId)?.controlAddr;
  }

  /** Whether another manager leads, as far as this one knows. */
  get isElsewhere(): boolean {
    const { id, leaderId } = this.#modules.raft.status();
    return leaderId !== id && this.leaderAddr !== undefined;
  }

  notLeader(): SwarmError {
    const leader = this.leaderAddr;
    // A manager that is about to become leader has no other leader to name, and its own address may be about to change.
    if (leader === undefined || !this.isElsewhere)
      return new SwarmError("not-leader", "the swarm has no leader at the moment");
    const details = { leader };
    return new SwarmError("not-leader", `this manager is not the leader; ask ${leader}`, {
      details,
    });
  }

  /**
   * The leader's API over the network.
   * @throws SwarmError `not-leader` when no leader is known
   */
  api<Api>(service: RpcService<Api>): Api {
    const addr = this.leaderAddr;
    // A leader that is not ready yet must not forward to itself.
    if (addr === undefined || !this.isElsewhere) throw this.notLeader();
    if (this.#connection?.addr !== addr) {
      this.#connection?.close();
      const leader = this.#leaders.get(addr) ?? new AbortController();
      this.#leaders.set(addr, leader);
      setMaxListeners(0, leader.signal);
      this.#connection = new RpcConnection({
        addr,
        credentials: this.#modules.tls.client,
        forward: true,
        pingTimeoutMs: PING_TIMEOUT_MS * this.#timeoutFactor,
        lost: leader.signal,
        now: () => this.#modules.clock.now(),
      });
    }
    return this.#connection.api(service);
  }

  /** Fails the calls to a former leader. Raft notices one that is gone sooner than pings do, because it has a thread of its own. */
  async run(signal: AbortSignal): Promise<void> {
    const { raft, clock } = this.#modules;
    const formerLeaders = (): readonly string[] =>
      [...this.#leaders.keys()].filter((addr) => addr !== this.leaderAddr);
    for await (const _ of raft.watchStatus(signal)) {
      const due = formerLeaders();
      if (due.length === 0) continue;
      await sleep(clock, LAST_ANSWERS_MS * this.#timeoutFactor, signal);
      for (const addr of formerLeaders().filter((one) => due.includes(one))) {
        if (this.#connection?.addr === addr) this.#drop();
        this.#leaders.get(addr)?.abort(new Error(`${addr} no longer leads`));
        this.#leaders.delete(addr);
      }
    }
  }

  close(): void {
    this.#forgetUpdates();
    this.#drop();
  }

  #drop(): void {
    this.#connection?.close();
    this.#connection = undefined;
  }
}

/**
 * Wraps a service that only the leader can answer, so that every manager can offer it.
 * @param local returns the implementation while this manager leads, undefined otherwise
 * @param elsewhere returns the API to call instead (the leader's), or throws
 */
export function leaderOnly<Api extends object>(
  service: RpcService<Api>,
  local: () => Api | undefined,
  elsewhere: () => Api,
): Api {
  type Handler = (request: unknown, call: Call) => unknown;
  const api: Record<string, Handler> = {};
  for (const [name, method] of Object.entries(service.methods)) {
    const call: Handler = (request, context) => {
      const target = (local() ?? elsewhere()) as Record<string, Handler>;
      return target[name]?.(request, context);
    };
    api[name] = method.responseStream ? call : async (request, context) => call(request, context);
  }
  return api as unknown as Api;
}

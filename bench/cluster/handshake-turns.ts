/**
 * Hollow nodes share the event loop of their process. If hundreds connect at once, one round of it takes longer than the
 * leader waits for an answer, so the nodes that were connected are dropped and join the crowd, which never ends. Real
 * nodes have CPUs of their own. Here they take turns.
 */
import { setTimeout as pause } from "node:timers/promises";
import { abortable } from "../../lib/abort.ts";
import type { Handler, RpcService } from "../../proto/method.ts";
import type { AgentConnection } from "../../worker/agent/session.ts";

const HANDSHAKES_AT_ONCE = 16;
const CHECK_MS = 20;
const CHECKS_MAX = 250;

/**
 * The connections that wait, by the call that opens them. Sessions come first, and of them the newest: the oldest would
 * time out during their handshakes.
 */
const waiting: Record<string, (() => Promise<void>)[]> = { session: [], watchLeadership: [] };
let lanes = 0;

async function runLane(): Promise<void> {
  const take = () => waiting["session"]?.pop() ?? waiting["watchLeadership"]?.pop();
  lanes++;
  for (let next = take(); next; next = take()) await next();
  lanes--;
}

/** Delays the connection's handshake until its turn. Meanwhile it counts as connected, so that its node keeps waiting. */
export function inTurn(connection: AgentConnection): AgentConnection {
  let state: "waiting" | "started" | "closed" = "waiting";
  let turn: Promise<void> | undefined;
  const queueFor = (call: string): Promise<void> =>
    new Promise((start) => {
      waiting[call]?.push(async () => {
        if (state === "waiting") state = "started";
        start();
        for (let check = 0; check < CHECKS_MAX; check++) {
          if (state === "closed" || connection.isConnected) return;
          await pause(CHECK_MS);
        }
      });
      if (lanes < HANDSHAKES_AT_ONCE) void runLane();
    });
  return {
    get isConnected() {
      return state === "waiting" || (connection.isConnected ?? false);
    },
    close: () => {
      state = "closed";
      connection.close();
    },
    api: <Api>(service: RpcService<Api>): Api => {
      const api = connection.api(service) as Record<string, Handler>;
      for (const [name, call] of Object.entries(api))
        if (name in waiting)
          api[name] = async function* (request, options) {
            await abortable((turn ??= queueFor(name)), options.signal);
            yield* call(request, options) as AsyncIterable<unknown>;
          };
      return api as Api;
    },
  };
}

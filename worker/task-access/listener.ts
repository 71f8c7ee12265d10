import { linked } from "../../lib/abort.ts";
import { isSwarmError, messageOf, SwarmError } from "../../lib/errors.ts";
import type { WithFaults } from "../../lib/faults.ts";
import type { Logger } from "../../lib/log.ts";
import { Scope } from "../../lib/scope.ts";
import type { Caller } from "../../proto/call.ts";
import { make } from "../../proto/codec.ts";
import type { ReachBrokerApi, AccessNotice, ServeAccessRequest } from "../../proto/generated.ts";
import { keepListening, type SessionCaller } from "../keep-listening.ts";
import type { FindUnneeded, ObtainImage } from "../runtime/node-data.ts";
import type { Answer, AnswerModules } from "./answer.ts";
import { createAnswer, refusal } from "./create-answer.ts";

/** Maximum concurrent requests; each connection of a port-forward counts as one. */
const SESSIONS_MAX = 512;

const BUSY = new SwarmError(
  "exhausted",
  `the node answers ${SESSIONS_MAX} requests for access to its tasks already`,
);

export interface AccessListenerModules extends AnswerModules, WithFaults {
  readonly broker: ReachBrokerApi;
  readonly log: Logger;
}

/**
 * Listens for the managers' requests for access to this node's tasks, and answers each with its own stream. Errors
 * never end the session: they are logged, and listening starts again. Everything that was started for a request
 * ends with it.
 */
export async function runAccessListener(
  options: SessionCaller,
  modules: AccessListenerModules,
  signal: AbortSignal,
): Promise<void> {
  const release = modules.data?.images?.usePeers(
    peersOver(modules.broker, options.caller),
    unneededOver(modules.broker, options.caller),
  );
  try {
    await keepListening("task access", () => listen(options, modules, signal), modules, signal);
  } finally {
    release?.();
  }
}

function unneededOver(broker: ReachBrokerApi, caller: Caller): FindUnneeded {
  return async (images, signal) =>
    (await broker.unneededImages({ images }, { caller, signal })).ids;
}

function peersOver(broker: ReachBrokerApi, caller: Caller): ObtainImage {
  return async (request, signal) => {
    for await (const { id } of broker.obtainImage(request, { caller, signal })) return id;
    return "";
  };
}

async function listen(
  { sessionId, caller }: SessionCaller,
  modules: AccessListenerModules,
  signal: AbortSignal,
): Promise<void> {
  const scope = new Scope(signal);
  let open = 0;
  try {
    const call = { caller, signal: scope.signal };
    for await (const notice of modules.broker.listenReach({ sessionId }, call)) {
      const isFull = open >= SESSIONS_MAX;
      open++;
      scope.run(async (inner) => {
        try {
          await serve(notice, isFull, caller, modules, inner);
        } finally {
          open--;
        }
      });
    }
  } finally {
    await scope.close();
  }
}

/** The error as the client may see it. */
function failure(error: unknown): ServeAccessRequest {
  const known = isSwarmError(error);
  return make("ServeAccessRequest", {
    errorCode: known ? error.code : "internal",
    errorMessage: known ? error.message : "internal error; see the log of the node's swarmd",
  });
}

async function* replies(
  notice: AccessNotice,
  answer: Answer,
  { log, faults }: AccessListenerModules,
  signal: AbortSignal,
): AsyncIterable<ServeAccessRequest> {
  yield make("ServeAccessRequest", { id: notice.id });
  try {
    for await (const output of answer.outputs()) yield make("ServeAccessRequest", { output });
    yield make("ServeAccessRequest", { done: true });
  } catch (error) {
    if (signal.aborted) return;
    if (!isSwarmError(error)) {
      log.error({ err: error }, "a request for access to a task failed");
      faults?.caught({ loop: "taskAccess" }, error);
    }
    yield failure(error);
  }
}

async function serve(
  notice: AccessNotice,
  isFull: boolean,
  caller: Caller,
  modules: AccessListenerModules,
  parent: AbortSignal,
): Promise<void> {
  using link = linked(parent);
  const ask = isFull ? null : notice.ask;
  const answer = ask ? createAnswer(ask, modules, link.signal) : refusal(BUSY);
  const outgoing = replies(notice, answer, modules, link.signal);
  try {
    const call = { caller, signal: link.signal };
    for await (const input of modules.broker.serveReach(outgoing, call)) await answer.take(input);
  } catch (error) {
    // The client or its manager has disconnected: no one is left to inform.
    modules.log.debug(
      { session: notice.id, reason: messageOf(error) },
      "a request for access to a task ended",
    );
  } finally {
    link.abort();
    await answer.close();
  }
}

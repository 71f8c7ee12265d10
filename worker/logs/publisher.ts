import { linked, type Linked } from "../../lib/abort.ts";
import type { BaseModules } from "../../lib/base-modules.ts";
import { messageOf } from "../../lib/errors.ts";
import { Scope } from "../../lib/scope.ts";
import { make } from "../../proto/codec.ts";
import type { LogBrokerApi, SubscriptionMessage } from "../../proto/generated.ts";
import { keepListening, type SessionCaller } from "../keep-listening.ts";
import { publishTasks, type LogTasks } from "./publish-tasks.ts";

/** Maximum concurrent subscriptions; further ones are rejected with a warning to their reader. */
const SUBSCRIPTIONS_MAX = 64;

export interface PublisherModules extends Pick<BaseModules, "clock" | "log"> {
  readonly broker: LogBrokerApi;
  readonly tasks: LogTasks;
}

/**
 * Listens for log subscriptions and answers each with the lines of the tasks that it selects. A failure does not
 * end the session: it is logged and tried again.
 */
export async function runLogPublisher(
  options: SessionCaller,
  modules: PublisherModules,
  signal: AbortSignal,
): Promise<void> {
  await keepListening("log subscriptions", () => listen(options, modules, signal), modules, signal);
}

async function listen(
  options: SessionCaller,
  modules: PublisherModules,
  signal: AbortSignal,
): Promise<void> {
  const scope = new Scope(signal);
  const open = new Map<string, Linked>();
  const request = { sessionId: options.sessionId };
  const call = { caller: options.caller, signal: scope.signal };
  try {
    for await (const message of modules.broker.listenSubscriptions(request, call)) {
      if (message.close) open.get(message.id)?.abort();
      else if (!open.has(message.id)) serve(message, { scope, open, options, modules });
    }
  } finally {
    await scope.close();
  }
}

interface Serving {
  readonly scope: Scope;
  readonly open: Map<string, Linked>;
  readonly options: SessionCaller;
  readonly modules: PublisherModules;
}

function serve(message: SubscriptionMessage, { scope, open, options, modules }: Serving): void {
  const link = linked(scope.signal);
  const full = open.size >= SUBSCRIPTIONS_MAX;
  open.set(message.id, link);
  scope.run(async () => {
    const call = { caller: options.caller, signal: link.signal };
    const refusal = make("PublishLogsMessage", {
      subscriptionId: message.id,
      close: true,
      warning: `node ${options.caller.nodeId} serves ${SUBSCRIPTIONS_MAX} log readers already`,
    });
    try {
      const lines = full
        ? (async function* () {
            yield refusal;
          })()
        : publishTasks(message, options.caller.nodeId, modules, link.signal);
      await modules.broker.publishLogs(lines, call);
    } catch (error) {
      if (!link.signal.aborted)
        modules.log.warn({ subscription: message.id, reason: messageOf(error) }, "logs not sent");
    } finally {
      open.delete(message.id);
      link[Symbol.dispose]();
    }
  });
}

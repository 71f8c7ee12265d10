import { abortable } from "../../lib/abort.ts";
import { AutoResetEvent } from "../../lib/auto-reset-event.ts";
import type { BaseModules } from "../../lib/base-modules.ts";
import { groupBy } from "../../lib/group-by.ts";
import type { Call } from "../../proto/call.ts";
import type {
  FollowNetworksRequest,
  NetworkMapsApi,
  NetworkMapMessage,
  OverlayUpdate,
} from "../../proto/generated.ts";
import { keepListening, type SessionCaller } from "../keep-listening.ts";
import type { NodeNetwork } from "./node-network.ts";

export interface FollowMapsModules extends Pick<BaseModules, "clock" | "log"> {
  readonly api: NetworkMapsApi;
  readonly network: NodeNetwork;
}

/**
 * Follows the leader's network maps for the length of a session, and lets the node's tasks ask that leader whether
 * other nodes know of them. An error never ends the session: if a map is inconsistent, the stream is reopened, and a
 * leader whose version has no maps is asked again only rarely.
 */
export async function followMaps(
  { sessionId, caller }: SessionCaller,
  modules: FollowMapsModules,
  signal: AbortSignal,
): Promise<void> {
  const { api, network } = modules;
  const release = network.lead((task, inner) => {
    const version = task.meta?.version?.index ?? 0;
    return api.settle({ sessionId, taskId: task.id, version }, { caller, signal: inner });
  });
  const listen = (): Promise<void> => follow(sessionId, modules, { caller, signal });
  try {
    await keepListening("network maps", listen, modules, signal);
  } finally {
    release();
  }
}

async function follow(
  sessionId: string,
  { api, network }: FollowMapsModules,
  { caller, signal }: Call,
): Promise<void> {
  const parts = new MapParts();
  const acknowledged = new Acknowledged(sessionId);
  try {
    for await (const part of api.follow(acknowledged.requests(), { caller, signal })) {
      const message = parts.add(part);
      if (!message) continue;
      await abortable(network.take(message), signal);
      acknowledged.reach(message.number);
    }
  } finally {
    acknowledged.end();
  }
}

/** The node's side of the stream: first its session, then the number of the last applied message. */
class Acknowledged {
  readonly #sessionId: string;
  readonly #wakeup = new AutoResetEvent();
  #number = 0;
  #isOver = false;

  constructor(sessionId: string) {
    this.#sessionId = sessionId;
  }

  reach(number: number): void {
    this.#number = number;
    this.#wakeup.set();
  }

  end(): void {
    this.#isOver = true;
    this.#wakeup.set();
  }

  async *requests(): AsyncIterable<FollowNetworksRequest> {
    yield { sessionId: this.#sessionId, acknowledged: 0 };
    for (;;) {
      await this.#wakeup.wait();
      if (this.#isOver) return;
      yield { sessionId: "", acknowledged: this.#number };
    }
  }
}

/** Joins messages that belong together: a large map is sent in parts, followed by what changed meanwhile. */
export class MapParts {
  #parts: NetworkMapMessage[] = [];

  /** Adds the next part; returns the whole message when it is complete. */
  add(message: NetworkMapMessage): NetworkMapMessage | undefined {
    this.#parts.push(message);
    if (message.more) return undefined;
    const parts = this.#parts;
    this.#parts = [];
    return { ...message, updates: joined(parts) };
  }
}

function joined(parts: readonly NetworkMapMessage[]): readonly OverlayUpdate[] {
  const all = parts.flatMap(({ updates }) => updates);
  const byNetwork = groupBy(all, ({ networkId }) => networkId);
  return [...byNetwork.values()].map((updates) => {
    if (updates.length === 1) return updates[0];
    const { complete, appliesTo } = updates[0];
    const changes = updates.flatMap((update) => update.changes);
    return { ...updates.at(-1)!, complete, appliesTo, changes };
  });
}

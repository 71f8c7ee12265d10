/** Aborts a backup when none of its nodes makes progress, as when the backup node's disk hangs. */
import { abortable, linked } from "../../lib/abort.ts";
import type { Cancel } from "../../lib/clock.ts";
import { SwarmError } from "../../lib/errors.ts";
import { afterAwake } from "../../lib/stalls.ts";
import { reportsActivity } from "../../model/capability.ts";
import type { AccessOutput, AccessRequest } from "../../proto/generated.ts";
import type { Client } from "../node-work/client.ts";
import type { OpenSession } from "../node-work/node-calls.ts";
import type { DataModules } from "../volumes/modules.ts";

export const STALL_MS = 60_000;

interface Session {
  readonly nodeId: string;
  readonly stall: (reason: SwarmError) => void;
}

/**
 * Whether a request is watched for stalls. Commands, and listings of volumes without their sizes, are not: they have
 * their own time limits.
 */
function isWatched(ask: AccessRequest): boolean {
  if (ask.kind !== "nodeWork") return ask.kind === "direct";
  return ask.nodeWork.kind !== "listVolumes" || ask.nodeWork.listVolumes.withSizes;
}

class StallWatch {
  readonly #modules: DataModules;
  readonly #client: Client;
  readonly #sessions = new Set<Session>();
  #cancel: Cancel = () => {};

  constructor(modules: DataModules, client: Client) {
    this.#modules = modules;
    this.#client = client;
  }

  async *session(
    open: OpenSession,
    ...[nodeId, ask, inputs, signal]: Parameters<OpenSession>
  ): AsyncIterable<AccessOutput> {
    if (!isWatched(ask)) return yield* open(nodeId, ask, inputs, signal);
    using link = linked(signal);
    const outputs = open(nodeId, { ...ask, reportsActivity: true }, inputs, link.signal);
    const iterator = outputs[Symbol.asyncIterator]();
    // A separate signal ends the wait, because a node that hangs may not close its session when asked.
    const stalled = new AbortController();
    const stall = (reason: SwarmError): void => {
      stalled.abort(reason);
      link.abort(reason);
    };
    const watched = { nodeId, stall };
    this.#sessions.add(watched);
    try {
      for (;;) {
        this.#restart();
        const { done, value } = await abortable(iterator.next(), stalled.signal);
        if (done) return;
        if (value.kind === "active") this.#client.onActivity?.();
        else yield value;
      }
    } finally {
      this.#sessions.delete(watched);
      this.#restart();
      const closed = iterator.return?.();
      // A stalled node may never answer the close, and the stall is the error to report.
      if (stalled.signal.aborted) closed?.catch(() => {});
      else await closed;
    }
  }

  #restart(): void {
    this.#cancel();
    if (this.#sessions.size > 0)
      this.#cancel = afterAwake(this.#modules.clock, STALL_MS, () => this.#end());
  }

  #end(): void {
    const { store, nodes } = this.#modules;
    const nodeIds = [...new Set([...this.#sessions].map(({ nodeId }) => nodeId))];
    const descriptions = nodeIds.flatMap((id) => store.view.node.get(id)?.description ?? []);
    // A node of 0.6.0 reports no activity, and may compare files for hours. Only the attempt's time limit applies to it.
    if (!descriptions.every(reportsActivity)) return;
    const names = nodeIds.map((id) => nodes.nameOf(id)).join(" and ");
    const text = `the backup has made no progress for a minute, so it was given up. Check the disks of ${names}, including the backup directory`;
    for (const { stall } of this.#sessions) stall(new SwarmError("deadline", text));
  }
}

/** `modules` for one backup. If its nodes make no progress for a minute, their open requests fail with `deadline`. */
export function withStallWatch(modules: DataModules, client: Client): DataModules {
  const watch = new StallWatch(modules, client);
  const nodes = modules.nodes.through(
    (open) =>
      (...args) =>
        watch.session(open, ...args),
  );
  return { ...modules, nodes };
}

import { sleep, type Clock } from "../lib/clock.ts";
import { gracesOf } from "../model/graces.ts";
import { NodeState, type ReportResponse } from "../proto/generated.ts";
import type { ServedStream } from "../proto/node-stream/server.ts";
import { NODE_FACTOR, silenceMsOf, standbySilenceMs } from "../proto/node-stream/watchdog.ts";
import { connectAllMs } from "./dispatcher/admission.ts";
import { heartbeatPeriodMs } from "./dispatcher/pace.ts";
import type { StoreView } from "./store/tables.ts";

/**
 * A node opens a missing stream after its next heartbeat. It gets this many heartbeat periods before it is reported as
 * missing.
 */
const HEARTBEATS_TO_CONNECT = 3;
/** The time to answer a reachability check. The leader needs the result within the three seconds after which a node is down. */
const ANSWER_MS = 500;

/** The streams that nodes have to this manager. Each node keeps one to every manager, so they show who reaches it. */
export class NodeStreams {
  /** The id of each stream's node. */
  readonly open = new Map<ServedStream, string>();
  /**
   * When each node last closed a stream, which starts its time to open another. A stream that ended because the node
   * stopped answering is not recorded: that node has had its time already.
   */
  readonly #closedAtMs = new Map<string, number>();
  readonly #own: { readonly nodeId: string; readonly timeoutFactor: number };
  readonly #clock: Clock;
  readonly #startedAtMs: number;

  /** @param own this manager's own node, which needs no stream */
  constructor(own: { readonly nodeId: string; readonly timeoutFactor: number }, clock: Clock) {
    this.#own = own;
    this.#clock = clock;
    this.#startedAtMs = clock.monotonic();
  }

  remove(stream: ServedStream, nodeId: string): void {
    this.open.delete(stream);
    if (!stream.watchdog.isAsking) this.#closedAtMs.set(nodeId, this.#clock.monotonic());
  }

  /** Asks the nodes for an answer, because an open stream may belong to a machine that has lost power. */
  async checkReachability(
    nodeIds: readonly string[],
    signal: AbortSignal,
  ): Promise<Partial<ReportResponse>> {
    const asked = new Set(nodeIds);
    for (const [{ watchdog }, id] of this.open) if (asked.has(id)) watchdog.ask();
    await sleep(this.#clock, ANSWER_MS * this.#own.timeoutFactor, signal);
    const answering = new Set([this.#own.nodeId]);
    for (const [{ watchdog }, id] of this.open) if (!watchdog.isAsking) answering.add(id);
    return { heardNodeIds: nodeIds.filter((id) => answering.has(id)), nodeCount: answering.size };
  }

  /** The ready nodes that have no stream, although they have had time to open one. */
  missing({ node: nodes, cluster }: StoreView): readonly string[] {
    const periodMs = heartbeatPeriodMs(gracesOf([...cluster.all()][0]).heartbeatMs, nodes.size);
    const graceMs = HEARTBEATS_TO_CONNECT * periodMs + connectAllMs(nodes.size);
    const dueMs = this.#clock.monotonic() - graceMs;
    for (const [id, atMs] of this.#closedAtMs) if (atMs <= dueMs) this.#closedAtMs.delete(id);
    // After a power cut of this machine, the nodes first have to notice that their streams are dead.
    const noticeMs = NODE_FACTOR * standbySilenceMs(silenceMsOf(nodes.size));
    if (this.#startedAtMs + noticeMs > dueMs) return [];
    const present = new Set([this.#own.nodeId, ...this.open.values(), ...this.#closedAtMs.keys()]);
    const readyByMs = this.#clock.now() - graceMs;
    return [...nodes.all()]
      .filter((node) => !present.has(node.id))
      .filter(({ status }) => status?.state === NodeState.READY && status.sinceMs <= readyByMs)
      .map(({ id }) => id);
  }
}

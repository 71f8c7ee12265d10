import { abortable, onAbort } from "../../lib/abort.ts";
import { invalid, isSwarmError, messageOf, SwarmError, unavailable } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import { Fanout } from "../../lib/watch.ts";
import type { Call } from "../../proto/call.ts";
import { make } from "../../proto/codec.ts";
import type {
  ListenAccessRequest,
  ReachApi,
  ReachBrokerApi,
  AccessInput,
  AccessNotice,
  AccessOutput,
  AccessRequest,
  NeededVolumesRequest,
  NeededVolumesResponse,
  ReleaseBackupsRequest,
  ReleaseBackupsResponse,
  UnneededImagesRequest,
  UnneededImagesResponse,
  ObtainImageRequest,
  ObtainImageResponse,
  ServeAccessRequest,
} from "../../proto/generated.ts";
import type { WithStore } from "../store/controller.ts";
import { withConfinement } from "../store/confined-commands.ts";
import { auditFields, checkAsk, type CheckedAsk } from "./ask.ts";
import type { AuditEntry, AuditLog } from "./audit-log.ts";
import { AccessSession } from "./session.ts";
import { deadline } from "../../lib/deadline.ts";
import { afterAwake } from "../../lib/stalls.ts";

/** Maximum number of concurrent sessions. Each connection of a port-forward is a session. */
const SESSIONS_MAX = 1_024;
/** @default of {@link AccessOptions.listenWaitMs} */
const LISTEN_WAIT_MS = 3_000;
/** How long a node may take to answer a notice (the leader's request to open a session), milliseconds. */
const ANSWER_WAIT_MS = 10_000;

export interface AccessOptions {
  /** How long a node may take to start listening before it counts as disconnected, milliseconds. @default 3000 */
  readonly listenWaitMs?: number;
}

export interface AccessBrokerModules extends WithStore {
  readonly audit: Pick<AuditLog, "record">;
  /** Serves the requests that concern no single node. @default they are refused */
  readonly work?: LeaderWork;
}

/** Operations that the leader performs itself, using its own sessions to nodes. */
export interface LeaderWork {
  serve(
    ask: AccessRequest,
    inputs: AsyncIterable<AccessInput>,
    call: Call,
  ): AsyncIterable<AccessOutput>;
  obtainImage(request: ObtainImageRequest, call: Call): Promise<string>;
  neededVolumes(request: NeededVolumesRequest, call: Call): Promise<NeededVolumesResponse>;
  unneededImages(request: UnneededImagesRequest): UnneededImagesResponse;
  releaseBackups(nodeId: string, signal: AbortSignal): Promise<void>;
}

/**
 * Connects clients to the nodes that run their tasks. Nodes listen for notices over the connection that they opened
 * to the leader, and answer each notice with a separate stream. A new instance is created for each leadership,
 * because nodes register with the leader. Every access is recorded in the audit log before it happens.
 */
export class AccessBroker implements ReachApi, ReachBrokerApi {
  readonly #listenWaitMs: number;
  readonly #modules: AccessBrokerModules;
  readonly #sessions = new Map<string, AccessSession>();
  /** Sends notices to connected nodes, by node id. */
  readonly #listeners = new Map<string, Fanout<AccessNotice>>();
  /** Publishes the id of each node that starts to listen. */
  readonly #arrivals = new Fanout<string>();
  #stopped: SwarmError | undefined;

  constructor({ listenWaitMs = LISTEN_WAIT_MS }: AccessOptions, modules: AccessBrokerModules) {
    this.#listenWaitMs = listenWaitMs;
    this.#modules = modules;
  }

  /** Runs until `signal` aborts, then ends every session. */
  async run(signal: AbortSignal): Promise<void> {
    await new Promise<void>((resolve) => onAbort(signal, resolve));
    const stopped = new SwarmError("not-leader", "the leader of the swarm has changed");
    this.#stopped = stopped;
    for (const session of this.#sessions.values()) session.fail(stopped);
    for (const listener of this.#listeners.values()) listener.end(stopped);
    this.#arrivals.end(stopped);
  }

  /**
   * Opens a session for the request in the first message. Later messages are the session's input.
   * @throws SwarmError `invalid`, `not-found`, `failed-precondition` when the task does not run,
   *   `unavailable` when its node is disconnected, `exhausted`, `not-leader`, and errors from the node
   */
  async *open(request: AsyncIterable<AccessInput>, call: Call): AsyncIterable<AccessOutput> {
    const { store, work } = this.#modules;
    const rest = request[Symbol.asyncIterator]();
    const inputs = { [Symbol.asyncIterator]: () => ({ next: () => rest.next() }) };
    const first = await abortable(rest.next(), call.signal);
    if (this.#stopped) throw this.#stopped;
    if (first.done || first.value.kind !== "ask")
      throw invalid("the first message must contain the request");
    const { rank, person } = call.caller;
    const author = rank ? "operator" : person ? "admin" : "service";
    const checked = checkAsk(store.view, withConfinement(store.view, first.value.ask, author));
    const { nodeId, ask } = checked;
    const outputs =
      nodeId === "" ? work?.serve(ask, inputs, call) : this.call(nodeId, ask, inputs, call.signal);
    if (!outputs) throw new SwarmError("unimplemented", "this leader cannot serve the request");
    yield* checked.action === "list" ? outputs : this.#audited(outputs, checked, call);
  }

  /** Opens a session to a node, without checking the request and without an entry in the audit log. */
  async *call(
    nodeId: string,
    ask: AccessRequest,
    inputs: AsyncIterable<AccessInput>,
    signal: AbortSignal,
  ): AsyncIterable<AccessOutput> {
    if (this.#stopped) throw this.#stopped;
    if (this.#sessions.size >= SESSIONS_MAX)
      throw new SwarmError("exhausted", `${SESSIONS_MAX} task sessions are already open`);
    const id = newId(this.#modules.random);
    using session = new AccessSession({ id, nodeId, ask }, inputs[Symbol.asyncIterator](), signal);
    this.#sessions.set(id, session);
    try {
      await this.#ask(session);
      yield* session.outputs();
    } finally {
      this.#sessions.delete(id);
    }
  }

  /** Makes another node send the caller the image of one of the caller's tasks. */
  async *obtainImage(request: ObtainImageRequest, call: Call): AsyncIterable<ObtainImageResponse> {
    yield { id: (await this.#modules.work?.obtainImage(request, call)) ?? "" };
  }

  /** Tells a node which of its own volumes must not be removed. */
  async neededVolumes(request: NeededVolumesRequest, call: Call): Promise<NeededVolumesResponse> {
    if (this.#stopped) throw this.#stopped;
    const { work } = this.#modules;
    if (!work) throw new SwarmError("unimplemented", "this leader cannot serve the request");
    return work.neededVolumes(request, call);
  }

  async unneededImages(request: UnneededImagesRequest): Promise<UnneededImagesResponse> {
    if (this.#stopped) throw this.#stopped;
    return this.#modules.work?.unneededImages(request) ?? { ids: [] };
  }

  async releaseBackups(_: ReleaseBackupsRequest, call: Call): Promise<ReleaseBackupsResponse> {
    if (this.#stopped) throw this.#stopped;
    await this.#modules.work?.releaseBackups(call.caller.nodeId, call.signal);
    return {};
  }

  /** Sends a node the requests for its tasks. A new stream of the same node replaces the old one. */
  async *listenReach(_request: ListenAccessRequest, call: Call): AsyncIterable<AccessNotice> {
    if (this.#stopped) throw this.#stopped;
    const { nodeId } = call.caller;
    this.#listeners.get(nodeId)?.end(new SwarmError("aborted", "the node opened a new stream"));
    const listener = new Fanout<AccessNotice>();
    const notices = listener.subscribe(call.signal, SESSIONS_MAX);
    this.#listeners.set(nodeId, listener);
    this.#arrivals.publish(nodeId);
    try {
      yield* notices;
    } finally {
      if (this.#listeners.get(nodeId) === listener) this.#listeners.delete(nodeId);
    }
  }

  /**
   * Connects a node that answers a notice with the client's session.
   * @throws SwarmError `not-found` when no client waits for it any more, `denied` for a notice to another node
   */
  async *serveReach(
    request: AsyncIterable<ServeAccessRequest>,
    call: Call,
  ): AsyncIterable<AccessInput> {
    const outputs = request[Symbol.asyncIterator]();
    const first = await abortable(outputs.next(), call.signal);
    const id = first.done ? "" : first.value.id;
    const session = this.#sessions.get(id);
    if (!session || session.isAnswered)
      throw new SwarmError("not-found", `no client waits for the answer to ${id}`);
    if (session.nodeId !== call.caller.nodeId)
      throw new SwarmError("denied", `node ${call.caller.nodeId} was not asked`);
    try {
      yield* session.serve(outputs, call.signal);
    } catch (error) {
      if (!session.isOver) throw error;
    } finally {
      if (call.signal.aborted) {
        const text = `node ${session.nodeId} disconnected during the request`;
        session.fail(unavailable(text));
      }
    }
  }

  async *#audited(
    outputs: AsyncIterable<AccessOutput>,
    checked: CheckedAsk,
    { caller }: Call,
  ): AsyncIterable<AccessOutput> {
    const { audit, clock, random } = this.#modules;
    const fields = { id: newId(random), manager: caller.nodeId, ...auditFields(checked) };
    const entry = (event: AuditEntry["event"]): AuditEntry => ({
      time: new Date(clock.now()).toISOString(),
      event,
      ...fields,
    });
    await audit.record(entry("begin"));
    let ending: Pick<AuditEntry, "exitCode" | "error"> = { error: "the client disconnected" };
    try {
      for await (const output of outputs) {
        if (output.kind === "exit") ending = { exitCode: output.exit };
        // A client may disconnect as soon as the connection into the task has ended.
        if (output.kind === "end") ending = {};
        yield output;
      }
      if (ending.exitCode === undefined) ending = {};
    } catch (error) {
      const failure = isSwarmError(error) ? messageOf(error) : "internal error";
      if (ending.error !== undefined) ending = { error: failure };
      throw error;
    } finally {
      await this.#recordEnd({ ...entry("end"), ...ending });
    }
  }

  /**
   * Records the end of a session. If that fails, the error is logged and the client is not told: its access is
   * over.
   */
  async #recordEnd(entry: AuditEntry): Promise<void> {
    const { audit, log } = this.#modules;
    try {
      await audit.record(entry);
    } catch (error) {
      log.error(
        { err: error, session: entry.id },
        "the end of a session was not recorded in the audit log",
      );
    }
  }

  /** Notifies the node and waits until it answers. */
  async #ask(session: AccessSession): Promise<void> {
    const { nodeId, id, ask } = session;
    const listener = await this.#listenerOf(nodeId, session.signal);
    listener.publish(make("AccessNotice", { id, ask }));
    const text = `node ${nodeId} did not answer in time`;
    const late = unavailable(text);
    const cancel = afterAwake(this.#modules.clock, ANSWER_WAIT_MS, () => session.fail(late));
    await session.answered().finally(cancel);
  }

  async #listenerOf(nodeId: string, signal: AbortSignal): Promise<Fanout<AccessNotice>> {
    const known = this.#listeners.get(nodeId);
    if (known) return known;
    const away = unavailable(`node ${nodeId} is not connected`);
    using link = deadline(this.#modules.clock, this.#listenWaitMs, signal, away);

    for await (const arrived of this.#arrivals.subscribe(link.signal)) {
      const listener = arrived === nodeId && this.#listeners.get(nodeId);
      if (listener) return listener;
    }

    throw away;
  }
}

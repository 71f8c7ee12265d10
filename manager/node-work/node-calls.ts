import { BoundedQueue } from "../../lib/bounded-queue.ts";
import { CHUNK_BYTES } from "../../lib/chunks.ts";
import { isSwarmError, SwarmError } from "../../lib/errors.ts";
import { Scope } from "../../lib/scope.ts";
import { make, type Fields } from "../../proto/codec.ts";
import type {
  AccessInput,
  AccessOutput,
  AccessRequest,
  Inventory,
  ListVolumesWork,
  Node,
  NodeWork,
  VolumeName,
  VolumeWork,
  WorkProgress,
} from "../../proto/generated.ts";
import type { WithStore } from "../store/controller.ts";
import type { Store } from "../store/store.ts";

/** Opens an access session with the leader itself as the client. */
export type OpenSession = (
  nodeId: string,
  ask: AccessRequest,
  inputs: AsyncIterable<AccessInput>,
  signal: AbortSignal,
) => AsyncIterable<AccessOutput>;

export function hostnameOf({ id, description }: Node): string {
  return description?.hostname || id;
}

export function volumeWork(fields: Fields<VolumeWork>): NodeWork {
  return { kind: "volume", volume: make("VolumeWork", fields) };
}

export function listVolumesWork(fields: Fields<ListVolumesWork> = {}): NodeWork {
  return { kind: "listVolumes", listVolumes: make("ListVolumesWork", fields) };
}

/** The input of a node, which is written while its output is read. */
export class Feed {
  readonly #queue = new BoundedQueue<AccessInput>(CHUNK_BYTES, (input) =>
    input.kind === "data" ? input.data.length : 0,
  );

  /** Resolves when there is room for more. */
  async put(data: Uint8Array, signal: AbortSignal): Promise<void> {
    await this.#queue.put({ kind: "data", data }, signal);
  }

  /** Tells the node that the data is complete. */
  end(): void {
    this.#queue.add({ kind: "end", end: true });
    this.#queue.end();
  }

  /** The reader has gone: further data is dropped. */
  close(): void {
    this.#queue.end();
  }

  async *inputs(signal: AbortSignal): AsyncIterable<AccessInput> {
    for (let items; (items = await this.#queue.take(signal));) yield* items;
  }
}

export interface End {
  readonly nodeId: string;
  readonly work: NodeWork;
}

export interface Relayed {
  readonly sender: End;
  readonly receiver: End;
  /** Gets the sender's reports. @default they are dropped */
  readonly onProgress?: (progress: WorkProgress) => void;
}

export async function* noInputs(): AsyncIterable<AccessInput> {}

/** The leader's requests to nodes. Their errors name the node. */
export class NodeCalls {
  readonly #store: Store;
  readonly #open: OpenSession;

  constructor(store: Store, open: OpenSession) {
    this.#store = store;
    this.#open = open;
  }

  /** The same requests, with sessions that `wrap` opens. */
  through(wrap: (open: OpenSession) => OpenSession): NodeCalls {
    return new NodeCalls(this.#store, wrap(this.#open));
  }

  nameOf(nodeId: string): string {
    const node = this.#store.view.node.get(nodeId);
    return node ? hostnameOf(node) : nodeId;
  }

  /** Any request, such as one for a command in a task. */
  async *ask(
    nodeId: string,
    fields: Fields<AccessRequest>,
    signal: AbortSignal,
    inputs: AsyncIterable<AccessInput> = noInputs(),
  ): AsyncIterable<AccessOutput> {
    try {
      yield* this.#open(nodeId, make("AccessRequest", fields), inputs, signal);
    } catch (error) {
      if (signal.aborted || !isSwarmError(error)) throw error;
      const text = `node ${this.nameOf(nodeId)}: ${error.message}`;
      // Keep the details only for this reason. The client would take others, such as an unknown request, to be about
      // the leader.
      const details = error.details.reason === "pause-too-long" ? error.details : {};
      throw new SwarmError(error.code, text, { cause: error, details });
    }
  }

  outputs(
    { nodeId, work }: End,
    signal: AbortSignal,
    inputs?: AsyncIterable<AccessInput>,
  ): AsyncIterable<AccessOutput> {
    return this.ask(nodeId, { kind: "nodeWork", nodeWork: work }, signal, inputs);
  }

  /** Runs work on a node that needs no data from the leader. Returns the node's inventory, if any. */
  async call(end: End, signal: AbortSignal): Promise<Inventory> {
    let inventory = make("Inventory");
    for await (const output of this.outputs(end, signal))
      if (output.kind === "inventory") inventory = output.inventory;
    return inventory;
  }

  /** {@link call} for one step on a volume. */
  onVolume(
    { nodeId, volume }: { readonly nodeId: string; readonly volume: VolumeName },
    fields: Fields<VolumeWork>,
    signal: AbortSignal,
  ): Promise<Inventory> {
    return this.call({ nodeId, work: volumeWork({ ...fields, volume }) }, signal);
  }

  /** Connects the output of each node with the input of the other, until both are done. `onSent` gets the total of the sender's bytes. Returns the receiver's inventory, if any. */
  async relay(
    { sender, receiver, onProgress }: Relayed,
    onSent: (doneBytes: number) => void,
    signal: AbortSignal,
  ): Promise<Inventory> {
    let inventory = make("Inventory");
    const scope = new Scope(signal);
    const toSender = new Feed();
    const toReceiver = new Feed();
    let doneBytes = 0;
    const pump = async (end: End, own: Feed, other: Feed, inner: AbortSignal): Promise<void> => {
      for await (const output of this.outputs(end, inner, own.inputs(inner))) {
        if (output.kind === "progress" && end === sender) onProgress?.(output.progress);
        if (output.kind === "inventory" && end === receiver) inventory = output.inventory;
        if (output.kind !== "stdout") continue;
        if (end === sender) onSent((doneBytes += output.stdout.length));
        await other.put(output.stdout, inner);
      }
      own.close();
      other.end();
    };
    scope.run((inner) => pump(sender, toSender, toReceiver, inner));
    scope.run((inner) => pump(receiver, toReceiver, toSender, inner));
    await scope.join();
    signal.throwIfAborted();
    return inventory;
  }
}

export interface WithNodes extends WithStore {
  readonly nodes: NodeCalls;
}

import { SwarmError } from "../../lib/errors.ts";
import { hostPortText } from "../../lib/host-port.ts";
import { newId } from "../../lib/ids.ts";
import { Scope } from "../../lib/scope.ts";
import { underlayOf } from "../../model/overlay.ts";
import { make } from "../../proto/codec.ts";
import type { AccessOutput, Inventory, NodeWork, WorkProgress } from "../../proto/generated.ts";
import type { Reporter } from "./client.ts";
import type { End, WithNodes } from "./node-calls.ts";

/** The transfer of an image or an archive, or one run of rsync. */
export interface Transfer {
  readonly subject: string;
  readonly senderId: string;
  /** The sender's work. For an image it depends on the layers that the receiver has. */
  readonly send: (knownLayers: number) => NodeWork;
  readonly receiver: End;
  /** Gets the total of the sender's bytes; 0 as soon as the nodes are connected. */
  readonly onSent: (doneBytes: number) => void;
  /** Gets the sender's reports, such as warnings. @default they are dropped */
  readonly onProgress?: (progress: WorkProgress) => void;
  /**
   * Whether the client was already told, in an earlier run, that the data goes directly between the nodes.
   * @default false
   */
  readonly isRepeat?: boolean;
}

type Modules = Pick<WithNodes, "store" | "nodes" | "random" | "log">;

/** The nodes have no connection, so no data has been sent. */
class NotConnected extends Error {}

/**
 * Opens a session on each node, with a one-time grant that lets the sender connect to the receiver. Returns the
 * receiver's inventory once both have succeeded.
 */
async function grant(
  { senderId, send, receiver, onSent, onProgress }: Transfer,
  { store, nodes, random }: Modules,
  signal: AbortSignal,
): Promise<Inventory> {
  const from = nodes.nameOf(senderId);
  const to = nodes.nameOf(receiver.nodeId);
  const host = underlayOf(store.view.node.resolve(receiver.nodeId));
  if (host === "") throw new NotConnected(`the address of ${to} is not known`);
  const grantId = newId(random);
  const scope = new Scope(signal);
  const open = ({ nodeId, work }: End, peerId: string, address = ""): AsyncIterable<AccessOutput> =>
    nodes.ask(nodeId, { kind: "direct", direct: { work, grantId, peerId, address } }, scope.signal);
  let inventory = make("Inventory");
  let knownLayers = 0;
  let address = "";
  const runSender = async (): Promise<void> => {
    const sender = { nodeId: senderId, work: send(knownLayers) };
    for await (const output of open(sender, receiver.nodeId, address)) {
      if (output.kind === "sentBytes") onSent(output.sentBytes);
      if (output.kind === "progress") onProgress?.(output.progress);
      if (output.kind === "notConnected")
        throw new NotConnected(`${from} cannot connect to ${address} (${output.notConnected})`);
    }
  };
  scope.run(async () => {
    for await (const output of open(receiver, senderId)) {
      if (output.kind === "knownLayers") knownLayers = output.knownLayers;
      if (output.kind === "inventory") inventory = output.inventory;
      if (output.kind === "notConnected")
        throw new NotConnected(`${to} got no connection (${output.notConnected})`);
      if (output.kind !== "listeningPort") continue;
      if (address !== "") throw new SwarmError("denied", `node ${to} has used a grant twice`);
      address = hostPortText({ host, port: output.listeningPort });
      scope.run(runSender);
    }
  });
  await scope.join();
  signal.throwIfAborted();
  return inventory;
}

/**
 * Lets one node send data straight to another, and reports which way the data goes. Returns the receiver's inventory,
 * or undefined if the nodes cannot connect: then nothing was sent, and the caller relays the data.
 */
export async function transferDirectly(
  transfer: Transfer,
  modules: Modules,
  { signal, report }: Reporter,
): Promise<Inventory | undefined> {
  const { nodes, log } = modules;
  const { subject, senderId, receiver } = transfer;
  const progress = { subject, node: nodes.nameOf(receiver.nodeId) };
  const fields = { subject, from: senderId, to: receiver.nodeId };
  let isReported = transfer.isRepeat ?? false;
  const onSent = (doneBytes: number): void => {
    if (!isReported) {
      log.info(fields, "data goes directly between nodes");
      report({ ...progress, step: "direct" });
    }
    isReported = true;
    transfer.onSent(doneBytes);
  };
  try {
    return await grant({ ...transfer, onSent }, modules, signal);
  } catch (error) {
    if (!(error instanceof NotConnected)) throw error;
    log.info({ ...fields, reason: error.message }, "data goes through the leader");
    report({ ...progress, step: "relayed", message: error.message });
    return undefined;
  }
}

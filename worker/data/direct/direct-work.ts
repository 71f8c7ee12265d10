import type { Duplex } from "node:stream";
import { linked } from "../../../lib/abort.ts";
import type { Clock } from "../../../lib/clock.ts";
import { messageOf, SwarmError, unavailable } from "../../../lib/errors.ts";
import type { AccessOutput, DirectWork } from "../../../proto/generated.ts";
import { startWork, type DataModules } from "../data-answer.ts";
import { PeerStream } from "./peer-stream.ts";
import type { TransferPort } from "./transfer-port.ts";

/** Shortest time between two counts of sent bytes. */
const COUNT_PERIOD_MS = 250;

/** Returns the connection to the peer. If that fails, it reports the reason to the leader and returns undefined. */
async function* connect(
  direct: DirectWork,
  transfers: TransferPort,
  signal: AbortSignal,
): AsyncGenerator<AccessOutput, Duplex | undefined> {
  try {
    if (direct.address !== "") return await transfers.dial(direct, direct.address, signal);
    const { port, socket } = await transfers.expect(direct, signal);
    yield { kind: "listeningPort", listeningPort: port };
    return await socket;
  } catch (error) {
    signal.throwIfAborted();
    yield { kind: "notConnected", notConnected: messageOf(error) };
    return undefined;
  }
}

/** Sends the `stdout` outputs to the peer, and yields byte counts for the leader instead. Other outputs pass through. */
async function* divert(
  outputs: AsyncIterable<AccessOutput>,
  peer: PeerStream,
  clock: Clock,
  signal: AbortSignal,
): AsyncIterable<AccessOutput> {
  let sentBytes = 0;
  let countedAtMs = clock.monotonic();
  yield { kind: "sentBytes", sentBytes };
  for await (const output of outputs) {
    if (output.kind !== "stdout") {
      yield output;
      continue;
    }
    await peer.send(output.stdout, signal);
    sentBytes += output.stdout.length;
    if (clock.monotonic() - countedAtMs < COUNT_PERIOD_MS) continue;
    countedAtMs = clock.monotonic();
    yield { kind: "sentBytes", sentBytes };
  }
  yield { kind: "sentBytes", sentBytes };
  await peer.finish(signal);
}

/**
 * One node's part in a direct transfer, whose data goes from node to node instead of through the leader (`DirectWork`).
 * The connection stays open until `session` aborts, so the leader learns the cause of a failure before the peer reports
 * a broken connection.
 */
export async function* directOutputs(
  direct: DirectWork,
  modules: DataModules,
  session: AbortSignal,
): AsyncIterable<AccessOutput> {
  const { clock, data } = modules;
  if (!direct.work || !data.transfers || direct.peerId === "")
    throw new SwarmError("unimplemented", "the node does not support this request");
  using link = linked(session);
  const { input, outputs } = startWork(direct.work, modules, link.signal);
  const onBroken = (reason: string): void => {
    const text = `the direct connection to the other node broke (${reason}): check the network between them, and try again`;
    link.abort(unavailable(text));
  };
  try {
    if (direct.work.kind === "loadImage") {
      const { value: first } = await outputs.next();
      if (first) yield first;
      // The node has the image already.
      if (first?.kind !== "knownLayers") return;
    }
    const socket = yield* connect(direct, data.transfers, session);
    if (!socket) return;
    using peer = new PeerStream(socket, { clock, input, onBroken });
    yield* divert(outputs, peer, clock, link.signal);
  } catch (error) {
    link.signal.throwIfAborted();
    throw error;
  } finally {
    link.abort();
  }
}

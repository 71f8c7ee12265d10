import type { RemoteInfo, Socket } from "node:dgram";
import dnsPacket from "dns-packet";
import { linked } from "../../../lib/abort.ts";
import type { BaseModules } from "../../../lib/base-modules.ts";
import { sleep } from "../../../lib/clock.ts";
import { isResponseTo } from "../names/core/message.ts";

/** Port of the other nodes' name servers, which answer every query. It is the port least likely to be firewalled. */
const PORT = 53;
/** IPv4 and UDP headers. */
const HEADER_BYTES = 28;
/** Code of the EDNS padding option (RFC 7830). */
const PADDING = 12 as const;
const IDS = 2 ** 16;
/** Maximum probes sent at once. More would fill the socket buffers along the path. */
export const PROBES_MAX = 256;

export interface Probe {
  readonly address: string;
  /** Size of the IP packet, at least {@link PROBE_BYTES_MIN}. */
  readonly bytes: number;
}

export interface ProbeModules extends Pick<BaseModules, "clock" | "random"> {
  /** A UDP socket in the network namespace with the node's overlays; it stays open. */
  readonly socket: Socket;
}

/** For each probe, the milliseconds until its answer; undefined = none. */
export type Answers = readonly (number | undefined)[];

/** Sends all probes at once, at most {@link PROBES_MAX}; resolves when each is answered, or after `waitMs`. */
export type SendProbes = (
  probes: readonly Probe[],
  waitMs: number,
  signal: AbortSignal,
) => Promise<Answers>;

/** A padded query for a name that never exists (RFC 6761). Nodes refuse queries that do not come from tasks. */
function queryOf(id: number, padding: number): Buffer {
  const options = [{ code: PADDING, length: padding }];
  return dnsPacket.encode({
    type: "query",
    id,
    questions: [{ type: "A", class: "IN", name: "probe.invalid" }],
    additionals: [
      {
        type: "OPT",
        name: ".",
        udpPayloadSize: 512,
        extendedRcode: 0,
        ednsVersion: 0,
        flags: 0,
        flag_do: false,
        options,
      },
    ],
  });
}

/** Size of the smallest probe as an IP packet. */
export const PROBE_BYTES_MIN = queryOf(0, 0).length + HEADER_BYTES;

export async function sendProbes(
  probes: readonly Probe[],
  waitMs: number,
  { clock, random, socket }: ProbeModules,
  signal: AbortSignal,
): Promise<Answers> {
  const times = probes.map((): number | undefined => undefined);
  if (probes.length === 0) return times;
  const first = random.int(IDS);
  const queries = probes.map(({ bytes }, at) =>
    queryOf((first + at) % IDS, Math.max(0, bytes - PROBE_BYTES_MIN)),
  );
  using over = linked(signal);
  let left = probes.length;
  const began = clock.monotonic();
  const take = (answer: Buffer, from: RemoteInfo): void => {
    const at = ((((answer.length > 1 ? answer.readUInt16BE(0) : 0) - first) % IDS) + IDS) % IDS;
    const query = queries[at];
    if (!query || times[at] !== undefined || from.address !== probes[at]?.address) return;
    if (!isResponseTo(answer, query)) return;
    times[at] = clock.monotonic() - began;
    if (--left === 0) over.abort();
  };
  socket.on("message", take);
  try {
    for (const [at, { address }] of probes.entries()) send(socket, queries[at]!, address);
    await sleep(clock, waitMs, over.signal).catch(() => {}); // all are answered, or the caller has left
    // After this process has stalled, the timer fires before the replies queued in the socket are read.
    for (;;) {
      const unanswered = left;
      if (unanswered > 0) await clock.turn();
      if (left === unanswered) break;
    }
    signal.throwIfAborted();
    return times;
  } finally {
    socket.off("message", take);
  }
}

function send(socket: Socket, query: Buffer, address: string): void {
  try {
    socket.send(query, PORT, address, () => {});
  } catch {
    // The socket was closed with the last overlay: the probe counts as lost.
  }
}

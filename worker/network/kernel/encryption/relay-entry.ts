/** Entry point of the process that runs the node's relay. It ends with the process that started it. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { systemClock } from "../../../../lib/clock.ts";
import { messageOf } from "../../../../lib/errors.ts";
import { failureOfSync } from "../../../../lib/spawn.ts";
import type { TlsMaterial } from "../../../../proto/node-tls.ts";
import { IPV4, IPV6 } from "../family.ts";
import type { RelayPeer } from "./link.ts";
import { CLOSE_PORT, LOCAL_PORT, loopbackOf, socketAddressOf } from "./relay-path.ts";
import { Relay, type RelayedOverlay } from "./relay.ts";

/** Bytes that may wait in the UDP socket in each direction. The kernel may grant less. */
const QUEUE_MAX = 2 ** 21;
/** Timeout for `nft` at shutdown, milliseconds. */
const END_MS = 5_000;

export interface RelayPlace {
  /** TCP port of every node's relay. */
  readonly port: number;
  /** Whether the nodes reach each other by IPv6. */
  readonly isIpv6: boolean;
}

/** Messages to the process; the first one starts the relay. */
export type ToRelay =
  | { readonly kind: "start"; readonly place: RelayPlace; readonly material: TlsMaterial }
  | { readonly kind: "follow"; readonly overlays: readonly RelayedOverlay[] }
  | { readonly kind: "renew"; readonly material: TlsMaterial };

export type FromRelay =
  | { readonly kind: "ready" }
  | { readonly kind: "failed"; readonly reason: string }
  /** A node is unreachable or, if the reason is empty, reachable again. */
  | { readonly kind: "reach"; readonly peer: RelayPeer; readonly reason: string };

let relay: Relay | undefined;
let hasPort = false;

function send(message: FromRelay): void {
  process.send?.(message, undefined, undefined, () => {});
}

async function start({ port, isIpv6 }: RelayPlace, material: TlsMaterial): Promise<void> {
  const family = isIpv6 ? IPV6 : IPV4;
  const loopback = loopbackOf(family);
  const socket = createSocket({
    type: isIpv6 ? "udp6" : "udp4",
    recvBufferSize: QUEUE_MAX,
    // The usual look-up would delay each packet by a tick.
    lookup: (address, _options, found) => found(null, address, isIpv6 ? 6 : 4),
  });
  const started = new Relay(
    { port },
    {
      clock: systemClock,
      material,
      deliver: (datagram, to) => {
        if (socket.getSendQueueSize() < QUEUE_MAX) socket.send(datagram, to, loopback);
      },
      onReach: (peer, reason) => send({ kind: "reach", peer, reason }),
    },
  );
  relay = started;
  const bound = once(socket, "listening");
  socket.bind(LOCAL_PORT, socketAddressOf(family));
  await bound;
  hasPort = true;
  socket.on("error", () => {}).on("message", (datagram) => started.send(datagram));
  await started.listen();
}

/** The port stays open until no more packets are routed to it. */
function end(): void {
  if (hasPort) failureOfSync(["nft", CLOSE_PORT], END_MS);
  process.exit(0);
}

process.on("disconnect", end);
for (const signal of ["SIGTERM", "SIGINT", "SIGHUP"]) process.on(signal, end);
process.title = "skep-relay";
process.on("message", (message: ToRelay) => {
  if (message.kind === "follow") relay?.follow(message.overlays);
  else if (message.kind === "renew") relay?.renew(message.material);
  else
    start(message.place, message.material).then(
      () => send({ kind: "ready" }),
      (error: unknown) => send({ kind: "failed", reason: messageOf(error) }),
    );
});
if (!process.connected) end();

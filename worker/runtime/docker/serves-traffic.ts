/** Tells a proxy in front of the main container from a sidecar that the main container needs until its end. */
import { parseProbeTarget } from "../../../contract/options/probe.ts";
import type { Task } from "../../../proto/generated.ts";
import type { TableSocket } from "../listened-ports.ts";

type Sockets = readonly TableSocket[];

/** The ports at which clients reach the task, as far as its spec says: the published ones, or else the probed ones. */
export function entryPorts({ endpoint, spec }: Task): readonly number[] {
  if (endpoint?.ports.length) return endpoint.ports.map(({ targetPort }) => targetPort);
  return [spec?.readiness, spec?.liveness].flatMap((probe) =>
    probe ? parseProbeTarget(probe.target).port : [],
  );
}

function listenedAt(sockets: Sockets): ReadonlySet<number> {
  return new Set(sockets.filter(({ listens }) => listens).map(({ port }) => port));
}

function isClientOf(client: Sockets, server: Sockets): boolean {
  const ports = listenedAt(server);
  return client.some(({ peer }) => peer?.isLocal && ports.has(peer.port));
}

/**
 * Whether a sidecar with these sockets has to drain before the main container stops. Listening on all addresses does not
 * say so, because database proxies do that too. A proxy without a known port and without a connection has nothing to drain.
 */
export function servesTraffic(
  sidecar: Sockets,
  main: Sockets,
  entries: readonly number[],
): boolean {
  const ports = listenedAt(sidecar);
  if (entries.some((port) => ports.has(port))) return true;
  if (isClientOf(main, sidecar)) return false;
  // A tunnel to the outside listens nowhere.
  if (isClientOf(sidecar, main)) return true;
  // If clients go straight to the main container, those of the sidecar only fetch its metrics.
  const mainPorts = listenedAt(main);
  if (entries.some((port) => mainPorts.has(port))) return false;
  return sidecar.some(({ port, peer }) => peer?.isLocal === false && ports.has(port));
}

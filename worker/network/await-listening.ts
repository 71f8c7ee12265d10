import { sleep, type Clock } from "../../lib/clock.ts";
import { PortProtocol, PublishMode, type Task } from "../../proto/generated.ts";
import type { ListeningProbe } from "../runtime/runtime.ts";
import type { OverlayMaps } from "./overlays.ts";
import { HOLD_MAX_MS } from "./proxy/held-clients.ts";

/** Interval between checks whether a starting task listens, milliseconds. */
const CHECK_MS = 100;
/** Time allowed for a program's other ports once it listens on one, milliseconds: it may not use them all. */
export const OTHER_PORTS_MAX_MS = 3_000;

/**
 * The target ports of a task for which nodes "hold" clients: they keep a client's connection waiting while no task of
 * the service serves.
 */
export function heldPorts({ serviceId }: Task, maps: OverlayMaps): readonly number[] {
  const ingress = [...maps.values()].find(({ network }) => network.ingress);
  const service = ingress?.services.get(serviceId);
  if (!service?.holdsClients) return [];
  return service.ports
    .filter((port) => port.protocol === PortProtocol.TCP)
    .filter((port) => port.publishMode === PublishMode.INGRESS)
    .map(({ targetPort }) => targetPort);
}

/**
 * Returns when a starting task listens on `ports`, or when `probe` cannot tell. Waits no longer than a client is held.
 * Nodes pass held clients on as soon as the task is reported as running, so the report has to wait for this.
 */
export async function awaitListening(
  ports: readonly number[],
  probe: ListeningProbe,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  if (ports.length === 0) return;
  let until = clock.monotonic() + HOLD_MAX_MS;
  while (clock.monotonic() < until) {
    const listening = await probe(ports);
    if (listening === null || ports.every((port) => listening.includes(port))) return;
    if (listening.length > 0) until = Math.min(until, clock.monotonic() + OTHER_PORTS_MAX_MS);
    await sleep(clock, CHECK_MS, signal);
  }
}

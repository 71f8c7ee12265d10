import { parseProbeTarget } from "../../../contract/options/probe.ts";
import { effectiveContainers } from "../../../model/containers.ts";
import { isAvailable } from "../../../model/task-state.ts";
import { PortProtocol, type Task } from "../../../proto/generated.ts";
import { listenedPorts, type TableSocket } from "../listened-ports.ts";
import type { ProbeResult } from "./probe-state.ts";

/** Whether the task can have firewall rules that lead its clients to a loopback address, as a service mesh has. */
function mayRedirect({ spec }: Task): boolean {
  return effectiveContainers(spec).some(
    ({ privileged, capabilityAdd }) =>
      privileged || capabilityAdd.some((name) => /^(?:CAP_)?(?:NET_ADMIN|ALL)$/i.test(name)),
  );
}

/**
 * Finds a TCP port that is published, or that the swarm's reverse proxy forwards to, at which a task listens only on
 * loopback. A probe reaches it there, but no client does.
 */
export class LoopbackCheck {
  /** The ports that were not yet seen to be reachable. Reading socket tables is too expensive to go on after that. */
  #ports: readonly number[];

  constructor(task: Task) {
    // A task that is ready already is exempt: an upgrade of swarmd must not take all replicas of a service that works
    // at its other ports out of the load balancers.
    const isExempt = isAvailable(task) || mayRedirect(task);
    const published = (task.endpoint?.ports ?? [])
      .filter(({ protocol }) => protocol === PortProtocol.TCP)
      .map(({ targetPort }) => targetPort);
    const { forSites, target = "" } = task.spec?.readiness ?? {};
    const served = forSites ? [parseProbeTarget(target).port] : [];
    this.#ports = isExempt ? [] : [...published, ...served];
  }

  /** Undefined if there is no such port. `read` returns the TCP sockets of all containers of the task. */
  async failure(read: () => Promise<readonly TableSocket[]>): Promise<ProbeResult | undefined> {
    if (this.#ports.length === 0) return undefined;
    const listeners = (await read()).filter(({ listens }) => listens);
    const reachable = listenedPorts(listeners);
    this.#ports = this.#ports.filter((port) => !reachable.has(port));
    const hidden = this.#ports.find((port) => listeners.some((one) => one.port === port));
    if (hidden === undefined) return undefined;
    const reason =
      `port ${hidden} is published, but the task listens there only on loopback (127.0.0.1 or ::1), ` +
      "which no client can reach: let it listen on 0.0.0.0 or ::";
    return { kind: "failed", reason };
  }
}

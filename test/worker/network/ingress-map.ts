import { AssignmentDigest } from "../../../proto/assignment-digest.ts";
import { make } from "../../../proto/codec.ts";
import {
  type NetworkMapMessage,
  type OverlayChange,
  type OverlayNode,
  type OverlayService,
  type OverlayTask,
  PortProtocol,
} from "../../../proto/generated.ts";
import { overlayKey } from "../../../model/overlay-key.ts";
import type { OverlayDelta, OverlayMaps } from "../../../worker/network/overlays.ts";

const NETWORK = make("OverlayNetwork", { id: "ingress", name: "ingress", ingress: true });

export const DELTAS: readonly OverlayDelta[] = [
  { networkId: "ingress", isWhole: true, changes: [] },
];

/** The map of the ingress network, written by a test. */
export class IngressMap {
  readonly network = NETWORK;
  readonly nodes = new Map<string, OverlayNode>();
  readonly tasks = new Map<string, OverlayTask>();
  readonly services = new Map<string, OverlayService>();

  get maps(): OverlayMaps {
    return new Map([[NETWORK.id, this]]);
  }

  /** The whole map, as the managers send it. */
  get message(): NetworkMapMessage {
    const base = { removed: false, version: 1 } as const;
    const changes: readonly OverlayChange[] = [
      { ...base, item: "network", network: NETWORK },
      ...[...this.nodes.values()].map((node) => ({ ...base, item: "node", node }) as const),
      ...[...this.tasks.values()].map((task) => ({ ...base, item: "task", task }) as const),
      ...[...this.services.values()].map(
        (service) => ({ ...base, item: "service", service }) as const,
      ),
    ];
    const digest = new AssignmentDigest();
    for (const change of changes) digest.add(overlayKey(change), change.version);
    const place = { networkId: NETWORK.id, complete: true, appliesTo: 0, resultsIn: 1 };
    const updates = [{ ...place, changes, hash: digest.toString() }];
    return make("NetworkMapMessage", { number: 1, complete: true, updates });
  }

  /** @param address on the overlay; empty if the node has none */
  node(nodeId: string, underlay: string, address = ""): this {
    this.nodes.set(nodeId, make("OverlayNode", { nodeId, underlay, address }));
    return this;
  }

  /** A service with one published port; `target` is the port in its tasks. */
  service(
    serviceId: string,
    publishedPort: number,
    protocol: PortProtocol = PortProtocol.TCP,
    targetPort = 80,
  ): this {
    const ports = [make("PortConfig", { publishedPort, targetPort, protocol })];
    this.services.set(serviceId, make("OverlayService", { serviceId, name: serviceId, ports }));
    return this;
  }

  /** A task of that service; `port` is its port on the node, if it has one. */
  task(taskId: string, serviceId: string, nodeId: string, port?: number, serves = true): this {
    const served = this.services.get(serviceId)?.ports[0];
    const nodePorts =
      port === undefined ? [] : [make("PortConfig", { ...served, publishedPort: port })];
    this.tasks.set(taskId, make("OverlayTask", { taskId, serviceId, nodeId, serves, nodePorts }));
    return this;
  }

  /** Marks the task as stopping: it gets no new connections. */
  stop(taskId: string): this {
    const task = this.tasks.get(taskId);
    if (task) this.tasks.set(taskId, { ...task, serves: false });
    return this;
  }
}

/** The service that runs Caddy. It starts without a configuration, and is not ready until the leader has sent one. */
import { NS_PER_MS } from "../../../lib/units.ts";
import { HTTP_PORT, HTTPS_PORT } from "../../../model/proxy-ports.ts";
import { CERTIFICATES_DIR } from "../../../model/sites.ts";
import { make } from "../../../proto/codec.ts";
import {
  ClientPolicyExternalPolicy,
  EndpointSpecMode,
  MountType,
  UpdateConfigFailureAction,
  UpdateConfigOrder,
  type ServiceSpec,
  type SetProxyRequest,
} from "../../../proto/generated.ts";
import { PROXY_NAME } from "../../../contract/proxy-name.ts";

function firstSpec(): ServiceSpec {
  const container = make("ContainerSpec", {
    command: ["caddy", "run"],
    // A tmpfs keeps the sites' private keys off the nodes' disks.
    mounts: [make("Mount", { type: MountType.TMPFS, target: CERTIFICATES_DIR })],
    capabilityDrop: ["ALL"],
    capabilityAdd: ["CAP_NET_BIND_SERVICE"],
  });
  const readiness = make("Probe", { target: "tcp:443", intervalNs: 1_000 * NS_PER_MS });
  const ports = [HTTP_PORT, HTTPS_PORT].map((port) =>
    make("PortConfig", { targetPort: port, publishedPort: port }),
  );
  const update = make("UpdateConfig", { parallelism: 1, order: UpdateConfigOrder.START_FIRST });
  return make("ServiceSpec", {
    annotations: { name: PROXY_NAME, labels: {} },
    task: make("TaskSpec", { runtime: "container", container, readiness }),
    mode: "global",
    global: {},
    endpoint: { mode: EndpointSpecMode.VIP, ports },
    // Each node's own proxy answers, and so sees the client's address. A node without one leaves the ports to other programs.
    clientPolicy: make("ClientPolicy", { externalPolicy: ClientPolicyExternalPolicy.LOCAL }),
    update: { ...update, failureAction: UpdateConfigFailureAction.ROLLBACK },
    rollback: update,
  });
}

/**
 * The spec of the proxy's service for a request. Changes that an admin has made to the `stored` spec, such as a memory
 * limit, are preserved.
 */
export function proxyService(
  { image, constraints, spec: asked }: SetProxyRequest,
  stored: ServiceSpec | null,
): ServiceSpec {
  const spec = stored ?? firstSpec();
  const { task } = spec;
  const container = make("ContainerSpec", {
    ...(task?.runtime === "container" && task.container),
    image,
  });
  const placement = make("Placement", { ...task?.placement, constraints });
  const published = new Map([
    [HTTP_PORT, asked?.httpPort],
    [HTTPS_PORT, asked?.httpsPort],
  ]);
  const ports = spec.endpoint?.ports.map((port) => ({
    ...port,
    publishedPort: published.get(port.targetPort) || port.publishedPort,
  }));
  return {
    ...spec,
    endpoint: make("EndpointSpec", { ...spec.endpoint, ports }),
    task: make("TaskSpec", { ...task, runtime: "container", container, placement }),
  };
}

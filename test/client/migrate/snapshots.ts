import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import type { MovedNode, MovedService, Snapshot } from "../../../client/migrate/core/snapshot.ts";

export const aMovedNode = (
  hostname: string,
  Role = "worker",
  more: Partial<MovedNode> = {},
): MovedNode => ({
  id: `id${hostname}`,
  hostname,
  address: "10.0.0.1",
  destination: hostname,
  spec: { Role, Availability: "active" },
  state: "ready",
  os: "linux",
  ...more,
});

/** A replicated service that mounts the volume `source`, if one is named. */
export const aSpec = (Name: string, Replicas = 1, Source?: string): ServiceSpec => ({
  Name,
  Mode: { Replicated: { Replicas } },
  TaskTemplate: {
    ContainerSpec: {
      Image: "app@sha256:0",
      Mounts: Source ? [{ Type: "volume", Source, Target: "/data" }] : [],
    },
  },
});

export const aMovedService = (
  spec: ServiceSpec,
  more: Partial<MovedService> = {},
): MovedService => ({
  id: `id${spec.Name}`,
  name: spec.Name ?? "",
  spec,
  chosenPorts: [],
  slots: ["m1"],
  isRenumbered: false,
  runningOn: ["m1"],
  isUpdating: false,
  anonymousVolumes: [],
  ...more,
});

export const aSnapshot = (more: Partial<Snapshot> = {}): Snapshot => ({
  cluster: { Spec: {}, DefaultAddrPool: [], SubnetSize: 24, DataPathPort: 4789 },
  lastManager: "m1",
  nodes: [aMovedNode("m1", "manager")],
  networks: [],
  configs: [],
  secrets: [],
  services: [],
  containers: [],
  clusterVolumes: [],
  pluginServices: [],
  ...more,
});

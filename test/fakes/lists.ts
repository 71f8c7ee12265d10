import { diagnoseInFull } from "../../manager/health/diagnose.ts";
import type { Finding } from "../../contract/api/skep-types.ts";
import type { Swarm } from "../../contract/views/swarm.ts";
import type { ReplicaWait, Service, ServiceSpec } from "../../contract/api/service-types.ts";
import type { Node, Task } from "../../contract/api/types.ts";

export const NOW = Date.parse("2026-01-01T12:00:00Z");
export const SECOND = 1_000;
export const MINUTE = 60 * SECOND;

export const at = (agoMs: number): string => new Date(NOW - agoMs).toISOString();

export function node(name: string, state = "ready", manager?: Node["ManagerStatus"]): Node {
  return {
    ID: name,
    Version: { Index: 1 },
    CreatedAt: at(MINUTE),
    UpdatedAt: at(MINUTE),
    Spec: { Role: "worker", Availability: "active" },
    Description: { Hostname: name, Resources: { NanoCPUs: 4e9, MemoryBytes: 1_000 } },
    Status: { State: state },
    ...(manager && { ManagerStatus: manager }),
  };
}

export function service(name: string, more: Partial<Service> = {}, memory = 0): Service {
  const spec: ServiceSpec = {
    Name: name,
    Mode: { Replicated: { Replicas: 3 } },
    TaskTemplate: { Resources: { Reservations: { MemoryBytes: memory } } },
  };
  const times = { CreatedAt: at(MINUTE), UpdatedAt: at(MINUTE) };
  return { ID: name, Version: { Index: 1 }, ...times, Spec: spec, ...more };
}

let count = 0;

export function task(State: string, agoMs: number, more: Partial<Task> = {}, Err = ""): Task {
  return {
    ID: `t${count++}`,
    Version: { Index: 1 },
    CreatedAt: at(agoMs),
    UpdatedAt: at(agoMs),
    Spec: {},
    ServiceID: "web",
    Slot: 1,
    NodeID: "n1",
    Status: { State, Err, Timestamp: at(agoMs) },
    DesiredState: State === "failed" ? "shutdown" : "running",
    ...more,
  };
}

export const swarm = (more: Partial<Swarm>): Swarm => ({
  nodes: [node("n1")],
  services: [service("web")],
  tasks: [],
  ...more,
});

/** What a manager finds in these lists at {@link NOW}, each finding by itself. */
export function findingsIn(lists: Swarm): readonly Finding[] {
  const self = {
    NodeID: "n1",
    NodeAddr: "",
    LocalNodeState: "active",
    ControlAvailable: true,
    VolumePolicy: "wait",
  } as const;
  return diagnoseInFull({ ...lists, nowMs: NOW, swarm: self, failures: {} }).Findings;
}

/** The managers' report that the task's replica waits for its volume on a node that is down. */
export function waitOf({ ID, Slot = 1 }: Task, node: string): ReplicaWait {
  return {
    TaskID: ID,
    Slot,
    Cause: "down",
    NodeID: node,
    Hostname: node,
    Volumes: ["data"],
    Directories: [],
    Reason: `its data on node ${node}, which is down`,
    Next: `start node ${node}`,
    Alternatives: [],
  };
}

/** What the API answers about the swarm of docs/monitoring.md. */
import { diagnose } from "../../manager/health/diagnose.ts";
import type { Facts } from "../../manager/health/facts.ts";
import type { StatusFacts } from "../../client/views/status.ts";
import { STACK_LABEL } from "../../contract/api/labels.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { StackRecord } from "../../contract/api/stack-record-types.ts";
import type { Node, Task } from "../../contract/api/types.ts";
import type { Site } from "../../contract/sites/site-types.ts";
import { at, MINUTE, node, NOW, SECOND, service, task } from "./lists.ts";

export const HOUR = 60 * MINUTE;

export const SCHEDULE = { "skep.backup.schedule": "0 6 * * *" };

/** A service with `running` of `wanted` tasks. The part of its name before `_` is its stack. */
export function member(
  name: string,
  [running, wanted]: readonly [number, number] = [1, 1],
  more: Partial<Service> & { labels?: object; volumes?: readonly string[]; lacks?: string } = {},
): Service {
  const { labels, volumes = [], lacks, ...rest } = more;
  const stack: object = name.includes("_") ? { [STACK_LABEL]: name.split("_")[0]! } : {};
  const Mounts = volumes.map((Source) => ({ Type: "volume", Source, Target: `/${Source}` }));
  const Dependencies = lacks ? [{ Service: lacks, Condition: "started" as const, Met: false }] : [];
  return service(name, {
    Spec: {
      Name: name,
      Labels: { ...stack, "skep.volume": "sticky", ...labels },
      Mode: { Replicated: { Replicas: wanted } },
      TaskTemplate: { ContainerSpec: { Image: "app:1", Mounts } },
    },
    ServiceStatus: { RunningTasks: running, DesiredTasks: wanted, Dependencies },
    ...rest,
  });
}

export const savedAgo = (ms: number) => ({
  labels: SCHEDULE,
  BackupStatus: { TriedAt: at(ms), LastSuccessAt: at(ms) },
});

export function site(name: string, State: Site["State"] = "ready"): Site {
  const URL = `https://${name.split("_")[0]}.example.com`;
  return { URL, ServiceID: name, ServiceName: name, State };
}

export function record(Name: string, number: number, agoMs: number, Person: string): StackRecord {
  const Releases = [
    { Number: number, At: at(agoMs), Person, Images: [], State: "done" as const, IsServing: true },
  ];
  return { Name, Version: 1, IsCompose: true, Releases };
}

export const crashes = (ServiceID: string, NodeID = "m2"): readonly Task[] =>
  [30, 20, 10].map((s) =>
    task("failed", s * SECOND, { ServiceID, NodeID }, "task: non-zero exit (1)"),
  );

export const held = (ServiceID: string): Task =>
  task("ready", 9 * MINUTE, { ServiceID, NodeID: "m1", Waiting: "dependency" });

function manager(name: string): Node {
  const one = node(name, "ready", { Leader: name === "m1", Reachability: "reachable" });
  const Engine = { Labels: { "skep.version": "0.6.0" } };
  return {
    ...one,
    Spec: { ...one.Spec, Role: "manager" },
    Description: { ...one.Description, Engine },
  };
}

const DB = { volumes: ["shop_data"], ...savedAgo(6 * HOUR) };

export const MORNING = {
  nowMs: NOW,
  swarm: {
    NodeID: "m1",
    NodeAddr: "",
    LocalNodeState: "active",
    ControlAvailable: true,
    VolumePolicy: "wait",
  },
  failures: {},
  nodes: ["m1", "m2", "m3"].map(manager),
  services: [member("blog_web"), member("shop_db", [1, 1], DB), member("shop_web", [2, 2])],
  tasks: [],
  sites: [site("blog_web"), site("shop_web")],
  stacks: [record("blog", 4, 22 * 24 * HOUR, "ana"), record("shop", 31, 17 * HOUR, "ci")],
  offsiteContents: { IsSet: true, CopiedAt: at(HOUR), ImageIDs: [] },
} satisfies Facts;

/** The database keeps failing, and the site's service waits for it. */
export const BAD_MORNING: Facts = {
  ...MORNING,
  services: [
    member("blog_web"),
    member("shop_db", [0, 1], DB),
    member("shop_web", [0, 2], { lacks: "shop_db" }),
  ],
  tasks: [...crashes("shop_db"), held("shop_web")],
  sites: [site("blog_web"), site("shop_web", "down")],
};

/** With the findings of the real checks. */
export function answersOf(changed: Partial<Facts> = {}): StatusFacts {
  const facts: Facts = { ...MORNING, ...changed };
  const { services, nodes, sites, stacks, offsiteContents: offsite } = facts;
  return { services, nodes, sites, stacks, offsite, health: diagnose(facts) };
}

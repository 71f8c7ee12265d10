import assert from "node:assert/strict";
import type { Service, ServiceSpec } from "../../../contract/api/service-types.ts";
import type { Task } from "../../../contract/api/types.ts";
import { describeNetwork, describeService } from "../../../client/migrate/core/describe.ts";
import type { MovedService } from "../../../client/migrate/core/snapshot.ts";
import { specDifferences, specFor, translateSpec } from "../../../client/migrate/core/translate.ts";
import { choicesOf, type KnownCopy } from "../../../client/migrate/core/volumes.ts";
import { aMovedService, aSpec } from "./snapshots.ts";

const user = (slot: number) => ({ service: "db", slot });

const on = (volume: string, hosts: Record<string, Partial<KnownCopy>>) =>
  [
    volume,
    Object.entries(hosts).map(([hostname, more]) => ({ volume, hostname, ...more })),
  ] as const;

const AROUND = {
  hostnames: new Map([
    ["a", "m1"],
    ["b", "w1"],
  ]),
  networkNames: new Map([["n1", "back"]]),
  copies: new Map([
    on("lone", { w1: {} }),
    on("twice", { m1: {}, w1: {} }),
    on("part-2", { m1: {} }),
    on("moved", { m1: { state: "superseded" }, w1: { state: "current", users: [user(1)] } }),
    on("own", {
      m1: { state: "current", users: [user(2)] },
      w1: { state: "current", users: [user(1)] },
    }),
    on("stale", {
      m1: { state: "current", users: [] },
      w1: { state: "current", users: [user(1)] },
    }),
    on("restored", { m1: { state: "left-behind" }, w1: { state: "current", users: [] } }),
    on("unclear", { m1: { state: "current", users: [] }, w1: { state: "current", users: [] } }),
  ]),
  anonymousVolumes: new Map(),
};

let second = 0;
const task = (Slot: number, NodeID: string, State = "running", DesiredState = "running"): Task => {
  const CreatedAt = new Date(++second * 1_000).toISOString();
  return {
    ID: `t${second}`,
    Version: { Index: 1 },
    CreatedAt,
    UpdatedAt: CreatedAt,
    Spec: {},
    Slot,
    NodeID,
    Status: { State },
    DesiredState,
  };
};

const described = (Spec: ServiceSpec, tasks: readonly Task[] = [], more: Partial<Service> = {}) =>
  describeService(
    { ID: "s", Version: { Index: 1 }, CreatedAt: "", UpdatedAt: "", Spec, ...more },
    tasks,
    AROUND,
  );

describe("migrate: a service in a snapshot", () => {
  it("records the host where each slot last ran, not where it is pending", () => {
    const tasks = [
      task(1, "a", "failed", "shutdown"),
      task(1, "b", "ready", "ready"),
      task(2, "a", "failed", "shutdown"),
      task(2, "b"),
    ];
    const { slots, runningOn, isRenumbered } = described(aSpec("db", 2, "data"), tasks);
    assert.deepEqual(
      { slots, runningOn, isRenumbered },
      { slots: ["m1", "w1"], runningOn: ["w1"], isRenumbered: false },
    );
  });

  it("records the host where a slot runs, not where a later task of it has failed", () => {
    const tasks = [task(1, "a"), task(1, "b", "failed", "shutdown")];
    assert.deepEqual(described(aSpec("db", 1, "data"), tasks).slots, ["m1"]);
  });

  it("closes the gaps between slots, and says so", () => {
    const { slots, isRenumbered } = described(aSpec("db", 2), [task(4, "a"), task(2, "b")]);
    assert.deepEqual({ slots, isRenumbered }, { slots: ["w1", "m1"], isRenumbered: true });
  });

  it("finds the data of a slot without tasks, if only one host has its volume", () => {
    assert.deepEqual(described(aSpec("db", 0, "lone")).slots, ["w1"]);
    assert.deepEqual(described(aSpec("db", 0, "twice")).slots, [""]);
    assert.deepEqual(described(aSpec("db", 2, "part-{{ .Task.Slot }}")).slots, ["", "m1"]);
  });

  it("ignores leftover tasks when scaled to 0, and lists all volume copies", () => {
    const { slots, copies } = described(aSpec("db", 0, "twice"), [
      task(1, "a", "failed", "shutdown"),
    ]);
    assert.deepEqual(slots, [""]);
    assert.deepEqual(
      copies?.map(({ hostname }) => hostname),
      ["m1", "w1"],
    );
  });

  it("prefers Skep's volume records to old tasks for each slot's host", () => {
    const old = [task(1, "a", "failed", "shutdown")];
    assert.deepEqual(described(aSpec("db", 0, "moved"), old).slots, ["w1"]);
    assert.deepEqual(described(aSpec("db", 1, "moved"), old).slots, ["w1"]);
    assert.deepEqual(described(aSpec("db", 3, "own"), old).slots, ["w1", "m1", ""]);
    assert.deepEqual(described(aSpec("db", 0, "restored"), old).slots, ["w1"]);
    assert.deepEqual(described(aSpec("db", 1, "unclear"), old).slots, [""]);
  });

  it("uses the host of a running replica before its record is written", () => {
    assert.deepEqual(described(aSpec("db", 1, "moved"), [task(1, "a")]).slots, ["m1"]);
  });

  it("keeps the ports that the swarm has chosen for the routing mesh", () => {
    const wanted = [
      { TargetPort: 80, PublishedPort: 8080 },
      { TargetPort: 80 },
      { TargetPort: 80 },
      { TargetPort: 53, PublishMode: "host" },
    ];
    const Ports = [8080, 30_000, 30_001].map((PublishedPort) => ({
      TargetPort: 80,
      Protocol: "tcp",
      PublishedPort,
    }));
    const { spec, chosenPorts } = described(
      { ...aSpec("web"), EndpointSpec: { Ports: wanted } },
      [],
      { Endpoint: { Ports } },
    );
    assert.deepEqual(
      spec.EndpointSpec?.Ports?.map((port) => port.PublishedPort),
      [8080, 30_000, 30_001, undefined],
    );
    assert.deepEqual(chosenPorts, [30_000, 30_001]);
  });

  it("names its networks in the task template, also if an old client has put them beside it", () => {
    const { spec } = described({ ...aSpec("web"), Networks: [{ Target: "n1", Aliases: ["www"] }] });
    assert.deepEqual(spec.TaskTemplate.Networks, [{ Target: "back", Aliases: ["www"] }]);
    assert.equal(spec.Networks, undefined);
  });

  it("counts a job as ended only if no task of its run is left to do", () => {
    const job = { ...aSpec("job"), Mode: { ReplicatedJob: { TotalCompletions: 2 } } };
    const done = task(1, "a", "complete", "complete");
    assert.equal(
      described(job, [done, task(2, "a", "running", "complete")]).completions,
      undefined,
    );
    assert.equal(described(job, [done, task(2, "a", "failed", "shutdown")]).completions, 1);
    assert.equal(described(aSpec("web")).completions, undefined);
  });
});

describe("migrate: the choice of a volume's current copy in Skep", () => {
  const chosen = (volume: string, slots: readonly string[], more: Partial<MovedService> = {}) =>
    choicesOf(
      [aMovedService(aSpec("db", slots.length, volume), { slots, ...more })],
      AROUND.copies,
    );

  it("is made for a replica whose volume has a copy that nobody uses", () => {
    assert.deepEqual(chosen("stale", ["w1"]), [
      { volume: "stale", hostname: "w1", service: "db", slot: 1 },
    ]);
    assert.deepEqual(chosen("own", ["w1", "m1"]), []);
  });

  it("gives a stopped service the only copy of its volume", () => {
    const stopped = aMovedService(aSpec("db", 0, "data"), { slots: ["w1"] });
    const given = (users: readonly ReturnType<typeof user>[]) =>
      choicesOf([stopped], new Map([on("data", { w1: { state: "current", users } })]));
    assert.deepEqual(given([]), [{ volume: "data", hostname: "w1", service: "db", slot: 1 }]);
    assert.deepEqual(given([user(1)]), []);
  });

  it("is never guessed, and does not move a replica back", () => {
    assert.deepEqual(chosen("unclear", [""]), []);
    assert.deepEqual(chosen("stale", ["m1"]), []);
  });

  it("does not supersede what may be the data of a stopped service", () => {
    const db = aMovedService(aSpec("db", 1, "stale"), { slots: ["w1"] });
    const stopped = aMovedService(aSpec("old", 0, "stale"), { slots: [""] });
    assert.deepEqual(choicesOf([db, stopped], AROUND.copies), []);
  });

  it("does not supersede data that was left behind", () => {
    const copies = [{ volume: "stale", hostname: "m1", state: "left-behind" }] as const;
    assert.deepEqual(chosen("stale", ["w1"], { copies }), []);
  });
});

describe("migrate: a network in a snapshot", () => {
  const network = {
    Id: "n",
    Name: "ingress",
    Created: "",
    Scope: "swarm",
    Driver: "overlay",
    EnableIPv6: true,
    Options: { "com.docker.network.driver.overlay.vxlanid_list": "4096", encrypted: "" },
    IPAM: { Config: [{ Subnet: "10.0.0.0/24" }, { Subnet: "fd00::/64" }] },
  };

  it("keeps its subnets and options, but not its VXLAN id", () => {
    const { Options, IPAM, EnableIPv6 } = describeNetwork(network);
    assert.deepEqual(
      { Options, IPAM, EnableIPv6 },
      { Options: { encrypted: "" }, IPAM: network.IPAM, EnableIPv6: true },
    );
  });

  it("has no IPv6 if it is the ingress network", () => {
    const { IPAM, EnableIPv6 } = describeNetwork({ ...network, Ingress: true });
    assert.deepEqual(
      { IPAM, EnableIPv6 },
      { IPAM: { Config: [{ Subnet: "10.0.0.0/24" }] }, EnableIPv6: false },
    );
  });
});

describe("migrate: a spec for the new swarm", () => {
  it("has the new ids of nodes, secrets and configs, and the new name of its image", () => {
    const spec = {
      TaskTemplate: {
        ContainerSpec: {
          Image: "app@sha256:1",
          Secrets: [{ SecretID: "1", SecretName: "key" }],
          Configs: [{ ConfigID: "2", ConfigName: "key" }],
        },
        Placement: {
          Constraints: ["node.id==old", " Node.ID != OLD", "node.labels.x==old", "node.id==other"],
        },
      },
    };
    const ids = {
      nodes: new Map([["old", "new"]]),
      secrets: new Map([["key", "s"]]),
      configs: new Map([["key", "c"]]),
      images: new Map([["app@sha256:1", "app:skep-1"]]),
    };
    assert.deepEqual(translateSpec(spec, ids).TaskTemplate, {
      ContainerSpec: {
        Image: "app:skep-1",
        Secrets: [{ SecretID: "s", SecretName: "key" }],
        Configs: [{ ConfigID: "c", ConfigName: "key" }],
      },
      Placement: {
        Constraints: ["node.id==new", " Node.ID != new", "node.labels.x==old", "node.id==other"],
      },
    });
  });

  it("does not let Docker run an ended job again", () => {
    const job = (Mode: ServiceSpec["Mode"]) =>
      aMovedService({ ...aSpec("job"), Mode }, { completions: 3 });
    assert.deepEqual(specFor("docker", job({ ReplicatedJob: { TotalCompletions: 3 } }))?.Mode, {
      ReplicatedJob: { TotalCompletions: 0 },
    });
    assert.equal(specFor("docker", job({ GlobalJob: {} })), undefined);
    assert.deepEqual(specFor("skep", job({ GlobalJob: {} }))?.Mode, { GlobalJob: {} });
  });

  it("differs from the stored one by values, not by empty fields", () => {
    const sent = aSpec("web", 2);
    assert.deepEqual(
      specDifferences(sent, { ...sent, Labels: {}, EndpointSpec: { Ports: [] } }),
      [],
    );
    assert.deepEqual(specDifferences(sent, aSpec("web", 3)), ["Replicated.Replicas 2 → 3"]);
  });
});

import assert from "node:assert/strict";
import { planText } from "../../../cli/render/migration-text.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { blockersOf } from "../../../client/migrate/core/findings.ts";
import { planOf } from "../../../client/migrate/core/plan.ts";
import type { Product, Snapshot } from "../../../client/migrate/core/snapshot.ts";
import { changesBetween } from "../../../client/migrate/core/translate.ts";
import { assertMentions } from "../../assert-error.ts";
import { aMovedNode, aMovedService, aSnapshot, aSpec } from "./snapshots.ts";

const TEMPLATED = { id: "1", Name: "key", Labels: {}, Templating: { Name: "golang" } };

const blocked = (
  more: Partial<Snapshot>,
  target: Product = "skep",
  given: readonly string[] = [],
) => blockersOf(aSnapshot(more), target, given).map(({ Subject }) => Subject);

describe("migrate: the plan", () => {
  it("stops services with data last, and lets the manager that was asked leave last", () => {
    const nodes = [aMovedNode("m1", "manager"), aMovedNode("m2", "manager"), aMovedNode("w1")];
    const services = [
      aMovedService(aSpec("db", 1, "data"), { slots: ["w1"], runningOn: ["w1"] }),
      aMovedService(aSpec("web")),
    ];
    const plan = planOf(aSnapshot({ nodes, services }), "skep", []);
    assert.deepEqual(
      plan.Hosts.map(({ Hostname }) => Hostname),
      ["w1", "m2", "m1"],
    );
    assert.equal(plan.FirstManager, "m2");
    assert.deepEqual(
      plan.Services.map(({ Name, DataHosts }) => [Name, DataHosts]),
      [
        ["web", []],
        ["db", ["w1"]],
      ],
    );
    assert.equal(plan.GraceSeconds, 20);
  });

  const cases: Readonly<Record<string, readonly [Partial<Snapshot>, string]>> = {
    "a node that is down": [{ nodes: [aMovedNode("m1", "manager", { state: "down" })] }, "node m1"],
    Windows: [{ nodes: [aMovedNode("m1", "manager", { os: "windows" })] }, "node m1"],
    "two nodes of one name": [
      { nodes: [aMovedNode("m1"), aMovedNode("m1", "worker", { id: "2" })] },
      "node m1",
    ],
    "a templated secret": [{ secrets: [TEMPLATED] }, "secret key"],
    "a cluster volume": [{ clusterVolumes: ["big"] }, "volume big"],
    "a plugin service": [{ pluginServices: ["plug"] }, "service plug"],
    "an update": [{ services: [aMovedService(aSpec("web"), { isUpdating: true })] }, "service web"],
    "a running job": [
      { services: [aMovedService({ ...aSpec("job"), Mode: { GlobalJob: {} } })] },
      "service job",
    ],
    "gaps in slots that name volumes": [
      { services: [aMovedService(aSpec("db", 2, "d{{.Task.Slot}}"), { isRenumbered: true })] },
      "service db",
    ],
  };
  for (const [what, [more, subject]] of Object.entries(cases))
    it(`is blocked by ${what}`, () => assert.deepEqual(blocked(more), [subject]));

  it("is not blocked by a secret that the user supplies, nor by slot gaps that affect no name", () => {
    const services = [aMovedService(aSpec("db", 2, "data"), { isRenumbered: true })];
    assert.deepEqual(blocked({ secrets: [TEMPLATED], services }, "skep", ["key"]), []);
  });

  it("is blocked on export by settings that Docker would mishandle, and notes ignored ones", () => {
    const withLabel = (label: string) => ({
      services: [aMovedService({ ...aSpec("web"), Labels: { [label]: "x" } })],
    });
    for (const label of ["skep.runtime", "skep.schedule", "skep.privileged", "skep.publish.80/tcp"])
      assert.deepEqual(blocked(withLabel(label), "docker"), ["service web"], label);
    for (const label of ["skep.host-namespaces", "skep.device-cgroup-rules"])
      assert.deepEqual(blocked(withLabel(label), "docker"), ["service web"], label);
    const withTmpfs = (...words: readonly string[]) => {
      const Mounts = [{ Type: "tmpfs", Target: "/t", TmpfsOptions: { Options: [words] } }];
      const TaskTemplate = { ContainerSpec: { Image: "web", Mounts } };
      return { services: [aMovedService({ ...aSpec("web"), TaskTemplate })] };
    };
    assert.deepEqual(blocked(withTmpfs("uid", "7"), "docker"), ["service web"]);
    assert.deepEqual(blocked(withTmpfs("exec"), "docker"), []);
    const TaskTemplate = { ContainerSpec: { Image: "web" }, Networks: [{ Target: "none" }] };
    const isolated = { services: [aMovedService({ ...aSpec("web"), TaskTemplate })] };
    assert.deepEqual([blocked(isolated, "docker"), blocked(isolated)], [["service web"], []]);
    assert.deepEqual(blocked(withLabel("skep.autoscale"), "docker"), []);
    assert.match(
      planText(planOf(aSnapshot(withLabel("skep.autoscale")), "docker", [])),
      /Docker ignores skep\.autoscale/,
    );
  });

  it("is blocked by an overlay whose addresses come from a plugin", () => {
    const withIpam = (Driver: string) =>
      ({
        networks: [{ Name: "back", Driver: "overlay", IPAM: { Driver } }],
      }) as unknown as Snapshot;
    assert.deepEqual(
      [blocked(withIpam("infoblox")), blocked(withIpam("default"))],
      [["network back"], []],
    );
  });

  describe("of a service with a volume on two hosts", () => {
    const nodes = [aMovedNode("m1", "manager"), aMovedNode("m2", "manager")];
    const copies = [
      { volume: "data", hostname: "m1", state: "superseded" },
      { volume: "data", hostname: "m2" },
    ] as const;
    const swarm = (spec: ServiceSpec, host: string, runningOn: readonly string[] = []) => ({
      nodes,
      services: [aMovedService(spec, { slots: [host], runningOn, copies })],
    });
    const text = (more: Partial<Snapshot>, target: Product = "skep") =>
      planText(planOf(aSnapshot(more), target, []));

    it("names both, and the command to choose one if the current copy is unknown", () => {
      const shown = text(swarm(aSpec("db", 0, "data"), ""));
      assert.match(shown, /^db +0 +data \(copies on m1, m2\)$/m);
      assertMentions(shown, "swarm volume choose data --node NODE");
    });

    it("names the copy that Docker might start on", () => {
      const shown = text(swarm(aSpec("db", 0, "data"), "m2"), "docker");
      assert.match(shown, /data on m1 \(superseded\), m2\. Its data is that on m2/);
      assert.match(shown, /--constraint-add node\.hostname==m2 db/);
    });

    it("is blocked if Docker would choose the copy, or cannot use the host of the data", () => {
      assert.deepEqual(blocked(swarm(aSpec("db", 1, "data"), ""), "docker"), ["service db"]);
      const bound = swarm(aSpec("db", 1, "data"), "m2");
      assert.deepEqual(blocked(bound, "docker"), []);
      const drained = aMovedNode("m2", "worker", {
        spec: { Role: "worker", Availability: "drain" },
      });
      assert.deepEqual(blocked({ ...bound, nodes: [nodes[0]!, drained] }, "docker"), [
        "service db",
      ]);
    });

    it("is blocked if demoting its host would move it away from its data", () => {
      const plain = aSpec("db", 1, "data");
      const Placement = { Constraints: ["node.role == manager"] };
      const spec = { ...plain, TaskTemplate: { ...plain.TaskTemplate, Placement } };
      assert.deepEqual(blocked(swarm(spec, "m2", ["m2"])), ["service db"]);
      assert.deepEqual(blocked(swarm(spec, "m1", ["m1"])), []);
    });

    it("names the label with which a service does not wait for its data", () => {
      assert.match(text(swarm(aSpec("db", 1, "data"), "m2")), /skep\.volume=start-empty/);
    });
  });

  it("prints no control characters from the swarm's data", () => {
    const services = [aMovedService(aSpec("db", 1, "data"), { anonymousVolumes: ["/\x1b[2J"] })];
    assert.ok(!planText(planOf(aSnapshot({ services }), "skep", [])).includes("\x1b"));
  });

  it("is invalidated by user changes, but not by moved tasks", () => {
    const before = aSnapshot({ services: [aMovedService(aSpec("web"))], secrets: [TEMPLATED] });
    const moved = { ...before, services: [aMovedService(aSpec("web"), { slots: ["w1"] })] };
    assert.deepEqual(changesBetween(before, moved), []);
    const services = [aMovedService(aSpec("web", 2)), aMovedService(aSpec("new"))];
    const changed = { ...before, services, secrets: [{ ...TEMPLATED, id: "2" }] };
    assert.deepEqual(changesBetween(before, changed), ["secret key", "service web", "service new"]);
  });
});

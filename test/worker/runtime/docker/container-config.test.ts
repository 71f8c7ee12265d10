import assert from "node:assert/strict";
import { isSwarmError } from "../../../../lib/errors.ts";
import { make, type Fields } from "../../../../proto/codec.ts";
import {
  MountType,
  PortProtocol,
  PublishMode,
  type ContainerSpec,
  type Task,
} from "../../../../proto/generated.ts";
import { graceSeconds, toContainer } from "../../../../worker/runtime/docker/container-config.ts";
import { RestartPolicyCondition } from "../../../../proto/generated.ts";
import { restartsUnlessComplete } from "../../../../model/completion.ts";
import { taskOfExtra } from "../../../../worker/runtime/docker/extra-config.ts";
import { oneOffSpec } from "../../../../manager/node-work/one-off-service.ts";
import { boundPorts } from "../../../../worker/runtime/docker/host-config.ts";
import { taskScope } from "../../../../model/task-scope.ts";
import { containerTask, processTask } from "../tasks.ts";

const NODE = { nodeId: "node1", hostname: "host-a", architecture: "x86_64", os: "linux" };

function created(spec: Fields<ContainerSpec>, fields: Fields<Task> = {}) {
  const task = containerTask("task1", { image: "nginx:1", ...spec }, fields);
  return toContainer(task, taskScope(task, NODE), []);
}

const host = (spec: Fields<ContainerSpec>, fields: Fields<Task> = {}) =>
  created(spec, fields).HostConfig ?? {};

describe("the health check of a container", () => {
  it("runs at its own interval in the start period, if that is shorter than the engine's", () => {
    const during = (intervalNs: number, startIntervalNs = 0) =>
      created({
        healthcheck: make("HealthConfig", { intervalNs, startIntervalNs, startPeriodNs: 60e9 }),
      }).Healthcheck?.StartInterval;
    assert.deepEqual(
      [during(1e9), during(30e9), during(0), during(1e9, 2e9)],
      [1e9, undefined, undefined, 2e9],
    );
  });
});

describe("Compose's labels on a container", () => {
  const PREFIX = "com.docker.compose.";
  const stack = { "com.docker.stack.namespace": "shop" };
  const annotations = { name: "shop_web-app", labels: { ...stack, "skep.compose": "true" } };
  const replica = (labels = {}): Task =>
    containerTask("t", { image: "nginx:1", labels }, { slot: 2, serviceAnnotations: annotations });
  const labelsOf = (task: Task): string =>
    Object.entries(toContainer(task, taskScope(task, NODE), []).Labels ?? {})
      .flatMap(([key, value]) =>
        key.startsWith(PREFIX) ? `${key.slice(PREFIX.length)}=${value}` : [],
      )
      .join(" ");

  it("are those that tools look for, and none by which Compose selects its own", () => {
    assert.equal(labelsOf(replica()), "project=shop service=web-app container-number=2");
  });

  it("give way to the user's own", () => {
    const task = replica({ [`${PREFIX}service`]: "mine" });
    assert.equal(labelsOf(task), "project=shop service=mine container-number=2");
  });

  it("have the dots of the service's key", () => {
    const task = replica();
    const networks = [make("NetworkAttachmentConfig", { aliases: ["www", "web.app"] })];
    assert.match(labelsOf({ ...task, spec: { ...task.spec!, networks } }), / service=web\.app /);
  });

  it("name a sidecar as a service of its own, and are missing on an init step", () => {
    const container = make("ContainerSpec", { image: "vpn:1" });
    const extra = (perReplica: boolean) =>
      taskOfExtra(replica(), make("ExtraContainer", { name: "vpn", container, perReplica }));
    assert.equal(labelsOf(extra(false)), "project=shop service=vpn container-number=2");
    assert.equal(labelsOf(extra(true)), "");
  });

  it("are missing on a one-off command, and outside Compose mode", () => {
    const service = make("ServiceSpec", { annotations, task: replica().spec });
    const run = oneOffSpec(service, "id", make("RunAsk", { exec: make("ExecAsk") }));
    for (const serviceAnnotations of [run.annotations, { ...annotations, labels: stack }])
      assert.equal(labelsOf({ ...replica(), serviceAnnotations }), "");
  });
});

describe("container configuration", () => {
  it("maps command to entrypoint and args to command, and otherwise keeps the image's defaults", () => {
    const full = created({ command: ["sh", "-c"], args: ["true"] });
    assert.deepEqual([full.Entrypoint, full.Cmd], [["sh", "-c"], ["true"]]);
    assert.deepEqual(created({ command: [""] }).Entrypoint, []);
    const bare = created({});
    assert.equal("Entrypoint" in bare || "Cmd" in bare || "StopSignal" in bare, false);
  });

  it("uses the node-local network that the task specifies, or else the engine's default", () => {
    const on = (nodeNetwork: string) => {
      const networks = [make("NetworkAttachmentConfig", { target: "n", nodeNetwork })];
      const { spec } = containerTask("t", { image: "nginx:1" });
      return host({}, { spec: spec && { ...spec, networks } });
    };
    assert.equal(on("host").NetworkMode, "host");
    assert.equal("NetworkMode" in on(""), false);
  });

  it("names a global task's container after its node", () => {
    assert.equal(created({}, { slot: 0 }).name, "web.node1.task1");
  });

  it("gives task labels precedence over the spec's, and swarm mode's over both", () => {
    const labels = { a: "spec", b: "spec", "com.docker.swarm.task.id": "spec" };
    const annotations = make("Annotations", { labels: { b: "task" } });
    const found = created({ labels }, { annotations }).Labels ?? {};
    assert.equal(found["a"], "spec");
    assert.equal(found["b"], "task");
    assert.equal(found["com.docker.swarm.task.id"], "task1");
  });

  it("expands environment values and lists assigned resources", () => {
    const { Env: env } = created(
      { env: ["A={{.Task.Slot}}=x", "UNSET"] },
      {
        assignedGenericResources: [
          make("GenericResource", { resource: "named", named: { kind: "gpu", value: "id1" } }),
          make("GenericResource", { resource: "named", named: { kind: "gpu", value: "id2" } }),
          make("GenericResource", { resource: "discrete", discrete: { kind: "ssd", value: 3 } }),
        ],
      },
    );
    assert.deepEqual(env, [
      "A=3=x",
      "UNSET",
      "DOCKER_RESOURCE_GPU=id1,id2",
      "DOCKER_RESOURCE_SSD=3",
    ]);
  });

  it("sets only the specified limits; swap is memory plus swap", () => {
    const limits = make("Resources", { nanoCpus: 5e8, memoryBytes: 1 << 20, pids: 7 });
    const reservations = make("Resources", { memoryBytes: 1 << 30 });
    const resources = make("ResourceRequirements", {
      limits,
      reservations,
      swapBytes: { value: 1024 },
      memorySwappiness: { value: 10 },
    });
    const spec = { ...containerTask("t", { image: "i" }).spec!, resources };
    const { NanoCpus, Memory, MemorySwap, MemorySwappiness, PidsLimit } = host({}, { spec });
    assert.deepEqual(
      [NanoCpus, Memory, MemorySwap, MemorySwappiness, PidsLimit],
      [5e8, 1 << 20, (1 << 20) + 1024, 10, 7],
    );
    const unlimited = { ...resources, swapBytes: { value: -1 } };
    assert.equal(host({}, { spec: { ...spec, resources: unlimited } }).MemorySwap, -1);
  });

  it("turns privileges into the engine's security options", () => {
    const privileges = make("Privileges", {
      credentialSpec: { source: "file", file: "spec.json" },
      selinuxContext: { disable: false, user: "u", role: "", type: "t", level: "" },
      seccomp: { mode: "unconfined", profile: new Uint8Array() },
      apparmor: { mode: "disabled" },
      noNewPrivileges: true,
    });
    assert.deepEqual(host({ privileges }).SecurityOpt, [
      "credentialspec=file://spec.json",
      "label=user:u",
      "label=type:t",
      "seccomp=unconfined",
      "apparmor=unconfined",
      "no-new-privileges=true",
    ]);
  });

  it("maps mounts of every type, templates expanded", () => {
    const mounts = [
      make("Mount", { type: MountType.BIND, source: "/srv", target: "/a", readOnly: true }),
      make("Mount", {
        type: MountType.VOLUME,
        source: "data-{{.Task.Slot}}",
        target: "/{{.Service.Name}}",
        volume: make("MountVolumeOptions", {
          noCopy: true,
          labels: { of: "{{.Task.ID}}" },
          driver: make("Driver", { name: "local", options: { o: "{{.Node.Hostname}}" } }),
        }),
      }),
      make("Mount", {
        type: MountType.TMPFS,
        target: "/t",
        tmpfs: make("MountTmpfsOptions", {
          sizeBytes: 4096,
          mode: 0o700,
          options: [{ words: ["exec"] }],
        }),
      }),
      make("Mount", {
        type: MountType.BIND,
        source: "/b",
        target: "/b",
        consistency: "cached",
        bind: make("MountBindOptions", { propagation: "rshared", readOnlyForceRecursive: true }),
      }),
    ];
    assert.deepEqual(host({ mounts }).Mounts, [
      { Type: "bind", Source: "/srv", Target: "/a", ReadOnly: true },
      {
        Type: "volume",
        Source: "data-3",
        Target: "/web",
        ReadOnly: false,
        VolumeOptions: {
          NoCopy: true,
          Labels: { of: "task1" },
          DriverConfig: { Name: "local", Options: { o: "host-a" } },
        },
      },
      {
        Type: "tmpfs",
        Source: "",
        Target: "/t",
        ReadOnly: false,
        TmpfsOptions: { SizeBytes: 4096, Mode: 0o700, Options: [["exec"]] },
      },
      {
        Type: "bind",
        Source: "/b",
        Target: "/b",
        ReadOnly: false,
        Consistency: "cached",
        BindOptions: {
          Propagation: "rshared",
          NonRecursive: false,
          CreateMountpoint: false,
          ReadOnlyNonRecursive: false,
          ReadOnlyForceRecursive: true,
        },
      },
    ]);
  });

  it("mounts secrets under /run/secrets unless the target is absolute, and configs at their targets", () => {
    const task = containerTask("task1", { image: "nginx:1" });
    const place = (kind: "secret" | "config", name: string) => ({
      file: { kind, target: make("FileTarget", { name }), data: new Uint8Array() },
      path: `/host/${name}`,
    });
    const files = [place("secret", "key"), place("secret", "/etc/key"), place("config", "c.conf")];
    const mounts = toContainer(task, taskScope(task, NODE), files).HostConfig?.Mounts ?? [];
    assert.deepEqual(
      mounts.map(({ Source, Target, ReadOnly }) => [Source, Target, ReadOnly]),
      [
        ["/host/key", "/run/secrets/key", true],
        ["/host//etc/key", "/etc/key", true],
        ["/host/c.conf", "/c.conf", true],
      ],
    );
  });

  it("publishes host ports only, and reads back what was bound", () => {
    const port = (targetPort: number, publishMode: PublishMode, published: number) =>
      make("PortConfig", {
        targetPort,
        publishMode,
        publishedPort: published,
        protocol: PortProtocol.UDP,
      });
    const endpoint = make("Endpoint", {
      ports: [port(53, PublishMode.HOST, 5353), port(80, PublishMode.INGRESS, 8080)],
    });
    const task = containerTask("task1", { image: "i" }, { endpoint });
    const { ExposedPorts, HostConfig = {} } = created({}, { endpoint });
    assert.deepEqual(ExposedPorts, { "53/udp": {} });
    const { PortBindings } = HostConfig;
    assert.deepEqual(PortBindings, { "53/udp": [{ HostPort: "5353" }] });
    const bound = { "53/udp": [{ HostPort: "5353" }, { HostPort: "5353" }], "80/tcp": null };
    const container = { HostConfig: { PortBindings }, NetworkSettings: { Ports: bound } };
    assert.deepEqual(boundPorts(task, container), [port(53, PublishMode.HOST, 5353)]);
  });

  it("rounds the grace period up to the engine's seconds", () => {
    const grace = (value: number) =>
      graceSeconds(make("ContainerSpec", { stopGracePeriodNs: { value } }));
    assert.equal(grace(1.2e9), 2);
    assert.equal(grace(0), 0);
    assert.equal(graceSeconds(make("ContainerSpec")), 10);
  });

  it("rejects other task kinds, a missing image, and templates with unknown fields", () => {
    const refuses = (act: () => unknown, code: "invalid" | "failed-precondition") =>
      assert.throws(act, (error) => isSwarmError(error, code));
    const process = processTask("t", { command: ["true"] });
    refuses(() => toContainer(process, taskScope(process, NODE), []), "failed-precondition");
    refuses(() => created({ image: "" }), "invalid");
    refuses(() => created({ hostname: "{{.Nope}}" }), "invalid");
  });
});

describe("an extra container in Compose mode", () => {
  it("has its exit with 0 doubted only if its task's would be", () => {
    const serviceAnnotations = make("Annotations", { labels: { "skep.compose": "true" } });
    const always = make("RestartPolicy", { condition: RestartPolicyCondition.ANY });
    const doubted = [null, always].map((restart) => {
      const container = make("ContainerSpec");
      const spec = make("TaskSpec", { runtime: "container", container, restart });
      const task = make("Task", { spec, serviceAnnotations });
      return restartsUnlessComplete(taskOfExtra(task, make("ExtraContainer", { container })));
    });
    assert.deepEqual(doubted, [true, false]);
  });
});

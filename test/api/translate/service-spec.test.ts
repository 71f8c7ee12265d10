import assert from "node:assert/strict";
import * as fc from "fast-check";
import { JsonObject } from "../../../api/json-object.ts";
import { readServiceSpec, serviceSpecJson } from "../../../api/translate/service-spec.ts";
import { codec } from "../../../proto/codec.ts";
import type { ServiceSpec } from "../../../proto/generated.ts";

const word = fc.string({ minLength: 0, maxLength: 6 });
const words = fc.array(word, { maxLength: 3 });
const count = fc.nat({ max: 5 });
const duration = fc.constantFrom(0, 1, 1_000_000_000, 7_776_000_000_000_000);
const flag = fc.boolean();
const labels = fc.dictionary(
  word.filter((key) => !key.startsWith("skep.")),
  word,
);

/** An object whose fields may all be missing or null, as clients send them. */
function some(fields: Record<string, fc.Arbitrary<unknown>>): fc.Arbitrary<object> {
  const nullable = Object.entries(fields).map(([key, value]) => [key, fc.option(value)] as const);
  return fc.record(Object.fromEntries(nullable), { requiredKeys: [] });
}

const list = (item: fc.Arbitrary<unknown>): fc.Arbitrary<unknown[]> =>
  fc.array(item, { maxLength: 2 });
const oneOf = (...choices: readonly string[]): fc.Arbitrary<string> =>
  fc.constantFrom("", ...choices);

const driver = some({ Name: word, Options: labels });
const file = some({ Name: word, UID: word, GID: word, Mode: count });
const resources = some({
  NanoCPUs: count,
  MemoryBytes: count,
  Pids: count,
  GenericResources: list(
    fc.oneof(
      fc.record({ NamedResourceSpec: some({ Kind: word, Value: word }) }),
      fc.record({ DiscreteResourceSpec: some({ Kind: word, Value: count }) }),
    ),
  ),
});

const workload = {
  Labels: labels,
  Command: words,
  Hostname: word,
  Env: words,
  Dir: word,
  User: word,
  StopSignal: word,
  StopGracePeriod: duration,
  Mounts: list(
    some({
      Type: oneOf("bind", "volume", "tmpfs", "npipe", "cluster"),
      Source: word,
      Target: word,
      ReadOnly: flag,
      Consistency: oneOf("cached", "delegated", "consistent", "default"),
      BindOptions: some({ Propagation: oneOf("rshared", "private"), NonRecursive: flag }),
      VolumeOptions: some({ NoCopy: flag, Labels: labels, Subpath: word, DriverConfig: driver }),
      TmpfsOptions: some({ SizeBytes: count, Mode: count, Options: list(words) }),
    }),
  ),
  Healthcheck: some({ Test: words, Interval: duration, Retries: count, StartInterval: duration }),
  Secrets: list(some({ File: file, SecretID: word, SecretName: word })),
  Configs: list(
    fc.oneof(
      fc.record({ File: file, ConfigID: word, ConfigName: word }),
      fc.record({ Runtime: fc.constant({}), ConfigID: word }),
    ),
  ),
  Ulimits: list(some({ Name: word, Hard: count, Soft: count })),
};

const container = some({
  ...workload,
  Image: word,
  Args: words,
  Groups: words,
  Privileges: some({
    CredentialSpec: fc.oneof(
      fc.record({ File: fc.constant("f") }),
      fc.record({ Registry: fc.constant("r") }),
      fc.record({ Config: fc.constant("c") }),
    ),
    SELinuxContext: some({ Disable: flag, User: word, Role: word, Type: word, Level: word }),
    Seccomp: some({ Mode: oneOf("default", "unconfined", "custom"), Profile: oneOf("e30=") }),
    AppArmor: some({ Mode: oneOf("default", "disabled") }),
    NoNewPrivileges: flag,
  }),
  Init: flag,
  TTY: flag,
  OpenStdin: flag,
  ReadOnly: flag,
  Hosts: words,
  DNSConfig: some({ Nameservers: words, Search: words, Options: words }),
  Isolation: oneOf("default", "process", "hyperv"),
  Sysctls: labels,
  CapabilityAdd: words,
  CapabilityDrop: words,
  OomScoreAdj: count,
});

const restOfTemplate = {
  Resources: some({ Limits: resources, Reservations: resources, SwapBytes: count }),
  RestartPolicy: some({
    Condition: oneOf("none", "on-failure", "any"),
    Delay: duration,
    MaxAttempts: count,
    Window: duration,
  }),
  Placement: some({
    Constraints: words,
    Preferences: list(some({ Spread: some({ SpreadDescriptor: word }) })),
    MaxReplicas: count,
    Platforms: list(some({ Architecture: word, OS: word })),
  }),
  Networks: list(some({ Target: word, Aliases: words, DriverOpts: labels })),
  LogDriver: driver,
  ForceUpdate: count,
  Runtime: oneOf("container"),
};

const update = some({
  Parallelism: count,
  Delay: duration,
  FailureAction: oneOf("pause", "continue", "rollback"),
  Monitor: duration,
  MaxFailureRatio: fc.constantFrom(0, 0.25, 1),
  Order: oneOf("stop-first", "start-first"),
});

const restOfSpec = {
  Name: word,
  Mode: fc.oneof(
    fc.constant({}),
    fc.record({ Replicated: some({ Replicas: count }) }),
    fc.constant({ Global: {} }),
    fc.record({ ReplicatedJob: some({ MaxConcurrent: count, TotalCompletions: count }) }),
    fc.constant({ GlobalJob: {} }),
  ),
  UpdateConfig: update,
  RollbackConfig: update,
  EndpointSpec: some({
    Mode: oneOf("vip", "dnsrr"),
    Ports: list(
      some({
        Name: word,
        Protocol: oneOf("tcp", "udp", "sctp"),
        TargetPort: count,
        PublishedPort: count,
        PublishMode: oneOf("ingress", "host"),
      }),
    ),
  }),
};

const placementLabels = {
  "skep.strategy": oneOf("spread", "binpack", "random"),
  "skep.affinity": oneOf("a", "a=b,c"),
  "skep.anti-affinity": oneOf("d"),
  "skep.scheduler": oneOf("mine"),
  "skep.depends-on": oneOf("db", "db:healthy,init:completed"),
  "skep.update.steps": oneOf("10%, pause 5m, 50%, wait", "wait", "100%"),
  "skep.update.gate.command": oneOf("test -f '/a  b'"),
  "skep.update.gate.metric": oneOf("http://m/q?a=b,c < 0.01", "https://m >=-3"),
  "skep.update.deadline": oneOf("1h30m"),
  "skep.network.external-policy": oneOf("cluster", "local"),
  "skep.network.proxy-protocol": oneOf("none", "v1", "v2"),
  "skep.network.session-affinity": oneOf("none", "client-address"),
  "skep.autoscale": oneOf(
    "max=3,cpu=70%",
    "min=2,max=20,cpu=150%,memory=80%,connections=50/s,cool-down=90s,dry-run",
    "max=9, metric=http://monitoring/query?sum(a,b) / 0.5",
  ),
};
const schedule = fc.record({
  "skep.schedule": fc.constant("* * * * *"),
  "skep.schedule.time-zone": oneOf("Europe/Berlin"),
  "skep.schedule.concurrency": oneOf("allow", "forbid", "replace"),
  "skep.schedule.starting-deadline": oneOf("1m30s"),
});

const containerService = fc.record({
  ...restOfSpec,
  Labels: fc
    .tuple(
      labels,
      fc.record({
        ...placementLabels,
        "skep.privileged": oneOf("true", "false"),
        "skep.engine-socket": oneOf("own"),
        "skep.host-namespaces": oneOf("pid", "ipc,uts"),
        "skep.device-cgroup-rules": oneOf("c 1:3 r,b 7:* rwm"),
      }),
      fc.oneof(fc.constant({}), schedule),
    )
    .map((parts) => Object.assign({}, ...parts) as object),
  TaskTemplate: fc
    .tuple(some(restOfTemplate), container)
    .map(([rest, ContainerSpec]) => ({ ...rest, ContainerSpec: ContainerSpec ?? {} })),
});

const processService = fc.record({
  ...restOfSpec,
  Labels: fc
    .tuple(labels, fc.record({ ...placementLabels, "skep.root-fs": oneOf("/srv/root") }))
    .map((parts) => Object.assign({}, ...parts, { "skep.runtime": "process" }) as object),
  TaskTemplate: fc.record({
    ...restOfTemplate,
    ContainerSpec: some(workload).map((fields) => ({ ...fields, Image: "process", Args: ["x"] })),
  }),
});

const read = (json: object): ServiceSpec =>
  readServiceSpec(JsonObject.parse(JSON.stringify(json)), "");

describe("service specs", () => {
  it("round-trip through their JSON form", async () => {
    await fc.assert(
      fc.property(fc.oneof(containerService, processService), (json) => {
        const spec = read(json);
        assert.deepEqual(read(serviceSpecJson(spec)), spec);
      }),
    );
  });

  it("print release settings as users write them, so that stacks show no difference", () => {
    const Labels = {
      "skep.update.steps": "10%, pause 5m, 50%, pause 1h30m, wait, pause 1m5s, pause 2h0m10s",
      "skep.update.gate.command": "sh -c 'test -f /ready'",
      "skep.update.gate.metric": "http://monitoring.example/q?a=b < 0.01",
      "skep.update.deadline": "10h",
    };
    const TaskTemplate = { ContainerSpec: { Image: "web" } };
    assert.deepEqual(
      serviceSpecJson(read({ Name: "web", Labels, TaskTemplate }))["Labels"],
      Labels,
    );
  });

  it("print the client policy, except for the defaults", () => {
    const set = {
      "skep.network.external-policy": "local",
      "skep.network.proxy-protocol": "v2",
      "skep.network.session-affinity": "client-address",
    };
    const defaults = {
      "skep.network.external-policy": "cluster",
      "skep.network.proxy-protocol": "none",
      "skep.network.session-affinity": "none",
    };
    const TaskTemplate = { ContainerSpec: { Image: "web" } };
    const printed = (Labels: object): unknown =>
      serviceSpecJson(read({ Name: "web", Labels, TaskTemplate }))["Labels"];
    assert.deepEqual(printed(set), set);
    assert.deepEqual(printed(defaults), {});
    assert.equal(read({ Name: "web", Labels: defaults, TaskTemplate }).clientPolicy, null);
  });

  it("print the same after encoding and decoding", async () => {
    await fc.assert(
      fc.property(fc.oneof(containerService, processService), (json) => {
        const spec = read(json);
        const wire = codec("ServiceSpec");
        const carried = wire.decode(wire.encode(spec));
        assert.equal(
          JSON.stringify(serviceSpecJson(carried)),
          JSON.stringify(serviceSpecJson(spec)),
        );
      }),
    );
  });

  it("are parsed with case-insensitive keys", async () => {
    const raise = (value: unknown): unknown => {
      if (Array.isArray(value)) return value.map(raise);
      return typeof value === "object" && value !== null
        ? Object.fromEntries(Object.entries(value).map(([k, v]) => [k.toUpperCase(), raise(v)]))
        : value;
    };
    const template = some(restOfTemplate).map((rest) => ({ ...rest, ContainerSpec: {} }));
    const plain = fc
      .record({ ...restOfSpec, TaskTemplate: template })
      .filter((json) => !JSON.stringify(json).includes("Opt"));
    await fc.assert(
      fc.property(plain, (json) => {
        assert.deepEqual(read(raise(json) as object), read(json));
      }),
    );
  });
});

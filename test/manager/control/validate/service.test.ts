import assert from "node:assert/strict";
import * as fc from "fast-check";
import { isSwarmError, type SwarmError } from "../../../../lib/errors.ts";
import { checkService } from "../../../../manager/control/validate/service.ts";
import { codec, make, type Fields } from "../../../../proto/codec.ts";
import {
  ClientPolicyExternalPolicy,
  ClientPolicyProxyProtocol,
  ClientPolicySessionAffinity,
  EndpointSpecMode,
  MountType,
  PortProtocol,
  PublishMode,
  type Autoscale,
  type ContainerSpec,
  type PlacementStrategy,
  type PortConfig,
  type ProcessSpec,
  type Resources,
  type ServiceSpec,
  type TaskSpec,
  type UpdateConfig,
  type VolumeBackup,
} from "../../../../proto/generated.ts";
import { aServiceSpec } from "../harness.ts";

const BASE = make("ContainerSpec", { image: "busybox" });
const container = (fields: Fields<ContainerSpec>, rest: Fields<TaskSpec> = {}) => ({
  task: make("TaskSpec", { ...rest, runtime: "container", container: { ...BASE, ...fields } }),
});
const task = (fields: Fields<TaskSpec>): Fields<ServiceSpec> => container({}, fields);
const process = (fields: Fields<ProcessSpec>): Fields<ServiceSpec> => ({
  task: make("TaskSpec", {
    runtime: "process",
    process: make("ProcessSpec", { command: ["sleep", "1"], ...fields }),
  }),
});
const limits = (fields: Fields<Resources>) =>
  task({
    resources: make("ResourceRequirements", { limits: make("Resources", fields) }),
  });
const ports = (mode: EndpointSpecMode, ...configs: Fields<PortConfig>[]): Fields<ServiceSpec> => ({
  endpoint: make("EndpointSpec", {
    mode,
    ports: configs.map((fields) => make("PortConfig", { targetPort: 80, ...fields })),
  }),
});
const updating = (fields: Fields<UpdateConfig>): Fields<ServiceSpec> => ({
  update: make("UpdateConfig", fields),
});
const autoscale = (fields: Fields<Autoscale>): Fields<ServiceSpec> => ({
  autoscale: make("Autoscale", { replicasMin: 1, replicasMax: 4, cpuPerCent: 70, ...fields }),
});
const placed = (...constraints: string[]) =>
  task({ placement: make("Placement", { constraints }) });
const backedUp = (
  fields: Fields<VolumeBackup>,
  runtime: typeof process | typeof container = container,
): Fields<ServiceSpec> => ({
  ...runtime({
    mounts: [make("Mount", { type: MountType.VOLUME, source: "data", target: "/data" })],
  }),
  volumeBackup: make("VolumeBackup", { cron: "0 3 * * *", pause: true, ...fields }),
});
const file = (name: string) => make("FileTarget", { name });

function errorOf(fields: Fields<ServiceSpec>, name = "web"): SwarmError | undefined {
  try {
    checkService(aServiceSpec(name, fields));
    return undefined;
  } catch (error) {
    assert(isSwarmError(error), String(error));
    return error;
  }
}

const REFUSED: [string, Fields<ServiceSpec>][] = [
  ["TaskSpec: missing runtime", { task: null }],
  [
    "skep.backup.pause and skep.backup.stop exclude each other: remove one",
    backedUp({ stop: true }),
  ],
  [
    "skep.backup.pause-limit is of no use with a stop or a dump, unless skep.backup.pause=true",
    backedUp({ pause: false, stop: true, pauseLimitNs: 1e9 }),
  ],
  ["skep.backup.pause-limit must be between 1s and 1h", backedUp({ pauseLimitNs: 1e8 })],
  ["skep.backup.pause-limit must be between 1s and 1h", backedUp({ pauseLimitNs: 3_601e9 })],
  [
    'unknown ulimit "files": use one of as, core, cpu, data, fsize, locks, memlock, msgqueue, nice, ' +
      "nofile, nproc, rss, rtprio, rttime, sigpending, stack",
    container({ ulimits: [{ name: "files", soft: 1, hard: 1 }] }),
  ],
  ["TaskSpec: missing runtime", { task: make("TaskSpec") }],
  ["ContainerSpec: image reference must be provided", container({ image: "" })],
  ['ContainerSpec: "Nginx" is not a valid repository/tag', container({ image: "Nginx" })],
  ['ContainerSpec: "a b" is not a valid repository/tag', container({ image: "a b" })],
  ["invalid cpu value 0.0001: Must be at least 0.001", limits({ nanoCpus: 1e5 })],
  ["invalid memory value 1000: Must be at least 4MiB", limits({ memoryBytes: 1000 })],
  ["invalid memory value -1: Must be at least 4MiB", limits({ memoryBytes: -1 })],
  [
    "a limit for swap needs a limit for memory: set Limits.MemoryBytes (--limit-memory) as well",
    task({ resources: make("ResourceRequirements", { swapBytes: { value: 5 } }) }),
  ],
  [
    "invalid memory swappiness 101: Must be between -1 and 100",
    task({ resources: make("ResourceRequirements", { memorySwappiness: { value: 101 } }) }),
  ],
  [
    "TaskSpec: restart-delay cannot be negative",
    task({ restart: make("RestartPolicy", { delayNs: { value: -1 } }) }),
  ],
  [
    "TaskSpec: restart-window cannot be negative",
    task({ restart: make("RestartPolicy", { windowNs: { value: -1 } }) }),
  ],
  ["invalid RestartCondition: 9", task({ restart: make("RestartPolicy", { condition: 9 as 0 }) })],
  ["TaskSpec: update-delay cannot be negative", updating({ delayNs: -1 })],
  ["TaskSpec: update-monitor cannot be negative", updating({ monitorNs: { value: -1 } })],
  [
    "TaskSpec: update-maxfailureratio cannot be less than 0 or bigger than 1",
    updating({ maxFailureRatio: 1.5 }),
  ],
  [
    "TaskSpec: update-maxfailureratio cannot be less than 0 or bigger than 1",
    updating({ maxFailureRatio: Number.NaN }),
  ],
  [
    "Jobs may not have an update config",
    { mode: "globalJob", globalJob: {}, ...updating({}) } as Fields<ServiceSpec>,
  ],
  [
    "Number of replicas must be non-negative",
    { mode: "replicated", replicated: { replicas: 2 ** 64 - 1 } },
  ],
  [
    "Maximum concurrent jobs must not be negative",
    { mode: "replicatedJob", replicatedJob: { maxConcurrent: -1, totalCompletions: 1 } },
  ],
  [
    "ContainerSpec: duplicate mount point: /data",
    container({
      mounts: ["a", "b"].map((source) =>
        make("Mount", { type: MountType.VOLUME, source, target: "/data" }),
      ),
    }),
  ],
  [
    "ContainerSpec: Interval in HealthConfig cannot be less than 1ms",
    container({ healthcheck: make("HealthConfig", { intervalNs: 10 }) }),
  ],
  [
    "ContainerSpec: StartPeriod in HealthConfig cannot be less than 1ms",
    container({ healthcheck: make("HealthConfig", { startPeriodNs: -1 }) }),
  ],
  [
    'ContainerSpec: environment: unknown field .Node.Name in template "A={{.Node.Name}}"',
    container({ env: ["A={{.Node.Name}}"] }),
  ],
  [
    'ContainerSpec: hostname: unclosed action in template "{{.Node.ID"',
    container({ hostname: "{{.Node.ID" }),
  ],
  [
    "malformed secret reference",
    container({ secrets: [make("SecretReference", { secretId: "s", file: file("f") })] }),
  ],
  [
    "malformed file secret reference, invalid target file name provided",
    container({
      secrets: [make("SecretReference", { secretId: "s", secretName: "s", file: file("") })],
    }),
  ],
  [
    "secret references 'a' and 'b' have a conflicting target: 'f'",
    container({
      secrets: ["a", "b"].map((name) =>
        make("SecretReference", { secretId: name, secretName: name, file: file("f") }),
      ),
    }),
  ],
  [
    "CredentialSpec references config 'c1', but that config isn't in config references " +
      "with RuntimeTarget",
    container({
      privileges: make("Privileges", { credentialSpec: { source: "config", config: "c1" } }),
    }),
  ],
  [
    "EndpointSpec: port published with ingress mode can't be used with dnsrr mode",
    ports(EndpointSpecMode.DNSRR, { publishedPort: 80 }),
  ],
  [
    "EndpointSpec: duplicate published ports provided",
    ports(EndpointSpecMode.VIP, { publishedPort: 80 }, { publishedPort: 80, targetPort: 81 }),
  ],
  [
    "the PROXY protocol is for TCP: publish port 53/udp in a service without --proxy-protocol, or with mode=host",
    {
      ...ports(EndpointSpecMode.VIP, {}, { targetPort: 53, protocol: PortProtocol.UDP }),
      clientPolicy: make("ClientPolicy", { proxyProtocol: ClientPolicyProxyProtocol.V1 }),
    },
  ],
  [
    "session affinity needs a virtual address: with endpoint mode dnsrr, clients choose a task themselves",
    {
      ...ports(EndpointSpecMode.DNSRR),
      clientPolicy: make("ClientPolicy", {
        sessionAffinity: ClientPolicySessionAffinity.CLIENT_ADDRESS,
      }),
    },
  ],
  [
    "autoscale is for replicated services: other modes have no replica count",
    { ...autoscale({}), mode: "global", global: {} },
  ],
  ["autoscale needs a max of at least 5, not 4", autoscale({ replicasMin: 5 })],
  [
    "autoscale with min=0 needs a TCP port published in ingress mode, or a metric: otherwise nothing triggers a scale-up from zero",
    autoscale({ replicasMin: 0 }),
  ],
  [
    "autoscale with min=0 holds clients while there is no task, and external-policy=local refuses them: use min=1",
    {
      ...autoscale({ replicasMin: 0 }),
      clientPolicy: make("ClientPolicy", { externalPolicy: ClientPolicyExternalPolicy.LOCAL }),
    },
  ],
  [
    'autoscale needs a target: cpu=70%, memory=80%, connections=50/s or "metric=URL / NUMBER"',
    autoscale({ cpuPerCent: 0 }),
  ],
  [
    "the metric of autoscale needs an http or https URL of 2048 characters at most",
    autoscale({ metric: make("ScaleMetric", { url: "file:///etc/passwd", perTask: 1 }) }),
  ],
  [
    "the URL of autoscale must not contain credentials: everyone who sees the service sees it",
    autoscale({ metric: make("ScaleMetric", { url: "http://a:b@host/", perTask: 1 }) }),
  ],
  [
    "autoscale needs to know how much of the metric one task can take",
    autoscale({ metric: make("ScaleMetric", { url: "http://host/", perTask: 0 }) }),
  ],
  ["the cool-down of autoscale can take 1h at most, not 1h0m1s", autoscale({ coolDownNs: 3601e9 })],
  [
    "autoscale by memory needs a memory limit to compare with: set --limit-memory",
    autoscale({ memoryPerCent: 80 }),
  ],
  ["autoscale: no task can use 101% of its memory limit", autoscale({ memoryPerCent: 101 })],
  ["EndpointSpec: invalid target port 0", ports(EndpointSpecMode.VIP, { targetPort: 0 })],
  [
    "EndpointSpec: invalid published port 70000",
    ports(EndpointSpecMode.VIP, { publishedPort: 70_000 }),
  ],
  ["key 'node.@' is invalid", placed("node.@==x")],
  [
    "invalid placement strategy: 9",
    task({ placement: make("Placement", { strategy: 9 as PlacementStrategy }) }),
  ],
  ["ProcessSpec: a command must be provided", process({ command: [] })],
  ['ProcessSpec: environment "=x" must have the form KEY=value', process({ env: ["=x"] })],
  [
    'ProcessSpec: the working directory must be an absolute path, not "tmp"',
    process({ dir: "tmp" }),
  ],
  ["a schedule needs the mode replicated-job or global-job", { schedule: make("Schedule") }],
  [
    "service web cannot depend on itself",
    { dependsOn: [make("ServiceDependency", { serviceName: "WEB" })] },
  ],
  ["forceUpdate is out of range", task({ forceUpdate: 2 ** 64 })],
];

const ACCEPTED: [string, Fields<ServiceSpec>][] = [
  [
    "an image with registry, tag and digest",
    container({ image: `r.example:5000/a/b_c:v1@sha256:${"a".repeat(64)}` }),
  ],
  ["no replicas at all", { mode: "replicated", replicated: { replicas: 0 } }],
  ["several ports to be chosen", ports(EndpointSpecMode.VIP, {}, {})],
  [
    "one port for two protocols",
    ports(EndpointSpecMode.VIP, { publishedPort: 53 }, { publishedPort: 53, protocol: 1 }),
  ],
  [
    "host ports without a virtual IP",
    ports(EndpointSpecMode.DNSRR, { publishedPort: 80, publishMode: PublishMode.HOST }),
  ],
  [
    "the known templates",
    container({ env: ["A={{.Task.Slot}}.{{.Service.Labels.x}}"], hostname: "{{.Node.Hostname}}" }),
  ],
  [
    "unlimited swap and a swappiness, without any limit",
    task({
      resources: make("ResourceRequirements", {
        swapBytes: { value: -1 },
        memorySwappiness: { value: 100 },
      }),
    }),
  ],
  ["the smallest resources", limits({ nanoCpus: 1e6, memoryBytes: 4 << 20 })],
  ["a process", process({ env: ["A=", "B={{.Task.Name}}"], dir: "/tmp" })],
  ["every operator", placed("node.role==manager", "node.labels.a != b")],
  [
    "a nightly job",
    {
      mode: "globalJob",
      globalJob: {},
      schedule: make("Schedule", { cron: "0 3 * * *", timeZone: "Europe/Zurich" }),
    },
  ],
  ...[0.01, -0.5, -3, 1e30].map((limit): [string, Fields<ServiceSpec>] => [
    `a gate with the limit ${limit}`,
    { release: make("Release", { gateMetric: make("MetricGate", { url: "http://m/", limit }) }) },
  ]),
  [
    "a fraction of a metric for each task",
    autoscale({ metric: make("ScaleMetric", { url: "http://m/", perTask: 0.25 }) }),
  ],
  ["delays of a year", updating({ delayNs: 365 * 86_400e9 })],
];

describe("control: validation of a service", () => {
  for (const [text, fields] of REFUSED)
    it(`refuses: ${text}`, () => {
      const error = errorOf(fields);
      assert.equal(error?.message, text);
      assert.equal(error.code, "invalid");
    });

  for (const [what, fields] of ACCEPTED)
    it(`accepts ${what}`, () => assert.equal(errorOf(fields), undefined));

  it("refuses a constraint without an operator", () => {
    assert.match(errorOf(placed("node.id"))?.message ?? "", /expected one operator from ==, !=/);
  });

  it("does not validate template fields inside with and range blocks", () => {
    const env = ["A={{with .Service}}{{.Name}}{{end}}", "B={{range .Service.Labels}}{{.}}{{end}}"];
    assert.equal(errorOf(container({ env })), undefined);
  });

  it("rejects services with the network attachment runtime", () => {
    const spec = make("TaskSpec", { runtime: "attachment", attachment: { containerId: "c" } });
    assert.equal(errorOf({ task: spec })?.code, "unimplemented");
  });

  it("accepts exactly the names that are valid in a host name", async () => {
    const letter = fc.constantFrom("a", "z", "A", "Z", "0", "9");
    const name = fc.array(fc.oneof(letter, fc.constantFrom("-", "_", ".", " ", "é")), {
      minLength: 1,
      maxLength: 70,
    });
    await fc.assert(
      fc.property(name, (characters) => {
        const text = characters.join("");
        const fit =
          text.length <= 63 &&
          characters.every((c) => /[a-zA-Z0-9_-]/.test(c)) &&
          /[a-zA-Z0-9]/.test(text[0] ?? "") &&
          /[a-zA-Z0-9]/.test(text.at(-1) ?? "");
        assert.equal(errorOf({}, text) === undefined, fit);
      }),
    );
  });

  it("rejects numbers that would not survive encoding", async () => {
    await fc.assert(
      fc.property(fc.oneof(fc.double(), fc.integer(), fc.maxSafeInteger()), (value) => {
        const count = value + 0; // turns -0 into 0
        const spec = aServiceSpec("web", {
          ...task({ forceUpdate: count }),
          ...updating({ delayNs: count * 1e9 }),
        });
        try {
          checkService(spec);
        } catch {
          return;
        }
        const messages = codec("ServiceSpec");
        const copy = messages.decode(messages.encode(spec));
        assert.equal(copy.task?.forceUpdate, count);
        assert.equal(copy.update?.delayNs, count * 1e9);
      }),
    );
  });
});

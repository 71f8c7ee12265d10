/**
 * Which values an operator may set in each field. Whatever the table does not list needs an admin, so a new field is
 * refused until it has a row. The model is Kubernetes' "baseline" Pod Security Standard: no control over a node.
 */
import { posix } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { Tree } from "../../lib/json-tree.ts";
import { isDefaultCapability, isNamespacedSysctl } from "../../contract/api/host-access.ts";
import { isHarmlessTmpfsOption } from "../../contract/api/tmpfs.ts";
import { asksForRootOrGroups, isUnsafeTarget, needsGrant } from "../../model/confinement.ts";
import { isOverlayDriver, MTU_OPTION } from "../../model/overlay.ts";
import { make, messageType } from "../../proto/codec.ts";
import { MountType, type Messages } from "../../proto/generated.ts";
import { typeName } from "../../proto/type-name.ts";
import { logPrivileges } from "./log-rules.ts";

/** What the rules need to know of the swarm. */
export interface RuleContext {
  /** The Unix accounts on nodes under which an admin has allowed processes to run. */
  readonly accounts: readonly string[];
  /** The addresses and host names of the nodes. */
  readonly nodeNames: readonly string[];
}

/**
 * Describes the settings in a field's value that need an admin. It judges the whole value, including nested messages.
 */
type Rule<V, M> = (value: V, message: M, context: RuleContext) => readonly string[];

type Fields<M> = M extends unknown ? keyof M : never;
type ValueOf<M, K> = M extends unknown ? (K extends keyof M ? M[K] : never) : never;

/** `any` names the fields that may have any value. A message in one of them is judged by its own row. */
type Row<M> = { readonly any: string } & { readonly [K in Fields<M>]?: Rule<ValueOf<M, K>, M> };

/** The engine's own score. A task with a lower one would make the kernel kill the engine first. */
const ENGINE_OOM_SCORE = -500;

/** Options of an overlay that affect only its own traffic. */
const PLAIN_NETWORK_OPTIONS: readonly string[] = ["encrypted", MTU_OPTION];

const when = (isRefused: unknown, text: string): readonly string[] => (isRefused ? [text] : []);
const never = (text: string) => (value: unknown) => when(value, text);
const each = (describe: (entry: string) => string) => (entries: readonly string[]) =>
  entries.map(describe);

const UNPROTECTED = "a container with reduced protection";
const UNKNOWN_USER = "a process without an ordinary user (--user), or with groups";

const metric = (url: string): readonly string[] =>
  when(url, `a metric at ${url}: the managers would read it from their own network`);

/** The rules that containers and processes share. */
const WORKLOAD = {
  devices: each((device) => `the device ${device}`),
  capabilityAdd: (added: readonly string[]) =>
    added.filter((one) => !isDefaultCapability(one)).map((one) => `the capability ${one}`),
  // Some limits of netfilter apply to the whole node, although each network namespace shows them.
  sysctls: (sysctls: object) =>
    Object.keys(sysctls)
      .filter((name) => !isNamespacedSysctl(name) || /^net\.(netfilter\.|nf_)/.test(name))
      .map((name) => `the sysctl ${name}`),
};
const WORKLOAD_FIELDS =
  "command env dir hostname labels secrets configs ulimits hosts dnsConfig healthcheck " +
  "readOnly stopSignal stopGracePeriodNs capabilityDrop";

/** Volumes are created by mounts: only admins may use the routes that create them directly. */
export const OPERATOR_RULES: { readonly [K in keyof Messages]?: Row<Messages[K]> } = {
  ServiceSpec: {
    any:
      "annotations task replicated global replicatedJob globalJob update rollback endpoint schedule " +
      "dependsOn networksBesideTask release clientPolicy autoscale replaceAfter volumeBackup " +
      "priority preemptible minAvailable needsNoBackup stopped stopTimeoutNs https fixedAddresses",
  },
  // The leader checks the sites' domain names against those granted to the team, and scope.ts checks who owns the
  // secrets for passwords and certificates.
  Https: {
    any:
      "password passwordId certificateId hasWildcards allow compresses logs " +
      "sites protocol affinity redirectsWww certificate leavesTls",
  },
  Site: { any: "name path port" },
  TaskSpec: {
    any:
      "container process resources restart placement networks forceUpdate resourceReferences " +
      "sidecars preStart readiness liveness dataTargets",
    attachment: never("the attachment of a container"),
    generic: (generic) => when(generic, `a task of the kind ${generic?.kind}`),
    logDriver: (driver, _, { nodeNames }) => logPrivileges(driver, nodeNames),
  },
  ExtraContainer: {
    any: "name container resources perReplica noVolumes",
    logDriver: (driver, _, { nodeNames }) => logPrivileges(driver, nodeNames),
  },
  ContainerSpec: {
    any:
      `${WORKLOAD_FIELDS} image mounts args user groups privileges init tty openStdin registryAuth isolation ` +
      "ownEngineSocket awaitsAttach postStart preStop secretEnv sidecarStop sidecarEssential " +
      "writableSecrets readOnlyDirectories",
    ...WORKLOAD,
    privileged: never("a privileged container"),
    hostNamespaces: each((namespace) => `the node's ${namespace} namespace`),
    deviceCgroupRules: each((rule) => `the devices ${rule}`),
    oomScoreAdj: (score) => when(score <= ENGINE_OOM_SCORE, `the OOM score ${score}`),
  },
  // A process sees the node's own files, and can open every socket that its user and groups may open.
  ProcessSpec: {
    any: `${WORKLOAD_FIELDS} noNewPrivileges`,
    ...WORKLOAD,
    // The node checks these again, with its own links and the templates expanded.
    mounts: (mounts, _, context) => {
      const targets = mounts.map(({ target }) => posix.resolve("/", target));
      return mounts.flatMap((mount, at) => [
        ...privilegesIn("Mount", mount, context),
        ...when(mount.volume?.subpath, "a process with a volume's subpath"),
        ...when(
          isUnsafeTarget(targets[at] ?? "", targets.toSpliced(at, 1)),
          `a process with a mount over ${mount.target}`,
        ),
      ]);
    },
    rootFs: (path) => when(path, `the node's ${path}`),
    groups: (groups) => when(groups.length, UNKNOWN_USER),
    user: (user, process, { accounts }) =>
      asksForRootOrGroups(process)
        ? [UNKNOWN_USER]
        : when(needsGrant(user) && !accounts.includes(user), `the node's account ${user}`),
  },
  Hook: { any: "command env user dir", privileged: never("a privileged hook") },
  RunAsk: { any: "service exec replacesEntrypoint volumesOfSlot" },
  // Only the leader may set a command's confinement, which lists the accounts of the node that it may run as.
  ExecAsk: { any: "command env user dir stdin terminal", confinement: never("a confinement") },
  Privileges: {
    any: "credentialSpec noNewPrivileges",
    // An SELinux type such as spc_t is unconfined, and a level gives access to the files of other containers.
    selinuxContext: (context) => when(Object.values(context ?? {}).some(Boolean), UNPROTECTED),
    seccomp: (seccomp) => when(!["", "default"].includes(seccomp?.mode ?? ""), UNPROTECTED),
    apparmor: (apparmor) => when(!["", "default"].includes(apparmor?.mode ?? ""), UNPROTECTED),
  },
  // A real-time task can keep swarmd and the engine from running.
  Ulimit: {
    any: "soft hard",
    name: (name, { soft, hard }) => when(name === "rtprio" && (soft || hard), "the ulimit rtprio"),
  },
  Mount: {
    any: "source target readOnly consistency bind tmpfs",
    type: (type, { source }) =>
      when(
        type !== MountType.VOLUME && type !== MountType.TMPFS && type !== MountType.CLUSTER,
        `the node's ${source}`,
      ),
    volume: (volume, { source }, context) => [
      // Options of a driver can mount any path or device of the node.
      ...when(Object.keys(volume?.driver?.options ?? {}).length, `options of the volume ${source}`),
      ...privilegesIn("MountVolumeOptions", volume, context),
    ],
  },
  MountTmpfsOption: {
    any: "",
    words: (words) =>
      when(!isHarmlessTmpfsOption(words.join("=")), `the tmpfs option ${words.join("=")}`),
  },
  MetricGate: { any: "comparison limit", url: metric },
  ScaleMetric: { any: "perTask", url: metric },
  NetworkSpec: {
    any: "annotations ipv6Enabled internal attachable",
    driver: (driver) => [
      ...when(
        !driver?.name || !isOverlayDriver(driver.name),
        `the driver ${driver?.name || "bridge"}`,
      ),
      ...Object.keys(driver?.options ?? {})
        .filter((key) => !PLAIN_NETWORK_OPTIONS.includes(key))
        .map((key) => `the option ${key}`),
    ],
    ipam: (ipam) => [
      ...when(ipam?.configs.length, "a chosen subnet"),
      ...Object.keys(ipam?.driver?.options ?? {}).map((key) => `the option ${key}`),
    ],
    ingress: never("the routing mesh (--ingress)"),
    configFrom: never("--config-from"),
  },

  // These messages can name other objects. Who owns those is checked by scope.ts, host-ports.ts, reach.ts and
  // manager/control/data-access.ts.
  Annotations: { any: "name labels" },
  NetworkAttachmentConfig: { any: "target aliases addresses driverOpts nodeNetwork forSites" },
  SecretReference: { any: "secretId secretName file" },
  ConfigReference: { any: "configId configName file runtime" },
  MountVolumeOptions: { any: "noCopy labels driver subpath" },
  PortConfig: { any: "name protocol targetPort publishedPort publishMode hostAddresses" },
  ServiceDependency: { any: "serviceName condition" },

  Affinity: { any: "serviceLabel apart" },
  Autoscale: {
    any: "replicasMin replicasMax cpuPerCent memoryPerCent dryRun coolDownNs metric connectionsPerTask",
  },
  ClientPolicy: { any: "externalPolicy proxyProtocol sessionAffinity" },
  DnsConfig: { any: "nameservers search options" },
  Driver: { any: "name options" },
  EndpointSpec: { any: "mode ports" },
  FileTarget: { any: "name uid gid mode" },
  GenericResource: { any: "named discrete" },
  GenericResourceDiscrete: { any: "kind value" },
  GenericResourceNamed: { any: "kind value" },
  Grace: { any: "durationNs forever" },
  HealthConfig: { any: "test intervalNs timeoutNs retries startPeriodNs startIntervalNs" },
  MountBindOptions: {
    any: "propagation nonRecursive createMountpoint readOnlyNonRecursive readOnlyForceRecursive",
  },
  MountTmpfsOptions: { any: "sizeBytes mode options" },
  OptionalBool: { any: "value" },
  OptionalInt64: { any: "value" },
  Placement: {
    any:
      "constraints preferences platforms maxReplicas strategy affinities scheduler stickyVolumes " +
      "sharedDirectories startsEmpty",
  },
  PlacementPreference: { any: "spreadDescriptor" },
  Platform: { any: "architecture os" },
  PrivilegesCredentialSpec: { any: "file registry config" },
  Probe: { any: "target intervalNs timeoutNs retries startPeriodNs headers forSites" },
  Release: { any: "steps gateCommand gateMetric deadlineNs" },
  ReleaseStep: { any: "perCent pauseNs wait" },
  ReplicatedJobMode: { any: "maxConcurrent totalCompletions" },
  ReplicatedMode: { any: "replicas" },
  ResourceRequirements: { any: "limits reservations swapBytes memorySwappiness" },
  Resources: { any: "nanoCpus memoryBytes generic pids" },
  RestartPolicy: { any: "condition delayNs maxAttempts windowNs" },
  Schedule: { any: "cron timeZone concurrency startingDeadlineNs" },
  TerminalWindow: { any: "rows columns" },
  UpdateConfig: {
    any: "parallelism delayNs failureAction monitorNs maxFailureRatio order progressDeadlineNs",
  },
  VolumeBackup: {
    any: "cron timeZone keep keepDaily keepWeekly keepMonthly command stop timeoutNs pause pauseLimitNs check",
  },
};

function walk(name: keyof Messages, message: Tree, context: RuleContext): readonly string[] {
  // The loop follows the schema, not the row, so no field escapes. A message without a row has no free field.
  const row: Tree = OPERATOR_RULES[name] ?? { any: "" };
  const free = String(row["any"]).split(" ");
  return messageType(name).fieldsArray.flatMap((field) => {
    const value = message[field.name];
    const rule = row[field.name] as Rule<unknown, unknown> | undefined;
    // A rule has the last word on its field: nested messages are checked only if it does that itself.
    if (rule) return rule(value, message, context);
    // A field that the row does not name must have its default.
    if (!free.includes(field.name)) {
      const unset = (make(name) as Tree)[field.name];
      return when(!isDeepStrictEqual(value, unset), `the setting ${name}.${field.name}`);
    }
    // A free field may hold messages, which have their own rows. The value of an enumeration is a number.
    if (!field.resolvedType || !value || typeof value === "number") return [];
    const nested = typeName(field.resolvedType) as keyof Messages;
    const all = field.map ? Object.values(value) : [value].flat();
    return all.flatMap((one) => walk(nested, one as Tree, context));
  });
}

/** Describes the settings in `message` that need an admin. */
export function privilegesIn<K extends keyof Messages>(
  name: K,
  message: Messages[K] | null,
  context: RuleContext = { accounts: [], nodeNames: [] },
): readonly string[] {
  return message ? [...new Set(walk(name, message as Tree, context))] : [];
}

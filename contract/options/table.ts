/** Settings for which Docker's API has no field. They travel as `skep.` labels and are stored in protobuf fields. */
import { INIT_STEPS, SIDECARS } from "../api/extra-containers.ts";
import { briefDuration } from "../../lib/units.ts";
import { AUTOSCALE } from "./autoscale.ts";
import { DIRECTORIES, TARGETS } from "./files.ts";
import { HOOKS } from "./hooks.ts";
import { METRIC_GATE, STEPS } from "./release.ts";
import { ALLOWED_RANGES, SITES } from "../sites/site-option.ts";
import * as values from "./values.ts";
import { PROBE_HEADERS, PROBE_TARGET } from "./probe.ts";

/** One row. Flags, API translation, role checks, `migrate export` and the manual derive from it. */
export interface SkepOption {
  /**
   * Path in `ServiceSpec` or `ClusterSpec`; "" is the spec itself. The name of a oneof stands for the member that is set.
   * Absent if the label changes how Docker's own fields are read (api/translate/service-spec.ts), or is stored as a label.
   */
  readonly field?: string;
  readonly type: values.ValueType;
  /** Flag of `service create` and `service update`, or of `init` and `update`. */
  readonly flag?: string;
  /** `service update` does not have the flag. */
  readonly createOnly?: true;
  readonly help: string;
  /** A label that must be set too. Clearing that one with its flag also clears this one. */
  readonly needs?: string;
  /** The value `false` is refused unless one of these labels is set. */
  readonly falseNeeds?: readonly string[];
  /** Set if api/access/operator-rules.ts refuses it. Names the access to the node that one value gives, for plans. */
  readonly adminOnly?: (value: string) => string;
  /** Set if Docker would run the service wrongly without the option. Completes "Docker cannot …". */
  readonly blocksExport?: string;
  /**
   * Set if an update removes the option only for an empty label, and keeps it if the label is omitted. The reason is
   * that `docker stack deploy` omits the labels that its file lacks.
   */
  readonly explicitRemoval?: true;
}

export type OptionTable = Readonly<Record<string, SkepOption>>;

const STRATEGY = values.choice("", "spread", "binpack", "random");

function probeOptions(flag: string, kind: string, help: string): OptionTable {
  const label = `skep.${flag}`;
  const setting = (
    name: string,
    field: string,
    type: values.ValueType,
    text: string,
  ): OptionTable => ({
    [`${label}.${name}`]: {
      field: `task.${kind}.${field}`,
      type,
      flag: `${flag}-${name}`,
      help: text,
      needs: label,
    },
  });
  const { DURATION } = values;
  return {
    [label]: {
      field: `task.${kind}.target`,
      type: PROBE_TARGET,
      flag,
      help,
      blocksExport: `run ${kind} probes`,
      explicitRemoval: true,
    },
    ...setting("interval", "intervalNs", DURATION, `Time between ${kind} probes (default 10s)`),
    ...setting("timeout", "timeoutNs", DURATION, `Timeout of a ${kind} probe (default 2s)`),
    ...setting(
      "retries",
      "retries",
      values.count(1, 9999),
      `Consecutive failures after which a task is not ${flag} (default 3)`,
    ),
    ...setting(
      "start-period",
      "startPeriodNs",
      DURATION,
      `Time for a task to start before failed ${kind} probes count`,
    ),
    [`${label}.headers`]: {
      field: `task.${kind}.headers`,
      type: PROBE_HEADERS,
      flag: `${flag}-header`,
      help: `Headers of an HTTP ${kind} probe, such as "Host: example.com"`,
      needs: label,
    },
  };
}

export const SERVICE_OPTIONS: OptionTable = {
  "skep.runtime": {
    type: values.choice("container", "process"),
    flag: "runtime",
    help: "Runtime of the tasks, container by default. A process has no image: -- COMMAND [ARG...]",
    createOnly: true,
    blocksExport: "run processes without a container",
  },
  "skep.team": {
    type: values.TEXT,
    help: "Team that owns the service. The API sets it, and only an admin can change it",
  },
  "skep.compose": {
    type: values.BOOLEAN,
    help: "Its stack is in Compose mode. Its replicas then share their volumes on one node, and its name leads to a task that is starting, if no other serves",
    explicitRemoval: true,
  },
  "skep.stopped": {
    field: "stopped",
    type: values.BOOLEAN,
    help: "It runs no tasks, and keeps its replicas, data and settings. swarm stop sets it, and swarm start removes it",
    blocksExport: "keep a service stopped",
  },
  "skep.stopped.timeout": {
    field: "stopTimeoutNs",
    type: values.OPTIONAL_DURATION,
    help: "Replaces the stop grace period for this stop. With 0s, the tasks are killed",
    needs: "skep.stopped",
  },
  "skep.root-fs": {
    field: "task.process.rootFs",
    type: values.TEXT,
    help: "Root file system: the absolute path of a directory or tar file on the node",
    adminOnly: (path) => `root-fs=${path}`,
  },
  "skep.privileged": {
    field: "task.container.privileged",
    type: values.BOOLEAN,
    flag: "privileged",
    help: "Give the containers every capability and device",
    adminOnly: () => "privileged",
    blocksExport: "run a service privileged",
  },
  "skep.host-namespaces": {
    field: "task.container.hostNamespaces",
    type: values.LIST,
    help: "Namespaces to share with the node: cgroup, ipc, pid, user, uts",
    adminOnly: (ns) => `${ns === "user" ? "userns" : ns}=host`,
    blocksExport: "run a service in namespaces of its node",
  },
  "skep.devices": {
    field: "task.runtime.devices",
    type: values.LIST,
    flag: "device",
    help: "Give each task a device of its node (/dev/x[:/dev/y[:rwm]] or a CDI name)",
    adminOnly: (device) => `device=${device}`,
    blocksExport: "give devices to a service",
  },
  "skep.device-cgroup-rules": {
    field: "task.container.deviceCgroupRules",
    type: values.LIST,
    help: 'Device cgroup rules, such as "c 189:* rwm"',
    adminOnly: (rule) => `device-cgroup-rule=${rule}`,
    blocksExport: "give device cgroup rules to a service",
  },
  "skep.engine-socket": {
    field: "task.container.ownEngineSocket",
    type: values.keyword("own"),
    help: "Connect a bind mount of the engine's socket to the engine itself instead of Skep",
  },
  "skep.secret-env": {
    field: "task.container.secretEnv",
    type: values.LIST,
    flag: "secret-env",
    help: "Set a variable to the content of a mounted secret (VARIABLE=TARGET)",
    blocksExport: "set variables from secrets",
    explicitRemoval: true,
  },
  "skep.sidecars": {
    type: SIDECARS,
    help: "Containers that run in each task beside the main one, as JSON",
    blocksExport: "run sidecars",
    explicitRemoval: true,
  },
  "skep.writable-secrets": {
    field: "task.container.writableSecrets",
    type: TARGETS,
    help: "Targets of secrets that the container may write to, as a JSON array. Each node keeps its own copy on disk",
  },
  "skep.read-only-directories": {
    field: "task.container.readOnlyDirectories",
    type: DIRECTORIES,
    help: "Directories that replace a tmpfs or lie in one, as a JSON array of Name, UID, GID and Mode",
  },
  "skep.sidecar.stop": {
    field: "task.container.sidecarStop",
    type: values.choice("auto", "before", "after"),
    help: "For a sidecar: stop before or after the main container. By default before, if it serves that container's traffic",
  },
  "skep.sidecar.essential": {
    field: "task.container.sidecarEssential",
    type: values.OPTIONAL_BOOLEAN,
    help: "For a sidecar: false lets its task start and stay ready without it",
  },
  "skep.pre-start": {
    type: INIT_STEPS,
    help: "Init steps that run before the main container, as JSON",
    blocksExport: "run init steps",
    explicitRemoval: true,
  },
  "skep.post-start": {
    field: "task.container.postStart",
    type: HOOKS,
    help: "Commands that run in the container after it has started, as JSON",
    blocksExport: "run post_start hooks",
    explicitRemoval: true,
  },
  "skep.pre-stop": {
    field: "task.container.preStop",
    type: HOOKS,
    help: "Commands that run in the container before it is stopped, as JSON",
    blocksExport: "run pre_stop hooks",
    explicitRemoval: true,
  },
  "skep.strategy": {
    field: "task.placement.strategy",
    type: STRATEGY,
    flag: "strategy",
    help: "Placement strategy, by default the swarm's",
  },
  "skep.priority": {
    field: "priority",
    type: values.count(0, 1000),
    flag: "priority",
    help: "Priority when room is short, from 0 (the default) to 1000",
  },
  "skep.preemptible": {
    field: "preemptible",
    type: values.BOOLEAN,
    flag: "preemptible",
    help: "Let tasks with a higher priority displace these tasks",
  },
  "skep.affinity": {
    field: "task.placement.affinities",
    type: values.affinities(false),
    flag: "affinity",
    help: "Place near tasks of services with this label (key or key=value)",
  },
  "skep.anti-affinity": {
    field: "task.placement.affinities",
    type: values.affinities(true),
    flag: "anti-affinity",
    help: "Place apart from tasks of services with this label",
  },
  "skep.scheduler": {
    field: "task.placement.scheduler",
    type: values.TEXT,
    flag: "scheduler",
    help: "Name of the external scheduler that places the tasks",
    blocksExport: "use an external scheduler",
  },
  "skep.volume": {
    field: "task.placement",
    type: values.keywords({
      sticky: "stickyVolumes",
      shared: "sharedDirectories",
      "start-empty": "startsEmpty",
    }),
    help: "sticky: a replica waits for the node with its data. shared: all nodes see the same files in its directories. start-empty: if that node is lost or drained, it starts elsewhere without its data",
  },
  "skep.data": {
    field: "task.dataTargets",
    type: values.LIST,
    help: "Targets of mounts that hold data, although they are in a directory for temporary files or logs, such as /var/log",
  },
  "skep.min-available": {
    field: "minAvailable",
    type: values.count(0, 999_999),
    flag: "min-available",
    help: "Number of tasks that updates, drains and other planned stops leave available",
  },
  "skep.schedule": {
    field: "schedule.cron",
    type: values.TEXT,
    flag: "schedule",
    help: "Cron expression for the runs of a job",
    blocksExport: "run a job on a schedule",
  },
  "skep.schedule.time-zone": {
    field: "schedule.timeZone",
    type: values.TEXT,
    flag: "schedule-time-zone",
    help: "IANA name of the schedule's time zone",
    needs: "skep.schedule",
  },
  "skep.schedule.concurrency": {
    field: "schedule.concurrency",
    type: values.choice("allow", "forbid", "replace"),
    flag: "schedule-concurrency",
    help: "What to do when the previous run has not ended",
    needs: "skep.schedule",
  },
  "skep.schedule.starting-deadline": {
    field: "schedule.startingDeadlineNs",
    type: values.DURATION,
    flag: "schedule-starting-deadline",
    help: "How late a missed run may still start",
    needs: "skep.schedule",
  },
  ...probeOptions(
    "ready",
    "readiness",
    "Send a task connections only while this probe passes (http:PORT/PATH or tcp:PORT)",
  ),
  ...probeOptions(
    "live",
    "liveness",
    "Replace a task when this probe fails (http:PORT/PATH or tcp:PORT)",
  ),
  "skep.depends-on": {
    field: "dependsOn",
    type: values.DEPENDENCIES,
    flag: "depends-on",
    help: "Start after SERVICE[:CONDITION]: started (default), healthy or completed",
  },
  "skep.update.deadline": {
    field: "release.deadlineNs",
    type: { ...values.DURATION, format: briefDuration },
    flag: "update-deadline",
    help: "How long an update may take before its failure action",
  },
  "skep.update.gate.command": {
    field: "release.gateCommand",
    type: values.TEXT,
    flag: "update-gate-command",
    help: "Command that has to succeed in a new task before an update continues",
  },
  "skep.update.gate.metric": {
    field: "release.gateMetric",
    type: METRIC_GATE,
    flag: "update-gate-metric",
    help: 'Condition on a metric that must hold for an update to continue ("URL < NUMBER", also <=, >, >=)',
  },
  "skep.update.steps": {
    field: "release.steps",
    type: STEPS,
    flag: "update-steps",
    help: 'Steps of an update, such as "10%, pause 5m, 50%, wait"',
  },
  "skep.https": {
    field: "https.sites",
    type: SITES,
    flag: "https",
    help: "Serve it through the swarm's proxy, as NAME:PORT or NAME/PATH:PORT",
    blocksExport: "serve it over HTTPS",
  },
  "skep.https.protocol": {
    field: "https.protocol",
    type: values.choice("http", "h2c", "grpc", "https"),
    flag: "https-protocol",
    help: "What the service speaks to the proxy. With https, its certificate is not verified",
    needs: "skep.https",
  },
  "skep.https.affinity": {
    field: "https.affinity",
    type: values.choice("none", "cookie"),
    flag: "https-affinity",
    help: "Keep each visitor with one replica, by a cookie",
    needs: "skep.https",
  },
  "skep.https.tls": {
    field: "https.leavesTls",
    type: values.either("proxy", "front"),
    flag: "https-tls",
    help: "Who ends TLS: the swarm's proxy, or a trusted proxy in front of it",
    needs: "skep.https",
  },
  "skep.https.www": {
    field: "https.redirectsWww",
    type: values.BOOLEAN,
    flag: "https-www",
    help: "Redirect www.NAME to each NAME",
    needs: "skep.https",
  },
  "skep.https.certificate": {
    field: "https.certificate",
    type: values.TEXT,
    flag: "https-certificate",
    help: "A secret with your own certificate and its key",
    needs: "skep.https",
  },
  "skep.https.password": {
    field: "https.password",
    type: values.TEXT,
    flag: "https-password",
    help: "Ask visitors for a password from this secret, which has lines USER:PASSWORD",
    needs: "skep.https",
    explicitRemoval: true,
  },
  "skep.https.allow": {
    field: "https.allow",
    type: ALLOWED_RANGES,
    flag: "https-allow",
    help: "Admit only visitors from these address ranges",
    needs: "skep.https",
    explicitRemoval: true,
  },
  "skep.https.compress": {
    field: "https.compresses",
    type: values.BOOLEAN,
    flag: "https-compress",
    help: "Compress the texts that its sites send",
    needs: "skep.https",
  },
  "skep.https.log": {
    field: "https.logs",
    type: values.BOOLEAN,
    flag: "https-log",
    help: "Show the requests to its sites in its log",
    needs: "skep.https",
  },
  "skep.network.addresses": {
    field: "fixedAddresses",
    type: values.LIST,
    help: "Fixed addresses at which its one replica answers on its overlays, as ipv4_address in Compose mode",
    blocksExport: "give a service a fixed address",
  },
  "skep.network.external-policy": {
    field: "clientPolicy.externalPolicy",
    type: values.choice("cluster", "local"),
    flag: "external-policy",
    help: "Route published ports to tasks on any node, or only to local ones",
  },
  "skep.network.proxy-protocol": {
    field: "clientPolicy.proxyProtocol",
    type: values.choice("none", "v1", "v2"),
    flag: "proxy-protocol",
    help: "PROXY protocol header for connections to published ports",
    blocksExport: "send the PROXY protocol",
  },
  "skep.network.session-affinity": {
    field: "clientPolicy.sessionAffinity",
    type: values.choice("none", "client-address"),
    flag: "session-affinity",
    help: "Send a client's connections to the same task",
  },
  "skep.publish.PORT/PROTOCOL": {
    type: values.LIST,
    help: "IP addresses, subnets and interfaces on which nodes publish the port",
    blocksExport: "publish a port on some addresses only",
  },
  "skep.autoscale": {
    field: "autoscale",
    type: AUTOSCALE,
    flag: "autoscale",
    help: "Scale by load, as min=2,max=20,cpu=70%,memory=80% (add dry-run to try)",
  },
  "skep.replace-after": {
    field: "replaceAfter",
    type: values.GRACE,
    flag: "replace-after",
    help: 'How long a node may be silent before the tasks on it are replaced, or "never"',
  },
  "skep.backup.none": {
    field: "needsNoBackup",
    type: values.BOOLEAN,
    help: "Its volumes need no backup, so the swarm's schedule and the doctor leave them out",
  },
  "skep.backup.schedule": {
    field: "volumeBackup.cron",
    type: values.TEXT,
    help: "Cron expression for backups of the local volumes",
  },
  "skep.backup.time-zone": {
    field: "volumeBackup.timeZone",
    type: values.TEXT,
    help: "IANA name of the backup schedule's time zone",
    needs: "skep.backup.schedule",
  },
  "skep.backup.command": {
    field: "volumeBackup.command",
    type: values.TEXT,
    help: "Command to run in the task before each backup",
    needs: "skep.backup.schedule",
  },
  "skep.backup.keep": {
    field: "volumeBackup.keep",
    type: values.count(1, 9999),
    help: "Number of scheduled backups to keep, and of requested ones",
    needs: "skep.backup.schedule",
  },
  "skep.backup.keep-daily": {
    field: "volumeBackup.keepDaily",
    type: values.count(1, 999),
    help: "Also keep the last scheduled backup of this many days",
    needs: "skep.backup.schedule",
  },
  "skep.backup.keep-weekly": {
    field: "volumeBackup.keepWeekly",
    type: values.count(1, 999),
    help: "Also keep the last scheduled backup of this many weeks",
    needs: "skep.backup.schedule",
  },
  "skep.backup.keep-monthly": {
    field: "volumeBackup.keepMonthly",
    type: values.count(1, 999),
    help: "Also keep the last scheduled backup of this many months",
    needs: "skep.backup.schedule",
  },
  "skep.backup.stop": {
    field: "volumeBackup.stop",
    type: values.BOOLEAN,
    help: "Stop the writers for the backup, instead of pausing them",
    needs: "skep.backup.schedule",
  },
  "skep.backup.timeout": {
    field: "volumeBackup.timeoutNs",
    type: { ...values.DURATION, format: briefDuration },
    help: "How long the backup's command or check may take, 1h by default",
    needs: "skep.backup.schedule",
  },
  "skep.backup.pause": {
    field: "volumeBackup.pause",
    type: values.BOOLEAN,
    help: "Pause the writers even if there is a command; false needs a command or a stop",
    falseNeeds: ["skep.backup.command", "skep.backup.stop", "skep.backup.none"],
    needs: "skep.backup.schedule",
  },
  "skep.backup.pause-limit": {
    field: "volumeBackup.pauseLimitNs",
    type: { ...values.DURATION, format: briefDuration },
    help: "How long the writers may stay paused, 1m by default",
    needs: "skep.backup.schedule",
  },
  "skep.backup.check": {
    field: "volumeBackup.check",
    type: values.TEXT,
    help: "A command that tests a restored backup in the service's image",
    needs: "skep.backup.schedule",
  },
};

export const SWARM_OPTIONS: OptionTable = {
  "skep.name": {
    field: "displayName",
    type: values.TEXT,
    flag: "name",
    help: "Name of the swarm in notifications",
  },
  "skep.metrics.allow": {
    field: "metrics.clients",
    type: ALLOWED_RANGES,
    flag: "metrics-allow",
    help: "Serve Prometheus metrics on every node, to these addresses or ranges only",
  },
  "skep.metrics.port": {
    field: "metrics.port",
    type: values.count(1, 65_535),
    flag: "metrics-port",
    help: "Port of the nodes' metrics, 9323 by default",
    needs: "skep.metrics.allow",
  },
  "skep.strategy": {
    field: "taskDefaults.strategy",
    type: STRATEGY,
    flag: "strategy",
    help: "Placement strategy of services that name none, spread by default",
  },
  "skep.rebalance.max-moves": {
    field: "rebalance.movesMax",
    type: values.count(0, 999_999),
    flag: "rebalance-max-moves",
    help: "Maximum number of tasks to rebalance automatically per interval (default 0 = off)",
  },
  "skep.rebalance.interval": {
    field: "rebalance.intervalNs",
    type: values.DURATION,
    flag: "rebalance-interval",
    help: "Interval of automatic rebalancing (default 10m)",
  },
  "skep.rebalance.warm-up": {
    field: "rebalance.warmUpNs",
    type: values.OPTIONAL_DURATION,
    flag: "rebalance-warm-up",
    help: "How long a node must be up before tasks are moved to it (default 5m)",
  },
  "skep.replace-after.stateless": {
    field: "graces.stateless",
    type: values.GRACE,
    flag: "replace-stateless-after",
    help: 'How long a node may be silent before stateless replicas are replaced, or "never" (default 3s)',
  },
  "skep.replace-after.stateful": {
    field: "graces.stateful",
    type: values.GRACE,
    flag: "replace-stateful-after",
    help: 'How long a node may be silent before stateful tasks, single replicas and jobs are replaced, or "never" (default 4 heartbeats)',
  },
  "skep.restart-grace": {
    field: "graces.restart",
    type: values.GRACE,
    flag: "restart-grace",
    help: 'How long a node keeps its tasks while swarmd restarts, or "never" (default 2m)',
  },
  "skep.reboot-grace": {
    field: "graces.reboot",
    type: values.GRACE,
    flag: "reboot-grace",
    help: 'How long tasks with data on a machine wait for it after its shutdown if they may start without that data, or "never" (default 5m)',
  },
  "skep.volume-policy": {
    field: "",
    type: values.VOLUME_POLICY,
    flag: "volume-policy",
    help: "What a replica does if it cannot run on the node with its local volumes. By default it waits, unless its service has the label skep.volume=start-empty",
  },
  "skep.offsite.min-age": {
    field: "offsiteMinAgeNs",
    type: values.MIN_AGE,
    flag: "offsite-min-age",
    help: "How long off-site copies are kept at least, whatever services say (default 168h)",
  },
  "skep.backup.schedule": {
    field: "volumeBackup.cron",
    type: values.TEXT,
    flag: "backup-schedule",
    help: 'Cron expression for backups of all volumes whose services have no setting of their own, "default" for every night, or "off"',
  },
  "skep.backup.time-zone": {
    field: "volumeBackup.timeZone",
    type: values.TEXT,
    flag: "backup-time-zone",
    help: "IANA name of the backup schedule's time zone, UTC by default",
    needs: "skep.backup.schedule",
  },
  "skep.backup.keep": {
    field: "volumeBackup.keep",
    type: values.count(1, 9999),
    flag: "backup-keep",
    help: "Number of latest backups of volumes to keep, 7 by default",
    needs: "skep.backup.schedule",
  },
  "skep.backup.keep-daily": {
    field: "volumeBackup.keepDaily",
    type: values.count(0, 999),
    flag: "backup-keep-daily",
    help: "Number of days whose last backup is kept too",
    needs: "skep.backup.schedule",
  },
  "skep.backup.keep-weekly": {
    field: "volumeBackup.keepWeekly",
    type: values.count(0, 999),
    flag: "backup-keep-weekly",
    help: "Number of weeks whose last backup is kept too",
    needs: "skep.backup.schedule",
  },
  "skep.backup.keep-monthly": {
    field: "volumeBackup.keepMonthly",
    type: values.count(0, 999),
    flag: "backup-keep-monthly",
    help: "Number of months whose last backup is kept too",
    needs: "skep.backup.schedule",
  },
  "skep.backup.pause-limit": {
    field: "volumeBackup.pauseLimitNs",
    type: { ...values.DURATION, format: briefDuration },
    flag: "backup-pause-limit",
    help: "How long a backup may keep tasks paused, 1m by default",
    needs: "skep.backup.schedule",
  },
  "skep.overlay-encryption": {
    field: "plainOverlays",
    type: values.either("on", "off"),
    flag: "overlay-encryption",
    help: "Encrypt the traffic of tasks between nodes, on by default",
  },
  "skep.process-accounts": {
    field: "processAccounts",
    type: values.LIST,
    flag: "process-accounts",
    help: "Accounts of the nodes that operators may give to processes ([TEAM:]ACCOUNT,...)",
  },
};

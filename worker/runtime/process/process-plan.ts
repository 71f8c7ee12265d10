import { NS_PER_MS } from "../../../lib/units.ts";
import { constants as os } from "node:os";
import { isAbsolute } from "node:path";
import { DEFAULTS } from "../../../contract/defaults.ts";
import { failedPrecondition, invalid, SwarmError } from "../../../lib/errors.ts";
import { refusalOfProcess } from "../../../model/native-network.ts";
import { asksForRootOrGroups } from "../../../model/confinement.ts";
import { type ProcessSpec, type Task } from "../../../proto/generated.ts";
import type { DeviceNode } from "../devices.ts";
import { expandEnv, resourceEnv } from "../env.ts";
import { groupsOf, resolveGroup, resolveIdentity } from "../identity.ts";
import type { AccountFiles, Identity } from "../identity.ts";
import type { TaskInterface } from "../runtime.ts";
import { expand, type TemplateScope } from "../../../model/template.ts";
import { planDevices } from "./device-plan.ts";
import { boundingSet, sysctlFiles, ulimitOptions } from "./limits.ts";
import type { MountEntry } from "./mount-plan.ts";
import { hasDns } from "../network-files.ts";
import type { Privileges } from "./sandbox.ts";

/** On overlays each task has its own ports, so any user may listen on any of them, as in a container. */
const OVERLAY_SYSCTLS = { "net.ipv4.ip_unprivileged_port_start": "0" };
const DEFAULT_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/** A process spec with its templates expanded and its names checked. */
export interface ProcessPlan {
  readonly command: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly cwd: string;
  readonly hostname: string;
  /** Options of prlimit. */
  readonly ulimits: readonly string[];
  readonly sysctls: readonly { readonly path: string; readonly value: string }[];
  readonly devices: readonly DeviceNode[];
  readonly deviceMounts: readonly MountEntry[];
  /** Ids of the groups that may use the devices. */
  readonly deviceGroups: readonly number[];
  readonly ownNetwork: boolean;
}

export interface StopPlan {
  readonly signal: NodeJS.Signals;
  readonly graceMs: number;
}

/** The process spec of a task. Throws `failed-precondition` if the task is of another kind. */
export function processSpec(task: Task): ProcessSpec {
  if (task.spec?.runtime === "process") return task.spec.process;
  throw failedPrecondition("the process runtime runs process tasks only");
}

/**
 * Throws `failed-precondition` if the task needs a sandbox, on a node that has none for the reason `refusal`.
 * `interfaces` are the task's interfaces on overlays; `isJoinable` says that it can have them without a sandbox.
 */
export function refuseWithoutSandbox(
  task: Task,
  refusal: string,
  interfaces: readonly TaskInterface[] = [],
  isJoinable: boolean = false,
): void {
  const spec = processSpec(task);
  const { limits, swapBytes, memorySwappiness } = task.spec?.resources ?? {};
  const isJoined = isJoinable && interfaces.length > 0;
  const asked: readonly (readonly [boolean, string])[] = [
    [spec.rootFs !== "", "a root file system"],
    [spec.readOnly, "a read-only root"],
    [spec.mounts.length > 0, "mounts"],
    [spec.groups.length > 0, "groups"],
    [Object.keys(spec.sysctls).length > 0, "sysctls"],
    [spec.capabilityAdd.length > 0, "capabilities"],
    // Only root has capabilities to drop.
    [spec.capabilityDrop.length > 0 && process.getuid?.() === 0, "fewer capabilities"],
    [spec.devices.length > 0, "devices"],
    [interfaces.length > 0 && !isJoined, `an address on the network ${interfaces[0]?.networkName}`],
    [spec.hosts.length > 0 && !isJoined, "hosts of its own"],
    [hasDns(spec.dnsConfig) && !isJoined, "a DNS configuration of its own"],
    [(limits?.nanoCpus ?? 0) > 0, "a CPU limit"],
    [(limits?.pids ?? 0) > 0, "a limit of processes"],
    [(swapBytes?.value ?? -1) >= 0, "a limit for swap"],
    [(memorySwappiness?.value ?? -1) >= 0, "a memory swappiness"],
  ];
  for (const [present, what] of asked) {
    if (present)
      throw failedPrecondition(
        `this node cannot give a process ${what}: ${refusal}. Run its swarmd as root with ` +
          "util-linux, or place the service with the constraint " +
          "engine.labels.skep.process.isolation==namespaces",
      );
  }
}

/** Throws `denied` if a task asks for a user other than the one that swarmd runs as. */
export function refuseOtherUser(user: string): void {
  if (user === "") return;
  const { uid, gid } = resolveIdentity(user);
  if (uid === process.getuid?.() && gid === process.getgid?.()) return;
  throw new SwarmError("denied", `running as user ${user} needs a swarmd that runs as root`);
}

function stopSignalOf(name: string): NodeJS.Signals {
  if (name === "") return "SIGTERM";
  const upper = name.toUpperCase();
  const full = upper.startsWith("SIG") ? upper : `SIG${upper}`;
  for (const [known, number] of Object.entries(os.signals)) {
    if (known === full || String(number) === name) return known as NodeJS.Signals;
  }
  throw invalid(`invalid stop signal ${name}`);
}

/**
 * Variables for the assigned resources, as in swarm mode, but with names that are valid in a shell: a kind may
 * contain a dash.
 */
function assignedEnv({ assignedGenericResources }: Task): Readonly<Record<string, string>> {
  const entries = resourceEnv(assignedGenericResources).map((entry) => {
    const at = entry.indexOf("=");
    return [entry.slice(0, at).replace(/\W/g, "_"), entry.slice(at + 1)];
  });
  return Object.fromEntries(entries);
}

function checkNames(env: Readonly<Record<string, string>>): void {
  for (const name of Object.keys(env)) {
    // Processes are started by a shell, which drops variables with other names.
    if (!/^[a-zA-Z_]\w*$/.test(name))
      throw invalid(`a process cannot have the environment variable "${name}"`);
  }
}

/** Whether the task asks for networks of the cluster. Without any, or with `host`, it uses its node's network. */
function asksForNetwork({ spec, nativeNetworks: [native] }: Task): boolean {
  if (native) throw invalid(refusalOfProcess(native));
  const asked = spec?.networks ?? [];
  const [bridge] = asked.filter(({ nodeNetwork }) => !["", "host"].includes(nodeNetwork));
  if (bridge)
    throw invalid(
      `a process cannot be on the network ${bridge.nodeNetwork}, which is a container engine's`,
      { details: { reason: "not-supported", kind: "network", name: bridge.nodeNetwork } },
    );
  return asked.some(({ nodeNetwork }) => nodeNetwork === "");
}

/**
 * Checks and expands a process spec. `cdiDirs` are the directories with the node's CDI specifications; `onOverlays`
 * says whether the task has interfaces. Errors such as `invalid` reject the task.
 */
export function planProcess(
  task: Task,
  scope: TemplateScope,
  cdiDirs: readonly string[],
  onOverlays = false,
): ProcessPlan {
  const spec = processSpec(task);
  if (!spec.command[0]) throw invalid("a process needs a command");
  const hostname = expand(spec.hostname, scope);
  const cwd = spec.dir || "/";
  if (!isAbsolute(cwd)) throw invalid(`working directory ${cwd} is not an absolute path`);
  const path = spec.rootFs === "" ? process.env["PATH"] : undefined;
  const hasRoot = spec.rootFs !== "";
  const devices = planDevices(spec.devices, task.assignedGenericResources, cdiDirs, hasRoot);
  const env = {
    PATH: path ?? DEFAULT_PATH,
    ...(hostname === "" ? {} : { HOSTNAME: hostname }),
    ...expandEnv(spec.env, scope),
    ...assignedEnv(task),
    ...expandEnv(devices.env, {}),
  };
  checkNames(env);
  const ownNetwork = asksForNetwork(task) || onOverlays;
  return {
    command: spec.command,
    env,
    cwd,
    hostname,
    ulimits: ulimitOptions(spec.ulimits),
    sysctls: sysctlFiles({ ...(onOverlays && OVERLAY_SYSCTLS), ...spec.sysctls }, ownNetwork),
    devices: devices.nodes,
    deviceMounts: devices.mounts,
    deviceGroups: devices.groups,
    ownNetwork,
  };
}

/** The user and group of the process; names are looked up in `accounts`. Throws `invalid` for unknown names. */
export function identityOf(spec: ProcessSpec, accounts: AccountFiles): Identity {
  return spec.user === "" ? { uid: 0, gid: 0 } : resolveIdentity(spec.user, accounts);
}

/**
 * The user, groups and capabilities of the process. Names are looked up in `accounts`. The process gets
 * capabilities in `forbidden` only if its spec adds them. Throws `denied` for root in disguise.
 */
export function privilegesOf(
  spec: ProcessSpec,
  accounts: AccountFiles,
  forbidden: readonly string[],
): Privileges {
  const [user = ""] = spec.user.split(":");
  const groups = [
    ...(user === "" ? [] : groupsOf(user, accounts)),
    ...spec.groups.map((group) => resolveGroup(group, accounts)),
  ];
  const { uid, gid } = identityOf(spec, accounts);
  if (spec.rootFs === "" && !asksForRootOrGroups(spec) && [uid, gid, ...groups].includes(0))
    throw new SwarmError(
      "denied",
      `on this node, user ${user} has the id or the group of root. Choose another user, or let an admin set --user ${user}:${gid}`,
    );
  return {
    uid,
    gid,
    groups: [...new Set(groups)],
    bounding: boundingSet(spec.capabilityAdd, [...spec.capabilityDrop, ...forbidden]),
    noNewPrivileges: spec.noNewPrivileges,
  };
}

/** How to stop a process. Does not depend on the host's state, so that stopping always works. */
export function planStop(spec: ProcessSpec): StopPlan {
  return {
    signal: stopSignalOf(spec.stopSignal),
    graceMs: spec.stopGracePeriodNs
      ? spec.stopGracePeriodNs.value / NS_PER_MS
      : DEFAULTS.stopGraceMs,
  };
}

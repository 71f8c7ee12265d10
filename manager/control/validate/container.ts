import { invalid } from "../../../lib/errors.ts";
import {
  type ContainerSpec,
  type OptionalInt64,
  type ProcessSpec,
  type Ulimit,
  MountType,
  type Mount,
  type HealthConfig,
  type ConfigReference,
  type FileTarget,
  type SecretReference,
  type Driver,
} from "../../../proto/generated.ts";
import { HOST_NAMESPACES, wrongDeviceRule } from "../../../contract/api/host-access.ts";
import { duplicate, checkEnum } from "./check.ts";
import { checkTemplate } from "./template.ts";
import { ULIMIT_NAMES } from "../../../model/ulimits.ts";
import type { Workload } from "../../../model/workload.ts";
import { checkLogOptions, targetOf, variableOf } from "../../../model/secret-env.ts";

/** Grammar of normalised image references: [host[:port]/]path[:tag][@digest]. */
const HOST = String.raw`(?:[a-zA-Z0-9](?:[a-zA-Z0-9.-]*[a-zA-Z0-9])?|\[[a-fA-F0-9:]+\])(?::\d+)?`;
const PART = String.raw`[a-z0-9]+(?:(?:\.|_|__|-+)[a-z0-9]+)*`;
const TAG = String.raw`:\w[\w.-]{0,127}`;
const DIGEST = String.raw`@[A-Za-z][A-Za-z0-9]*(?:[-_+.][A-Za-z][A-Za-z0-9]*)*:[0-9a-fA-F]{32,}`;
const REFERENCE = new RegExp(`^(?:${HOST}/)?${PART}(?:/${PART})*(?:${TAG})?(?:${DIGEST})?$`);
/** A bare digest is an image's content id, which no registry serves. */
const IMAGE_ID = /^[a-f0-9]{64}$/;
const REFERENCE_LENGTH_MAX = 1024;

function checkImage(image: string): void {
  if (image === "") throw invalid("ContainerSpec: image reference must be provided");
  if (image.length > REFERENCE_LENGTH_MAX || IMAGE_ID.test(image) || !REFERENCE.test(image))
    throw invalid(`ContainerSpec: "${image}" is not a valid repository/tag`);
}

const PROPAGATIONS = ["", "rprivate", "private", "rshared", "shared", "rslave", "slave"];

/** Checks that mounts have known types and unique targets. The worker checks the paths. */
function checkMounts(mounts: readonly Mount[]): void {
  for (const mount of mounts) {
    checkEnum(mount.type, MountType, "mount type");
    if (mount.target === "") throw invalid("ContainerSpec: a mount needs a target");
    if (mount.bind && !PROPAGATIONS.includes(mount.bind.propagation))
      throw invalid(`ContainerSpec: invalid mount propagation "${mount.bind.propagation}"`);
    checkTemplate(mount.source, "ContainerSpec: mount source");
    checkTemplate(mount.target, "ContainerSpec: mount target");
  }
  const clash = duplicate(mounts, (mount) => mount.target);
  if (clash) throw invalid(`ContainerSpec: duplicate mount point: ${clash[0].target}`);
}

const DURATION_NS_MIN = 1e6;

const DURATIONS = {
  intervalNs: "Interval",
  timeoutNs: "Timeout",
  startPeriodNs: "StartPeriod",
  startIntervalNs: "StartInterval",
} as const;

function checkHealth(health: HealthConfig | null): void {
  if (!health) return;
  for (const [key, name] of Object.entries(DURATIONS)) {
    const value = health[key as keyof typeof DURATIONS];
    if (value !== 0 && value < DURATION_NS_MIN)
      throw invalid(`ContainerSpec: ${name} in HealthConfig cannot be less than 1ms`);
  }
  if (health.retries < 0)
    throw invalid("ContainerSpec: Retries in HealthConfig cannot be negative");
}

type Noun = "secret" | "config";

interface FileReference {
  readonly id: string;
  readonly name: string;
  readonly file: FileTarget | null;
}

function checkFiles(noun: Noun, references: readonly FileReference[]): void {
  for (const { id, name, file } of references) {
    if (id === "" || name === "") throw invalid(`malformed ${noun} reference`);
    if (file?.name === "")
      throw invalid(`malformed file ${noun} reference, invalid target file name provided`);
  }
  const clash = duplicate(
    references.filter(({ file }) => file),
    ({ file }) => file?.name ?? "",
  );
  if (clash) {
    const [a, b] = clash;
    throw invalid(
      `${noun} references '${a.name}' and '${b.name}' have a conflicting target: ` +
        `'${b.file?.name ?? ""}'`,
    );
  }
}

/** Checks that every reference is complete and that no two have the same target file. */
function checkSecretReferences(secrets: readonly SecretReference[]): void {
  for (const { file } of secrets)
    if (!file) throw invalid("malformed secret reference, no target provided");
  checkFiles(
    "secret",
    secrets.map(({ secretId, secretName, file }) => ({ id: secretId, name: secretName, file })),
  );
}

/** Like {@link checkSecretReferences}, but a config may also be passed to the runtime instead of a file. */
function checkConfigReferences(configs: readonly ConfigReference[]): void {
  for (const { target } of configs)
    if (target === undefined) throw invalid("malformed config reference: a target is required");
  checkFiles(
    "config",
    configs.map((config) => ({
      id: config.configId,
      name: config.configName,
      file: config.target === "file" ? config.file : null,
    })),
  );
}

const ISOLATIONS = ["", "default", "process", "hyperv"];
const SECCOMP_MODES = ["", "default", "unconfined", "custom"];
const APPARMOR_MODES = ["", "default", "disabled"];

function checkUlimits(ulimits: readonly Ulimit[]): void {
  for (const { name, soft, hard } of ulimits) {
    if (!ULIMIT_NAMES.includes(name.toLowerCase()))
      throw invalid(`unknown ulimit "${name}": use one of ${ULIMIT_NAMES.join(", ")}`);
    if (hard !== -1 && (soft > hard || soft === -1))
      throw invalid(`ulimit ${name}: the soft limit ${soft} is above the hard limit ${hard}`);
  }
  const clash = duplicate(ulimits, (ulimit) => ulimit.name);
  if (clash) throw invalid(`duplicate ulimit: ${clash[0].name}`);
}

function checkGracePeriod(period: OptionalInt64 | null): void {
  if ((period?.value ?? 0) < 0) throw invalid("the stop grace period cannot be negative");
}

/** A credential spec in a config requires a reference to that config with the runtime as its target. */
function checkCredentialSpec(spec: ContainerSpec): void {
  const credential = spec.privileges?.credentialSpec;
  if (credential?.source !== "config") return;
  const id = credential.config;
  if (spec.configs.some((config) => config.configId === id && config.target === "runtime")) return;
  throw invalid(
    `CredentialSpec references config '${id}', but that config isn't in config references ` +
      "with RuntimeTarget",
  );
}

function checkPrivileges(spec: ContainerSpec): void {
  const { privileges } = spec;
  if (!privileges) return;
  const seccomp = privileges.seccomp;
  if (seccomp && !SECCOMP_MODES.includes(seccomp.mode))
    throw invalid(`ContainerSpec: invalid seccomp mode "${seccomp.mode}"`);
  if (seccomp && (seccomp.mode === "custom") !== seccomp.profile.length > 0)
    throw invalid("ContainerSpec: a seccomp profile goes with the seccomp mode custom");
  if (privileges.apparmor && !APPARMOR_MODES.includes(privileges.apparmor.mode))
    throw invalid(`ContainerSpec: invalid AppArmor mode "${privileges.apparmor.mode}"`);
  checkCredentialSpec(spec);
}

function checkHostAccess({ hostNamespaces, deviceCgroupRules, hostname }: ContainerSpec): void {
  for (const name of hostNamespaces)
    if (!HOST_NAMESPACES.some((known) => known === name))
      throw invalid(`unknown host namespace "${name}": use ${HOST_NAMESPACES.join(", ")}`);
  if (hostname !== "" && hostNamespaces.includes("uts"))
    throw invalid("a container in the node's uts namespace has the node's name: omit the hostname");
  for (const why of deviceCgroupRules.map(wrongDeviceRule)) if (why) throw invalid(why);
}

/** Checks what containers and processes have in common, apart from names and variables. */
function checkWorkload(spec: Workload): void {
  checkMounts(spec.mounts);
  checkHealth(spec.healthcheck);
  checkGracePeriod(spec.stopGracePeriodNs);
  checkSecretReferences(spec.secrets);
  checkConfigReferences(spec.configs);
  checkUlimits(spec.ulimits);
}

/** Checks a container spec by itself. Its references are checked against the state elsewhere. */
export function checkContainer(spec: ContainerSpec): void {
  checkImage(spec.image);
  checkWorkload(spec);
  checkPrivileges(spec);
  checkHostAccess(spec);
  if (!ISOLATIONS.includes(spec.isolation))
    throw invalid(`ContainerSpec: invalid isolation "${spec.isolation}"`);
  checkTemplate(spec.hostname, "ContainerSpec: hostname");
  for (const line of spec.env) checkTemplate(line, "ContainerSpec: environment");
}

/** Checks that each secret variable is set once, names a mounted secret, and stays out of the log. */
export function checkSecretEnv(
  { secretEnv, secrets, env }: ContainerSpec,
  log: Driver | null,
): void {
  if (secretEnv.length === 0) return;
  const targets = new Set(secrets.map(({ file }) => file?.name));
  const taken = new Set(env.map(variableOf));
  // No entry is quoted, because it may have the value by mistake.
  for (const entry of secretEnv) {
    const variable = variableOf(entry);
    if (!/^[\w.-]+=./.test(entry))
      throw invalid(
        "a secret variable must have the form VARIABLE=TARGET, such as PGPASSWORD=db-password",
      );
    if (!targets.has(targetOf(entry)))
      throw invalid(
        `the secret variable ${variable} must name the target of a mounted secret (${[...targets].join(", ") || "there is none"}): ` +
          "mount it with --secret or --secret-add, or change --secret-env",
      );
    if (taken.has(variable))
      throw invalid(
        `the secret variable ${variable} is set twice: remove it from --env or --secret-env`,
      );
    taken.add(variable);
  }
  checkLogOptions(secretEnv, log?.options ?? {});
}

export function checkProcess(spec: ProcessSpec): void {
  if (!spec.command[0]) throw invalid("ProcessSpec: a command must be provided");
  for (const line of spec.env) {
    if (line.indexOf("=") < 1)
      throw invalid(`ProcessSpec: environment "${line}" must have the form KEY=value`);
    checkTemplate(line, "ProcessSpec: environment");
  }
  for (const [what, path] of [
    ["working directory", spec.dir],
    ["root file system", spec.rootFs],
  ] as const)
    if (path !== "" && !path.startsWith("/"))
      throw invalid(`ProcessSpec: the ${what} must be an absolute path, not "${path}"`);
  checkTemplate(spec.hostname, "ProcessSpec: hostname");
  checkWorkload(spec);
}

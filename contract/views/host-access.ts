/**
 * What `--allow-privileged` can give to a service, and how a deployment changes that. This only informs the user:
 * `api/access/operator-rules.ts` decides who may set what. `test/api/options.test.ts` compares the two.
 */
import { entriesOf, NODE_NETWORKS, reservedGpus } from "../api/host-access.ts";
import { SERVICE_OPTIONS } from "../options/table.ts";
import type { ServiceSpec } from "../api/service-types.ts";
import type { HostAccessChange } from "../api/stack-types.ts";
import { isHarmlessTmpfsOption } from "../api/tmpfs.ts";
import { extrasIn, hooksIn } from "./containers.ts";

function ownAccess(
  spec: ServiceSpec | undefined,
  networkNames: ReadonlyMap<string, string>,
): ReadonlySet<string> {
  if (!spec) return new Set();
  const { Labels: labels, TaskTemplate: task } = spec;
  const { Privileges: privileges, Mounts = [], Groups = [] } = task.ContainerSpec ?? {};
  const networks = (task.Networks ?? []).map(
    ({ Target = "" }) => networkNames.get(Target) ?? Target,
  );
  const seccomp = privileges?.Seccomp?.Mode ?? "default";
  const gpus = reservedGpus(spec);
  const tmpfs = Mounts.flatMap(({ TmpfsOptions }) => TmpfsOptions?.Options ?? []).map((words) =>
    words.join("="),
  );
  return new Set([
    ...Object.entries(SERVICE_OPTIONS).flatMap(([label, { adminOnly }]) =>
      adminOnly && labels?.[label] !== "false"
        ? entriesOf(labels?.[label]).map((value) => adminOnly(value))
        : [],
    ),
    ...hooksIn(spec).flatMap(([name, hook]) => (hook.privileged ? `privileged hook ${name}` : [])),
    ...networks.filter((name) => NODE_NETWORKS.includes(name)).map((name) => `network=${name}`),
    ...(gpus > 0 ? [`gpus=${gpus}`] : []),
    ...(seccomp === "default" ? [] : [`seccomp=${seccomp}`]),
    ...(privileges?.AppArmor?.Mode === "disabled" ? ["apparmor=unconfined"] : []),
    ...Object.entries(privileges?.SELinuxContext ?? {}).flatMap(([field, value]) =>
      value ? `label=${field.toLowerCase()}${value === true ? "" : `:${value}`}` : [],
    ),
    ...tmpfs.filter((option) => !isHarmlessTmpfsOption(option)).map((option) => `tmpfs=${option}`),
    ...(labels?.["skep.runtime"] === "process" ? Groups.map((group) => `group=${group}`) : []),
  ]);
}

function accessOf(
  spec: ServiceSpec | undefined,
  networkNames: ReadonlyMap<string, string>,
): ReadonlySet<string> {
  const ofExtras = [...extrasIn(spec)].flatMap(([name, extra]) =>
    [...ownAccess(extra, networkNames)].map((access) => `${access} (${name})`),
  );
  return new Set([...ownAccess(spec, networkNames), ...ofExtras]);
}

/** What writing `wanted` over `present` changes; undefined if nothing. */
export function hostAccessChange(
  present: ServiceSpec | undefined,
  wanted: ServiceSpec,
  networkNames: ReadonlyMap<string, string>,
): HostAccessChange | undefined {
  const before = accessOf(present, networkNames);
  const after = accessOf(wanted, networkNames);
  const Gained = [...after].filter((one) => !before.has(one));
  const Lost = [...before].filter((one) => !after.has(one));
  return Gained.length + Lost.length > 0 ? { Gained, Lost } : undefined;
}

/** The change in words, each of which continues a sentence about the service. */
export function hostAccessLines({
  Gained = [],
  Lost = [],
}: Partial<HostAccessChange> = {}): readonly string[] {
  return [
    ...(Gained.length > 0 ? [`gains access to its nodes: ${Gained.join(", ")}`] : []),
    ...(Lost.length > 0 ? [`loses access to its nodes: ${Lost.join(", ")}`] : []),
  ];
}

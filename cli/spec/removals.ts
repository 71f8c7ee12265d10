import { namesText } from "../../lib/counted.ts";
import { splitPair } from "../../lib/split-pair.ts";
import { containerSpecs, sidecarsIn } from "../../contract/views/containers.ts";
import { entriesOf } from "../../contract/api/host-access.ts";
import { SECRET_ENV_LABEL } from "../../contract/api/labels.ts";
import type { NetworkAttachment, ServiceSpec } from "../../contract/api/service-types.ts";
import type { UpdateFlags } from "./service-flags.ts";

const NAMES_MAX = 10;

/** A secret, config or network that is attached to a service. */
export interface Attached {
  readonly id: string;
  readonly name: string;
}

/** Resolves the IDs in `--secret-rm` or `--config-rm` to names. Other values are returned unchanged. */
export function removedNames(
  attached: readonly Attached[],
  wanted: readonly string[] = [],
): readonly string[] {
  return wanted.map((text) => attached.find(({ id }) => id === text)?.name ?? text);
}

export function secretsOf(spec: ServiceSpec): readonly Attached[] {
  return containerSpecs(spec)
    .flatMap(({ Secrets = [] }) => Secrets)
    .map(({ SecretID, SecretName }) => ({ id: SecretID, name: SecretName }));
}

export function configsOf(spec: ServiceSpec): readonly Attached[] {
  return containerSpecs(spec)
    .flatMap(({ Configs = [] }) => Configs)
    .map(({ ConfigID, ConfigName }) => ({ id: ConfigID, name: ConfigName }));
}

/** Returns a predicate that matches attachments by the network's ID or name. */
export function isOn({ id, name }: Attached): (attachment: NetworkAttachment) => boolean {
  return ({ Target }) => Target === id || Target === name;
}

/** A constraint without the spaces around its operator. */
export function plainConstraint(text: string): string {
  return text.trim().replace(/\s*(==|!=)\s*/, "$1");
}

const firsts = (pairs: readonly string[] = []): readonly string[] =>
  pairs.map((pair) => splitPair(pair)[0]);

const keys = (map: object | null | undefined): readonly string[] => Object.keys(map ?? {});

/** For each `-rm` flag: the values given, and the service's current entries. */
function removals(
  spec: ServiceSpec,
  flags: UpdateFlags,
): readonly (readonly [string, readonly string[] | undefined, readonly string[]])[] {
  const { TaskTemplate: task, Labels, EndpointSpec } = spec;
  const container = task.ContainerSpec ?? {};
  const secrets = secretsOf(spec);
  const configs = configsOf(spec);
  const dns = container.DNSConfig ?? {};
  const hosts = (container.Hosts ?? []).flatMap((line) => {
    const [address = "", ...names] = line.split(" ");
    return names.flatMap((name) => [name, `${name}:${address}`]);
  });
  const resources = task.Resources?.Reservations?.GenericResources ?? [];
  const port = ({ TargetPort = 0, Protocol = "tcp" }): string => `${TargetPort}/${Protocol}`;
  return [
    [
      "constraint",
      flags.constraintRm?.map(plainConstraint),
      (task.Placement?.Constraints ?? []).map(plainConstraint),
    ],
    ["config", removedNames(configs, flags.configRm), configs.map(({ name }) => name)],
    ["container-label", flags.containerLabelRm, keys(container.Labels)],
    ["dns", flags.dnsRm, dns.Nameservers ?? []],
    ["dns-option", flags.dnsOptionRm, dns.Options ?? []],
    ["dns-search", flags.dnsSearchRm, dns.Search ?? []],
    [
      "env",
      flags.envRm,
      firsts([...(container.Env ?? []), ...entriesOf(spec.Labels?.[SECRET_ENV_LABEL])]),
    ],
    [
      "generic-resource",
      flags.genericResourceRm,
      resources.map((one) => (one.DiscreteResourceSpec ?? one.NamedResourceSpec)?.Kind ?? ""),
    ],
    ["group", flags.groupRm, container.Groups ?? []],
    ["host", flags.hostRm, hosts],
    ["label", flags.labelRm, keys(Labels)],
    ["mount", flags.mountRm, (container.Mounts ?? []).map((mount) => mount.Target ?? "")],
    [
      "placement-pref",
      flags.placementPrefRm,
      (task.Placement?.Preferences ?? []).map((one) => one.Spread.SpreadDescriptor),
    ],
    ["publish", flags.publishRm?.flat().map(port), (EndpointSpec?.Ports ?? []).map(port)],
    ["secret", removedNames(secrets, flags.secretRm), secrets.map(({ name }) => name)],
    ["sidecar", flags.sidecarRm, sidecarsIn(spec).map(({ Name = "" }) => Name)],
    ["sysctl", flags.sysctlRm, keys(container.Sysctls)],
    ["ulimit", flags.ulimitRm, (container.Ulimits ?? []).map((ulimit) => ulimit.Name)],
  ];
}

/** One warning for each `-rm` value that matches nothing. As in docker, this is not an error. */
export function unmatchedRemovals(
  spec: ServiceSpec,
  flags: UpdateFlags,
  { networksRm }: { readonly networksRm: readonly Attached[] },
): readonly string[] {
  const apart = networksRm
    .filter((network) => !(spec.TaskTemplate.Networks ?? []).some(isOn(network)))
    .map(({ name }) => `--network-rm ${name}: nothing was removed, the service is not on it`);
  const idle = removals(spec, flags).flatMap(([flag, wanted = [], there]) =>
    wanted
      .filter((name) => !there.includes(name))
      .map((name) => {
        const has = there.length === 0 ? "has none" : `has ${namesText(there, NAMES_MAX)}`;
        return `--${flag}-rm ${name}: nothing was removed, the service ${has}`;
      }),
  );
  return [...idle, ...apart];
}

import { mapContainers, withContainer } from "../../../contract/api/extra-containers.ts";
import { FIXED_ADDRESSES_LABEL } from "../../../contract/fixed-address.ts";
import type { FieldChange, HostAccessChange } from "../../../contract/api/stack-types.ts";
import type { Stack } from "../../../compose/load.ts";
import { entriesOf, NODE_NETWORKS } from "../../../contract/api/host-access.ts";
import { TARGETS } from "../../../contract/options/files.ts";
import { DEPENDS_LABEL, WRITABLE_SECRETS_LABEL } from "../../../contract/api/labels.ts";
import type { Service, ServiceSpec } from "../../../contract/api/service-types.ts";
import {
  CERTIFICATE_LABEL,
  HTTPS_LABEL,
  isWildcardName,
  PASSWORD_LABEL,
  sitesIn,
} from "../../../contract/sites/site-option.ts";
import { containerSpecs } from "../../../contract/views/containers.ts";
import type { Absorbed } from "./absorbed.ts";
import { withVersions, type FileVersions } from "./file-versions.ts";
import { neededBy } from "../../../contract/views/dependencies.ts";
import type { Plan } from "./planner.ts";
import type { Recorded } from "../../../client/stack/record.ts";
import type { StackObjects } from "../../../client/stack/stack-objects.ts";

/** Requests about services that are sent at once. */
export const REQUESTS_MAX = 8;

export interface PreparedService {
  readonly name: string;
  /** It names secrets and configs as the files do, without their versions. */
  readonly spec: ServiceSpec;
  /** Undefined if it does not exist yet. */
  readonly service: Service | undefined;
  readonly changes: readonly FieldChange[];
  /** Whether it exists, and the changes give it new containers. @default false */
  readonly replacesTasks?: boolean;
  /** Undefined if its access to nodes stays as it is. */
  readonly access: HostAccessChange | undefined;
  /** An edit does not concern it, so it is neither validated nor written. */
  readonly isUntouched: boolean;
  /** What has failed and is tried again; it follows the word "retries". */
  readonly retry?: string | undefined;
  /** The login to its registry. */
  readonly headers: Readonly<Record<string, string>>;
}

/** A valid deployment of which nothing has been written yet. */
export interface Prepared {
  /** For the stack's record. */
  readonly told: readonly string[];
  readonly stack: Stack;
  readonly present: StackObjects;
  readonly recorded: Recorded;
  readonly plan: Plan;
  readonly versions: FileVersions;
  /** Each comes after those that it depends on. */
  readonly services: readonly PreparedService[];
  /** The services that the files no longer name: those that stay, and those that are removed. */
  readonly leftOver: readonly Service[];
  readonly pruned: readonly Service[];
  /** They are removed, and a new service gets their name. */
  readonly replaced: readonly Service[];
  readonly absorbed: readonly Absorbed[];
}

export function removedBy({ absorbed, pruned, replaced }: Prepared): readonly Service[] {
  return [...absorbed.map(({ service }) => service), ...pruned, ...replaced];
}

/** The service that has the name until the deployment is stored. The managers would refuse a new one beside it. */
export function namesakeOf(
  { name, service }: PreparedService,
  { replaced }: Prepared,
): Service | undefined {
  return service ?? replaced.find(({ Spec }) => Spec.Name === name);
}

/** The ports that a spec publishes on every node, as `8080/tcp`. */
function ingressPorts({ EndpointSpec }: ServiceSpec): readonly string[] {
  return (EndpointSpec?.Ports ?? []).flatMap(({ PublishedPort, Protocol = "tcp", PublishMode }) =>
    PublishedPort && PublishMode !== "host" ? `${PublishedPort}/${Protocol}` : [],
  );
}

/** What only one service can have: its ports and its sites. */
export function claimsOf(spec: ServiceSpec): readonly string[] {
  return [
    ...ingressPorts(spec).map((port) => `port ${port}`),
    ...sitesIn(spec).map((site) => `the site ${site}`),
  ];
}

/** The other services of the stack that have a port or a site of `spec` now. */
function holdersOf(spec: ServiceSpec, { services }: StackObjects): readonly Service[] {
  const claims = new Set(claimsOf(spec));
  if (claims.size === 0) return [];
  return services.filter(
    ({ Spec }) => Spec.Name !== spec.Name && claimsOf(Spec).some((claim) => claims.has(claim)),
  );
}

/** A container without the secrets and configs that are still to be made, and without the settings that name them. */
function withoutNewFiles(spec: ServiceSpec): ServiceSpec {
  const { Secrets = [], Configs = [], Privileges } = spec.TaskTemplate.ContainerSpec ?? {};
  const missing = new Set(
    Secrets.filter(({ SecretID }) => SecretID === "").map(({ File }) => File?.Name),
  );
  const existing = withContainer(spec, {
    ...(Privileges?.CredentialSpec?.Config === "" && {
      Privileges: { ...Privileges, CredentialSpec: null },
    }),
    Secrets: Secrets.filter(({ SecretID }) => SecretID !== ""),
    Configs: Configs.filter(({ ConfigID }) => ConfigID !== ""),
  });
  const Labels = { ...spec.Labels };
  const variables = entriesOf(Labels["skep.secret-env"]);
  const known = variables.filter((entry) => !missing.has(entry.slice(entry.indexOf("=") + 1)));
  if (variables.length > 0) Labels["skep.secret-env"] = known.join(",");
  const writable = Labels[WRITABLE_SECRETS_LABEL];
  if (writable)
    Labels[WRITABLE_SECRETS_LABEL] = TARGETS.format(
      TARGETS.parse(writable).filter((target) => !missing.has(target)),
    );
  return { ...existing, Labels };
}

/** The spec without the options of its sites whose secrets are still to be made, and without the wildcards that need one. */
function withoutNewSiteSecrets(spec: ServiceSpec, versions: FileVersions): ServiceSpec {
  const coming = [...versions].filter(([key, { ID }]) => key.startsWith("secrets/") && ID === "");
  const targets = containerSpecs(spec).flatMap(({ Secrets = [] }) =>
    Secrets.flatMap(({ SecretID, File }) => (SecretID === "" ? File?.Name : [])),
  );
  const names = new Set<string | undefined>(coming.map(([, { name }]) => name));
  const Labels = { ...spec.Labels };
  if (names.has(Labels[PASSWORD_LABEL])) delete Labels[PASSWORD_LABEL];
  const certificate = Labels[CERTIFICATE_LABEL];
  if (!certificate || !(names.has(certificate) || targets.includes(certificate)))
    return { ...spec, Labels };
  delete Labels[CERTIFICATE_LABEL];
  const hasWildcard = sitesIn(spec).some(isWildcardName);
  const kept = Object.entries(Labels).filter(
    ([key]) => !(hasWildcard && key.startsWith(HTTPS_LABEL)),
  );
  return { ...spec, Labels: Object.fromEntries(kept) };
}

/** The spec without its dependencies, if one of them waits for it now. The deployment may turn that round. */
function withoutTurnedDependencies(spec: ServiceSpec, { services }: StackObjects): ServiceSpec {
  const needs = new Map(services.map(({ Spec }) => [Spec.Name, neededBy(Spec)]));
  const reached = new Set(neededBy(spec));
  for (const name of reached) for (const next of needs.get(name) ?? []) reached.add(next);
  if (!reached.has(spec.Name ?? "")) return spec;
  const { [DEPENDS_LABEL]: _, ...Labels } = spec.Labels ?? {};
  return { ...spec, Labels };
}

/** Whether another service of the stack has one of the fixed addresses of `spec` now. */
function takesAddress({ Name, Labels }: ServiceSpec, { services }: StackObjects): boolean {
  const wanted = entriesOf(Labels?.[FIXED_ADDRESSES_LABEL]);
  return services.some(
    ({ Spec }) =>
      Spec.Name !== Name &&
      entriesOf(Spec.Labels?.[FIXED_ADDRESSES_LABEL]).some((one) => wanted.includes(one)),
  );
}

/**
 * The spec for validation before the deployment: without objects that do not exist yet, and without what another
 * service of the stack is about to give up. The leader checks those when it gets the whole deployment.
 */
export function judgeable(plain: ServiceSpec, { present, versions }: Prepared): ServiceSpec {
  const versioned = withoutNewSiteSecrets(withVersions(plain, versions), versions);
  const { TaskTemplate, ...spec } = mapContainers(versioned, withoutNewFiles);
  const { Networks = [], ...task } = TaskTemplate;
  const known = new Set([...NODE_NETWORKS, ...present.networkNames.values()]);
  const networks = Networks.filter(({ Target = "" }) => known.has(Target));
  const isEarly = networks.length < Networks.length || takesAddress(plain, present);
  const withoutAddresses = isEarly &&
    spec.Labels?.[FIXED_ADDRESSES_LABEL] && {
      Labels: { ...spec.Labels, [FIXED_ADDRESSES_LABEL]: "" },
    };
  const joined = { ...spec, ...withoutAddresses, TaskTemplate: { ...task, Networks: networks } };
  return withoutHeldClaims(withoutTurnedDependencies(joined, present), present);
}

/** The spec without its published ports and its sites, if another service of the stack has one of them now. */
export function withoutHeldClaims(spec: ServiceSpec, present: StackObjects): ServiceSpec {
  if (holdersOf(spec, present).length === 0) return spec;
  const { Labels, EndpointSpec: endpoint } = spec;
  const labels = Object.entries(Labels ?? {}).filter(
    ([key]) => !/^skep\.(publish\.|https)/.test(key),
  );
  const Ports = endpoint?.Ports?.map(({ PublishedPort: __, ...port }) => port);
  return { ...spec, Labels: Object.fromEntries(labels), EndpointSpec: { ...endpoint, Ports } };
}

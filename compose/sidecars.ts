/**
 * Turns services with `network_mode: service:x` into sidecars of x, their owner: extra containers in each of its tasks.
 */
import { isDeepStrictEqual } from "node:util";
import { depthFirst } from "../lib/depth-first.ts";
import {
  PRE_START_LABEL,
  SIDECARS,
  SIDECARS_LABEL,
  withTask,
  type ExtraContainer,
} from "../contract/api/extra-containers.ts";
import type { Mount, ServiceSpec } from "../contract/api/service-types.ts";
import { isContainerOption, isSkepLabel } from "../contract/options/labels.ts";
import { SERVICE_OPTIONS } from "../contract/options/table.ts";
import { JSON_ENTRIES_MAX } from "../contract/options/values.ts";
import { strictest } from "./dependencies.ts";
import { isProcess } from "./keys/edit.ts";
import type { KeyFacts } from "./keys/index.ts";
import { UNSUPPORTED } from "./keys/unsupported.ts";
import { joinedBy } from "./owners.ts";
import { filled, pick } from "./present.ts";
import type { Section } from "./section.ts";
import type { ServiceContext } from "./service-context.ts";
import { DEPENDS_LABEL, IMAGE_LABEL } from "../contract/api/labels.ts";

/** A service of the files, read as if it ran by itself. */
export interface ReadService {
  readonly key: string;
  readonly section: Section;
  readonly spec: ServiceSpec;
  readonly facts: KeyFacts;
}

const replicasOf = ({ Mode }: ServiceSpec): number =>
  Mode?.Replicated?.Replicas ?? Mode?.ReplicatedJob?.TotalCompletions ?? 1;
const isPlatform = (constraint: string): boolean => constraint.startsWith("node.platform.");

/** Keys that apply to a whole task. A sidecar may only repeat its owner's value, or entries of its list. */
const OF_TASK: Readonly<Record<string, (spec: ServiceSpec, key: string) => unknown>> = {
  "deploy.mode": ({ Mode }) => Object.keys(Mode ?? {}),
  "deploy.replicas": replicasOf,
  scale: replicasOf,
  "deploy.placement": ({ TaskTemplate: { Placement } }) => [
    ...(Placement?.Constraints ?? [])
      .filter((one) => !isPlatform(one))
      .map((one) => one.replaceAll(" ", "")),
    ...(Placement?.Preferences ?? []),
    ...(Placement?.MaxReplicas ? [Placement.MaxReplicas] : []),
  ],
  "deploy.update_config": (spec) => spec.UpdateConfig,
  "deploy.rollback_config": (spec) => spec.RollbackConfig,
  "deploy.endpoint_mode": (spec) => spec.EndpointSpec?.Mode ?? "vip",
  networks: ({ TaskTemplate: { Networks = [] } }, key) =>
    Networks.flatMap(({ Target, Aliases = [], DriverOpts }) =>
      ["", ...Aliases.filter((alias) => alias !== key), ...Object.entries(DriverOpts ?? {})].map(
        (one) => [Target, one],
      ),
    ),
  ports: (spec) => spec.EndpointSpec?.Ports,
  hostname: (spec) => spec.TaskTemplate.ContainerSpec?.Hostname,
  extra_hosts: (spec) => spec.TaskTemplate.ContainerSpec?.Hosts,
  dns: (spec) => spec.TaskTemplate.ContainerSpec?.DNSConfig?.Nameservers,
  dns_search: (spec) => spec.TaskTemplate.ContainerSpec?.DNSConfig?.Search,
  dns_opt: (spec) => spec.TaskTemplate.ContainerSpec?.DNSConfig?.Options,
};

function checkTaskKeys({ key, section, spec }: ReadService, owner: ReadService): void {
  for (const [path, valueOf] of Object.entries(OF_TASK)) {
    const field = path.replace("deploy.", "");
    const parent = field === path ? section : section.section("deploy");
    if (!parent?.value(field)) continue;
    const entries = (one: ServiceSpec): readonly string[] =>
      [valueOf(one, key) ?? []].flat().map((entry) => JSON.stringify(entry));
    const shared = new Set(entries(owner.spec));
    if (!entries(spec).every((entry) => shared.has(entry)))
      parent.error(
        field,
        `${key} is a sidecar in each task of ${owner.key}, so it cannot have its own: move this to ${owner.section.path}, or remove network_mode`,
      );
  }
}

function checkLifecycle({ section, spec }: ReadService, owner: ReadService): void {
  if (isProcess(spec) || isProcess(owner.spec))
    section.error("network_mode", "a process can neither be a sidecar nor have one");
  if (owner.spec.Labels?.[SIDECARS_LABEL])
    section.error(
      "network_mode",
      `${owner.key} has the label ${SIDECARS_LABEL} too: remove one of them`,
    );
  if (spec.Labels?.[PRE_START_LABEL])
    section.error(
      "pre_start",
      `init steps run before all containers of a task: move them to ${owner.section.path}, with their image`,
    );
  const { RestartPolicy: policy } = spec.TaskTemplate;
  if (isDeepStrictEqual({ Condition: "any", ...policy }, { Condition: "any" })) return;
  const deploy = section.section("deploy");
  const [parent, field] = deploy?.value("restart_policy")
    ? [deploy, "restart_policy"]
    : [section, "restart"];
  const why = `a sidecar is restarted whenever it exits while ${owner.key} runs`;
  if (policy?.Condition === "none" && owner.spec.TaskTemplate.RestartPolicy?.Condition !== "none")
    parent.error(
      field,
      `${why}: for a command that runs once, use pre_start or post_start of ${owner.key}`,
    );
  else parent.warn(field, `has no effect: ${why}`);
}

/** The sidecar's mounts, after those that `volumes_from` takes from its owner. */
function mountsOf({ section, spec }: ReadService, owner: ReadService): readonly Mount[] {
  const { Mounts: own = [] } = spec.TaskTemplate.ContainerSpec ?? {};
  const sources = section.texts("volumes_from");
  const forms = ["", ":rw", ":ro"].map((mode) => owner.key + mode);
  for (const source of sources.filter((one) => !forms.includes(one)))
    section.warn("volumes_from", `"${source}" ${UNSUPPORTED["volumes_from"]}`);
  const source = sources.findLast((one) => forms.includes(one));
  if (source === undefined) return own;
  const all = (owner.spec.TaskTemplate.ContainerSpec?.Mounts ?? []).filter(
    ({ Type }) => Type !== "tmpfs",
  );
  if (all.length === 0)
    section.warn(
      "volumes_from",
      `has no effect: list the paths to share under volumes of ${owner.key}`,
    );
  const taken = new Set(own.map(({ Target }) => Target));
  const shared = all.filter(({ Target }) => !taken.has(Target));
  return [
    ...shared.map((mount) => (source.endsWith(":ro") ? { ...mount, ReadOnly: true } : mount)),
    ...own,
  ];
}

function sidecarOf(joiner: ReadService, owner: ReadService): ExtraContainer {
  checkTaskKeys(joiner, owner);
  checkLifecycle(joiner, owner);
  const { ContainerSpec: container, Resources, LogDriver } = joiner.spec.TaskTemplate;
  const { Hostname: _, Hosts: __, DNSConfig: ___, ...own } = container ?? {};
  const options = Object.entries(joiner.spec.Labels ?? {}).filter(([label]) =>
    isContainerOption(SERVICE_OPTIONS, label),
  );
  return {
    Name: joiner.key,
    ...(options.length > 0 && { Labels: Object.fromEntries(options) }),
    TaskTemplate: {
      ContainerSpec: { ...own, ...filled("Mounts", mountsOf(joiner, owner)) },
      ...pick("Resources", Resources),
      ...pick("LogDriver", LogDriver),
    },
  };
}

/** Adds what a sidecar gives to the whole service: its dependencies, its platform and its service labels. */
function joined(
  spec: ServiceSpec,
  { section, spec: own }: ReadService,
  owner: string,
): ServiceSpec {
  const labels = new Map(Object.entries(spec.Labels ?? {}));
  for (const [label, value] of Object.entries(own.Labels ?? {})) {
    if ([IMAGE_LABEL, PRE_START_LABEL].includes(label) || isContainerOption(SERVICE_OPTIONS, label))
      continue;
    const known = labels.get(label);
    if (label === DEPENDS_LABEL) labels.set(label, strictest(`${known ?? ""},${value}`.split(",")));
    else if (known === undefined && !isSkepLabel(label)) labels.set(label, value);
    else if (known !== value)
      section.error(
        "deploy",
        `the label ${label} applies to the whole service: set it only for ${owner}`,
      );
  }
  const { Placement: placement } = spec.TaskTemplate;
  const platform = own.TaskTemplate.Placement?.Constraints?.filter(isPlatform) ?? [];
  const constraints = [...new Set([...(placement?.Constraints ?? []), ...platform])];
  return {
    ...withTask(spec, { Placement: { ...placement, ...filled("Constraints", constraints) } }),
    Labels: Object.fromEntries(labels),
  };
}

function folded(owner: ReadService, joiners: ReadonlyMap<string, ReadService>): ReadService {
  const { order } = depthFirst(joiners.values(), ({ section: own }) =>
    [joinedBy(own) ?? "", ...own.names("depends_on")].flatMap((key) => joiners.get(key) ?? []),
  );
  const sidecars = order.map((joiner) => sidecarOf(joiner, owner));
  const fold = (spec: ServiceSpec): ServiceSpec =>
    order.reduce<ServiceSpec>((all, joiner) => joined(all, joiner, owner.key), {
      ...spec,
      Labels: { ...spec.Labels, [SIDECARS_LABEL]: SIDECARS.format(sidecars) },
    });
  const { without } = owner.facts;
  const reservesGpus = [owner, ...order].some(({ facts }) => facts.reservesGpus);
  return {
    ...owner,
    spec: fold(owner.spec),
    facts: { ...(without && { without: fold(without) }), reservesGpus },
  };
}

/** The services that run by themselves, each with its sidecars: in the order of `depends_on`, and then of the files. */
export function withSidecars(
  services: readonly ReadService[],
  context: ServiceContext,
): readonly ReadService[] {
  const groups = new Map<string, Map<string, ReadService>>();
  for (const one of services) {
    const owner = context.ownerOf(one.key);
    if (owner === one.key) continue;
    const group = groups.get(owner) ?? new Map<string, ReadService>();
    if (group.size < JSON_ENTRIES_MAX) groups.set(owner, group.set(one.key, one));
    else
      one.section.error("network_mode", `${owner} can have at most ${JSON_ENTRIES_MAX} sidecars`);
  }
  return services
    .filter(({ key }) => context.ownerOf(key) === key)
    .map((one) => {
      const joiners = groups.get(one.key);
      return joiners ? folded(one, joiners) : one;
    });
}

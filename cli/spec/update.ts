import {
  joinAddresses,
  withPortAddresses,
  withPortLabels,
} from "../../contract/api/port-labels.ts";
import { invalid } from "../../lib/errors.ts";
import type {
  EndpointSpec,
  GenericResource,
  NetworkAttachment,
  Placement,
  ServiceMode,
  ServiceSpec,
  TaskTemplate,
  ConfigReference,
  ContainerSpec,
  SecretReference,
} from "../../contract/api/service-types.ts";
import type { Port } from "../../contract/api/types.ts";
import { PROCESS_IMAGE, withDefaultTag } from "../../contract/api/image.ts";
import { editByKey, editCapabilities, editMap, editNamed, editPairs, editWords } from "./edit.ts";
import { editFiles } from "./files.ts";
import { present } from "./present.ts";
import {
  isOn,
  plainConstraint,
  type Attached,
  configsOf,
  removedNames,
  secretsOf,
} from "./removals.ts";
import type { UpdateFlags } from "./service-flags.ts";
import { applyShared } from "./shared.ts";

export interface UpdateLookups {
  readonly secretsAdd: readonly SecretReference[];
  readonly configsAdd: readonly ConfigReference[];
  readonly networksAdd: readonly NetworkAttachment[];
  readonly networksRm: readonly Attached[];
}

export function updateServiceSpec(
  spec: ServiceSpec,
  flags: UpdateFlags,
  lookups: UpdateLookups,
): ServiceSpec {
  const shared = applyShared(updatePorts(withNetworksInTask(spec, flags), flags), flags);
  const edited = {
    ...shared,
    Labels: editMap(shared.Labels, flags.labelAdd, flags.labelRm),
    TaskTemplate: updateTask(shared.TaskTemplate, flags, lookups),
    ...(shared.Mode ? { Mode: updateMode(shared.Mode, flags) } : {}),
  };
  const secretsRm = removedNames(secretsOf(spec), flags.secretRm);
  const configsRm = removedNames(configsOf(spec), flags.configRm);
  const withSecrets = editFiles(edited, "Secrets", lookups.secretsAdd, secretsRm);
  return editFiles(withSecrets, "Configs", lookups.configsAdd, configsRm);
}

/** Older Docker clients set `Spec.Networks`. Editing the networks moves them to `TaskTemplate.Networks`. */
function withNetworksInTask(spec: ServiceSpec, flags: UpdateFlags): ServiceSpec {
  const { Networks, ...rest } = spec;
  if (!Networks || !(flags.networkAdd ?? flags.networkRm)) return spec;
  return { ...rest, TaskTemplate: { Networks, ...spec.TaskTemplate } };
}

function updateTask(task: TaskTemplate, flags: UpdateFlags, lookups: UpdateLookups): TaskTemplate {
  const { Networks, ...rest } = task;
  return {
    ...rest,
    ContainerSpec: updateContainer(task.ContainerSpec ?? {}, flags),
    Resources: {
      ...task.Resources,
      Reservations: present({
        ...task.Resources?.Reservations,
        GenericResources: editNamed(
          task.Resources?.Reservations?.GenericResources,
          resourceKind,
          flags.genericResourceAdd,
          flags.genericResourceRm,
        ),
      }),
    },
    Placement: updatePlacement(task.Placement, flags),
    ...present({
      Networks: editByKey(
        Networks,
        (network) => network.Target ?? "",
        lookups.networksAdd,
        (attachment) => lookups.networksRm.some((network) => isOn(network)(attachment)),
      ),
    }),
    ForceUpdate: (task.ForceUpdate ?? 0) + (flags.force ? 1 : 0),
  };
}

function resourceKind(resource: GenericResource): string {
  return (resource.DiscreteResourceSpec ?? resource.NamedResourceSpec)?.Kind ?? "";
}

function updatePlacement(placement: Placement | undefined, flags: UpdateFlags): Placement {
  return present({
    ...placement,
    Constraints: editNamed(
      placement?.Constraints,
      plainConstraint,
      flags.constraintAdd,
      flags.constraintRm?.map(plainConstraint),
    ),
    Preferences: editNamed(
      placement?.Preferences,
      ({ Spread }) => Spread.SpreadDescriptor,
      flags.placementPrefAdd?.map((descriptor) => ({ Spread: { SpreadDescriptor: descriptor } })),
      flags.placementPrefRm,
    ),
  });
}

function updateMode(mode: ServiceMode, flags: UpdateFlags): ServiceMode {
  if (flags.maxConcurrent !== undefined && !mode.ReplicatedJob)
    throw invalid("--max-concurrent can only be used with replicated-job mode");
  if (mode.ReplicatedJob)
    return {
      ReplicatedJob: present({
        MaxConcurrent: flags.maxConcurrent ?? mode.ReplicatedJob.MaxConcurrent,
        TotalCompletions: flags.replicas ?? mode.ReplicatedJob.TotalCompletions,
      }),
    };
  if (flags.replicas === undefined) return mode;
  if (!mode.Replicated)
    throw invalid("--replicas can only be used with replicated or replicated-job mode");
  return { Replicated: { Replicas: flags.replicas } };
}

/** Adding or removing a port also adds or removes its `skep.publish.` label. */
function updatePorts(spec: ServiceSpec, flags: UpdateFlags): ServiceSpec {
  const editable = withPortAddresses(spec);
  return withPortLabels({
    ...editable,
    EndpointSpec: updateEndpoint(editable.EndpointSpec, flags),
  });
}

function updateEndpoint(endpoint: EndpointSpec | undefined, flags: UpdateFlags): EndpointSpec {
  const removed = flags.publishRm?.flat() ?? [];
  const added = joinAddresses(flags.publishAdd?.flat() ?? []);
  return present({
    ...endpoint,
    Ports: editByKey(endpoint?.Ports, portKey, added, (port) =>
      removed.some((other) => isSamePort(port, other)),
    ),
  });
}

function portKey(port: Port): string {
  return [port.PublishedPort ?? 0, port.TargetPort, port.Protocol, port.PublishMode].join("/");
}

/** `--publish-rm` names the target port and its protocol; a published port is ignored. */
function isSamePort(port: Port, named: Port): boolean {
  return (
    port.TargetPort === named.TargetPort && (port.Protocol ?? "tcp") === (named.Protocol ?? "tcp")
  );
}

/** Applies the `-add`, `-rm` and replacing flags of `service update` to a container spec. */
export function updateContainer(container: ContainerSpec, flags: UpdateFlags): ContainerSpec {
  const changed: ContainerSpec = {
    ...container,
    ...(flags.image === undefined ? {} : { Image: imageOf(flags.image) }),
    ...(flags.args === undefined ? {} : { Args: flags.args }),
    Labels: editMap(container.Labels, flags.containerLabelAdd, flags.containerLabelRm),
    Env: editPairs(container.Env, flags.envAdd, flags.envRm),
    Groups: editWords(container.Groups, flags.groupAdd, flags.groupRm),
    Mounts: editNamed(container.Mounts, ({ Target = "" }) => Target, flags.mountAdd, flags.mountRm),
    Hosts: updateHosts(container.Hosts, flags),
    DNSConfig: {
      ...present({
        Nameservers: editWords(container.DNSConfig?.Nameservers, flags.dnsAdd, flags.dnsRm),
        Search: editWords(container.DNSConfig?.Search, flags.dnsSearchAdd, flags.dnsSearchRm),
        Options: editWords(container.DNSConfig?.Options, flags.dnsOptionAdd, flags.dnsOptionRm),
      }),
    },
    Sysctls: editMap(container.Sysctls, flags.sysctlAdd, flags.sysctlRm),
    Ulimits: editNamed(container.Ulimits, ({ Name }) => Name, flags.ulimitAdd, flags.ulimitRm),
    ...updateCapabilities(container, flags),
  };
  return present(changed);
}

function imageOf(image: string): string {
  return image === PROCESS_IMAGE ? image : withDefaultTag(image);
}

/** `--host-rm` takes `name:address` or only the name. Stored entries have the form `address name`. */
function updateHosts(hosts: readonly string[] | undefined, flags: UpdateFlags): readonly string[] {
  const isRemoved = (line: string): boolean => {
    const [address = "", ...names] = line.split(" ");
    return (flags.hostRm ?? []).some((text) => {
      const at = text.indexOf(":");
      if (at < 0) return names.includes(text);
      return names.includes(text.slice(0, at)) && address === text.slice(at + 1);
    });
  };
  return editByKey(hosts, (line) => line, flags.hostAdd, isRemoved);
}

function updateCapabilities(
  { CapabilityAdd = [], CapabilityDrop = [] }: ContainerSpec,
  { capAdd = [], capDrop = [] }: UpdateFlags,
): Pick<ContainerSpec, "CapabilityAdd" | "CapabilityDrop"> {
  if (capAdd.length === 0 && capDrop.length === 0) return { CapabilityAdd, CapabilityDrop };
  const after = editCapabilities({ add: CapabilityAdd, drop: CapabilityDrop }, capAdd, capDrop);
  return { CapabilityAdd: after.add, CapabilityDrop: after.drop };
}

import { isJobSpec } from "../../contract/views/mode.ts";
import { PROCESS_IMAGE, withDefaultTag } from "../../contract/api/image.ts";
import { withPortLabels } from "../../contract/api/port-labels.ts";
import { invalid, type SwarmError } from "../../lib/errors.ts";
import type {
  ConfigReference,
  ContainerSpec,
  NetworkAttachment,
  SecretReference,
  ServiceMode,
  ServiceSpec,
} from "../../contract/api/service-types.ts";
import { lastOfEachKey, toMap } from "../flags/fields.ts";
import { given, present } from "./present.ts";
import type { CreateFlags } from "./service-flags.ts";
import { applyShared } from "./shared.ts";

/** The objects and files that the flags name, already looked up. */
export interface Lookups {
  readonly networks: readonly NetworkAttachment[];
  readonly secrets: readonly SecretReference[];
  readonly configs: readonly ConfigReference[];
  /** Lines of the `--env-file`s, in order. */
  readonly fileEnv: readonly string[];
}

/**
 * Builds the spec for `service create` from its flags and operands: `IMAGE [COMMAND] [ARG…]`, or `COMMAND [ARG…]`
 * with the process runtime. It has the same fields as docker's client sends.
 */
export function buildServiceSpec(
  flags: CreateFlags,
  operands: readonly string[],
  lookups: Lookups,
): ServiceSpec {
  const isProcess = flags.runtime === "process";
  const [image = "", ...rest] = isProcess ? [PROCESS_IMAGE, ...operands] : operands;
  const mode = serviceMode(flags);
  const base: ServiceSpec = {
    ...present({ Name: flags.name }),
    Labels: toMap(flags.label ?? []),
    TaskTemplate: {
      ContainerSpec: container(flags, isProcess ? image : withDefaultTag(image), rest, lookups),
      Resources: {
        Reservations: present({ GenericResources: flags.genericResource }),
      },
      Placement: present({
        Constraints: flags.constraint,
        Preferences: flags.placementPref?.map((descriptor) => ({
          Spread: { SpreadDescriptor: descriptor },
        })),
      }),
      ...present({ Networks: lookups.networks }),
      ForceUpdate: 0,
    },
    Mode: mode,
    EndpointSpec: present({ Mode: "vip", Ports: flags.publish?.flat() }),
  };
  return checkJob(applyShared(withPortLabels(base), flags));
}

function container(
  flags: CreateFlags,
  image: string,
  args: readonly string[],
  lookups: Lookups,
): ContainerSpec {
  return {
    ...present({
      Image: image,
      Labels: toMap(flags.containerLabel ?? []),
      Args: args,
      Env: lastOfEachKey([...lookups.fileEnv, ...(flags.env ?? [])]),
      Groups: flags.group,
      Mounts: flags.mount,
      Hosts: flags.host,
      Secrets: lookups.secrets,
      Configs: lookups.configs,
      Sysctls: toMap(flags.sysctl ?? []),
      CapabilityAdd: flags.capAdd,
      CapabilityDrop: flags.capDrop,
      Ulimits: flags.ulimit,
      DNSConfig: present({
        Nameservers: flags.dns,
        Search: flags.dnsSearch,
        Options: flags.dnsOption,
      }),
    }),
    Init: false,
  } as ContainerSpec;
}

function serviceMode(flags: CreateFlags): ServiceMode {
  const mode = flags.mode ?? "replicated";
  const hasReplicas = mode === "replicated" || mode === "replicated-job";
  const refuse = (flag: string, modes: string): SwarmError =>
    invalid(`--${flag} can only be used with ${modes} mode`);
  if (flags.replicas !== undefined && !hasReplicas)
    throw refuse("replicas", "replicated or replicated-job");
  if (flags.replicasMaxPerNode !== undefined && !hasReplicas)
    throw refuse("replicas-max-per-node", "replicated or replicated-job");
  if (flags.maxConcurrent !== undefined && mode !== "replicated-job")
    throw refuse("max-concurrent", "replicated-job");
  switch (mode) {
    case "global":
      return { Global: {} };
    case "global-job":
      return { GlobalJob: {} };
    case "replicated-job":
      return {
        ReplicatedJob: given({
          MaxConcurrent: flags.maxConcurrent ?? flags.replicas,
          TotalCompletions: flags.replicas,
        }),
      };
    default:
      return { Replicated: given({ Replicas: flags.replicas }) };
  }
}

function checkJob(spec: ServiceSpec): ServiceSpec {
  if (isJobSpec(spec) && (spec.UpdateConfig || spec.RollbackConfig))
    throw invalid("update and rollback configuration is not supported for jobs");
  return spec;
}

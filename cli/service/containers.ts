/** Applies the flags for sidecars, init steps and hooks to a spec. */
import type { Api } from "../../client/api.ts";
import { HOOK_LABELS, sidecarsIn } from "../../contract/views/containers.ts";
import {
  INIT_STEPS,
  MAIN_CONTAINER,
  PRE_START_LABEL,
  SIDECARS,
  SIDECARS_LABEL,
  stepName,
  type ExtraContainer,
} from "../../contract/api/extra-containers.ts";
import { entriesOf, PRIVILEGED_LABEL } from "../../contract/api/host-access.ts";
import { withDefaultTag } from "../../contract/api/image.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import { invalid } from "../../lib/errors.ts";
import { HOOKS, type Hook } from "../../contract/options/hooks.ts";
import type { Context } from "../context.ts";
import type { ContainerFields } from "../flags/containers.ts";
import { fromEnvironment } from "../flags/option.ts";
import { editByKey, editPairs } from "../spec/edit.ts";
import type { CreateFlags, UpdateFlags } from "../spec/service-flags.ts";
import { resolveConfigs, resolveSecrets } from "./lookups.ts";

/** `{ [key]: the last value }`, or nothing if the field was not given. */
function last<K extends string, T>(
  key: K,
  values: readonly T[] | undefined,
): Partial<Record<K, T>> {
  return (values ? { [key]: values.at(-1) } : {}) as Partial<Record<K, T>>;
}

async function containerOf(
  fields: ContainerFields,
  before: ExtraContainer | undefined,
  api: Api,
  context: Context,
): Promise<ExtraContainer> {
  const { ContainerSpec: own = {}, Resources: resources } = before?.TaskTemplate ?? {};
  const variables = editPairs(entriesOf(before?.Labels?.["skep.secret-env"]), fields["secret-env"]);
  const check = fields["health-cmd"]?.at(-1);
  const ContainerSpec = {
    ...own,
    ...last(
      "Image",
      fields.image?.map((image) => image && withDefaultTag(image)),
    ),
    ...last("Command", fields.entrypoint),
    ...last("Args", fields.command),
    ...last("User", fields.user),
    ...last("Dir", fields.workdir),
    ...(check !== undefined && {
      Healthcheck: { ...own.Healthcheck, Test: check ? ["CMD-SHELL", check] : [] },
    }),
    Env: editPairs(own.Env, fromEnvironment(fields.env ?? [], context)),
    Mounts: editByKey(own.Mounts, ({ Target = "" }) => Target, fields.volume),
    Secrets: editByKey(
      own.Secrets,
      ({ File }) => File?.Name ?? "",
      await resolveSecrets(api, fields.secret),
    ),
    Configs: editByKey(
      own.Configs,
      ({ File }) => File?.Name ?? "",
      await resolveConfigs(api, fields.config),
    ),
  };
  const amount = (kind: "limit" | "reserve", key: "Limits" | "Reservations"): object => {
    const given = {
      ...last("NanoCPUs", fields[`${kind}-cpu`]),
      ...last("MemoryBytes", fields[`${kind}-memory`]),
    };
    return Object.keys(given).length > 0 ? { [key]: { ...resources?.[key], ...given } } : {};
  };
  const Resources = {
    ...resources,
    ...amount("limit", "Limits"),
    ...amount("reserve", "Reservations"),
  };
  return {
    ...last("Name", fields.name),
    Labels: {
      ...before?.Labels,
      ...last(PRIVILEGED_LABEL, fields.privileged?.map(String)),
      ...last("skep.sidecar.stop", fields.stop),
      ...last("skep.sidecar.essential", fields.essential?.map(String)),
      ...(variables.length > 0 && { "skep.secret-env": variables.join(",") }),
    },
    TaskTemplate: {
      ...before?.TaskTemplate,
      ContainerSpec,
      ...(Object.keys(Resources).length > 0 && { Resources }),
    },
    ...last("PerReplica", fields["per-replica"]),
    ...last("NoVolumes", fields["no-volumes"]),
  };
}

async function sidecarsOf(
  spec: ServiceSpec,
  { sidecar, sidecarAdd, sidecarRm = [] }: CreateFlags & UpdateFlags,
  api: Api,
  context: Context,
): Promise<readonly ExtraContainer[]> {
  const byName = new Map(sidecarsIn(spec).map((one) => [one.Name, one]));
  for (const name of sidecarRm) byName.delete(name);
  for (const fields of sidecar ?? sidecarAdd ?? []) {
    const name = fields.name?.at(-1);
    if (sidecar && byName.has(name)) throw invalid(`two sidecars are named ${name}: rename one`);
    const one = await containerOf(fields, byName.get(name), api, context);
    if (!one.TaskTemplate.ContainerSpec?.Image)
      throw invalid(`the new sidecar ${name} needs an image: add image=IMAGE`);
    byName.set(name, one);
  }
  return [...byName.values()];
}

/** Steps and hooks replace those of their kind. A sidecar that exists keeps the fields that are not given. */
export async function withContainerFlags(
  spec: ServiceSpec,
  flags: CreateFlags & UpdateFlags,
  api: Api,
  context: Context,
): Promise<ServiceSpec> {
  const Labels = { ...spec.Labels };
  const set = (label: string, json: string): void => {
    if ((flags.label ?? flags.labelAdd)?.some((one) => one.startsWith(`${label}=`)))
      throw invalid(`give either the label ${label} or its flag`);
    Labels[label] = json === "[]" ? "" : json;
  };
  const hookOf = (fields: ContainerFields): Hook => ({
    command: fields.command?.at(-1) ?? [],
    env: fromEnvironment(fields.env ?? [], context),
    user: fields.user?.at(-1) ?? "",
    dir: fields.workdir?.at(-1) ?? "",
    privileged: fields.privileged?.at(-1) ?? false,
  });
  if (flags.sidecar ?? flags.sidecarAdd ?? flags.sidecarRm)
    set(SIDECARS_LABEL, SIDECARS.format(await sidecarsOf(spec, flags, api, context)));
  const steps = flags.preStart?.flat().map((one) => containerOf(one, undefined, api, context));
  if (steps) set(PRE_START_LABEL, INIT_STEPS.format(await Promise.all(steps)));
  if (flags.postStart) set(HOOK_LABELS.PostStart, HOOKS.format(flags.postStart.flat().map(hookOf)));
  if (flags.preStop) set(HOOK_LABELS.PreStop, HOOKS.format(flags.preStop.flat().map(hookOf)));
  return { ...spec, Labels };
}

/** The names of the containers to which the flags of an update give an image. */
export function containersToPin({
  image,
  sidecarAdd = [],
  preStart = [],
}: UpdateFlags): readonly string[] {
  return [
    ...(image === undefined ? [] : [MAIN_CONTAINER]),
    ...sidecarAdd.flatMap((one) => (one.image && one.name?.at(-1)) ?? []),
    ...preStart.flat().flatMap((one, at) => (one.image ? stepName(at) : [])),
  ];
}

import type { FieldChange } from "../api/stack-types.ts";
import { isTree } from "../../lib/json-tree.ts";
import { hasHiddenValues } from "../hidden.ts";
import { IMAGE_LABEL } from "../api/labels.ts";
import type {
  ConfigReference,
  Mount,
  NetworkAttachment,
  SecretReference,
  ServiceSpec,
} from "../api/service-types.ts";
import type { Port } from "../api/types.ts";
import type { ExtraContainer } from "../api/extra-containers.ts";
import { commandText, extrasIn, hooksIn, plainLabels, sidecarsIn } from "./containers.ts";
import { changeText, specChanges } from "./spec-changes.ts";

/** Values that are equivalent to unset, by field. */
const DEFAULTS: Readonly<Record<string, unknown>> = {
  Condition: "any",
  FailureAction: "pause",
  ForceUpdate: 0,
  Isolation: "default",
  MaxConcurrent: 1,
  MaxFailureRatio: 0,
  Mode: "vip",
  Order: "stop-first",
  Protocol: "tcp",
  PublishMode: "ingress",
  Replicas: 1,
  Runtime: "container",
  TotalCompletions: 1,
};
/** Fields in which 0 or false differs from unset. */
const MEANINGFUL = new Set([
  "Init",
  "MaxConcurrent",
  "MemorySwappiness",
  "Parallelism",
  "Replicas",
  "SwapBytes",
  "TotalCompletions",
]);
/** Fields that duplicate the image or come from the registry. */
const isIgnored = (key: string): boolean =>
  key === "Platforms" || `${key}.`.startsWith(`${IMAGE_LABEL}.`);

function isNothing(key: string, value: unknown): boolean {
  if (value === DEFAULTS[key]) return true;
  if (typeof value === "object") return value === null || Object.keys(value).length === 0;
  return !value && !(MEANINGFUL.has(key) && value !== undefined);
}

/** `value` without the server's defaults for fields that are unset in `other`, the spec to compare it with. */
function plain(value: unknown, other: unknown): unknown {
  if (Array.isArray(value)) return value.map((item) => plain(item, undefined));
  if (!isTree(value)) return value;
  const known = isTree(other) ? other : {};
  const entries = Object.entries(value)
    .filter(([key]) => !isIgnored(key))
    .map(([key, item]) => [key, plain(item, known[key])] as const)
    .filter(([key, item]) => !isNothing(key, item) || (key in known && !isTree(item)));
  return Object.fromEntries(entries.toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

function fileText(
  name: string,
  { File }: Pick<SecretReference & ConfigReference, "File">,
): readonly [string, string] {
  const { Name = name, UID = "0", GID = "0", Mode = 0o444 } = File ?? {};
  const owner = UID === "0" && GID === "0" ? "" : ` ${UID}:${GID}`;
  return [Name, `${name}${owner}${Mode === 0o444 ? "" : ` 0${Mode.toString(8)}`}`];
}

function portText({ PublishedPort = 0, TargetPort = 0, Protocol, PublishMode }: Port): string {
  const mode = PublishMode === "host" ? " (host)" : "";
  return `${PublishedPort || "any"}:${TargetPort}/${Protocol ?? "tcp"}${mode}`;
}

/** An image with the beginning of its digest. */
export function shortImage(image: string): string {
  return image.replace(/@sha256:([0-9a-f]{12})[0-9a-f]*$/, "@$1");
}

/** The spec with its lists in a form that shows well what has changed: by their targets, or as short texts. */
function readable(whole: ServiceSpec, networkNames: ReadonlyMap<string, string>): object {
  const { TaskTemplate: task, EndpointSpec: endpoint, ...spec } = whole;
  const hooks = hooksIn(whole).map(([name, { command, env, user, dir, privileged }]) => [
    name,
    { Command: commandText(command), Env: env, User: user, Dir: dir, Privileged: privileged },
  ]);
  const { ContainerSpec: container, Networks = [], ...template } = task;
  const { Secrets = [], Configs = [], Mounts = [], ...fields } = container ?? {};
  const network = ({ Target = "", ...rest }: NetworkAttachment): readonly [string, object] => [
    networkNames.get(Target) ?? Target,
    { Attached: true, ...rest },
  ];
  const mount = ({ Target = "", ...rest }: Mount): readonly [string, object] => [Target, rest];
  return {
    ...spec,
    Labels: plainLabels(whole),
    ...Object.fromEntries(hooks),
    TaskTemplate: {
      ...template,
      ContainerSpec: {
        ...fields,
        Image: shortImage(fields.Image ?? ""),
        Secrets: Object.fromEntries(Secrets.map((one) => fileText(one.SecretName, one))),
        Configs: Object.fromEntries(Configs.map((one) => fileText(one.ConfigName, one))),
        Mounts: Object.fromEntries(Mounts.map(mount)),
      },
      Networks: Object.fromEntries(Networks.map(network)),
    },
    EndpointSpec: { ...endpoint, Ports: (endpoint?.Ports ?? []).map(portText) },
  };
}

export function serviceChanges(
  present: ServiceSpec,
  wanted: ServiceSpec,
  networkNames: ReadonlyMap<string, string>,
): readonly FieldChange[] {
  // A service that is scaled by load keeps its tasks if the new spec names no number.
  const { Labels, Mode } = wanted;
  const isKept = Labels?.["skep.autoscale"] && Mode?.Replicated?.Replicas === undefined;
  const written = isKept && present.Mode ? { ...wanted, Mode: present.Mode } : wanted;
  return [...ownChanges(present, written, networkNames), ...extraChanges(present, wanted)];
}

/** What a revision has changed, in words. A viewer's specs look the same if only hidden values differ. */
export function revisionChanges(
  before: ServiceSpec,
  after: ServiceSpec,
  networkNames: ReadonlyMap<string, string>,
): readonly string[] {
  const changes = serviceChanges(before, after, networkNames).map(changeText);
  return changes.length === 0 && hasHiddenValues(after) ? ["none that viewers see"] : changes;
}

function ownChanges(
  present: ServiceSpec,
  wanted: ServiceSpec,
  networkNames: ReadonlyMap<string, string>,
): readonly FieldChange[] {
  const before = readable(present, networkNames);
  const after = readable(wanted, networkNames);
  return specChanges(plain(before, after) as object, plain(after, before) as object);
}

function summary({ Name, PerReplica, TaskTemplate }: ExtraContainer): string {
  const { Image = "", Command = [], Args = [] } = TaskTemplate.ContainerSpec ?? {};
  const when = Name === undefined && (PerReplica ? "(per replica)" : "(once)");
  return [when, shortImage(Image), commandText([...Command, ...Args])].filter(Boolean).join(" ");
}

/** The changes of init steps and sidecars, as `PreStart.1.Args` or `Sidecars.proxy.Image`. One that comes or goes has one line. */
export function extraChanges(
  present: ServiceSpec | undefined,
  wanted: ServiceSpec,
): readonly FieldChange[] {
  const before = extrasIn(present);
  const after = extrasIn(wanted);
  const changes = [...new Map([...before, ...after])].flatMap(([name, { Name }]) => {
    const old = before.get(name);
    const now = after.get(name);
    const path = Name === undefined ? name.replace("pre-start-", "PreStart.") : `Sidecars.${name}`;
    if (!old || !now)
      return specChanges({ [path]: old && summary(old) }, { [path]: now && summary(now) });
    return ownChanges(old, now, new Map()).map((one) => ({
      ...one,
      Field: `${path}.${one.Field}`,
    }));
  });
  const order = (spec: ServiceSpec | undefined): object => ({
    Sidecars: sidecarsIn(spec).flatMap(({ Name = "" }) =>
      before.has(Name) && after.has(Name) ? Name : [],
    ),
  });
  return [...changes, ...specChanges(order(present), order(wanted))];
}

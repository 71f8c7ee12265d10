/** Applies an edit of a stack's stored files to what is deployed (docs/deploying.md, "See the deployed files"). */
import { isDeepStrictEqual } from "node:util";
import type { Stack } from "../../../compose/load.ts";
import type { StackFile } from "../../../compose/objects.ts";
import { describePlaceholders, placeholdersIn } from "../../../compose/placeholder.ts";
import { Problems } from "../../../compose/problems.ts";
import { imageLabel } from "../../../compose/service.ts";
import { containersIn } from "../../../contract/api/extra-containers.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { imageOf, withImages, type Pin } from "../../../contract/views/images.ts";
import { serviceChanges } from "../../../contract/views/service-changes.ts";
import {
  findVersions,
  versionOf,
  withVersions,
  type FileVersion,
  type FileVersions,
} from "./file-versions.ts";
import { withDeployedAccess } from "./file-access.ts";
import { withOfferedGpus } from "./keys.ts";
import { mergeSpec } from "./merge-spec.ts";
import {
  CREATE_PATHS_LABEL,
  FORMER_NAME_LABEL,
  SHARES_DATA_LABEL,
  TEAM_LABEL,
} from "../../../contract/api/labels.ts";
import { withKeptSettings } from "./settings.ts";
import { hasSiteAndData } from "./update-order.ts";
import { ORDER_FIELDS } from "../../../contract/api/stack-record-types.ts";
import { keepingStop, startedSpec } from "../../../contract/views/stopped.ts";
import type { StackSnapshot } from "../../../contract/stack-changes.ts";
import { ownFiles } from "./deployed.ts";
import type { Warn } from "./facts.ts";
import { tagOf } from "./images.ts";
import type { StackEdit } from "./deployment.ts";

export interface Edited {
  readonly stack: Stack;
  readonly versions: FileVersions;
  /** The names of the services that stay as they are. */
  readonly untouched: ReadonlySet<string>;
}

type Kind = "secrets" | "configs";
type Specs = ReadonlyMap<string | undefined, ServiceSpec>;
type Reference = FileVersion & { readonly target: string };

const KINDS = ["secrets", "configs"] as const;

const byName = (specs: readonly ServiceSpec[]): Specs =>
  new Map(specs.map((spec) => [spec.Name, spec]));

function referencesOf(spec: ServiceSpec | undefined, kind: Kind): readonly Reference[] {
  return [...containersIn(spec)].flatMap(([container, { TaskTemplate }]) => {
    const { Secrets = [], Configs = [] } = TaskTemplate.ContainerSpec ?? {};
    const at = (path = ""): string => `${container} ${path}`;
    return kind === "secrets"
      ? Secrets.map((one) => ({
          ID: one.SecretID,
          name: one.SecretName,
          target: at(one.File?.Name),
        }))
      : Configs.map((one) => ({
          ID: one.ConfigID,
          name: one.ConfigName,
          target: at(one.File?.Name),
        }));
  });
}

/** The deployed specs, with networks referred to by name as in Compose files, instead of by ID. */
function liveSpecs({ Services, NetworkNames }: StackSnapshot): Specs {
  return byName(
    Services.map(({ Spec }): ServiceSpec => {
      const Networks = (Spec.TaskTemplate.Networks ?? []).map(({ Target = "", ...rest }) => ({
        ...rest,
        Target: NetworkNames.get(Target) ?? Target,
      }));
      return { ...Spec, TaskTemplate: { ...Spec.TaskTemplate, Networks } };
    }),
  );
}

interface Around extends Pick<StackEdit, "baseVersions"> {
  readonly onWarning: Warn;
  readonly base: Stack;
  readonly live: Specs;
  readonly snapshot: StackSnapshot;
}

/**
 * The deployed secret or config for a name in the stored files: the recorded version, or the object that a rotation
 * has put in its place. If no version was recorded, it is the one that services use now, or else the newest.
 */
function deployedVersion(
  kind: Kind,
  name: string,
  { base, baseVersions, live, snapshot, onWarning }: Around,
): FileVersion | undefined {
  const used = base.services.flatMap((spec) => {
    const own = referencesOf(spec, kind).filter((one) => one.name === name);
    return referencesOf(live.get(spec.Name), kind).filter(({ target }) =>
      own.some((one) => one.target === target),
    );
  });
  const number = (one: FileVersion): number => versionOf(one.name, name) ?? 0;
  const present = ownFiles(snapshot, kind);
  const stored = present.map(({ ID, Spec }) => ({ ID, name: Spec.Name }));
  const recorded = baseVersions?.[`${kind}/${name}`];
  if (recorded !== undefined) {
    const isRecorded = (one: FileVersion): boolean => one.name === recorded;
    const createdAt = (object: string): number =>
      Date.parse(present.find(({ Spec }) => Spec.Name === object)?.CreatedAt ?? "");
    // Services may use the result of an earlier rotation after a rollback. An object that is older than the recorded
    // version does not replace it.
    const isOlder = (one: FileVersion): boolean => createdAt(one.name) < createdAt(recorded);
    const rotated = used.find((one) => number(one) === 0 && !isOlder(one));
    return used.find(isRecorded) ?? rotated ?? stored.find(isRecorded);
  }
  const [inUse, newest] = [used, stored.filter((one) => number(one) > 0)].map(
    (list) => list.toSorted((a, b) => number(b) - number(a))[0],
  );
  if (inUse && newest && number(inUse) > 0 && number(inUse) < number(newest))
    onWarning(
      `${inUse.name} stays in use, although ${newest.name} is newer. To replace it, provide its content.`,
    );
  return inUse ?? newest;
}

/** Returns a function that pins each image of a spec to the digest or build that is deployed for the same tag. */
function imagePinner(base: Stack, live: Specs): (spec: ServiceSpec) => ServiceSpec {
  const pins = new Map<string, Pin & { readonly label: string }>();
  for (const spec of base.services) {
    const now = live.get(spec.Name);
    const deployed = containersIn(now);
    for (const [name, container] of containersIn(spec)) {
      const image = imageOf(container);
      if (!now || image.includes("@") || tagOf(imageOf(deployed.get(name))) !== tagOf(image))
        continue;
      const pin = {
        image: imageOf(deployed.get(name)),
        platforms: now.TaskTemplate.Placement?.Platforms,
        label: now.Labels?.[imageLabel(name)] ?? image,
      };
      pins.set(image, pin).set(`${spec.Name} ${name} ${image}`, pin);
    }
  }
  return (spec) => {
    const labels: Record<string, string> = {};
    const pinned = withImages(spec, (image, name) => {
      const pin = pins.get(`${spec.Name} ${name} ${image}`) ?? pins.get(image);
      if (pin) labels[imageLabel(name)] = pin.label;
      return pin;
    });
    return { ...pinned, Labels: { ...pinned.Labels, ...labels } };
  };
}

function lackingIn({ data, ...fields }: StackFile): readonly string[] {
  return placeholdersIn([fields, Buffer.from(data).toString()]);
}

function refusePlaceholders(stack: Stack, snapshot: StackSnapshot): void {
  const problems = new Problems();
  const check = (kind: string, name: string, lacking: readonly string[]): void => {
    if (lacking.length > 0)
      problems.error(
        stack.places.get(`${kind}/${name}`) ?? { file: stack.name, line: 1, column: 1 },
        `${kind} ${name}: this change needs what is not kept with the stack. Provide ${lacking.join(", ")}`,
      );
  };
  for (const spec of stack.services) check("service", spec.Name ?? "", placeholdersIn(spec));
  for (const file of stack.secrets) check("secret", file.name, lackingIn(file));
  for (const file of stack.configs) check("config", file.name, lackingIn(file));
  for (const { name, create } of stack.networks)
    if (!snapshot.Networks.some(({ Name }) => Name === name))
      check("network", name, placeholdersIn(create));
  problems.throwErrors();
}

/** The fields in which `spec` differs from the files, as far as their values are known. */
function driftOf(spec: ServiceSpec, wanted: ServiceSpec): readonly string[] {
  const fieldsOf = (other: ServiceSpec): readonly string[] =>
    serviceChanges(other, wanted, new Map()).map(({ Field }) => Field);
  const known = JSON.stringify(wanted, (_, value: unknown) =>
    typeof value === "string" ? describePlaceholders(value) : value,
  );
  // Fields with placeholders cannot be compared, and a placeholder in a key hides its whole map or list. The skipped
  // labels are set by the API or the planner, not by the files.
  const unknown = fieldsOf(JSON.parse(known) as ServiceSpec);
  const fields = fieldsOf(spec);
  const skipped = new Set([
    ...unknown,
    ...[TEAM_LABEL, CREATE_PATHS_LABEL, FORMER_NAME_LABEL, SHARES_DATA_LABEL].map(
      (label) => `Labels.${label}`,
    ),
  ]);
  const parentOf = (field: string): string => field.split(".", 1).join();
  const parents = new Set(fields.filter((field) => placeholdersIn(field).length > 0).map(parentOf));
  return fields.filter((field) => !skipped.has(field) && !parents.has(parentOf(field)));
}

/** The secrets and configs whose definition and content are as before, and the deployed versions of those that have one. */
function sameFiles(
  next: Stack,
  around: Around,
): { readonly same: ReadonlySet<string>; readonly kept: FileVersions } {
  const same = new Set<string>();
  const kept = new Map<string, FileVersion>();
  for (const kind of KINDS) {
    const earlier = new Map(around.base[kind].map((file) => [file.name, file]));
    for (const file of next[kind]) {
      if (!isDeepStrictEqual(earlier.get(file.name), file)) continue;
      const version = deployedVersion(kind, file.name, around);
      same.add(`${kind}/${file.name}`);
      if (version) kept.set(`${kind}/${file.name}`, version);
    }
  }
  return { same, kept };
}

/**
 * The deployed stack with the difference between `base` and `next` applied.
 * @throws SwarmError `invalid` if that needs a value that is not stored with the stack
 */
export function applyEdit(
  onWarning: Warn,
  next: Stack,
  { base, baseVersions, repeated = [], revert }: StackEdit & { readonly base: Stack },
  snapshot: StackSnapshot,
): Edited {
  const live = liveSpecs(snapshot);
  const { same, kept } = sameFiles(next, { base, baseVersions, live, snapshot, onWarning });
  // The base refers to a changed secret or config by a dummy version, so that the merge sees a difference although the
  // name is the same.
  const before = new Map(kept);
  for (const key of KINDS.flatMap((kind) => base[kind].map(({ name }) => `${kind}/${name}`)))
    if (!same.has(key)) before.set(key, { ID: "replaced", name: "" });
  const pin = imagePinner(base, live);
  const specsOf = (stack: Stack, versions: FileVersions): readonly ServiceSpec[] =>
    withOfferedGpus(snapshot.Nodes, withDeployedAccess(stack, [...live.values()], versions)).map(
      (spec) => withVersions(pin(spec), versions),
    );
  const earlier = byName(revert ? [] : specsOf(base, before));
  const networkNames = snapshot.NetworkNames;
  const around = { isCompose: Boolean(next.compose), claimed: new Set<string>(), networkNames };
  let hasDrift = false;
  const services = specsOf(next, kept).flatMap((wanted) => {
    const { Name = "" } = wanted;
    const old = earlier.get(Name);
    const now = live.get(Name);
    if (!now && isDeepStrictEqual(old, wanted)) {
      onWarning(`Service ${Name} was removed outside the files, and is not created again.`);
      return [];
    }
    if (!old || !now) return [keepingStop(wanted, now)];
    const spec = mergeSpec(old, wanted, now);
    // Sites and backup settings that were set outside the files are not drift, because every deployment preserves them.
    const source = { spec: now, written: Object.keys(old.Labels ?? {}) };
    // The update order of a service with a site and data is not drift either, because the planner chooses it.
    const isPlanned = (field: string): boolean =>
      field === ORDER_FIELDS.update &&
      hasSiteAndData(now) &&
      Boolean(next.inferred?.get(Name)?.includes(field));
    const drift = driftOf(startedSpec(spec), withKeptSettings(wanted, [source], false, around))
      .filter((field) => !isPlanned(field))
      .join(", ");
    if (drift) onWarning(`Service ${Name} keeps changes made outside the files: ${drift}.`);
    hasDrift ||= drift !== "";
    return [keepingStop(spec, now)];
  });
  if (hasDrift && repeated.length > 0)
    onWarning(
      `These variables change nothing, because the last deployment had the same values: ${repeated.join(", ")}. ` +
        'To return to them, choose "Undo changes made outside the files" (Revert in the API).',
    );
  const written = (kind: Kind): readonly StackFile[] => {
    const references = services.flatMap((spec) => referencesOf(spec, kind));
    const needed = new Set(references.flatMap(({ ID, name }) => (ID === "" ? name : [])));
    return next[kind].filter(({ name }) => !same.has(`${kind}/${name}`) || needed.has(name));
  };
  const attached = new Set(
    services.flatMap(({ TaskTemplate }) => TaskTemplate.Networks?.map(({ Target }) => Target)),
  );
  const stack: Stack = {
    ...next,
    services,
    keys: new Map(),
    networks: next.networks.filter(({ name }) => attached.has(name)),
    secrets: written("secrets"),
    configs: written("configs"),
  };
  refusePlaceholders(stack, snapshot);
  const versions = findVersions(snapshot, stack);
  const untouched = services.filter((spec) =>
    isDeepStrictEqual(withVersions(spec, versions), live.get(spec.Name)),
  );
  return { stack, versions, untouched: new Set(untouched.map(({ Name = "" }) => Name)) };
}

/**
 * Decides which services get plain copies (read-only secrets) of the project's files, instead of writable files or
 * volumes. These are services that are deployed that way, so that their tasks are not replaced, and those that need a
 * volume subpath while some node's Docker Engine cannot mount one.
 */
import { isDeepStrictEqual } from "node:util";
import { VERSION_LABEL } from "../../../contract/api/extensions.ts";
import {
  containersIn,
  mapContainers,
  withContainer,
} from "../../../contract/api/extra-containers.ts";
import {
  DATA_LABEL,
  DIRECTORIES_LABEL,
  WRITABLE_SECRETS_LABEL,
} from "../../../contract/api/labels.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import type { Node } from "../../../contract/api/types.ts";
import { cleanPath } from "../../../contract/bind-mount.ts";
import { failedPrecondition } from "../../../lib/errors.ts";
import type { Stack } from "../../../compose/load.ts";
import { nodeName } from "../../../contract/views/swarm.ts";
import { isSameForOwner } from "./file-access.ts";
import { findVersions, withVersions } from "./file-versions.ts";
import { byName, nameOf, sourcesOf } from "../../../contract/views/storage.ts";
import { mountsIn } from "../../../contract/views/containers.ts";
import type { StackSnapshot } from "../../../contract/stack-changes.ts";
import type { Warn } from "./facts.ts";

const FILE_LABELS = [WRITABLE_SECRETS_LABEL, DIRECTORIES_LABEL];
/** The labels whose values depend on whether files are deployed as plain copies, writable files or volumes. */
const FORM_LABELS = [...FILE_LABELS, "skep.volume"];
/** The first Docker Engine that mounts a part of a volume. */
const ENGINE_WITH_SUBPATHS = 26;
const WRITE_BITS = 0o222;

export interface FormFacts {
  readonly snapshot: StackSnapshot;
  readonly live: readonly ServiceSpec[];
  /**
   * An edit of the stack's stored files has no access to the project's folder, so it cannot change how a service's
   * files are deployed.
   */
  readonly isEdit: boolean;
}

/** The secrets of all containers, by container and target. */
function secretsOf(spec: ServiceSpec) {
  return new Map(
    [...containersIn(spec)].flatMap(([container, { TaskTemplate }]) =>
      (TaskTemplate.ContainerSpec?.Secrets ?? []).map(({ SecretName: name, File }) => {
        const { Name = "", UID = "0", GID = "0", Mode = 0o444 } = File ?? {};
        return [`${container} ${cleanPath(Name)}`, { name, target: Name, UID, GID, Mode }] as const;
      }),
    ),
  );
}

const hasFileLabels = (spec: ServiceSpec): boolean =>
  [...containersIn(spec).values()].some(({ Labels }) => FILE_LABELS.some((one) => Labels?.[one]));

/** The container and target of each file that is a secret in `plain`, but in a volume in `spec`. */
function placesInVolumes(spec: ServiceSpec, plain: ServiceSpec): readonly string[] {
  const sent = secretsOf(spec);
  return [...secretsOf(plain).keys()].filter((place) => !sent.has(place));
}

/** `spec` with the files of `plain`, and the defaults that follow from them. */
export function withFilesOf(spec: ServiceSpec, plain: ServiceSpec): ServiceSpec {
  const containers = containersIn(plain);
  const changed = mapContainers(spec, (container, name) => {
    const { Labels: labels = {}, TaskTemplate } = containers.get(name) ?? container;
    const { Mounts, Secrets } = TaskTemplate.ContainerSpec ?? {};
    const Labels = Object.fromEntries([
      ...Object.entries(container.Labels ?? {}).filter(([key]) => !FORM_LABELS.includes(key)),
      ...Object.entries(labels ?? {}).filter(([key]) => FORM_LABELS.includes(key)),
    ]);
    // Sidecars are compared as JSON text, so an empty map of labels would count as a change.
    const { Labels: _, ...bare } = container;
    const labelled = Object.keys(Labels).length > 0 ? { ...container, Labels } : bare;
    return withContainer(labelled, { ...(Mounts && { Mounts }), ...(Secrets && { Secrets }) });
  });
  const ordered = (key: "UpdateConfig" | "RollbackConfig"): Partial<ServiceSpec> => {
    const Order = plain[key]?.Order;
    return spec[key] && Order ? { [key]: { ...spec[key], Order } } : {};
  };
  return { ...changed, ...ordered("UpdateConfig"), ...ordered("RollbackConfig") };
}

/** The stack in which the services with these names have plain copies, if they can. */
export function withPlainCopies(stack: Stack, names: ReadonlySet<string>): Stack {
  const { compose, unselected } = stack;
  if (!compose || names.size === 0) return stack;
  const plain = byName(compose.plain.services.filter((spec) => names.has(nameOf(spec))));
  const formOf = (spec: ServiceSpec): ServiceSpec => {
    const other = plain.get(nameOf(spec));
    return other ? withFilesOf(spec, other) : spec;
  };
  const services = stack.services.map(formOf);
  const used = new Set(
    services.flatMap((spec) => [...secretsOf(spec).values()].map(({ name }) => name)),
  );
  const known = new Set(stack.secrets.map(({ name }) => name));
  const added = compose.plain.secrets.filter(({ name }) => used.has(name) && !known.has(name));
  const mounted = sourcesOf(services);
  const directories = compose.directories.filter(
    ({ volume }) => mounted.has(volume) || !sourcesOf(stack.services).has(volume),
  );
  return {
    ...stack,
    services,
    ...(unselected && { unselected: unselected.map(formOf) }),
    secrets: [...stack.secrets, ...added],
    compose: { ...compose, directories },
  };
}

const releaseOf = ({ Description }: Node): string =>
  Description?.Engine?.Labels?.[VERSION_LABEL]?.replace(/\+.*/, "") ?? "";

/** Why some node cannot mount a file of a volume; empty if all can. */
function lackOfSubpaths(nodes: readonly Node[]): string {
  for (const node of nodes) {
    const release = releaseOf(node);
    // A node without an engine reports the version of Skep instead.
    const engine = node.Description?.Engine?.EngineVersion ?? "";
    const isEngine = !release || !engine.startsWith(release);
    if (isEngine && Number.parseInt(engine, 10) < ENGINE_WITH_SUBPATHS)
      return `node ${nodeName(node)} has Docker Engine ${engine}, and a file of a volume needs ${ENGINE_WITH_SUBPATHS}.0`;
  }
  return "";
}

/** The names of the services that get plain copies. Warns for each with the reason, and with how to change that. */
export function findPlainCopies(
  onWarning: Warn,
  stack: Stack,
  facts: FormFacts,
): ReadonlySet<string> {
  const { services = [], secrets = [] } = stack.compose?.plain ?? {};
  const [plains, lives] = [byName(services), byName(facts.live)];
  const ofProject = new Set(secrets.map(({ name }) => name));

  function reasonFor(spec: ServiceSpec, plain: ServiceSpec): string {
    const live = lives.get(nameOf(spec));
    const had = secretsOf(live ?? { TaskTemplate: {} });
    const files = [...secretsOf(plain)].filter(([, { name }]) => ofProject.has(name));
    const inVolumes = files.filter(([place]) => placesInVolumes(spec, plain).includes(place));
    const mounted = (live ? mountsIn(live) : []).filter(({ Type }) => Type === "volume");
    // A service that already has writable files must not return to plain copies, or it would lose what it has written.
    const hasMovedOn =
      (live && hasFileLabels(live)) ||
      inVolumes.some(([, { target }]) =>
        mounted.some(({ Target = "" }) => cleanPath(Target) === target),
      );
    const isPlain = files.every(([place]) => ((had.get(place)?.Mode ?? 0) & WRITE_BITS) === 0);
    if (hasMovedOn || !isPlain) return "";
    const lack = inVolumes.length > 0 && lackOfSubpaths(facts.snapshot.Nodes);
    if (lack) return `, because ${lack}`;
    if (!live) return "";
    // Edits in the project's folder update a plain copy but not a volume. Switching to the volume would lose past and
    // future edits.
    const copied = inVolumes.filter(([place]) => had.has(place)).map(([, { target }]) => target);
    if (copied.length > 0)
      return `, as it was deployed. To write to them in their volumes, add ${DATA_LABEL}: ${copied.join(",")} to its deploy.labels`;
    const own = secrets.filter(({ name }) => files.some(([, file]) => file.name === name));
    const isUnchanged = (): boolean => {
      const versions = findVersions(facts.snapshot, { secrets: own, configs: [] });
      const wanted = secretsOf(withVersions(plain, versions));
      const covers = (one: ServiceSpec): readonly unknown[] =>
        mountsIn(one).flatMap(({ Type, Target }) => (Type === "tmpfs" ? Target : []));
      return (
        files.every(([place]) => {
          const [next, now] = [wanted.get(place), had.get(place)];
          return next?.name === now?.name && isSameForOwner(next?.Mode, now?.Mode);
        }) && covers(plain).every((target) => covers(live).includes(target))
      );
    };
    return facts.isEdit || isUnchanged()
      ? ", as it was deployed. They will be as in Compose once you deploy a change to one of them"
      : "";
  }

  const names = new Set<string>();
  for (const spec of [...stack.services, ...(stack.unselected ?? [])]) {
    const plain = plains.get(nameOf(spec));
    if (!plain || (!hasFileLabels(spec) && isDeepStrictEqual(secretsOf(spec), secretsOf(plain))))
      continue;
    const reason = reasonFor(spec, plain);
    if (reason === "") continue;
    names.add(nameOf(spec));
    const matters = hasFileLabels(spec) || placesInVolumes(spec, plain).length > 0;
    if (matters && !facts.isEdit && stack.services.includes(spec))
      onWarning(`Service ${spec.Name} has plain read-only copies of the project's files${reason}.`);
  }
  return names;
}

/** @throws SwarmError `failed-precondition` if an edit needs the volume of a file that was never copied */
export function checkFilled(edited: Stack, base: Stack): void {
  const filled = new Set(base.compose?.directories.map(({ volume }) => volume));
  const lacking = edited.compose?.directories.find(({ volume }) => !filled.has(volume));
  if (lacking)
    throw failedPrecondition(
      `this edit changes what ${lacking.shown} becomes: deploy it from the project's folder with swarm up`,
    );
}

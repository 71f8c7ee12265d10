/** Turns the parts of a snapshot into requests to the new swarm. */
import { isDeepStrictEqual } from "node:util";
import { withContainer, withTask } from "../../../contract/api/extra-containers.ts";
import { changeText, specChanges } from "../../../contract/views/spec-changes.ts";
import { TEAM_LABEL } from "../../../contract/api/labels.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import {
  constraintsOf,
  isAboutRole,
  type MovedService,
  type Product,
  type Snapshot,
} from "./snapshot.ts";

export interface NewIds {
  /** By the old id. */
  readonly nodes: ReadonlyMap<string, string>;
  /** By name. */
  readonly secrets: ReadonlyMap<string, string>;
  readonly configs: ReadonlyMap<string, string>;
  /** The images that have another name there, by their old reference. */
  readonly images: ReadonlyMap<string, string>;
}

export function translateSpec(spec: ServiceSpec, ids: NewIds): ServiceSpec {
  const { ContainerSpec: container, Placement: placement } = spec.TaskTemplate;
  const Constraints = placement?.Constraints?.map((text) =>
    text.replace(
      /^(\s*node\.id\s*[=!]=\s*)(\w+)/i,
      (_, start: string, id: string) => start + (ids.nodes.get(id.toLowerCase()) ?? id),
    ),
  );
  const Secrets = container?.Secrets?.map((one) => ({
    ...one,
    SecretID: ids.secrets.get(one.SecretName) ?? "",
  }));
  const Configs = container?.Configs?.map((one) => ({
    ...one,
    ConfigID: ids.configs.get(one.ConfigName) ?? "",
  }));
  const Image = ids.images.get(container?.Image ?? "");
  const translated = withContainer(spec, {
    ...(Image && { Image }),
    ...(Secrets && { Secrets }),
    ...(Configs && { Configs }),
  });
  if (!Constraints) return translated;
  return withTask(translated, { Placement: { ...placement, Constraints } });
}

/** The spec without its constraints on roles, for a forecast while the nodes do not have their roles yet. */
export function withoutRoles(spec: ServiceSpec): ServiceSpec {
  const Constraints = constraintsOf(spec).filter((text) => !isAboutRole(text));
  return withTask(spec, { Placement: { ...spec.TaskTemplate.Placement, Constraints } });
}

function withoutTeam<T extends { readonly Labels?: object | null | undefined }>(object: T): T {
  const all = Object.entries(object.Labels ?? {});
  const kept = all.filter(([key]) => key !== TEAM_LABEL);
  return kept.length === all.length ? object : { ...object, Labels: Object.fromEntries(kept) };
}

/** A Docker swarm that came from Skep still has the labels of teams, which a new swarm would refuse. */
export function withoutFormerTeams(snapshot: Snapshot, source: Product): Snapshot {
  if (source === "skep") return snapshot;
  return {
    ...snapshot,
    networks: snapshot.networks.map(withoutTeam),
    configs: snapshot.configs.map(withoutTeam),
    secrets: snapshot.secrets.map(withoutTeam),
    services: snapshot.services.map((one) => ({ ...one, spec: withoutTeam(one.spec) })),
  };
}

/** Docker runs every job that it is given. A replicated one is kept with no completions to make, a global one is left out. */
export function specFor(target: Product, service: MovedService): ServiceSpec | undefined {
  const { spec, completions } = service;
  if (target === "skep" || completions === undefined) return spec;
  const job = spec.Mode?.ReplicatedJob;
  return job && { ...spec, Mode: { ReplicatedJob: { ...job, TotalCompletions: 0 } } };
}

/** Normalises a value: drops fields that are equivalent to absent ones, and sorts the rest. */
function withoutEmpty(value: unknown): unknown {
  if (Array.isArray(value)) return value.length === 0 ? undefined : value.map(withoutEmpty);
  if (typeof value !== "object" || value === null) return value || undefined;
  const entries = Object.entries(value)
    .map(([key, inner]) => [key, withoutEmpty(inner)] as const)
    .filter(([, inner]) => inner !== undefined)
    .toSorted(([a], [b]) => (a < b ? -1 : 1));
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}

export function isSame(a: object, b: object): boolean {
  return isDeepStrictEqual(withoutEmpty(a), withoutEmpty(b));
}

/** How the spec that a swarm has stored differs from the one that it was sent. */
export function specDifferences(sent: ServiceSpec, stored: ServiceSpec): readonly string[] {
  return specChanges(withoutEmpty(sent) ?? {}, withoutEmpty(stored) ?? {}).map(changeText);
}

/** The names of what users have changed between two snapshots of a swarm. Tasks may have moved. */
export function changesBetween(before: Snapshot, after: Snapshot): readonly string[] {
  const objectsOf = (snapshot: Snapshot): ReadonlyMap<string, object> =>
    new Map<string, object>([
      ...snapshot.nodes.map(({ hostname, id }) => [`node ${hostname}`, { id }] as const),
      ...snapshot.networks.map((one) => [`network ${one.Name}`, one] as const),
      ...snapshot.configs.map((one) => [`config ${one.Name}`, one] as const),
      ...snapshot.secrets.map((one) => [`secret ${one.Name}`, one] as const),
      ...snapshot.services.map(({ name, spec }) => [`service ${name}`, spec] as const),
    ]);
  const old = objectsOf(before);
  const now = objectsOf(after);
  return [...new Set([...old.keys(), ...now.keys()])].filter(
    (name) => !isSame(old.get(name) ?? {}, now.get(name) ?? {}),
  );
}

import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { mapContainers, withContainer } from "../../../contract/api/extra-containers.ts";
import type { Stack } from "../../../compose/load.ts";
import { STACK_LABEL, TEAM_LABEL } from "../../../contract/api/labels.ts";
import type { StackFile } from "../../../compose/objects.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { containerSpecs } from "../../../contract/views/containers.ts";
import { siteSecrets, withSiteSecrets } from "../../../contract/sites/site-secrets.ts";
import type { VersionNames } from "../../../compose/stored-compose.ts";
import type { ObjectWrite, StackSnapshot, StoredFile } from "../../../contract/stack-changes.ts";

/** The version of a secret or config that services refer to. */
export interface FileVersion {
  /** The ID of the secret or config; empty if this version does not exist yet. */
  readonly ID: string;
  readonly name: string;
}

/** Versions by kind and name, as in `secrets/shop_password`. */
export type FileVersions = ReadonlyMap<string, FileVersion>;

type Kind = "secrets" | "configs";

/** The versions that hold the content of the stack's own files: those in `found`, or else the `earlier` ones. */
export function versionNames(
  stack: Stack,
  found: FileVersions,
  earlier: VersionNames = {},
): VersionNames {
  const names: Record<string, string> = {};
  for (const kind of ["secrets", "configs"] as const)
    for (const { name, isExternal } of stack[kind]) {
      const key = `${kind}/${name}`;
      const version = found.get(key)?.name ?? earlier[key];
      if (version && !isExternal) names[key] = version;
    }
  return names;
}

/** The number in the name of a version: `app_c` is the first, `app_c.2` the next. */
export function versionOf(name: string, base: string): number | undefined {
  if (name === base) return 1;
  const match = name.startsWith(`${base}.`) ? /^\d+$/.exec(name.slice(base.length + 1)) : null;
  return match ? Number(match[0]) : undefined;
}

/** The stored versions of a file, the newest first. */
function versionsOf(snapshot: StackSnapshot, kind: Kind, base: string): readonly StoredFile[] {
  const number = ({ Spec }: StoredFile): number => versionOf(Spec.Name, base) ?? 0;
  return (kind === "secrets" ? snapshot.Secrets : snapshot.Configs)
    .filter((one) => number(one) > 0)
    .toSorted((a, b) => number(b) - number(a));
}

const driverOf = (driver: StoredFile["Spec"]["Driver"] | null): unknown => [
  driver?.Name ?? "",
  { ...driver?.Options },
];

const digestOf = ({ data }: StackFile): string => createHash("sha256").update(data).digest("hex");

/** Whether only labels distinguish a stored version from the file. */
export function hasContentOf(
  { Digest, Spec }: StoredFile,
  file: StackFile,
  digest: string = digestOf(file),
): boolean {
  const drivers = [file.driver, file.templating].map(driverOf);
  return (
    Digest === digest && isDeepStrictEqual([Spec.Driver, Spec.Templating].map(driverOf), drivers)
  );
}

/** The stored version with the file's content, or else the name of the next one. */
function findVersion(snapshot: StackSnapshot, kind: Kind, file: StackFile): FileVersion {
  const { name, isExternal } = file;
  const versions = versionsOf(snapshot, kind, name);
  const digest = digestOf(file);
  const found = versions.find((one) =>
    isExternal ? one.Spec.Name === name : hasContentOf(one, file, digest),
  );
  if (found) return { ID: found.ID, name: found.Spec.Name };
  const last = isExternal ? undefined : versionOf(versions[0]?.Spec.Name ?? "", name);
  return { ID: "", name: last ? `${name}.${last + 1}` : name };
}

/** The versions for the present content of the stack's files. Secrets and configs are immutable, so changed content needs a new one. */
export function findVersions(snapshot: StackSnapshot, stack: Pick<Stack, Kind>): FileVersions {
  const found = new Map<string, FileVersion>();
  for (const kind of ["secrets", "configs"] as const)
    for (const file of stack[kind])
      found.set(`${kind}/${file.name}`, findVersion(snapshot, kind, file));
  return found;
}

/**
 * Creates the versions that do not exist yet, and updates those that have other labels or are only staged: stored ahead
 * of the deployment's transaction, and removed unless that writes them.
 */
export function* versionWrites(
  snapshot: StackSnapshot,
  stack: Stack,
  versions: FileVersions,
): Iterable<ObjectWrite> {
  const stored = new Map([...snapshot.Secrets, ...snapshot.Configs].map((one) => [one.ID, one]));
  for (const Kind of ["secret", "config"] as const)
    for (const { name, isExternal, labels: Labels, data, driver, templating } of stack[
      `${Kind}s`
    ]) {
      if (isExternal) continue;
      const { ID = "", name: Name = name } = versions.get(`${Kind}s/${name}`) ?? {};
      const Spec = {
        Name,
        Labels,
        ...(driver && { Driver: driver }),
        ...(templating && { Templating: templating }),
      };
      const had = stored.get(ID)?.Spec.Labels;
      // The API adds the label of the team.
      const team = { [TEAM_LABEL]: had?.[TEAM_LABEL] };
      if (ID === "")
        yield {
          Kind,
          Action: "create",
          Spec: { ...Spec, Data: Buffer.from(data).toString("base64") },
        };
      else if (
        stored.get(ID)?.IsStaged ||
        !isDeepStrictEqual({ ...team, ...had }, { ...team, ...Labels })
      )
        yield { Kind, Action: "update", ID, Spec };
    }
}

/** Puts the ids and names of the versions of secrets and configs into a spec. References that have an id stay. */
export function withVersions(spec: ServiceSpec, versions: FileVersions): ServiceSpec {
  const named = withSiteSecrets(spec, (name) => versions.get(`secrets/${name}`)?.name);
  return mapContainers(named, (container) => withOwnVersions(container, versions));
}

function withOwnVersions(spec: ServiceSpec, versions: FileVersions): ServiceSpec {
  const { ContainerSpec: container } = spec.TaskTemplate;
  if (!container) return spec;
  const version = (kind: string, name: string): FileVersion =>
    versions.get(`${kind}/${name}`) ?? { ID: "", name };
  const secrets = container.Secrets?.map((reference) => {
    if (reference.SecretID) return reference;
    const { ID, name } = version("secrets", reference.SecretName);
    return { ...reference, SecretID: ID, SecretName: name };
  });
  const configs = container.Configs?.map((reference) => {
    if (reference.ConfigID) return reference;
    const { ID, name } = version("configs", reference.ConfigName);
    return { ...reference, ConfigID: ID, ConfigName: name };
  });
  const { Config: credentials } = container.Privileges?.CredentialSpec ?? {};
  const found = credentials ? versions.get(`configs/${credentials}`) : undefined;
  const CredentialSpec = found && { Config: found.ID || found.name };
  return withContainer(spec, {
    ...(secrets && { Secrets: secrets }),
    ...(configs && { Configs: configs }),
    ...(CredentialSpec && { Privileges: { ...container.Privileges, CredentialSpec } }),
  });
}

/**
 * Removes the stack's other versions, except those in the `restorable` specs, which a rollback of the stack creates again. The
 * leader skips those that a service or a revision refers to by ID. A site refers to its secrets by name.
 */
export function* versionRemovals(
  snapshot: StackSnapshot,
  stack: Stack,
  versions: FileVersions,
  restorable: readonly ServiceSpec[],
): Iterable<ObjectWrite> {
  const kept = new Set([...[...versions.values()].map(({ ID }) => ID), ...filesUsedBy(restorable)]);
  const revisions = snapshot.Services.flatMap(({ Revisions }) => Revisions.map(({ Spec }) => Spec));
  const named = new Set([...restorable, ...revisions].flatMap(siteSecrets).map(([, name]) => name));
  for (const Kind of ["secret", "config"] as const)
    for (const { name, isExternal } of stack[`${Kind}s`])
      for (const { ID, Spec } of isExternal ? [] : versionsOf(snapshot, `${Kind}s`, name))
        if (!kept.has(ID) && !named.has(Spec.Name) && Spec.Labels?.[STACK_LABEL] === stack.name)
          yield { Kind, Action: "remove", ID };
}

function filesUsedBy(specs: readonly ServiceSpec[]): ReadonlySet<string> {
  const used = new Set<string>();
  for (const { Secrets = [], Configs = [] } of specs.flatMap(containerSpecs)) {
    for (const { SecretID } of Secrets) used.add(SecretID);
    for (const { ConfigID } of Configs) used.add(ConfigID);
  }
  return used;
}

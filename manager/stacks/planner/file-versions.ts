import { mapContainers, withContainer } from "../../../contract/api/extra-containers.ts";
import type { Stack } from "../../../compose/load.ts";
import { STACK_LABEL } from "../../../contract/api/labels.ts";
import type { StackFile } from "../../../compose/objects.ts";
import { isSwarmError, onCode } from "../../../lib/errors.ts";
import { send, type Api } from "../../../client/api.ts";
import { revisionsIfKept } from "../../../client/calls/services.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { containerSpecs } from "../../../contract/views/containers.ts";
import { siteSecrets, withSiteSecrets } from "../../../contract/sites/site-secrets.ts";
import type { StackWork } from "../../../client/stack/steps.ts";
import type { SecretOrConfig } from "../../../contract/api/types.ts";
import type { VersionNames } from "../../../compose/kept-files.ts";

/** Versions whose content is compared before a new one is made. */
const COMPARED_MAX = 5;

/** The version of a secret or config that services refer to. */
export interface FileVersion {
  /** Empty if it does not exist yet. */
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

async function versionsOf(api: Api, kind: Kind, base: string): Promise<readonly SecretOrConfig[]> {
  const found = await send(api, `GET /${kind}`, { query: { filters: { name: [base] } } });
  const number = (blob: SecretOrConfig): number => versionOf(blob.Spec.Name, base) ?? 0;
  return found.filter((blob) => number(blob) > 0).toSorted((a, b) => number(b) - number(a));
}

/** The spec of a file in Docker's JSON, without its name. */
function specOf({ labels, data, driver, templating }: StackFile): object {
  return {
    Labels: labels,
    Data: Buffer.from(data).toString("base64"),
    ...(driver && { Driver: driver }),
    ...(templating && { Templating: templating }),
  };
}

/**
 * Whether a stored version has the same content as the file. Only the server can compare the content of a secret: it
 * accepts an update that changes nothing but labels. `version` is the version to update; a past one compares and changes nothing.
 */
async function holdsSame(
  api: Api,
  kind: Kind,
  { ID, Spec }: SecretOrConfig,
  file: StackFile,
  version: number,
): Promise<boolean> {
  try {
    await send(api, `POST /${kind}/:id/update`, {
      id: ID,
      query: { version },
      body: { ...specOf(file), Name: Spec.Name },
    });
    return true;
  } catch (error) {
    if (isSwarmError(error, "out-of-sequence")) return true;
    if (isSwarmError(error, "invalid")) return false;
    throw error;
  }
}

/** Whether the secret with that name has the content of `file`. */
export async function hasContentOf(api: Api, name: string, file: StackFile): Promise<boolean> {
  const blob = await send(api, "GET /secrets/:id", { id: name });
  return holdsSame(api, "secrets", blob, file, blob.Version.Index - 1);
}

/** The stored version with the file's content, or else the name of the next one. */
async function findVersion(api: Api, kind: Kind, file: StackFile): Promise<FileVersion> {
  const { name } = file;
  const versions = await versionsOf(api, kind, name);
  if (file.isExternal)
    return { ID: versions.find((blob) => blob.Spec.Name === name)?.ID ?? "", name };
  for (const blob of versions.slice(0, COMPARED_MAX))
    if (await holdsSame(api, kind, blob, file, blob.Version.Index - 1))
      return { ID: blob.ID, name: blob.Spec.Name };
  const last = versions[0] ? (versionOf(versions[0].Spec.Name, name) ?? 1) : 0;
  return { ID: "", name: last === 0 ? name : `${name}.${last + 1}` };
}

/** The versions for the present content of the stack's files. Secrets and configs are immutable, so changed content needs a new one. */
export async function findVersions(api: Api, stack: Stack): Promise<FileVersions> {
  const found = new Map<string, FileVersion>();
  for (const kind of ["secrets", "configs"] as const)
    for (const file of stack[kind])
      found.set(`${kind}/${file.name}`, await findVersion(api, kind, file));
  return found;
}

/** Creates the versions that do not exist yet, and updates the labels of the others. */
export async function writeVersions(
  { api, onStep }: StackWork,
  stack: Stack,
  versions: FileVersions,
): Promise<FileVersions> {
  const written = new Map(versions);
  for (const kind of ["secret", "config"] as const)
    for (const file of stack[`${kind}s`].filter(({ isExternal }) => !isExternal)) {
      const key = `${kind}s/${file.name}`;
      const { ID = "", name = file.name } = versions.get(key) ?? {};
      if (ID !== "") {
        const stored = await send(api, `GET /${kind}s/:id`, { id: ID });
        await holdsSame(api, `${kind}s`, stored, file, stored.Version.Index);
        continue;
      }
      onStep({ Action: "create", Kind: kind, Name: name, ID });
      const body = { ...specOf(file), Name: name };
      const made = await send(api, `POST /${kind}s/create`, { body });
      written.set(key, { ID: made.ID, name });
    }
  return written;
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
  const CredentialSpec = found && { Config: found.ID };
  return withContainer(spec, {
    ...(secrets && { Secrets: secrets }),
    ...(configs && { Configs: configs }),
    ...(CredentialSpec && { Privileges: { ...container.Privileges, CredentialSpec } }),
  });
}

/**
 * Removes the stack's versions that none of its services uses, now or in a revision that it can be rolled back to, and that
 * is not in one of the `removed` specs, which a rollback of the stack restores.
 */
export async function removeOldVersions(
  api: Api,
  stack: Stack,
  versions: FileVersions,
  serviceIds: readonly string[],
  removed: readonly ServiceSpec[],
): Promise<void> {
  const kept = new Set([...versions.values()].map(({ ID }) => ID));
  const old: { readonly kind: Kind; readonly id: string; readonly name: string }[] = [];
  for (const kind of ["secrets", "configs"] as const)
    for (const { name, isExternal } of stack[kind])
      for (const { ID, Spec } of isExternal ? [] : await versionsOf(api, kind, name))
        if (!kept.has(ID) && Spec.Labels?.[STACK_LABEL] === stack.name)
          old.push({ kind, id: ID, name: Spec.Name });
  if (old.length === 0) return;
  const specs = [...removed];
  for (const id of serviceIds)
    specs.push(...(await revisionsIfKept(api, id)).map(({ Spec }) => Spec));
  const needed = filesUsedBy(specs);
  const named = new Set(specs.flatMap(siteSecrets).map(([, name]) => name));
  // The manager refuses to remove one that a service outside the stack uses.
  for (const { kind, id } of old.filter((one) => !needed.has(one.id) && !named.has(one.name)))
    await send(api, `DELETE /${kind}/:id`, { id }).catch(onCode(undefined, "invalid", "not-found"));
}

function filesUsedBy(specs: readonly ServiceSpec[]): ReadonlySet<string> {
  const used = new Set<string>();
  for (const { Secrets = [], Configs = [] } of specs.flatMap(containerSpecs)) {
    for (const { SecretID } of Secrets) used.add(SecretID);
    for (const { ConfigID } of Configs) used.add(ConfigID);
  }
  return used;
}

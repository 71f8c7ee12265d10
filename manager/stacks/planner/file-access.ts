/**
 * Keeps the owners and permissions with which a project's files were deployed. Git records only the content and the owner's
 * x bit; the rest comes from the user and the umask of a checkout, and must not replace tasks.
 */
import {
  containersIn,
  mapContainers,
  withContainer,
} from "../../../contract/api/extra-containers.ts";
import { DIRECTORIES_LABEL } from "../../../contract/api/labels.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { DIRECTORIES, type Directory } from "../../../contract/options/files.ts";
import type { Stack } from "../../../compose/load.ts";
import { containerSpecs } from "../../../contract/views/containers.ts";
import type { FileVersions } from "./file-versions.ts";

const OWNER_BITS = 0o700;

/** Whether two file modes agree in the owner's bits, as two checkouts of one commit do: no usable umask clears those bits. */
export const isSameForOwner = (a: number = 0, b: number = 0): boolean =>
  (a & OWNER_BITS) === (b & OWNER_BITS);

const directoriesOf = (container: ServiceSpec | undefined): readonly Directory[] =>
  DIRECTORIES.parse(container?.Labels?.[DIRECTORIES_LABEL] || "[]");

function withDeployedDirectories(
  container: ServiceSpec,
  live: ServiceSpec | undefined,
): ServiceSpec {
  if (!container.Labels?.[DIRECTORIES_LABEL]) return container;
  const deployed = new Map(directoriesOf(live).map((one) => [one.name, one]));
  const directories = directoriesOf(container).map((one) => {
    const had = deployed.get(one.name);
    return had && isSameForOwner(had.mode, one.mode) ? had : one;
  });
  const Labels = { ...container.Labels, [DIRECTORIES_LABEL]: DIRECTORIES.format(directories) };
  return { ...container, Labels };
}

/**
 * Gives each unchanged file and directory of `stack` the owner and mode that it has in `live`. With
 * `--force-recreate`, a service gets those of the local folder instead.
 */
export function withDeployedAccess(
  stack: Stack,
  live: readonly ServiceSpec[],
  versions: FileVersions,
): Stack {
  if (!stack.compose) return stack;
  const ofProject = new Set(stack.compose.plain.secrets.map(({ name }) => name));
  const services = stack.services.map((spec) => {
    if (spec.TaskTemplate.ForceUpdate) return spec;
    const own = live.find(({ Name }) => Name === spec.Name);
    // Services that mount the same writable file share one copy of it, so a new service takes the owner and mode from
    // the other services.
    const deployed = [...(own ? [own] : []), ...live]
      .flatMap(containerSpecs)
      .flatMap(({ Secrets = [] }) => Secrets);
    return mapContainers(spec, (container, name) => {
      const Secrets = container.TaskTemplate.ContainerSpec?.Secrets?.map((secret) => {
        const { SecretName, File } = secret;
        if (!File || !ofProject.has(SecretName)) return secret;
        const version = versions.get(`secrets/${SecretName}`)?.name;
        const same = deployed.filter(
          (one) => one.SecretName === version && isSameForOwner(one.File?.Mode, File.Mode),
        );
        const had = same.find((one) => one.File?.Name === File.Name) ?? same[0];
        return had?.File ? { ...secret, File: { ...had.File, Name: File.Name } } : secret;
      });
      const withFiles = Secrets ? withContainer(container, { Secrets }) : container;
      return withDeployedDirectories(withFiles, containersIn(own).get(name));
    });
  });
  return { ...stack, services };
}

const accessIn = (spec: ServiceSpec): string =>
  [...containersIn(spec).values()]
    .flatMap((container) => [
      container.Labels?.[DIRECTORIES_LABEL],
      ...(container.TaskTemplate.ContainerSpec?.Secrets ?? []).map(({ File }) =>
        [File?.UID, File?.GID, File?.Mode].join(),
      ),
    ])
    .join(" ");

/**
 * Warns if `kept`, the result of {@link withDeployedAccess}, differs from `given`, since the user may have meant a
 * chmod to be deployed.
 */
export function keptAccessWarnings(given: Stack, kept: Stack): readonly string[] {
  const keys = kept.services
    .filter((spec, at) => accessIn(spec) !== accessIn(given.services[at] ?? spec))
    .map(({ Name = "" }) => Name.slice(given.name.length + 1));
  if (keys.length === 0) return [];
  return [
    "Unchanged files keep the owners and permissions that they were deployed with. " +
      `To use those of this folder: swarm up --force-recreate ${keys.join(" ")}`,
  ];
}

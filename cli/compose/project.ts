/** Finds the project that a command of `swarm compose` means, and its services by the names in its files. */
import { resolve } from "node:path";
import type { Api } from "../../client/api.ts";
import { listServices } from "../../client/calls/services.ts";
import { serviceNameOf } from "../../compose/objects.ts";
import type { OutlinedService } from "../../compose/outline.ts";
import { neededBy } from "../../contract/views/dependencies.ts";
import { folderAt, mustHaveNoFormerName } from "../../client/stack/same-folder.ts";
import { stackFilters } from "../../client/stack/stack-objects.ts";
import { containersIn, MAIN_CONTAINER, stepName } from "../../contract/api/extra-containers.ts";
import type { Service } from "../../contract/api/service-types.ts";
import { assert } from "../../lib/assert.ts";
import { depthFirst } from "../../lib/depth-first.ts";
import { isSwarmError, SwarmError } from "../../lib/errors.ts";
import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { identityOf } from "../stack/folder-identity.ts";
import { readOutline } from "../stack/read-stack.ts";
import { workOf } from "../work.ts";
import { projectSourceOf, type ProjectSource } from "./project-flags.ts";
import { serviceCalled } from "./service-called.ts";

export interface ProjectService extends OutlinedService {
  /** The name in the swarm of the service in whose tasks it runs. */
  readonly name: string;
  /** `main`, or the name of the sidecar. */
  readonly container: string;
  /** The service called `name`; undefined if that is not deployed. */
  readonly deployed: Service | undefined;
  /** Whether it is deployed, but not in the files. */
  readonly isOrphan: boolean;
}

export interface Project {
  readonly api: Api;
  readonly name: string;
  readonly source: ProjectSource;
  /** False if the project is known only by its name. Its services are then the deployed ones. */
  readonly hasFiles: boolean;
  /** Those of the files, in their order, and then the orphans. */
  readonly services: readonly ProjectService[];
}

/** A deployed service and its sidecars, as its file would describe them. */
function outlineOf(stack: string, { Spec }: Service): readonly OutlinedService[] {
  const keyOf = (name = ""): string =>
    name.replace(new RegExp(`^${stack.replaceAll(".", "\\.")}_`), "");
  const owner = keyOf(Spec.Name);
  const main = { key: owner, owner, isActive: true, restartsWith: [] };
  const steps = stepName(0).slice(0, -1);
  const sidecars = [...containersIn(Spec).keys()].filter(
    (name) => name !== MAIN_CONTAINER && !name.startsWith(steps),
  );
  return [
    { ...main, dependsOn: neededBy(Spec).map(keyOf) },
    ...sidecars.map((key) => ({ ...main, key, dependsOn: [owner] })),
  ];
}

const containerOf = ({ key, owner }: OutlinedService): string =>
  owner === key ? MAIN_CONTAINER : key;

/** The services of a project that are known only from the swarm. */
export function deployedServices(
  project: string,
  services: readonly Service[],
  isOrphan = false,
): readonly ProjectService[] {
  return services.flatMap((deployed) =>
    outlineOf(project, deployed).map((one) => ({
      ...one,
      name: deployed.Spec.Name ?? "",
      container: containerOf(one),
      deployed,
      isOrphan,
    })),
  );
}

/**
 * Reads the project's files and its deployed services. As in Compose, `-p` without `-f` reads no files unless they are required, so that it works from any folder.
 * @param named the keys that the command line names, whose profiles are turned on
 */
export async function openProject(
  command: SwarmCommand,
  context: Context,
  named: readonly string[] = [],
  files: "optional" | "required" = "optional",
): Promise<Project> {
  const source = projectSourceOf(command);
  const fallback = context.env["COMPOSE_PROJECT_NAME"] ?? "";
  const mayLack = files === "optional" && !source.composeFile?.length;
  const outline =
    mayLack && source.name !== ""
      ? undefined
      : await readOutline(source.name, { ...source, named }, context).catch((error: unknown) => {
          if (mayLack && fallback && isSwarmError(error, "not-found")) return undefined;
          throw error;
        });
  const name = outline?.name ?? (source.name || fallback);
  const api = await apiOf(command, context);
  const live = await listServices(api, stackFilters(name), false);
  const byName = new Map(live.map((service) => [service.Spec.Name, service]));
  const written = (outline?.services ?? []).map((one): ProjectService => {
    const full = serviceNameOf(name, one.owner);
    return {
      ...one,
      name: full,
      container: containerOf(one),
      deployed: byName.get(full),
      isOrphan: false,
    };
  });
  // Check whether this folder was deployed under another project name. The commands that require the files deploy them,
  // and have their own check.
  if (outline && live.length === 0 && source.name === "" && files === "optional") {
    const folder = folderAt(resolve(outline.directory), name, identityOf);
    const services = [...new Set(written.map((one) => one.name))].map((Name) => ({ Name }));
    if (folder)
      await mustHaveNoFormerName(workOf(api, context), { name, services }, folder, identityOf);
  }
  const known = new Set(written.map((one) => one.name));
  const unwritten = live.filter(({ Spec }) => !known.has(Spec.Name ?? ""));
  const others = deployedServices(name, unwritten, Boolean(outline));
  return { api, name, source, hasFiles: Boolean(outline), services: [...written, ...others] };
}

/** The project's service with that key. Its name in the swarm counts as its key. */
export function findService({ services }: Project, key: string): ProjectService | undefined {
  return (
    serviceCalled(services, key) ??
    services.find((own) => own.name === key && own.owner === own.key)
  );
}

/**
 * The services with these keys, or without keys the active ones of the files.
 * @throws SwarmError `not-found`
 */
export function servicesNamed(
  project: Project,
  keys: readonly string[],
): readonly ProjectService[] {
  const { name, services } = project;
  if (keys.length === 0) return services.filter(({ isActive, isOrphan }) => isActive && !isOrphan);
  const found = keys.map((key) => {
    const one = findService(project, key);
    if (one) return one;
    const all = services.map((own) => own.key).join(", ");
    throw new SwarmError(
      "not-found",
      `no such service: ${key}. Project ${name} has ${all || "none that is deployed"}`,
    );
  });
  return [...new Set(found)];
}

/** Like {@link servicesNamed}, for one key. */
export function serviceNamed(project: Project, key: string): ProjectService {
  const [service] = servicesNamed(project, [key]);
  assert(service, "a key names a service");
  return service;
}

/** `wanted` with the active services that they depend on, each after those. */
export function withDependencies(
  { services }: Project,
  wanted: readonly ProjectService[],
): readonly ProjectService[] {
  const byKey = new Map(services.flatMap((one) => (one.isActive ? [[one.key, one] as const] : [])));
  return depthFirst(wanted, ({ dependsOn }) => dependsOn.flatMap((key) => byKey.get(key) ?? []))
    .order;
}

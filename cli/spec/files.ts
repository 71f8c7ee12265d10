/** `--secret-rm`, `--secret-add` and their like for configs, in all containers of a service. */
import { containerSpecs } from "../../contract/views/containers.ts";
import { MAIN_CONTAINER, mapContainers, withTask } from "../../contract/api/extra-containers.ts";
import type {
  ConfigReference,
  SecretReference,
  ServiceSpec,
} from "../../contract/api/service-types.ts";

type Reference = SecretReference | ConfigReference;

const targetOf = ({ File }: Reference): string | undefined =>
  File?.Name.replace(/^\/run\/secrets\//, "");

/**
 * Removes the secrets or configs named in `removed` from every container. An added one goes to each container in which
 * a removed one had the same target path, or else to the main container. If it goes to several, all but the first keep
 * the owner and mode of the file that it replaces.
 */
export function editFiles(
  spec: ServiceSpec,
  kind: "Secrets" | "Configs",
  added: readonly Reference[],
  removed: readonly string[],
): ServiceSpec {
  const isRemoved = (one: Reference): boolean =>
    removed.includes("SecretName" in one ? one.SecretName : one.ConfigName);
  const all = containerSpecs(spec).flatMap((one): readonly Reference[] => one[kind] ?? []);
  const freed = new Set(all.filter(isRemoved).map(targetOf));
  const placed = new Set<Reference>();
  return mapContainers(spec, (container, name) => {
    const { [kind]: given = [], ...fields } = container.TaskTemplate.ContainerSpec ?? {};
    const own: readonly Reference[] = given;
    const files = own.filter((one) => !isRemoved(one));
    for (const one of added) {
      const old = own.find((other) => isRemoved(other) && targetOf(other) === targetOf(one));
      if (!old && (name !== MAIN_CONTAINER || freed.has(targetOf(one)))) continue;
      files.push(placed.has(one) && old?.File ? { ...one, File: old.File } : one);
      placed.add(one);
    }
    const ContainerSpec = { ...fields, ...(files.length > 0 && { [kind]: files }) };
    return withTask(container, { ContainerSpec });
  });
}

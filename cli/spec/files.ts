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
 * Removes the objects named in `removed` from every container. An added one goes to the containers that lose its
 * target, or else to the main one. Where several share a target, the later ones keep their own owner and mode.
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

/** Deployment support for the Compose keys that `docker stack` ignores. */
import { mapContainers } from "../../../contract/api/extra-containers.ts";
import type { Stack } from "../../../compose/load.ts";
import { GPU_KIND, isGpuKind, reservedGpus } from "../../../contract/api/host-access.ts";
import type { GenericResource, ServiceSpec } from "../../../contract/api/service-types.ts";
import type { Node } from "../../../contract/api/types.ts";
import { isJobSpec } from "../../../contract/views/mode.ts";
import { serviceChanges } from "../../../contract/views/service-changes.ts";
import { changeText } from "../../../contract/views/spec-changes.ts";
import { sidecarConversionWarning } from "./sidecar-conversions.ts";
import type { Prepared } from "./prepared.ts";

function withGpuKind(spec: ServiceSpec, Kind: string): ServiceSpec {
  if (reservedGpus(spec) === 0) return spec;
  const { Resources: resources } = spec.TaskTemplate;
  const GenericResources = (resources?.Reservations?.GenericResources ?? []).map(
    (one): GenericResource =>
      one.DiscreteResourceSpec?.Kind === GPU_KIND
        ? { DiscreteResourceSpec: { ...one.DiscreteResourceSpec, Kind } }
        : one,
  );
  const Resources = {
    ...resources,
    Reservations: { ...resources?.Reservations, GenericResources },
  };
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, Resources } };
}

/** The services of the stack, with their GPUs reserved under the kind that nodes offer, such as `NVIDIA-GPU`. */
export function withOfferedGpus(
  nodes: readonly Node[],
  { services, keys }: Stack,
): readonly ServiceSpec[] {
  const reserves = ({ Name = "" }: ServiceSpec): boolean => keys?.get(Name)?.reservesGpus === true;
  if (!services.some(reserves)) return services;
  const kinds = nodes
    .flatMap(({ Description }) => Description?.Resources?.GenericResources ?? [])
    .map((one) => (one.NamedResourceSpec ?? one.DiscreteResourceSpec)?.Kind ?? "")
    .filter(isGpuKind);
  const [kind = GPU_KIND] = kinds.includes(GPU_KIND) ? [] : kinds.toSorted();
  return services.map((spec) =>
    reserves(spec) ? mapContainers(spec, (one) => withGpuKind(one, kind)) : spec,
  );
}

/**
 * Warns for each existing service that was deployed without the keys that `docker stack` ignores and now gets their
 * effect, and for each that becomes a sidecar.
 */
export function newKeyWarnings({
  stack,
  services,
  snapshot,
  convertedToSidecar,
}: Prepared): readonly string[] {
  const fieldsOf = (a: ServiceSpec, b: ServiceSpec): ReadonlySet<string> =>
    new Set(serviceChanges(a, b, snapshot.NetworkNames).map(({ Field }) => Field));
  const wanted = new Map(stack.services.map((spec) => [spec.Name, spec]));
  const warnings = services.flatMap(({ name, service, changes }) => {
    const without = stack.keys?.get(name)?.without;
    const spec = wanted.get(name);
    if (!service || !without || !spec || changes.length === 0) return [];
    const byKeys = fieldsOf(without, spec);
    const byOthers = fieldsOf(service.Spec, without);
    const fresh = changes.filter(
      ({ Field }) => Field !== "Image" && byKeys.has(Field) && !byOthers.has(Field),
    );
    if (fresh.length === 0) return [];
    return `Service ${name} gets settings from keys that docker stack ignores: ${fresh.map(changeText).join("; ")}. ${isJobSpec(spec) ? "The job runs again. " : ""}To run it without them, remove those keys from the file.`;
  });
  return [...warnings, ...convertedToSidecar.map(sidecarConversionWarning)];
}

/** Narrows a deployment to some services of its files. */
import { DEPENDS_LABEL } from "../../contract/api/labels.ts";
import { entriesOf } from "../../contract/api/host-access.ts";
import { containersIn } from "../../contract/api/extra-containers.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import { imageOf } from "../../contract/views/images.ts";
import type { Stack } from "../../compose/load.ts";
import { nameOf, sourcesOf } from "../../contract/views/storage.ts";

/** The spec without its dependencies on services that will not exist, for which it would wait for ever. */
function withDependenciesAmong(spec: ServiceSpec, names: ReadonlySet<string>): ServiceSpec {
  const { [DEPENDS_LABEL]: all = "", ...Labels } = spec.Labels ?? {};
  const kept = entriesOf(all).filter((entry) => names.has(entry.replace(/:.*/, "")));
  if (kept.length === entriesOf(all).length) return spec;
  return {
    ...spec,
    Labels: { ...Labels, ...(kept.length > 0 && { [DEPENDS_LABEL]: kept.join(",") }) },
  };
}

/**
 * The stack with only the `selected` services, and the images and directories that these need. The others stay as they are.
 * @param deployed the names of the stack's deployed services
 */
export function selectServices(
  stack: Stack,
  selected: ReadonlySet<string>,
  deployed: ReadonlySet<string>,
): Stack {
  const unselected = stack.services.filter((spec) => !selected.has(nameOf(spec)));
  if (unselected.length === 0) return stack;
  const existing = new Set([...selected, ...deployed]);
  const services = stack.services
    .filter((spec) => selected.has(nameOf(spec)))
    .map((spec) => withDependenciesAmong(spec, existing));
  const images = new Set(services.flatMap((spec) => [...containersIn(spec).values()].map(imageOf)));
  const mounted = sourcesOf(services);
  const { builds, compose } = stack;
  return {
    ...stack,
    services,
    unselected,
    ...(builds && {
      builds: builds.filter(({ image }) => images.has(image)),
      allBuilds: stack.allBuilds ?? builds,
    }),
    ...(compose && {
      compose: {
        ...compose,
        directories: compose.directories.filter(({ volume }) => mounted.has(volume)),
      },
    }),
  };
}

/** The secrets that labels of a service name for its sites. Unlike those of its containers, they have no reference with an id. */
import { containersIn } from "../api/extra-containers.ts";
import type { ServiceSpec } from "../api/service-types.ts";
import { CERTIFICATE_LABEL, PASSWORD_LABEL } from "./site-option.ts";

/** Each such label with the name of its secret. A certificate that a container mounts is not among them. */
export function siteSecrets(
  spec: ServiceSpec,
): readonly (readonly [label: string, name: string])[] {
  const isMounted = (name: string): boolean =>
    [...containersIn(spec).values()].some(({ TaskTemplate }) =>
      TaskTemplate.ContainerSpec?.Secrets?.some(({ File }) => File?.Name === name),
    );
  return [PASSWORD_LABEL, CERTIFICATE_LABEL].flatMap((label) => {
    const name = spec.Labels?.[label];
    return !name || (label === CERTIFICATE_LABEL && isMounted(name))
      ? []
      : [[label, name] as const];
  });
}

/** `spec` with other names for those secrets. Where `rename` gives none, the name stays. */
export function withSiteSecrets(
  spec: ServiceSpec,
  rename: (name: string) => string | undefined,
): ServiceSpec {
  const labels = siteSecrets(spec).map(([label, name]) => [label, rename(name) ?? name] as const);
  return labels.length === 0
    ? spec
    : { ...spec, Labels: { ...spec.Labels, ...Object.fromEntries(labels) } };
}

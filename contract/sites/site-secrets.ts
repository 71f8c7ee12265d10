/**
 * The secrets that a service's labels name for its sites (the domains at which the swarm's proxy serves it): passwords
 * and certificates. Unlike container secrets, they are referred to only by name.
 */
import { containersIn } from "../api/extra-containers.ts";
import type { ServiceSpec } from "../api/service-types.ts";
import { CERTIFICATE_LABEL, PASSWORD_LABEL } from "./site-option.ts";

/** Each label that names a site secret, with that name. A certificate that a container also mounts is left out. */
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

/** `spec` with its site secrets renamed. A name for which `rename` returns undefined stays. */
export function withSiteSecrets(
  spec: ServiceSpec,
  rename: (name: string) => string | undefined,
): ServiceSpec {
  const labels = siteSecrets(spec).map(([label, name]) => [label, rename(name) ?? name] as const);
  return labels.length === 0
    ? spec
    : { ...spec, Labels: { ...spec.Labels, ...Object.fromEntries(labels) } };
}

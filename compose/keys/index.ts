/** The keys of a service that `docker stack deploy` ignores. */
import { reservedGpus } from "../../contract/api/host-access.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import type { Section } from "../section.ts";
import type { ServiceContext } from "../service-context.ts";
import { withDnsOptions, withGroups, withLabelFiles } from "./container.ts";
import { withDevices, withGpus } from "./devices.ts";
import type { KeyReader } from "./edit.ts";
import { withHooks } from "./hooks.ts";
import { withNamespaces, withNetworkMode, withPrivileged } from "./host.ts";
import { withLimits } from "./limits.ts";
import { withPlatform, withRestart, withScale } from "./scheduling.ts";
import { withSecretVariables } from "./secret-env.ts";
import { withNoNewPrivileges, withProfiles } from "./security.ts";
import { withTmpfs } from "./tmpfs.ts";

/** The keys of these readers take effect only with `--allow-privileged`. */
const PRIVILEGED: readonly KeyReader[] = [withDevices, withGpus];

/** Some values of these keys need `--allow-privileged`, and others restrict the container. */
const ISOLATING: readonly KeyReader[] = [
  withPrivileged,
  withNamespaces,
  withNetworkMode,
  withProfiles,
];

const LIMITING: readonly KeyReader[] = [withLimits, withTmpfs, withNoNewPrivileges];

const ORDINARY: readonly KeyReader[] = [
  withGroups,
  withDnsOptions,
  withLabelFiles,
  withPlatform,
  withScale,
  withRestart,
];

/** What a deployment needs to know about these keys of a service. */
export interface KeyFacts {
  /** The spec before the keys that need no `--allow-privileged` were applied; absent if they change nothing. */
  readonly without?: ServiceSpec;
  /** Whether the keys reserve GPUs, under whatever kind the nodes offer them. */
  readonly reservesGpus: boolean;
  /** It is a job only because another service waits for its completion. */
  readonly isImpliedJob?: boolean;
}

/**
 * Adds the keys to `base`. An invalid value is only a warning, because `docker stack deploy` ignores these keys and so
 * deploys such files. With `--allow-privileged`, it is an error in the keys that need that flag. It is always an error
 * in the keys that can restrict a container, and in hooks and init steps, because a service must not start without its
 * limits or its migration.
 */
export function withKeys(
  base: ServiceSpec,
  service: Section,
  context: ServiceContext,
): { readonly spec: ServiceSpec; readonly facts: KeyFacts } {
  const tolerant = service.tolerant();
  const filled = service.withoutEmpty();
  const strict = context.allowPrivileged ? service : tolerant;
  const apply = (readers: readonly KeyReader[], section: Section, to: ServiceSpec): ServiceSpec =>
    readers.reduce((before, read) => read(before, section, context), to);
  const without = apply(ISOLATING, filled, apply(PRIVILEGED, strict, base));
  const plain = apply(ORDINARY, tolerant, apply(LIMITING, filled, without));
  const spec = withHooks(withSecretVariables(plain, service, context), service, context);
  const isChanged = JSON.stringify(spec) !== JSON.stringify(without);
  return {
    spec,
    facts: { ...(isChanged && { without }), reservesGpus: reservedGpus(spec) > reservedGpus(base) },
  };
}

import type { FieldChange, HostAccessChange } from "../../lib/docker-api/stack-types.ts";
import type { Stack } from "../compose/load.ts";
import { NODE_NETWORKS } from "../../lib/docker-api/host-access.ts";
import type { Service, ServiceSpec } from "../../lib/docker-api/service-types.ts";
import { withVersions, type FileVersions } from "./file-versions.ts";
import type { StackObjects } from "./stack-objects.ts";

/** A service of a stack, ready to be written. */
export interface PreparedService {
  readonly name: string;
  /** It names secrets and configs as the files do, without their versions. */
  readonly spec: ServiceSpec;
  /** Undefined if it does not exist yet. */
  readonly service: Service | undefined;
  readonly changes: readonly FieldChange[];
  /** Undefined if its access to nodes stays as it is. */
  readonly access: HostAccessChange | undefined;
  /** An edit does not concern it, so it is neither validated nor written. */
  readonly isUntouched: boolean;
  /** The login to its registry. */
  readonly headers: Readonly<Record<string, string>>;
}

/** A valid deployment of which nothing has been written yet. */
export interface Prepared {
  readonly stack: Stack;
  readonly present: StackObjects;
  readonly versions: FileVersions;
  /** Each comes after those that it depends on. */
  readonly services: readonly PreparedService[];
  /** The services that the files no longer name. */
  readonly leftOver: readonly Service[];
  readonly prune: boolean;
}

/** The ports that a spec publishes on every node, as `8080/tcp`. */
export function ingressPorts({ EndpointSpec }: ServiceSpec): readonly string[] {
  return (EndpointSpec?.Ports ?? []).flatMap(({ PublishedPort, Protocol = "tcp", PublishMode }) =>
    PublishedPort && PublishMode !== "host" ? `${PublishedPort}/${Protocol}` : [],
  );
}

/** The other services of the stack that have a port of `spec` now. */
export function holdersOf(spec: ServiceSpec, { services }: StackObjects): readonly Service[] {
  const ports = new Set(ingressPorts(spec));
  if (ports.size === 0) return [];
  return services.filter(
    ({ Spec }) => Spec.Name !== spec.Name && ingressPorts(Spec).some((port) => ports.has(port)),
  );
}

/**
 * The spec for validation before the deployment: without objects that do not exist yet, and without ports that another
 * service of the stack is about to give up.
 */
export function judgeable(plain: ServiceSpec, { present, versions }: Prepared): ServiceSpec {
  const { EndpointSpec: endpoint, TaskTemplate, ...spec } = withVersions(plain, versions);
  const { ContainerSpec: container, Networks = [], ...task } = TaskTemplate;
  const known = new Set([...NODE_NETWORKS, ...present.networkNames.values()]);
  const { Secrets = [], Configs = [], Privileges, ...fields } = container ?? {};
  const ContainerSpec = {
    ...fields,
    // A credential spec may name a config that is still to be made.
    Privileges:
      Privileges?.CredentialSpec?.Config === ""
        ? { ...Privileges, CredentialSpec: null }
        : Privileges,
    Secrets: Secrets.filter(({ SecretID }) => SecretID !== ""),
    Configs: Configs.filter(({ ConfigID }) => ConfigID !== ""),
  };
  const networks = Networks.filter(({ Target = "" }) => known.has(Target));
  const isHandedOver = holdersOf(plain, present).length > 0;
  const labels = Object.entries(spec.Labels ?? {}).filter(
    ([key]) => !(isHandedOver && key.startsWith("skep.publish.")),
  );
  return {
    ...spec,
    Labels: Object.fromEntries(labels),
    TaskTemplate: { ...task, ContainerSpec, Networks: networks },
    EndpointSpec: isHandedOver
      ? { ...endpoint, Ports: endpoint?.Ports?.map(({ PublishedPort: __, ...port }) => port) }
      : endpoint,
  };
}

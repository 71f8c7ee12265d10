import type { FieldChange, HostAccessChange } from "../../../contract/api/stack-types.ts";
import type { Stack } from "../../../compose/load.ts";
import type { Service, ServiceSpec } from "../../../contract/api/service-types.ts";
import type { SidecarConversion } from "./sidecar-conversions.ts";
import { withVersions, type FileVersions } from "./file-versions.ts";
import type { Plan } from "./planner.ts";
import type { StackSnapshot } from "../../../contract/stack-changes.ts";

export interface PreparedService {
  readonly name: string;
  /** The new spec. It names secrets and configs as the files do, without their versions. */
  readonly spec: ServiceSpec;
  /** The deployed service; undefined if it does not exist yet. */
  readonly service: Service | undefined;
  readonly changes: readonly FieldChange[];
  /** Whether the service exists and the changes replace its containers. @default false */
  readonly replacesTasks?: boolean;
  /** How the service's access to its host changes; undefined if it does not. */
  readonly access: HostAccessChange | undefined;
  /** Whether `spec` comes from the deployed service, and so already has the versions of its secrets and configs. @default false */
  readonly isAsDeployed?: boolean;
  /** Whether the deployment leaves the service out, so that it is neither validated nor written. */
  readonly isUntouched: boolean;
  /** What has failed and is tried again, as the end of the sentence "Service NAME retries …". */
  readonly retry?: string | undefined;
}

/** A deployment without open questions, compared with what is deployed. */
export interface Prepared {
  /**
   * The digests of the notes about the project that were shown. The stack's record keeps them, so that each note is
   * shown once.
   */
  readonly told: readonly string[];
  readonly stack: Stack;
  /** The state on which the deployment was planned. */
  readonly snapshot: StackSnapshot;
  readonly plan: Plan;
  readonly versions: FileVersions;
  /** In dependency order. */
  readonly services: readonly PreparedService[];
  /** The services that are no longer in the files: `leftOver` stay deployed, and `pruned` are removed. */
  readonly leftOver: readonly Service[];
  readonly pruned: readonly Service[];
  /** The services that are removed and created again under the same name. */
  readonly replaced: readonly Service[];
  readonly convertedToSidecar: readonly SidecarConversion[];
}

/** The spec as it is stored. */
export function versionedSpec(one: PreparedService, versions: FileVersions): ServiceSpec {
  return one.isAsDeployed ? one.spec : withVersions(one.spec, versions);
}

export function removedBy({ convertedToSidecar, pruned, replaced }: Prepared): readonly Service[] {
  return [...convertedToSidecar.map(({ service }) => service), ...pruned, ...replaced];
}

/** The project's own networks that do not exist yet. */
export function newNetworks({ stack, snapshot }: Prepared): Stack["networks"] {
  const known = new Set(snapshot.Networks.map(({ Name }) => Name));
  return stack.networks.filter(({ name, isExternal }) => !isExternal && !known.has(name));
}

/** Whether there is anything to change or to retry. */
export const isChanged = ({ service, changes, retry }: PreparedService): boolean =>
  !service || changes.length > 0 || retry !== undefined;

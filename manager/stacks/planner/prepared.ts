import type { FieldChange, HostAccessChange } from "../../../contract/api/stack-types.ts";
import type { Stack } from "../../../compose/load.ts";
import type { Service, ServiceSpec } from "../../../contract/api/service-types.ts";
import type { SidecarConversion } from "./sidecar-conversions.ts";
import { withVersions, type FileVersions } from "./file-versions.ts";
import type { Plan } from "./planner.ts";
import type { StackSnapshot } from "../../../contract/stack-changes.ts";

export interface PreparedService {
  readonly name: string;
  /** It names secrets and configs as the files do, without their versions. */
  readonly spec: ServiceSpec;
  /** Undefined if it does not exist yet. */
  readonly service: Service | undefined;
  readonly changes: readonly FieldChange[];
  /** Whether it exists, and the changes give it new containers. @default false */
  readonly replacesTasks?: boolean;
  /** Undefined if its access to nodes stays as it is. */
  readonly access: HostAccessChange | undefined;
  /** Its spec is the deployed one, with the versions that it has now. @default false */
  readonly isAsDeployed?: boolean;
  /** The deployment does not concern it, so it is neither validated nor written. */
  readonly isUntouched: boolean;
  /** What has failed and is tried again; it follows the word "retries". */
  readonly retry?: string | undefined;
}

/** A deployment without open questions, compared with what is deployed. */
export interface Prepared {
  /** For the stack's record. */
  readonly told: readonly string[];
  readonly stack: Stack;
  /** What it was planned on. */
  readonly snapshot: StackSnapshot;
  readonly plan: Plan;
  readonly versions: FileVersions;
  /** Each comes after those that it depends on. */
  readonly services: readonly PreparedService[];
  /** The services that the files no longer name: those that stay, and those that are removed. */
  readonly leftOver: readonly Service[];
  readonly pruned: readonly Service[];
  /** They are removed, and a new service gets their name. */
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

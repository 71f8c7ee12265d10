/**
 * The stored format of a stack's rollback target, which is JSON in the stack's record. For existing services it holds
 * only revision numbers: the specs stay in the services' revisions, where no client can forge them.
 */
import { verifiedName } from "../../../contract/local-user.ts";
import { readJson } from "../../../compose/stored-compose.ts";
import type { Service, ServiceSpec } from "../../../contract/api/service-types.ts";
import type { RecordedService } from "../../../contract/api/stack-record-types.ts";
import type { StackSnapshot, StoredService } from "../../../contract/stack-changes.ts";
import { serviceName } from "../../../contract/views/swarm.ts";

const FORMAT = 1;

/** A service before the deployment. One that the deployment created has no `ID`. This is a stored format. */
export interface Earlier {
  readonly Name: string;
  readonly ID?: string | undefined;
  /** The revision to go back to, if the deployment changed the service. */
  readonly Revision?: number | undefined;
  /** The spec to go back to, if the deployment removed the service, and its revisions with it. */
  readonly Spec?: ServiceSpec | undefined;
  /**
   * The service's revision after the deployment. If the current revision differs, the service was changed outside the
   * deployment.
   */
  readonly Deployed: number;
  /** The spec to go back to had failed, or had not run yet. */
  readonly IsUnproven?: boolean | undefined;
}

/** The release that a rollback returns to. This is a stored format. */
export interface Previous {
  readonly Services: readonly Earlier[];
  /** The JSON of the stored Compose files, in base64; absent if there were none. */
  readonly Files?: { readonly Data?: string | undefined } | undefined;
  /**
   * Which of each service's settings came from the files, and which were inferred. Without it, a rollback keeps the
   * present entries of the stack's record.
   */
  readonly Origins?: readonly RecordedService[] | undefined;
  /** The number of the release that it describes. Skep 0.6 did not store it. */
  readonly Release?: number | undefined;
  /** How many failed deployments lie between this release and the last deployment. */
  readonly Skipped: number;
  /** Whether it includes specs from a record that another person wrote. */
  readonly IsForeign?: boolean | undefined;
}

/** A deployed service. */
export interface Live {
  readonly service: Service & Pick<StoredService, "Revisions">;
  /** The current spec, without what autoscaling has changed. */
  readonly spec: ServiceSpec;
}

export function previousText(previous: Previous): string {
  return JSON.stringify({ Format: FORMAT, ...previous });
}

/** Parses the stored rollback target. Undefined if the text is damaged or has a newer format. */
export function parsePrevious(text: string): Previous | undefined {
  const record = readJson<Previous & { readonly Format: number }>(text);
  return record?.Format === FORMAT && Array.isArray(record.Services) ? record : undefined;
}

export function liveByName(services: readonly Live["service"][]): ReadonlyMap<string, Live> {
  return new Map(
    services.map((service) => {
      const spec = service.Revisions.find(({ Current }) => Current)?.Spec ?? service.Spec;
      return [serviceName(service), { service, spec }];
    }),
  );
}

/** The spec of a revision of the recorded service; undefined if that service or revision is gone. */
export function specAt(
  { ID }: Earlier,
  live: Live | undefined,
  number: number | undefined,
): ServiceSpec | undefined {
  if (ID !== undefined && ID !== live?.service.ID) return undefined;
  return live?.service.Revisions.find(({ Revision }) => Revision === number)?.Spec;
}

/** Whether the deployment changed, created or removed the service. */
export function isTouched({ ID, Revision, Spec }: Earlier): boolean {
  return ID === undefined || Revision !== undefined || Spec !== undefined;
}

/**
 * Whether the caller may create services from the specs in a record without reviewing them. Every operator (a role
 * below admin) can write a record, and must not get a service with the rights of an admin that way. The members of a
 * team have equal rights.
 */
export function isTrusted(
  { Caller, Record }: Pick<StackSnapshot, "Caller" | "Record">,
  { IsForeign }: Previous,
): boolean {
  const writer = Record?.PreviousWriter?.Person;
  return (
    Caller.Label !== "" ||
    (!IsForeign && writer !== undefined && verifiedName(writer) === Caller.Name)
  );
}

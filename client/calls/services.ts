import { send, ifFound, type Requests, type Filters } from "../api.ts";
import type { Revision, ServicePlan } from "../../contract/api/skep-types.ts";
import type { Service, ServiceSpec } from "../../contract/api/service-types.ts";
import { withRemovals } from "../../contract/options/removals.ts";

/** Reads the service that `name` refers to: an ID, a name or a prefix of an ID. */
export function readService(api: Requests, name: string, insertDefaults = false): Promise<Service> {
  return send(api, "GET /services/:id", { id: name, query: { insertDefaults } });
}

/** Reads the kept revisions of a service, the newest last. */
export async function readRevisions(api: Requests, name: string): Promise<readonly Revision[]> {
  return (await send(api, "GET /skep/v1/services/:id/history", { id: name })).Revisions;
}

/** Like {@link readRevisions}; empty from a server that keeps none, such as docker's. */
export async function revisionsIfKept(api: Requests, name: string): Promise<readonly Revision[]> {
  return (await ifFound(readRevisions(api, name))) ?? [];
}

export interface WriteOptions {
  /** `previous` swaps the spec with the previous one; a number restores that revision. */
  readonly rollback?: "previous" | number | undefined;
  /** Source of the registry credentials when no header carries them. */
  readonly registryAuthFrom?: "spec";
  /** One of the service's `Fingerprints` as the caller has seen it. The update is refused if that has changed since. */
  readonly seen?: string | undefined;
  readonly headers?: Readonly<Record<string, string>>;
}

/** Creates a service. `headers` may have the login to its registry. */
export async function createService(
  api: Requests,
  spec: ServiceSpec,
  headers: WriteOptions["headers"] = {},
): Promise<{ readonly ID: string; readonly Warnings: readonly string[] }> {
  const { ID, Warnings } = await send(api, "POST /services/create", { body: spec, headers });
  return { ID, Warnings: Warnings ?? [] };
}

/** The effects of writing `spec` to `service`, or of creating it. */
export function planService(
  api: Requests,
  service: Service | undefined,
  spec: ServiceSpec,
): Promise<ServicePlan> {
  const body = withRemovals(spec, service);
  return send(api, "POST /skep/v1/services/plan", { query: { id: service?.ID }, body });
}

/** Writes a service's changed spec. Fails when the service has changed since it was read. */
export async function writeService(
  api: Requests,
  service: Service,
  spec: ServiceSpec,
  { rollback, registryAuthFrom, seen, headers }: WriteOptions = {},
): Promise<readonly string[]> {
  const reply = await send(api, "POST /services/:id/update", {
    id: service.ID,
    query: {
      version: service.Version.Index,
      rollback,
      registryAuthFrom,
      seen,
    },
    body: withRemovals(spec, service),
    headers,
  });
  return reply?.Warnings ?? [];
}

/** Lists the services that match `filters`. `withStatus` adds the task counts. */
export function listServices(
  api: Requests,
  filters: Filters,
  withStatus: boolean,
): Promise<readonly Service[]> {
  return send(api, "GET /services", {
    query: { filters: filters, status: withStatus || undefined },
  });
}

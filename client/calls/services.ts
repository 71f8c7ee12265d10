import { isSwarmError } from "../../lib/errors.ts";
import { filtersQuery, segment, type Requests } from "../api.ts";
import type { Revision, Revisions } from "../../lib/docker-api/skep-types.ts";
import type { Service, ServiceSpec } from "../../lib/docker-api/service-types.ts";

/** Reads the service that `name` refers to: an ID, a name or a prefix of an ID. */
export function readService(api: Requests, name: string, insertDefaults = false): Promise<Service> {
  return api.request<Service>({
    method: "GET",
    path: `/services/${segment(name)}`,
    query: { insertDefaults },
  });
}

/** Reads the kept revisions of a service, the newest last. */
export async function readRevisions(api: Requests, name: string): Promise<readonly Revision[]> {
  const path = `/skep/v1/services/${segment(name)}/history`;
  return (await api.request<Revisions>({ method: "GET", path })).Revisions;
}

/** Like {@link readRevisions}; empty from a server that keeps none, such as docker's. */
export async function revisionsIfKept(api: Requests, name: string): Promise<readonly Revision[]> {
  try {
    return await readRevisions(api, name);
  } catch (error) {
    if (isSwarmError(error, "not-found")) return [];
    throw error;
  }
}

/** Options for writing a service. */
export interface WriteOptions {
  /** `previous` swaps the spec with the previous one; a number restores that revision. */
  readonly rollback?: "previous" | number;
  /** Source of the registry credentials when no header carries them. */
  readonly registryAuthFrom?: "spec";
  readonly headers?: Readonly<Record<string, string>>;
}

/** Creates a service. `headers` may have the login to its registry. */
export async function createService(
  api: Requests,
  spec: ServiceSpec,
  headers: WriteOptions["headers"] = {},
): Promise<{ readonly ID: string; readonly Warnings: readonly string[] }> {
  const { ID, Warnings } = await api.request<{ ID: string; Warnings?: readonly string[] | null }>({
    method: "POST",
    path: "/services/create",
    body: spec,
    headers,
  });
  return { ID, Warnings: Warnings ?? [] };
}

/** Writes a service's changed spec. Fails when the service has changed since it was read. */
export async function writeService(
  api: Requests,
  service: Service,
  spec: ServiceSpec,
  options: WriteOptions = {},
): Promise<readonly string[]> {
  const reply = await api.request<{ readonly Warnings?: readonly string[] | null } | undefined>({
    method: "POST",
    path: `/services/${segment(service.ID)}/update`,
    query: {
      version: service.Version.Index,
      rollback: options.rollback,
      registryAuthFrom: options.registryAuthFrom,
    },
    body: spec,
    headers: options.headers ?? {},
  });
  return reply?.Warnings ?? [];
}

/** Lists the services that match `filters`. `withStatus` adds the task counts. */
export function listServices(
  api: Requests,
  filters: Readonly<Record<string, readonly string[]>>,
  withStatus: boolean,
): Promise<Service[]> {
  return api.request<Service[]>({
    method: "GET",
    path: "/services",
    query: { filters: filtersQuery(filters), status: withStatus ? true : undefined },
  });
}

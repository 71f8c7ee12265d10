import { assert } from "../../lib/assert.ts";
import { onCode } from "../../lib/errors.ts";
import { containersOf } from "../../model/containers.ts";
import { checkSeen } from "../../model/fingerprint.ts";
import { replicasOf } from "../../model/scale.ts";
import { make, codec } from "../../proto/codec.ts";
import {
  UpdateServiceRequestRollback,
  type CreateServiceRequest,
  type ListFilter,
  type ListServicesResponse,
  type Service,
  type ServiceSpec,
  type ServiceTaskCounts,
  type UpdateServiceRequest,
} from "../../proto/generated.ts";
import { checkHostPorts } from "../access/host-ports.ts";
import type { ApiRequest } from "../api-request.ts";
import { commonFilter, parseFilters } from "../filters.ts";
import type { JsonText } from "../json-texts.ts";
import { strictFlag, versionOf } from "../query.ts";
import { randomName } from "../random-name.ts";
import { badRequest } from "../request-error.ts";
import { empty, json, list, param, type Handlers, type ReplyTo } from "../route.ts";
import { plainJson, some, type Docker } from "../translate/common.ts";
import { withSwarmNetworks } from "../local/swarm-networks.ts";
import { readServiceSpec, specJsonWithoutPorts } from "../translate/service-spec.ts";
import { scaleJson } from "../translate/scale.ts";
import { revisionsJson } from "../translate/revision.ts";
import { readImported, serviceJson } from "../translate/service.ts";
import { can, knownBody } from "../version-changes.ts";
import {
  checkLeaderGuards,
  dataWarnings,
  readRetentionWarnings,
  scheduleWarnings,
  withWaitForOldLeader,
} from "./service-data.ts";
import { withOwner } from "../access/ownership.ts";
import { withFreeNames, type WarnedSpec } from "../access/reach.ts";
import { omittedLabels } from "../../contract/options/labels.ts";
import { SERVICE_OPTIONS } from "../../contract/options/table.ts";
import { deployCommand } from "../../contract/deploy-command.ts";
import { COMPOSE_LABEL } from "../../contract/api/labels.ts";

const FILTER_KEYS = ["id", "name", "label", "mode", "runtime"];
const LARGE_BODY_CHARS = 100_000;

/** Runtimes listed by default; both are Docker's `container`. */
export const SHOWN_RUNTIMES: readonly string[] = ["container", "process"];

function readFilter(query: URLSearchParams): ListFilter {
  const filters = parseFilters(query, FILTER_KEYS);
  return make("ListFilter", {
    ...commonFilter(filters),
    // As in Docker, an unknown mode matches nothing.
    modes: filters.get("mode") ?? [],
    runtimes: filters.get("runtime") ?? SHOWN_RUNTIMES,
  });
}

/** The service that `ref` refers to: id, name or id prefix. Throws 404. */
export async function findService(
  { control, consistency, call }: ApiRequest,
  ref: string,
  insertDefaults = false,
): Promise<Service> {
  const { service } = await control().getService({ ref, consistency, insertDefaults }, call);
  assert(service, "a response to getService has a service");
  return service;
}

async function countsOf(
  request: ApiRequest,
  services: readonly Service[],
): Promise<ReadonlyMap<string, ServiceTaskCounts>> {
  const serviceIds = services.map(({ id }) => id);
  const { statuses } = await request.control().listServiceStatuses({ serviceIds }, request.call);
  return new Map(statuses.map((status) => [status.serviceId, status]));
}

export async function withCounts(
  request: ApiRequest,
  services: readonly Service[],
  backups: ListServicesResponse["backups"],
): Promise<Docker.Service[]> {
  const counts = await countsOf(request, services);
  return services.map((service) =>
    serviceJson(service, counts.get(service.id), backups[service.id]),
  );
}

function listed(
  { texts }: ApiRequest,
  ...args: Parameters<typeof serviceJson>
): JsonText<Docker.Service> {
  const [service, ...others] = args;
  return texts.of(service, JSON.stringify(others), () => serviceJson(...args));
}

async function listAll(request: ApiRequest): Promise<ReplyTo<"GET /services">> {
  const { query, consistency, call } = request;
  const status = can(request.version, "service status") && strictFlag(query, "status");
  const control = request.control();
  const filter = readFilter(query);
  const { services, backups } = await control.listServices(
    { filter, page: null, consistency },
    call,
  );
  return list(services, async (slice) => {
    const counts = status ? await countsOf(request, slice) : undefined;
    return slice.map((service) =>
      listed(request, service, counts?.get(service.id), backups[service.id]),
    );
  });
}

async function inspect(request: ApiRequest): Promise<ReplyTo<"GET /services/:id">> {
  const insertDefaults = strictFlag(request.query, "insertDefaults");
  const asked = { ref: param(request, "id"), consistency: request.consistency, insertDefaults };
  const { service, backups } = await request.control().getService(asked, request.call);
  assert(service, "a response to getService has a service");
  return json(serviceJson(service, undefined, backups));
}

/** `spec` with the change that replaces all tasks, or starts a run of a job. */
function restarted(spec: ServiceSpec): ServiceSpec {
  const { task } = spec;
  return { ...spec, task: task && { ...task, forceUpdate: task.forceUpdate + 1 } };
}

/**
 * The service spec in a request's body, and a warning if the request's version does not have all of its fields.
 * `stored` is the service to update; with `restart=true`, it keeps its spec. Throws 400.
 */
export function readSpec(request: ApiRequest, stored: Service | null = null): WarnedSpec {
  if (stored?.spec && strictFlag(request.query, "restart"))
    return { spec: restarted(stored.spec), warnings: [] };
  const header = request.headers["x-registry-auth"];
  const registryAuth = typeof header === "string" ? header : "";
  // `knownBody` keeps the stored fields that the client's API version lacks. Every version knows all fields of ports,
  // so it does not need the stored ports.
  const { body, warning } = knownBody(request.version, "service", request.body, () =>
    stored?.spec ? plainJson(specJsonWithoutPorts(stored.spec)) : {},
  );
  const spec = readServiceSpec(body, registryAuth, stored ? replicasOf(stored) : undefined);
  return { spec, warnings: warning ? [warning] : [] };
}

/** Throws 400 if an update would remove sidecars or the like only because the client does not know of them. */
function checkRemovals({ body }: ApiRequest, spec: ServiceSpec, stored: ServiceSpec): void {
  const had = specJsonWithoutPorts(stored).Labels;
  // Most services have no such label, and translating a large spec is slow.
  if (omittedLabels(SERVICE_OPTIONS, had, {}).length === 0) return;
  // An empty label asks for a removal, but only the body still has it. A restart has no body, so add the spec's labels.
  const wanted = { ...body.map("Labels"), ...specJsonWithoutPorts(spec).Labels };
  const omitted = omittedLabels(SERVICE_OPTIONS, had, wanted);
  if (omitted.length === 0) return;
  const name = stored.annotations?.name;
  const flags = omitted.map((label) => `--label-add ${label}=`).join(" ");
  throw badRequest(
    `service ${name} has ${omitted.join(", ")}, which this update omits and would remove. Deploy the full Compose file ` +
      `with ${deployCommand(had?.[COMPOSE_LABEL] === "true")}, or remove on purpose with an empty label: docker service update ${flags} ${name}`,
  );
}

/** Warns of options that were given as labels of a container, where they have no effect. */
function misplacedOptions({ annotations, task }: ServiceSpec): readonly string[] {
  const labels = containersOf(task).flatMap((container) => Object.keys(container.labels));
  const found = [...new Set(labels.filter((label) => Object.hasOwn(SERVICE_OPTIONS, label)))];
  return found.map(
    (label) =>
      `service ${annotations?.name}: ${label} has no effect as a label of a container: move it to deploy.labels, or use --label`,
  );
}

/** The spec to store in place of `stored`: with its owner, and its networks as the swarm knows them. Throws 400 and 403. */
export async function admit(
  request: ApiRequest,
  given: WarnedSpec,
  stored: ServiceSpec | null,
): Promise<WarnedSpec> {
  // Reading a large spec is about half of its cost, so other requests are served in between. That takes two turns:
  // the first ends before the event loop has looked for input again.
  if (request.body.source.length > LARGE_BODY_CHARS) {
    await request.modules.clock.turn();
    await request.modules.clock.turn();
  }
  if (stored) checkRemovals(request, given.spec, stored);
  const owned = await withOwner(request, await withSwarmNetworks(request, given.spec), stored);
  const { spec: named, warnings } = await withFreeNames(request, owned, stored);
  const spec = await withWaitForOldLeader(request, named, stored);
  const ofData = [
    ...(await dataWarnings(request, spec, stored)),
    ...scheduleWarnings(spec, stored),
  ];
  return { spec, warnings: [...given.warnings, ...warnings, ...misplacedOptions(spec), ...ofData] };
}

/** A request to the control API, and what the client should know about it. */
interface Warned<T> {
  readonly message: T;
  readonly warnings: readonly string[];
}

/** Reads and admits a request to create a service. Throws 400 and 403. */
export async function readCreate(
  request: ApiRequest,
  isOfStack: boolean = false,
): Promise<Warned<CreateServiceRequest>> {
  const { spec: read, warnings: ignored } = await admit(request, readSpec(request), null);
  const name = read.annotations?.name || randomName(request.modules.random);
  const spec = { ...read, annotations: { labels: {}, ...read.annotations, name } };
  const imported = readImported(request.body.object("Imported"));
  await checkLeaderGuards(request, spec, null);
  const taken = await checkHostPorts(request, spec, null, isOfStack);
  return { message: { spec, imported }, warnings: [...ignored, ...taken] };
}

async function create(request: ApiRequest): Promise<ReplyTo<"POST /services/create">> {
  const control = request.control();
  const read = await readCreate(request);
  const { service, warnings } = await control.createService(read.message, request.call);
  assert(service, "a response to createService has a service");
  return json({ ID: service.id, Warnings: some([...read.warnings, ...warnings]) ?? null });
}

/** `previous`, as in Docker's API, or the number of a revision. */
function readRollback(
  query: URLSearchParams,
): Pick<UpdateServiceRequest, "rollback" | "rollbackTo"> {
  const option = query.get("rollback") ?? "";
  const rollbackTo = /^[1-9]\d{0,14}$/.test(option) ? Number(option) : 0;
  if (option === "previous") return { rollback: UpdateServiceRequestRollback.PREVIOUS, rollbackTo };
  if (rollbackTo === 0 && option !== "" && option !== "none")
    throw badRequest(`unrecognized rollback option ${option}`);
  return { rollback: UpdateServiceRequestRollback.NONE, rollbackTo };
}

/** Reads and admits a request to update a service, or to roll it back. Throws 400, 403 and 404. */
export async function readUpdate(
  request: ApiRequest,
  isOfStack: boolean = false,
): Promise<Warned<UpdateServiceRequest>> {
  const { query } = request;
  const version = versionOf(query, "service");
  const back = readRollback(query);
  const retry = strictFlag(query, "retry");
  if (retry && (back.rollback || back.rollbackTo)) throw badRequest("a rollback cannot have retry");
  const startAgain = strictFlag(query, "startAgain");
  if (startAgain && (back.rollback || back.rollbackTo))
    throw badRequest("a rollback cannot have startAgain");
  const skipsRun = strictFlag(query, "skipRun");
  if (skipsRun && !back.rollbackTo) throw badRequest("skipRun needs rollback=REVISION");
  const authFrom = query.get("registryAuthFrom") ?? "";
  if (authFrom !== "" && authFrom !== "spec" && authFrom !== "previous-spec")
    throw badRequest("unsupported registryAuthFrom value");
  request.control();
  // A missing service is reported after errors in the spec.
  const stored = await findService(request, param(request, "id")).catch(onCode(null, "not-found"));
  if (stored?.isOneOff)
    throw badRequest("a one-off run cannot be updated, or its command would run twice");
  // A rollback to a revision sends no spec, so that a manager that does not know revisions refuses the update.
  const read = back.rollbackTo ? null : readSpec(request, stored);
  const found = stored ?? (await findService(request, param(request, "id")));
  // `seen` has fingerprints of the service as the client saw it. If the service changes after this check, so does its
  // version, and the leader refuses the update.
  checkSeen([found], query.getAll("seen"));
  const { id, spec: had } = found;
  const isUpdate = back.rollback === UpdateServiceRequestRollback.NONE;
  const given = read && isUpdate ? await admit(request, read, had) : read;
  const spec = given?.spec ?? null;
  const revision = stored?.revisions.find(({ number }) => number === back.rollbackTo);
  const previous = back.rollback === UpdateServiceRequestRollback.PREVIOUS && stored?.previousSpec;
  const result = revision ? codec("ServiceSpec").decode(revision.spec) : previous || spec;
  const started = result && startAgain ? { ...result, stopped: false } : result;
  await checkLeaderGuards(request, started, had);
  const taken = await checkHostPorts(request, result, stored?.spec ?? null, isOfStack);
  const registryAuthFromPrevious = authFrom === "previous-spec";
  const target = skipsRun ? { rollbackWithoutRunTo: back.rollbackTo } : back;
  const fields = { id, version, spec, ...target, registryAuthFromPrevious, retry, startAgain };
  const warnings = [
    ...(given?.warnings ?? []),
    ...taken,
    ...(await readRetentionWarnings(request, result, found)),
  ];
  return { message: make("UpdateServiceRequest", fields), warnings };
}

async function update(request: ApiRequest): Promise<ReplyTo<"POST /services/:id/update">> {
  const read = await readUpdate(request);
  const { warnings } = await request.control().updateService(read.message, request.call);
  return json({ Warnings: some([...read.warnings, ...warnings]) ?? null });
}

async function remove(request: ApiRequest): Promise<ReplyTo<"DELETE /services/:id">> {
  const seen = request.query.getAll("seen");
  await request.control().removeService({ ref: param(request, "id"), seen }, request.call);
  return empty();
}

export const serviceRoutes = {
  "GET /services": listAll,
  "GET /services/:id": inspect,
  "POST /services/create": create,
  "POST /services/:id/update": update,
  "DELETE /services/:id": remove,

  "GET /skep/v1/services/:id/history": async (request, { id: ref }) => {
    const service = await findService(request, ref);
    const Revisions = revisionsJson(service);
    return json({ Revisions, ...(service.jobStatus && { CanSkipRun: true }) });
  },

  "GET /skep/v1/services/:id/autoscale": async (request, { id: ref }) => {
    const { id, spec } = await findService(request, ref);
    const answer = await request.control().explainScale({ ref: id }, request.call);
    return json(scaleJson(spec?.autoscale ?? null, answer));
  },
} satisfies Handlers;

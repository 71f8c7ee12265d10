/**
 * Reads the input of the health checks with the functions that the routes use, so that a caller's role and team limit
 * the checks just as they limit the routes.
 */
import { X509Certificate } from "node:crypto";
import type { Service } from "../../contract/api/service-types.ts";
import type { Host, Manager } from "../../contract/api/skep-types.ts";
import type { Node, Task } from "../../contract/api/types.ts";
import { isEncrypted } from "../../contract/overlay-encryption.ts";
import { OWN_ROUTES, type OwnRouteKey } from "../../contract/routes/table.ts";
import { abortable } from "../../lib/abort.ts";
import type { Clock } from "../../lib/clock.ts";
import { deadline } from "../../lib/deadline.ts";
import { SwarmError } from "../../lib/errors.ts";
import { SharedRuns } from "../../lib/shared-runs.ts";
import { NS_PER_MS } from "../../lib/units.ts";
import type { Facts } from "../../manager/health/facts.ts";
import { pairedDatabases } from "../../manager/health/stack-checks.ts";
import { damageText } from "../../model/backup-damage.ts";
import { make } from "../../proto/codec.ts";
import { TaskState, type ListFilter, type ListTasksRequest } from "../../proto/generated.ts";
import { listExceptions } from "../access/exceptions.ts";
import { hidesValues } from "../access/hidden-replies.ts";
import { withoutQuotations } from "../access/hidden-values.ts";
import { isWholeAdmin } from "../access/person.ts";
import { allows } from "../access/rights.ts";
import type { ApiRequest } from "../api-request.ts";
import { RequestError, toHttpError } from "../request-error.ts";
import { inventoriesOf } from "../routes/data.ts";
import { addressUsage, listNetworks } from "../routes/networks.ts";
import { offsiteContents, offsiteStatus } from "../routes/offsite.ts";
import { visibleReceivers } from "../routes/receivers.ts";
import { SHOWN_RUNTIMES, withCounts } from "../routes/services.ts";
import { proxyStatus, siteJson } from "../routes/sites.ts";
import { readRecords } from "../routes/stack-records.ts";
import { answerJson, hostStatus, managersFor, timesJson } from "../routes/status.ts";
import { swarmInfo } from "../routes/system.ts";
import { networksOf } from "../routes/tasks.ts";
import { MANAGER_ANSWER_MS } from "../swarm-node.ts";
import {
  dataOperationJson,
  keptImageJson,
  nodeVolumeJson,
  skippedJson,
} from "../translate/data.ts";
import { nodeJson } from "../translate/node.ts";
import { stackSummaryJson } from "../translate/stack-record.ts";
import { taskJson } from "../translate/task.ts";

/**
 * All reads together may take this much longer than the managers have to answer. A caller may have to wait for two
 * examinations: the one that is under way, and then its own.
 */
const READ_LIMIT_MS = 5_000;

/** How long the probes of the disk and of the managers are reused. */
const PROBES_KEPT_MS = 15_000;

/** The number of objects that are translated between two turns of the event loop. */
const SLICE_OBJECTS = 50;

/** Maximum number of nodes with conditions (reported problems) whose tasks are listed. */
const AILING_NODES_MAX = 50;

/** Makes a request of the caller that ends with `signal`. */
type Ask = (signal: AbortSignal) => ApiRequest;

async function inSlices<T, S>(
  { modules, call }: ApiRequest,
  items: readonly T[],
  translate: (slice: readonly T[]) => readonly S[] | Promise<readonly S[]>,
): Promise<readonly S[]> {
  const all: S[] = [];
  for (let start = 0; start < items.length; start += SLICE_OBJECTS) {
    await modules.clock.turn();
    call.signal.throwIfAborted();
    all.push(...(await translate(items.slice(start, start + SLICE_OBJECTS))));
  }
  return all;
}

/** The request for a list of services or tasks, limited to the caller's label. */
function listOf(
  { person, consistency }: ApiRequest,
  fields: Partial<ListFilter> = {},
): ListTasksRequest {
  const labels = person.label === "" ? [] : [person.label];
  const filter = make("ListFilter", { ...fields, labels, runtimes: SHOWN_RUNTIMES });
  return { filter, page: null, consistency };
}

async function readNodes(request: ApiRequest): Promise<Pick<Facts, "nodes" | "times">> {
  const { control, consistency, call } = request;
  const { nodes } = await control().listNodes({ filter: null, page: null, consistency }, call);
  return {
    nodes: await inSlices(request, nodes, (slice) => slice.map(nodeJson)),
    times: await inSlices(request, nodes, (slice) => slice.map(timesJson)),
  };
}

async function readServices(request: ApiRequest): Promise<readonly Service[]> {
  const { services, backups } = await request.control().listServices(listOf(request), request.call);
  return inSlices(request, services, (slice) => withCounts(request, slice, backups));
}

async function readTroubledTasks(request: ApiRequest): Promise<readonly Task[]> {
  const { tasks } = await request
    .control()
    .listTasks(listOf(request, { troubled: true }), request.call);
  const networks = await networksOf(request, tasks);
  return inSlices(request, tasks, (slice) => slice.map((task) => taskJson(task, networks)));
}

async function readPlacements(
  request: ApiRequest,
  nodes: readonly Node[],
): Promise<Facts["placements"]> {
  const ailing = nodes.filter(({ Status }) => Status.Conditions?.length);
  const nodeIds = ailing.slice(0, AILING_NODES_MAX).map(({ ID }) => ID);
  if (nodeIds.length === 0) return [];
  const wanted = listOf(request, { nodeIds, desiredStates: [TaskState.RUNNING] });
  const { tasks } = await request.control().listTasks(wanted, request.call);
  return tasks.map(({ nodeId, serviceId }) => ({ NodeID: nodeId, ServiceID: serviceId }));
}

async function readDatabasePlacements(
  request: ApiRequest,
  services: Facts["services"] = [],
): Promise<Facts["placements"]> {
  const serviceIds = [...pairedDatabases(services)];
  if (serviceIds.length === 0) return [];
  const wanted = listOf(request, { serviceIds, desiredStates: [TaskState.RUNNING] });
  const { tasks } = await request.control().listTasks(wanted, request.call);
  return tasks
    .filter(({ nodeId }) => nodeId !== "")
    .map(({ nodeId, serviceId }) => ({ NodeID: nodeId, ServiceID: serviceId }));
}

async function readNodesOnEncrypted(
  request: ApiRequest,
  nodes: readonly Node[],
): Promise<readonly string[]> {
  const nodeIds = nodes.flatMap(({ ID, Status }) => (Status.LacksEncryption ? ID : []));
  if (nodeIds.length === 0) return [];
  const networks = await listNetworks(request);
  const encrypted = new Set(
    networks.flatMap(({ id, spec }) => (isEncrypted(spec?.driver?.options) ? id : [])),
  );
  if (encrypted.size === 0) return [];
  const wanted = listOf(request, { nodeIds, desiredStates: [TaskState.RUNNING] });
  const { tasks } = await request.control().listTasks(wanted, request.call);
  const attached = tasks.filter((task) =>
    task.networks.some(({ networkId }) => encrypted.has(networkId)),
  );
  return [...new Set(attached.map(({ nodeId }) => nodeId))];
}

/** The only read that needs the leader. The leader answers from its records of volumes, and asks no node. */
async function readVolumes(
  request: ApiRequest,
  failures: Record<string, string>,
): Promise<Facts["volumes"]> {
  const listVolumes = make("ListVolumesWork", { troubled: true, partial: true });
  const parts = await inventoriesOf(request, { kind: "listVolumes", listVolumes });
  const [skipped] = skippedJson(parts) ?? [];
  if (skipped) failures["all records of volumes"] = skipped.Reason;
  return parts.flatMap(({ volumes }) => volumes.map(nodeVolumeJson));
}

/** The reads of one examination. It notes those that fail, and those that it leaves out. */
class Reads {
  readonly failures: Record<string, string> = {};
  readonly denied: string[] = [];
  readonly request: ApiRequest;

  constructor(request: ApiRequest) {
    this.request = request;
  }

  /** Runs `read` in a turn of its own, if the caller may use `route`. */
  async get<T>(
    what: string,
    route: OwnRouteKey,
    read: (request: ApiRequest) => Promise<T>,
  ): Promise<T | undefined> {
    const { modules, person, call } = this.request;
    const { right } = OWN_ROUTES[route];
    if (!allows(person, right) || (person.mustChooseTeam && right.about !== "common")) {
      this.denied.push(what);
      return undefined;
    }
    try {
      await modules.clock.turn();
      call.signal.throwIfAborted();
      const facts = await abortable(read(this.request), call.signal);
      // Findings quote errors, so those are redacted. Specs are not: otherwise the checks would miss a database that
      // only its command identifies, and tell a viewer that all is well.
      if (!hidesValues(person, route)) return facts;
      return Array.isArray(facts)
        ? ((await inSlices(this.request, facts, withoutQuotations)) as T)
        : withoutQuotations(facts);
    } catch (error) {
      if (!(call.signal.aborted || error instanceof SwarmError || error instanceof RequestError))
        modules.log.error({ err: error, what }, "a health check could not read its facts");
      this.failures[what] = toHttpError(error).message;
      return undefined;
    }
  }
}

async function readStore(reads: Reads, nodes: readonly Node[] = []): Promise<Partial<Facts>> {
  const { control, consistency, person } = reads.request;
  const services = await reads.get("services", "GET /services", readServices);
  return {
    services,
    tasks: await reads.get("tasks", "GET /tasks", readTroubledTasks),
    // Read the sites after the services. Otherwise a service that starts between the two reads would be seen running
    // while its site is still seen as down.
    sites: await reads.get("the sites", "GET /skep/v1/sites", async ({ call }) =>
      (await control().getProxy({ consistency }, call)).sites.map(siteJson),
    ),
    proxy: await reads.get("the proxy", "GET /skep/v1/proxy", proxyStatus),
    stacks: await reads.get("the records of stacks", "GET /skep/v1/stacks", async (request) =>
      (await readRecords(request)).stacks.map((one) => stackSummaryJson(one, false)),
    ),
    placements: await reads.get("the tasks of nodes with conditions", "GET /tasks", (request) =>
      readPlacements(request, nodes),
    ),
    databasePlacements: await reads.get("the tasks of databases", "GET /tasks", (request) =>
      readDatabasePlacements(request, services),
    ),
    nodesOnEncrypted: await reads.get("the tasks on encrypted overlays", "GET /tasks", (request) =>
      readNodesOnEncrypted(request, nodes),
    ),
    addressUsage: await reads.get(
      "the networks' addresses",
      "GET /skep/v1/networks/usage",
      addressUsage,
    ),
    keptImages: await reads.get(
      "the records of images",
      "GET /skep/v1/images/kept",
      async ({ call }) =>
        (await control().listKeptImages({ consistency }, call)).images.map(keptImageJson),
    ),
    operations: await reads.get(
      "operations on volumes",
      "GET /skep/v1/volume-operations",
      async ({ call }) =>
        (await control().listDataOperations({ consistency }, call)).operations.map(
          dataOperationJson,
        ),
    ),
    removedBackupDamage:
      person.team || person.label
        ? undefined
        : await reads.get("damaged backups", "GET /skep/v1/volume-backups", async ({ call }) =>
            damageText(
              (await control().getCluster({ consistency }, call)).cluster?.damagedBackups ?? [],
            ),
          ),
    // A team gets no status of the off-site repository. `offsiteContents` covers the team's own off-site copies.
    offsite: person.team
      ? undefined
      : await reads.get("the off-site copies", "GET /skep/v1/offsite", offsiteStatus),
    offsiteContents: await reads.get(
      "what is off-site",
      "GET /skep/v1/offsite/contents",
      offsiteContents,
    ),
    exceptions: await reads.get(
      "the settings of teams' services",
      "GET /skep/v1/rule-exceptions",
      listExceptions,
    ),
    receivers: await reads.get("receivers", "GET /skep/v1/receivers", visibleReceivers),
  };
}

/** A read that writes to the disk or calls every manager. All callers share it, whatever their role. */
class Probe<T> {
  readonly #clock: Clock;
  readonly #runs: SharedRuns<T>;
  #last: { readonly value: T; readonly key: string; readonly atMs: number } | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#runs = new SharedRuns(clock);
  }

  /** Reuses a recent result with the same `key`. */
  async read(
    key: string,
    work: (signal: AbortSignal) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> {
    const atMs = this.#clock.monotonic();
    if (this.#last?.key === key && atMs - this.#last.atMs < PROBES_KEPT_MS) return this.#last.value;
    const value = await this.#runs.join("", work, signal);
    this.#last = { value, key, atMs };
    return value;
  }
}

/** How far the leader's clock is ahead of this one, if that is more than the error of the measurement. */
function leaderAheadMs(managers: readonly Manager[] = []): number {
  const leader = managers.find(({ NodeID, Report }) => NodeID === Report?.LeaderID);
  const { ClockAhead: ahead = 0, ClockError: error = 0 } = leader?.Report ?? {};
  return Math.abs(ahead) > error ? ahead / NS_PER_MS : 0;
}

export class FactReader {
  readonly #clock: Clock;
  readonly #host: Probe<Host>;
  readonly #managers: Probe<readonly Manager[]>;
  #expiries = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#host = new Probe(clock);
    this.#managers = new Probe(clock);
  }

  /** Later reads reuse no probe that has begun by now. */
  expireProbes(): void {
    this.#expiries++;
  }

  async read(ask: Ask, signal: AbortSignal): Promise<Facts> {
    const { timeoutFactor = 1 } = ask(signal).modules;
    using limit = deadline(this.#clock, READ_LIMIT_MS + MANAGER_ANSWER_MS * timeoutFactor, signal);
    const reads = new Reads(ask(limit.signal));
    const { modules, person } = reads.request;
    // Read the node's state first: if it says that the manager has caught up with its log, all later reads are from
    // after that.
    const swarm = await abortable(swarmInfo(reads.request), limit.signal);
    const isManager = swarm.ControlAvailable;
    const { nodes, times } =
      (isManager && (await reads.get("nodes", "GET /nodes", readNodes))) || {};
    // The probes are repeated as soon as the managers' states in Raft have changed.
    const members = nodes?.flatMap(({ ManagerStatus }) => ManagerStatus ?? []);
    const key = JSON.stringify([this.#expiries, swarm.LocalNodeState, swarm.CatchingUp, members]);
    const askManagers = async (until: AbortSignal): Promise<readonly Manager[]> =>
      (await modules.node.askManagers(until)).map(answerJson);
    const isLed = members?.some(({ Leader }) => Leader);
    const [host, managers, volumes, stored] = await Promise.all([
      reads.get("the host", "GET /skep/v1/host", ({ call }) =>
        this.#host.read(key, (until) => hostStatus(ask(until)), call.signal),
      ),
      reads.get("managers", "GET /skep/v1/managers", async ({ call }) =>
        managersFor(person, await this.#managers.read(key, askManagers, call.signal)),
      ),
      isLed
        ? reads.get("the records of volumes", "GET /skep/v1/volumes", (request) =>
            readVolumes(request, reads.failures),
          )
        : undefined,
      isManager ? readStore(reads, nodes) : {},
    ]);
    signal.throwIfAborted();
    const root = swarm.Cluster?.TLSInfo?.TrustRoot;
    const nowMs = this.#clock.now() + leaderAheadMs(managers);
    const { failures, denied } = reads;
    return {
      ...stored,
      nowMs,
      swarm,
      rootBeginsMs: root ? Date.parse(new X509Certificate(root).validFrom) : undefined,
      host,
      managers,
      nodes,
      times,
      volumes,
      failures,
      denied,
      isLimited: !isWholeAdmin(person),
      isLeaderless: isLed === false,
    };
  }
}

import { send, type Api, type Inputs } from "../client/api.ts";
import { abortable } from "../lib/abort.ts";
import type { Clock } from "../lib/clock.ts";
import { deadline } from "../lib/deadline.ts";
import { TROUBLED_FILTER } from "../contract/api/extensions.ts";
import type { Health, Manager } from "../contract/api/skep-types.ts";
import type { Node } from "../contract/api/types.ts";
import { isSwarmError, messageOf } from "../lib/errors.ts";
import { NS_PER_MS } from "../lib/units.ts";
import { diagnose, diagnoseInFull } from "../manager/health/diagnose.ts";
import type { Facts } from "../manager/health/facts.ts";
import type { RouteKey, ResponseOf } from "../contract/routes/table.ts";

/** Timeout of one request. The request for the managers itself waits three seconds for each manager. */
const ANSWER_LIMIT_MS = 8_000;

/** How long the probes of the disk and of the managers are reused. */
const PROBES_KEPT_MS = 15_000;

/** Reads this manager's own copy, because there may be no leader. */
const LOCAL = { query: { consistency: "local" } } as const;

/** The facts that need a disk write and a call to every manager. Only the details of faults depend on the role. */
type Probed = Pick<Facts, "host" | "managers" | "failures">;

/** Sends the requests of one examination, and notes those that fail. */
class Reader {
  readonly failures: Record<string, string> = {};
  readonly #api: Api;
  readonly #clock: Clock;
  readonly #signal: AbortSignal;

  constructor(api: Api, clock: Clock, signal: AbortSignal) {
    this.#api = api;
    this.#clock = clock;
    this.#signal = signal;
  }

  async get<K extends RouteKey>(key: K, ...input: Inputs<K>): Promise<ResponseOf<K>> {
    using limit = deadline(this.#clock, ANSWER_LIMIT_MS, this.#signal);
    return await abortable(send(this.#api, key, ...input), limit.signal);
  }

  /** Data that the caller's role may not read is undefined too, but does not count as a failure. */
  async settled<K extends RouteKey>(
    what: string,
    key: K,
    ...input: Inputs<K>
  ): Promise<ResponseOf<K> | undefined> {
    try {
      return await this.get(key, ...input);
    } catch (error) {
      this.#signal.throwIfAborted();
      if (!isSwarmError(error, "denied")) this.failures[what] = messageOf(error);
      return undefined;
    }
  }
}

async function readCluster(reader: Reader): Promise<Partial<Facts>> {
  const filters = { [TROUBLED_FILTER]: ["true"] };
  const [
    times,
    services,
    tasks,
    addressUsage,
    receivers,
    keptImages,
    operations,
    offsite,
    offsiteContents,
    proxy,
    sites,
    stacks,
  ] = await Promise.all([
    reader.settled("the nodes' certificates", "GET /skep/v1/nodes/times", LOCAL),
    reader.settled("services", "GET /services", { query: { ...LOCAL.query, status: true } }),
    reader.settled("tasks", "GET /tasks", { query: { ...LOCAL.query, filters } }),
    reader.settled("the networks' addresses", "GET /skep/v1/networks/usage", LOCAL),
    reader.settled("receivers", "GET /skep/v1/receivers", LOCAL),
    reader.settled("the records of images", "GET /skep/v1/images/kept", LOCAL),
    reader.settled("operations on volumes", "GET /skep/v1/volume-operations", LOCAL),
    reader.settled("the off-site copies", "GET /skep/v1/offsite", LOCAL),
    reader.settled("what is off-site", "GET /skep/v1/offsite/contents", LOCAL),
    reader.settled("the proxy", "GET /skep/v1/proxy", LOCAL),
    reader.settled("the sites", "GET /skep/v1/sites", LOCAL),
    reader.settled("the records of stacks", "GET /skep/v1/stacks", LOCAL),
  ]);
  return {
    times,
    services,
    tasks,
    addressUsage,
    receivers,
    keptImages,
    operations,
    offsite,
    offsiteContents,
    proxy,
    sites,
    stacks,
  };
}

/** Only the leader can measure volumes. A missing leader is reported as its own finding. */
async function readVolumes(reader: Reader, nodes: readonly Node[] = []): Promise<Facts["volumes"]> {
  if (!nodes.some(({ ManagerStatus }) => ManagerStatus?.Leader)) return undefined;
  const found = await reader.settled("the records of volumes", "GET /skep/v1/volumes", {
    query: { troubled: true, partial: true },
  });
  // No node is asked, so one is skipped only if its records cannot be read.
  const [skipped] = found?.SkippedNodes ?? [];
  if (skipped) reader.failures["all records of volumes"] = skipped.Reason;
  return found?.Volumes;
}

/** How far the leader's clock is ahead of this one, if that is more than the error of the measurement. */
function leaderAheadMs(managers: readonly Manager[] = []): number {
  const leader = managers.find(({ NodeID, Report }) => NodeID === Report?.LeaderID);
  const { ClockAhead: ahead = 0, ClockError: error = 0 } = leader?.Report ?? {};
  return Math.abs(ahead) > error ? ahead / NS_PER_MS : 0;
}

export interface HealthQuery {
  /** No earlier probe is reused. */
  readonly fresh?: boolean | undefined;
  /** What only follows from another finding is a part of that. */
  readonly grouped?: boolean | undefined;
}

/** Gathers the facts of a node through its own API, so that each caller sees only what their role may read. */
export class Examiner {
  readonly #clock: Clock;
  #probed: (Probed & { readonly atMs: number; readonly members: string }) | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async examine(
    api: Api,
    { fresh = false, grouped }: HealthQuery,
    signal: AbortSignal,
  ): Promise<Health> {
    // Programs and alerts look for the code of each finding.
    const judge = grouped ? diagnose : diagnoseInFull;
    const facts = await this.gather(api, fresh, signal);
    if (!facts.services) return judge(facts);
    const reader = new Reader(api, this.#clock, signal);
    const what = "the settings of teams' services";
    const exceptions = await reader.settled(what, "GET /skep/v1/rule-exceptions", LOCAL);
    const failures = { ...facts.failures, ...reader.failures };
    return judge({ ...facts, exceptions, failures });
  }

  async gather(api: Api, isFresh: boolean, signal: AbortSignal): Promise<Facts> {
    const reader = new Reader(api, this.#clock, signal);
    // Read first: if the manager has caught up by now, no other fact is from before that.
    const { Swarm: swarm } = await reader.get("GET /info");
    const isManager = swarm.ControlAvailable;
    const nodes = isManager ? await reader.settled("nodes", "GET /nodes", LOCAL) : undefined;
    const members = JSON.stringify([
      swarm.LocalNodeState,
      swarm.CatchingUp,
      nodes?.flatMap(({ ManagerStatus }) => ManagerStatus ?? []),
    ]);
    if (isFresh) this.#probed = undefined;
    const [probed, cluster, volumes] = await Promise.all([
      this.#probe(new Reader(api, this.#clock, signal), members),
      isManager ? readCluster(reader) : {},
      readVolumes(reader, nodes),
    ]);
    // Such a manager refuses every read, which its own finding explains.
    const own = probed.managers?.find(({ NodeID }) => NodeID === swarm.NodeID);
    const isOutvoted = own?.Report?.State === "outvoted";
    const failures = { ...probed.failures, ...(!isOutvoted && reader.failures) };
    return {
      ...probed,
      ...cluster,
      nowMs: this.#clock.now() + leaderAheadMs(probed.managers),
      swarm,
      nodes,
      volumes,
      failures,
    };
  }

  /** Probes again as soon as the managers' states in Raft, `members`, have changed. */
  async #probe(reader: Reader, members: string): Promise<Probed> {
    const atMs = this.#clock.monotonic();
    const known = this.#probed;
    if (known?.members === members && atMs - known.atMs < PROBES_KEPT_MS) return known;
    const [host, managers] = await Promise.all([
      reader.settled("the host", "GET /skep/v1/host"),
      reader.settled("managers", "GET /skep/v1/managers"),
    ]);
    this.#probed = { host, managers, failures: reader.failures, atMs, members };
    return this.#probed;
  }
}

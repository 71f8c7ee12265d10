import type * as Skep from "../../contract/api/skep-types.ts";
import { NS_PER_MS } from "../../lib/units.ts";
import { X509Certificate } from "node:crypto";
import { agreementAmong } from "../../model/state-comparison.ts";
import { make } from "../../proto/codec.ts";
import {
  Departure,
  NodeState,
  type Certificate,
  type DiskReport,
  type LoopFault,
  type Node,
  type StateBackupReport,
} from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { bodyOf, glanceLocal } from "../local/ask-local.ts";
import { askInDockerSwarm } from "../local/docker-swarm.ts";
import { throwNodeError } from "../request-error.ts";
import { empty, json, list, type Handlers } from "../route.ts";
import type { ManagerAnswer } from "../swarm-node.ts";
import { some, timeText } from "../translate/common.ts";
import { lostAddressJson, conditionJson } from "../translate/node.ts";
import { isWholeAdmin, seesWholeSwarm, type Person } from "../access/person.ts";

function diskJson(disk: DiskReport | null): Skep.Disk {
  const { freeBytes, neededBytes, syncNs, err } = disk ?? make("DiskReport");
  return { FreeBytes: freeBytes, NeededBytes: neededBytes, SyncTime: syncNs, Error: some(err) };
}

/** Status of this node's container engine; undefined when the node uses none. */
async function engineJson(request: ApiRequest): Promise<Skep.Host["Engine"]> {
  const { passthrough, node } = request.modules;
  if (!passthrough) return undefined;
  const reply = await glanceLocal(request, "/version");
  const { Version = "" } = (bodyOf(reply) ?? {}) as { Version?: string };
  return {
    Version,
    Required: reply === "silent" || node.hostFacts().runtimes.includes("docker"),
    InSwarm: some(Version !== "" && (await askInDockerSwarm(request))),
  };
}

function faultJson({ loop, kind, id, sinceMs, times, error }: LoopFault): Skep.LoopFault {
  const Since = new Date(sinceMs).toISOString();
  return { Loop: loop, Kind: some(kind), ID: some(id), Since, Times: times, Error: some(error) };
}

function stateBackupJson(report: StateBackupReport | null): Skep.StateBackup | undefined {
  if (!report) return undefined;
  const { path, madeAtMs, dueAtMs, error } = report;
  const MadeAt = madeAtMs === 0 ? undefined : timeText(madeAtMs);
  const DueAt = dueAtMs === 0 ? undefined : timeText(dueAtMs);
  return { Path: some(path), MadeAt, DueAt, Error: some(error) };
}

/**
 * Removes the object and the error from each fault (a loop that keeps failing): the object may be another team's, and
 * the error may quote anything. A caller who is limited to a team or label does not get the state backup's status
 * either.
 */
function withoutDetails(manager: Skep.Manager, person: Person): Skep.Manager {
  const { Report: report } = manager;
  if (!report) return manager;
  const StateBackup = seesWholeSwarm(person) ? report.StateBackup : undefined;
  const byLoop = new Map(
    report.Faults?.toReversed().map(({ Loop, Since, Times }) => [Loop, { Loop, Since, Times }]),
  );
  return { ...manager, Report: { ...report, StateBackup, Faults: some([...byLoop.values()]) } };
}

/** What `person` may see of the managers' reports. */
export function managersFor(
  person: Person,
  managers: readonly Skep.Manager[],
): readonly Skep.Manager[] {
  return isWholeAdmin(person) ? managers : managers.map((one) => withoutDetails(one, person));
}

/** One manager of `GET /skep/v1/managers`. */
export function answerJson(
  answer: ManagerAnswer,
  _: number,
  all: readonly ManagerAnswer[],
): Skep.Manager {
  const { nodeId, addr, raftAddr, isRaftOpen, isLearner, failure, told } = answer;
  const { report, clockAheadMs = 0, clockErrorMs = 0 } = told ?? {};
  const state = agreementAmong(answer, all);
  return {
    NodeID: nodeId,
    Addr: addr,
    RaftAddr: some(raftAddr),
    RaftReachable: isRaftOpen,
    Learner: some(isLearner),
    Error: some(failure),
    Report: report && {
      Version: report.version,
      ClockAhead: Math.round(clockAheadMs * NS_PER_MS),
      ClockError: Math.round(clockErrorMs * NS_PER_MS),
      Term: report.term,
      LastTerm: report.lastTerm,
      FirstIndex: report.firstIndex || undefined,
      LastIndex: report.lastIndex,
      Commit: report.commit,
      LeaderID: some(report.leaderId),
      ChangedAt: timeText(report.changedAtMs),
      State: state === "unknown" ? undefined : state,
      HasLostChanges: some(report.hasLostEntries),
      Unreachable: report.unreachableNodeIds.length > 0 ? report.unreachableNodeIds : undefined,
      UnreachableFrom: some(report.unconnectedNodeIds),
      AccessPortError: some(report.accessPort?.failure ?? ""),
      Faults: some(report.faults.map(faultJson)),
      StateBackup: stateBackupJson(report.stateBackup),
      Disk: diskJson(report.disk),
    },
  };
}

/** Parsing the certificates of thousands of nodes takes a second, and every health check asks for them. */
const validities = new WeakMap<Certificate, Skep.NodeTimes["Certificate"]>();

function validityJson(certificate: Certificate | null): Skep.NodeTimes["Certificate"] {
  if (!certificate?.certificate) return {};
  let validity = validities.get(certificate);
  if (!validity) {
    const { validFrom, validTo } = new X509Certificate(certificate.certificate);
    const [NotBefore, NotAfter] = [validFrom, validTo].map((text) => timeText(Date.parse(text)));
    validities.set(certificate, (validity = { NotBefore, NotAfter }));
  }
  return validity;
}

/** For each node, the time of its last change of state and the validity of its certificate. */
export function timesJson({ id, status, certificate, description }: Node): Skep.NodeTimes {
  // A machine that shuts down counts as down at once, also for a reboot.
  const isOff = status?.state === NodeState.DOWN && description?.departure === Departure.SHUTDOWN;
  const isAnnounced =
    isOff || (status?.state === NodeState.DISCONNECTED && Boolean(description?.departure));
  return {
    ID: id,
    StateSince: timeText(status?.sinceMs ?? 0),
    Held: status?.absence?.held || undefined,
    Announced: some(isAnnounced),
    Certificate: validityJson(certificate),
  };
}

export async function hostStatus(request: ApiRequest): Promise<Skep.Host> {
  const { node } = request.modules;
  const { lost, awaited, move } = node.addressState();
  return {
    LostAddresses: lost.map(lostAddressJson),
    AwaitedListeners: some(awaited.map(({ flag, address }) => ({ Flag: flag, Address: address }))),
    Move: move && { From: move.from, To: move.to, At: new Date(move.atMs).toISOString() },
    Disconnected: some(Math.round(node.localState().disconnectedMs ?? 0) * NS_PER_MS),
    StateDir: node.hostFacts().stateDir,
    ReplacedStates: node.replacedStates(),
    MissingDataTools: await node.missingDataTools(),
    PackageManager: node.hostFacts().packageManager,
    Disk: diskJson(await node.disk()),
    Conditions: node.conditions()?.map(conditionJson),
    Engine: await engineJson(request),
  };
}

/** Status of this host, the managers and the nodes, beyond Docker's API. */
export const statusRoutes = {
  "GET /skep/v1/host": async (request) => json(await hostStatus(request)),

  "GET /skep/v1/managers": async ({ modules, person, call }) =>
    json(managersFor(person, (await modules.node.askManagers(call.signal)).map(answerJson))),

  "GET /skep/v1/nodes/times": async ({ control, consistency, call }) => {
    const all = { filter: null, page: null, consistency };
    const { nodes } = await control().listNodes(all, call);
    return list(nodes, (slice) => slice.map(timesJson));
  },

  "GET /skep/v1/recovery": async ({ modules, call }) => {
    const plan = await modules.node.planRecovery(call.signal);
    return json({
      Managers: plan.managers.map(answerJson),
      Needed: plan.needed,
      Refusal: some(plan.refusal),
      Best: some(plan.best),
      MayLackChanges: plan.mayLackChanges,
    });
  },

  "POST /skep/v1/recovery": async ({ modules, call }, { body }) => {
    await modules.node.recover(body.Best, call.signal).catch(throwNodeError);
    return empty();
  },
} satisfies Handlers;

/** Reads all that a deployment or a rollback is planned on. */
import type { NodeVolume } from "../../contract/api/data-types.ts";
import { STACK_LABEL } from "../../contract/api/labels.ts";
import type { StackRecord } from "../../contract/api/stack-record-types.ts";
import type { SecretOrConfig } from "../../contract/api/types.ts";
import { OWN_ROUTES } from "../../contract/routes/table.ts";
import type {
  ProjectNames,
  StackSnapshot,
  StoredFile,
  StoredService,
  StoredTask,
} from "../../contract/stack-changes.ts";
import { stackConfigOf, unconvertedStack } from "../../contract/stack-configs.ts";
import { isSwarmError, onCode } from "../../lib/errors.ts";
import { swarmEncryption } from "../../model/overlay.ts";
import { labelOf, nameOf, ownerOf } from "../../model/owner.ts";
import { make } from "../../proto/codec.ts";
import {
  OverlayEncryption,
  ReadConsistency,
  type Config,
  type Secret,
  type Stack,
} from "../../proto/generated.ts";
import type { Owned } from "../access/ownership.ts";
import { isMember, visible } from "../access/reach.ts";
import { exceedsLabel, rightFor } from "../access/rights.ts";
import type { ApiRequest } from "../api-request.ts";
import { matchesLabels } from "../filters.ts";
import { forbidden, RequestError } from "../request-error.ts";
import { inventoriesOf } from "../routes/data.ts";
import { isPredefined } from "../routes/networks.ts";
import { changeJson } from "../translate/change.ts";
import { nodeVolumeJson } from "../translate/data.ts";
import { networkJson } from "../translate/network.ts";
import { nodeJson } from "../translate/node.ts";
import { revisionsJson } from "../translate/revision.ts";
import { configJson, secretJson } from "../translate/secret.ts";
import { serviceJson } from "../translate/service.ts";
import { stackRecordJson } from "../translate/stack-record.ts";
import { taskJson } from "../translate/task.ts";

/** Tasks that are translated between two turns of the event loop. */
const SLICE_TASKS = 200;

/** The planner compares specs with stored JSON, in which no field is undefined. */
const asJson = <T>(value: T): T => JSON.parse(JSON.stringify(value)) as T;

/**
 * The volumes on the nodes; undefined if the caller may not list them, or the nodes cannot be asked. The records of volumes
 * cannot tell whether one is empty now.
 * @param isNeeded whether a failure of the nodes is an error
 */
export async function readVolumes(
  request: ApiRequest,
  isNeeded = false,
): Promise<readonly NodeVolume[] | undefined> {
  const { person } = request;
  if (exceedsLabel(person, rightFor(person, OWN_ROUTES["GET /skep/v1/volumes"].right).about)) {
    if (!isNeeded) return undefined;
    throw forbidden(`${person.name} may not list the volumes of the swarm: ask an admin`);
  }
  const work = { kind: "listVolumes", listVolumes: make("ListVolumesWork") } as const;
  const listing = inventoriesOf(request, work).then((parts) =>
    parts.flatMap(({ volumes }) => volumes.map(nodeVolumeJson)),
  );
  return isNeeded ? listing : listing.catch(ifNodesFail);
}

/** Passes on an error unless it says that the nodes cannot be asked, or not by this caller. */
export function ifNodesFail(error: unknown): undefined {
  if (error instanceof RequestError && error.status === 503) return undefined;
  if (isSwarmError(error, "denied", "unavailable", "failed-precondition")) return undefined;
  throw error;
}

/**
 * The stack's record as JSON. If the record was converted from a config, the person who wrote that config is looked up
 * in the history of changes.
 */
async function recordJson(request: ApiRequest, stack: Stack): Promise<StackRecord> {
  const record = stackRecordJson(stack);
  const { PreviousWriter: writer } = record;
  if (!writer?.ConfigName || request.person.label !== "") return record;
  const ask = make("ListChangesRequest", { kind: "config", name: writer.ConfigName });
  const log = await request
    .control()
    .listChanges(ask, request.call)
    .catch(onCode(null, "unavailable"));
  const creation = log?.changes
    .map(changeJson)
    .find(({ ID, Action }) => ID === writer.ConfigID && Action === "create");
  return creation ? { ...record, PreviousWriter: { ...writer, Person: creation.Person } } : record;
}

/**
 * One state of a stack, with what the lists of each kind would show the caller, who is at least an operator.
 * @throws SwarmError `failed-precondition` if the leader has not yet converted the stack's config into a record
 */
export async function readSnapshot(
  request: ApiRequest,
  name: string,
  names: ProjectNames = {},
): Promise<StackSnapshot> {
  const { person, call, modules } = request;
  const { label } = person;
  const consistency = ReadConsistency.LINEARIZABLE;
  const asked = make("ReadStackRequest", { ...names, name, label, consistency });
  const state = await request.control().readStack(asked, call);
  const { cluster } = await request
    .control()
    .getCluster({ consistency: ReadConsistency.LOCAL }, call);
  const { stack, digests } = state;
  const isOwn = ({ spec }: Owned): boolean =>
    label === "" || matchesLabels(spec?.annotations?.labels ?? {}, [label]);
  const shown = new Set<Owned>(
    await visible<Owned>(request, [...state.networks, ...state.secrets, ...state.configs]),
  );
  const files = <T extends Secret | Config>(
    all: readonly T[],
    json: (one: T) => SecretOrConfig,
  ): readonly StoredFile[] =>
    all
      .filter((one) => (isMember(request) ? shown.has(one) : isOwn(one)))
      .map((one) => ({
        ...asJson(json(one)),
        Digest: isOwn(one) ? digests[one.id] : undefined,
        IsStaged: one.isStaged,
      }));
  const Configs = files(state.configs, configJson);
  const old = Configs.find(({ Spec }) => stackConfigOf(Spec.Name, Spec.Labels)?.stack === name);
  if (old) throw unconvertedStack(name, old.Spec.Name);
  const Services: StoredService[] = [];
  for (const service of state.services) {
    await modules.clock.turn();
    const json = serviceJson(service, undefined, state.backups[service.id]);
    Services.push(
      asJson({
        ...json,
        SpecDigest: digests[service.id] ?? "",
        Revisions: revisionsJson(service),
      }),
    );
  }
  const byId = new Map(state.networks.map((one) => [one.id, one]));
  const upToDate = new Set(state.upToDateTaskIds);
  const Tasks: StoredTask[] = [];
  for (const task of state.tasks) {
    if (Tasks.length % SLICE_TASKS === 0) await modules.clock.turn();
    Tasks.push({ ...asJson(taskJson(task, byId)), IsUpToDate: upToDate.has(task.id) });
  }
  const networks = state.networks.filter((one) => shown.has(one) || isPredefined(one));
  return {
    Name: name,
    Caller: { Name: person.name, Label: label },
    Record: stack ? asJson(await recordJson(request, stack)) : undefined,
    RecordDigest: state.recordDigest,
    Team: (stack?.spec?.isCompose && label === "" && ownerOf(stack.spec)) || undefined,
    Services,
    Tasks,
    Networks: networks
      .filter(({ spec }) => labelOf(spec, STACK_LABEL) === name)
      .map((one) => networkJson(one)),
    NetworkNames: new Map(networks.map((one) => [one.id, nameOf(one)])),
    Secrets: files(state.secrets, secretJson),
    Configs,
    Nodes: state.nodes.map(nodeJson),
    BackupSchedule: state.backupSchedule,
    AllowsPlain: swarmEncryption(cluster ?? undefined) !== OverlayEncryption.REQUIRED,
    Volumes: undefined,
  };
}

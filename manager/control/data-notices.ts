/** Warnings about a service's data, returned when the service is created or an update changes how it stores data. */
import { SHARES_DATA_LABEL } from "../../contract/api/labels.ts";
import { togetherNotice, waitNotice } from "../../contract/lost-data.ts";
import { storageText } from "../../contract/views/storage.ts";
import { namesText } from "../../lib/counted.ts";
import { storageAt } from "../../model/data/bind-sources.ts";
import { hasFiles, isOutdated } from "../../model/data/copy-state.ts";
import { oneServerFiles } from "../../model/data/database-servers.ts";
import { fileVolumeNamesOf } from "../../model/data/file-volumes.ts";
import { sharedDataOf } from "../../model/data/shared-data.ts";
import { neededVolumes, storageOf } from "../../model/data/task-storage.ts";
import { replicaOf } from "../../model/data/volume-mounts.ts";
import { staysWithData } from "../../model/data/volume-policy.ts";
import { nameOf } from "../../model/owner.ts";
import { slotCount } from "../../model/scale.ts";
import { waitsForEviction } from "../../model/stop-rule.ts";
import { UpdateConfigOrder, VolumePolicy, type Service } from "../../proto/generated.ts";
import { ruleContextOf } from "../store/rule-context.ts";
import type { StoreView } from "../store/tables.ts";
import { volumeLookupOf } from "../store/volume-lookup.ts";
import { hiddenVolumeNotices } from "./hidden-volumes.ts";
import { keepsImageFiles } from "./replica-data.ts";

/** A service as it is written, and as it was stored before. */
export interface Written {
  readonly service: Service;
  readonly stored?: Service | null | undefined;
}

/** A constraint that only one node can meet. */
const NAMES_ONE_NODE = /^\s*node\.(?:id|hostname)\s*==/i;

function hasReplicas({ spec }: Service): boolean {
  return spec?.mode === "replicated" || spec?.mode === "replicatedJob";
}

function waitsForNode(view: StoreView, service: Service): boolean {
  const ctx = ruleContextOf(service, view);
  const { holdsReplica } = storageAt(replicaOf(service, 1), ctx.volumes);
  return hasReplicas(service) && holdsReplica && staysWithData(ctx);
}

/**
 * Whether the service would wait for its node only because of the volumes that its image declares. No warning at
 * creation can say so, because only a node that has the image knows these volumes.
 */
export function waitsForImageVolumes(view: StoreView, service: Service): boolean {
  // The running tasks of a service have the same image, so one stands for all.
  const [task] = view.task.by("running", service.id);
  if (!task || !keepsImageFiles(view, service, task)) return false;
  return !storageOf(service.spec?.task).holdsReplica;
}

function waitsForWriter(view: StoreView, service: Service): boolean {
  const waits = waitsForEviction(ruleContextOf(service, view), replicaOf(service, 1));
  return waits && !waitsForNode(view, service);
}

/** The volumes and directories that have one name in all replicas, although these may run on different nodes. */
function separateSources(view: StoreView, service: Written["stored"]): readonly string[] {
  const task = service?.spec?.task;
  if (!service || !hasReplicas(service) || slotCount(service) < 2) return [];
  if (task?.placement?.constraints.some((text) => NAMES_ONE_NODE.test(text))) return [];
  const lookup = volumeLookupOf(view);
  const { volumes, directories, written } = storageAt(replicaOf(service, 1), lookup);
  const together = sharedDataOf(service, lookup);
  return [...volumes.filter((name) => neededVolumes(task).includes(name)), ...directories].filter(
    (source) => written.includes(source) && !source.includes("{{") && !together.includes(source),
  );
}

function separateCopiesNotice(view: StoreView, { service, stored }: Written): readonly string[] {
  const known = separateSources(view, stored);
  const sources = separateSources(view, service).filter((source) => !known.includes(source));
  const [first] = sources;
  if (first === undefined) return [];
  return [
    `service ${nameOf(service)}: replicas on different nodes get separate copies of ${namesText(sources)}, and do not see each other's files. ` +
      `To share one copy, add the constraint node.hostname==NODE, or use shared storage. To give each replica its own, mount ${first}-{{.Task.Slot}}`,
  ];
}

/**
 * Whether the spec asks for `start-first` although the service is a database server, whose old task always stops first.
 */
function stopsDatabaseFirst(service: Written["stored"]): boolean {
  const spec = service?.spec;
  const orders = [spec?.update?.order, spec?.rollback?.order];
  if (!spec || !orders.includes(UpdateConfigOrder.START_FIRST)) return false;
  return oneServerFiles({ spec: spec.task }, spec).length > 0;
}

function databaseOrderNotice({ service, stored }: Written): readonly string[] {
  if (!stopsDatabaseFirst(service) || stopsDatabaseFirst(stored)) return [];
  const name = nameOf(service);
  return [
    `service ${name} stops its old task first in spite of start-first, because two database servers on the same files destroy them. ` +
      `If both may write at once, set the label ${SHARES_DATA_LABEL}=${name}`,
  ];
}

/** Warns if an update makes several replicas share the same data. A stack's deployment shows this in its plan instead. */
export function sharingNotices(view: StoreView, { service, stored }: Written): readonly string[] {
  const sharedBy = (one: Service): readonly string[] =>
    slotCount(one) > 1 ? sharedDataOf(one, volumeLookupOf(view)) : [];
  const [source] = stored && sharedBy(stored).length === 0 ? sharedBy(service) : [];
  return source === undefined ? [] : [togetherNotice(nameOf(service), storageText(source))];
}

/**
 * Warns of mounted files that the service has changed and no longer mounts, as after a rollback. A stack's deployment
 * asks the user about them instead.
 */
export function leftFileNotices(view: StoreView, { service, stored }: Written): readonly string[] {
  const { copies } = volumeLookupOf(view);
  const kept = fileVolumeNamesOf(service);
  return (stored ? fileVolumeNamesOf(stored) : [])
    .filter((name) => !kept.includes(name))
    .filter((name) =>
      copies({ runtime: "docker", name }).some((one) => hasFiles(one) && !isOutdated(one)),
    )
    .map(
      (name) =>
        `service ${nameOf(service)} goes on without the changes to a mounted file, which stay in the volume ${name}. ` +
        `To get them back: swarm service rollback ${nameOf(service)}`,
    );
}

/** The warnings of one request. Each kind of wait takes one line, however many services it concerns. */
export function dataNotices(view: StoreView, all: readonly Written[]): readonly string[] {
  const beginning = (waits: typeof waitsForNode): readonly Service[] =>
    all
      .filter(({ service, stored }) => waits(view, service) && !(stored && waits(view, stored)))
      .map(({ service }) => service);
  const [cluster] = view.cluster.all();
  const mayOptOut = cluster?.spec?.volumePolicy !== VolumePolicy.WAIT;
  const namesOf = (services: readonly Service[]): readonly string[] => services.map(nameOf);
  const waiting = beginning(waitsForNode);
  const hasBind = waiting.some(({ spec }) => storageOf(spec?.task).directories.length > 0);
  const readOnly = hasBind ? ". A bind mount that is read-only holds no data" : "";
  return [
    waitNotice("node", namesOf(waiting), mayOptOut) + readOnly,
    waitNotice("shared-storage", namesOf(beginning(waitsForWriter)), mayOptOut),
    ...all.flatMap((written) => separateCopiesNotice(view, written)),
    ...all.flatMap(databaseOrderNotice),
    ...all.flatMap((written) => hiddenVolumeNotices(view, written)),
  ].filter(Boolean);
}

/**
 * Reads from the store which tasks of a handover's source service must keep running. In a handover, the source keeps
 * serving a site (a domain of the proxy) or an ingress port, called an item, until the target service that a deployment
 * gave it to is ready.
 */
import { overlappingKeys, writtenKeys } from "../../model/data/bind-sources.ts";
import { portKey } from "../../model/endpoint.ts";
import { carries, siteOrPortText, isOpen } from "../../model/handover.ts";
import {
  hasImplicitVolumes,
  imageOwnerOf,
  imageReplicaOf,
} from "../../model/data/image-volumes.ts";
import { nameOf } from "../../model/owner.ts";
import type { HandoverHold } from "../../model/stop-rule.ts";
import {
  PublishMode,
  type Passage,
  type PortConfig,
  type Service,
  type Task,
} from "../../proto/generated.ts";
import type { StoreView } from "./tables.ts";

/** The handover item for which `task` must keep running; undefined if there is none. */
export function handoverItemOf(view: StoreView, task: Task): Passage | undefined {
  const passages = view.handover.get(task.serviceId)?.passages;
  return passages?.find((item) => carries(task, item, (id) => view.node.get(id)));
}

function targetsOf(view: StoreView, sourceId: string): readonly string[] {
  const open = view.handover.get(sourceId)?.passages.filter(isOpen) ?? [];
  return open.map(({ receiverId }) => receiverId);
}

/**
 * Whether a target service may itself wait for the source's update: through `depends_on`, or because the two exchange
 * sites or ports.
 */
function isCircular(view: StoreView, sourceId: string): boolean {
  const awaited = new Set(targetsOf(view, sourceId));
  // The loop also visits what it adds.
  for (const id of awaited) {
    for (const next of targetsOf(view, id)) awaited.add(next);
    for (const { serviceName } of view.service.get(id)?.spec?.dependsOn ?? [])
      for (const needed of view.service.named(serviceName)) awaited.add(needed.id);
  }
  return awaited.has(sourceId);
}

export function handoverHoldOn(view: StoreView, task: Task): HandoverHold | undefined {
  const item = handoverItemOf(view, task);
  if (!item) return undefined;
  const target = view.service.get(item.receiverId);
  const name = target ? `service ${nameOf(target)}` : "its new service";
  return {
    reason: `its predecessor serves ${siteOrPortText(item)} until ${name} is ready`,
    isCircular: isCircular(view, task.serviceId),
  };
}

function carriersOf(view: StoreView, sourceId: string, item: Passage): readonly Task[] {
  const running = [...view.task.by("running", sourceId)];
  return running.filter((task) => carries(task, item, (id) => view.node.get(id)));
}

function hostPortsOf(ports: readonly PortConfig[] = []): readonly number[] {
  return ports
    .filter(({ publishMode, publishedPort }) => publishMode === PublishMode.HOST && publishedPort)
    .map(portKey);
}

/** Whether `other` writes to the task's storage, or needs one of its ports on the node. */
function competes(task: Task, other: Service): boolean {
  const written = new Set(writtenKeys(task.spec));
  const ports = new Set(hostPortsOf(task.endpoint?.ports));
  return (
    (written.size > 0 &&
      overlappingKeys(other.spec?.task ?? null).some((key) => written.has(key))) ||
    (hasImplicitVolumes(task) && imageReplicaOf(task) === `${imageOwnerOf(other)}.${task.slot}`) ||
    (ports.size > 0 && hostPortsOf(other.spec?.endpoint?.ports).some((port) => ports.has(port)))
  );
}

/**
 * Whether the source's tasks must stop at once, because another service needs their storage or host ports: a single
 * writer matters more than avoiding downtime. Storage that a remaining source goes on sharing with a third service
 * does not count.
 */
function isInTheWay(view: StoreView, sourceId: string, item: Passage): boolean {
  const source = view.service.get(sourceId);
  const target = view.service.get(item.receiverId);
  const carriers = carriersOf(view, sourceId, item);
  // Tasks of one spec version mount and publish the same.
  const kinds = new Map(carriers.map((task) => [task.specVersion?.index, task]));
  return [...kinds.values()].some((task) => {
    if (target && competes(task, target)) return true;
    const kept = new Set(writtenKeys(source?.spec?.task ?? null));
    if (source && writtenKeys(task.spec).every((key) => kept.has(key))) return false;
    return [...view.service.all()].some((other) => other !== source && competes(task, other));
  });
}

/** Whether the source service has tasks that serve the item, and may keep them running. */
export function isPossible(view: StoreView, sourceId: string, item: Passage): boolean {
  return carriersOf(view, sourceId, item).length > 0 && !isInTheWay(view, sourceId, item);
}

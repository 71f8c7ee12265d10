/** What hand-overs mean for the tasks of their givers, read from the store. */
import { overlappingKeys, writtenKeys } from "../../model/data/bind-sources.ts";
import { portKey } from "../../model/endpoint.ts";
import { carries, entranceText, isOpen } from "../../model/handover.ts";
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

/** The passage for which `task` has to keep running; undefined if there is none. */
export function passageOf(view: StoreView, task: Task): Passage | undefined {
  const passages = view.handover.get(task.serviceId)?.passages;
  return passages?.find((passage) => carries(task, passage, (id) => view.node.get(id)));
}

function receiversOf(view: StoreView, giverId: string): readonly string[] {
  const open = view.handover.get(giverId)?.passages.filter(isOpen) ?? [];
  return open.map(({ receiverId }) => receiverId);
}

/** Whether a receiver may itself wait for the giver's update: through `depends_on`, or as in an exchange. */
function isCircular(view: StoreView, giverId: string): boolean {
  const awaited = new Set(receiversOf(view, giverId));
  // The loop also visits what it adds.
  for (const id of awaited) {
    for (const next of receiversOf(view, id)) awaited.add(next);
    for (const { serviceName } of view.service.get(id)?.spec?.dependsOn ?? [])
      for (const needed of view.service.named(serviceName)) awaited.add(needed.id);
  }
  return awaited.has(giverId);
}

export function handoverHoldOn(view: StoreView, task: Task): HandoverHold | undefined {
  const passage = passageOf(view, task);
  if (!passage) return undefined;
  const receiver = view.service.get(passage.receiverId);
  const name = receiver ? `service ${nameOf(receiver)}` : "its new service";
  return {
    reason: `its predecessor serves ${entranceText(passage)} until ${name} is ready`,
    isCircular: isCircular(view, task.serviceId),
  };
}

function carriersOf(view: StoreView, giverId: string, passage: Passage): readonly Task[] {
  const running = [...view.task.by("running", giverId)];
  return running.filter((task) => carries(task, passage, (id) => view.node.get(id)));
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
 * Whether the giver's tasks must not stay: one writer comes first. What a giver that remains goes on sharing with a third
 * service is no reason, since the two run side by side anyway.
 */
function isInTheWay(view: StoreView, giverId: string, passage: Passage): boolean {
  const giver = view.service.get(giverId);
  const receiver = view.service.get(passage.receiverId);
  const carriers = carriersOf(view, giverId, passage);
  // Tasks of one spec version mount and publish the same.
  const kinds = new Map(carriers.map((task) => [task.specVersion?.index, task]));
  return [...kinds.values()].some((task) => {
    if (receiver && competes(task, receiver)) return true;
    const kept = new Set(writtenKeys(giver?.spec?.task ?? null));
    if (giver && writtenKeys(task.spec).every((key) => kept.has(key))) return false;
    return [...view.service.all()].some((other) => other !== giver && competes(task, other));
  });
}

/** Whether the giver has tasks for the passage, and may keep them. */
export function isPossible(view: StoreView, giverId: string, passage: Passage): boolean {
  return carriersOf(view, giverId, passage).length > 0 && !isInTheWay(view, giverId, passage);
}

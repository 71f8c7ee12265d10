import type { StoreEvent, StoreView } from "../../../manager/store/tables.ts";
import { hasPassed } from "../../../model/pre-start.ts";
import { replicasOf } from "../../../model/scale.ts";
import { currentShare, isWaiting, releaseOf, slotsOf } from "../../../model/release.ts";
import { asksTheSame, upToDate } from "../../../model/up-to-date.ts";
import {
  ChangeKind,
  TaskState,
  UpdateStatusState,
  type Service,
  type Task,
} from "../../../proto/generated.ts";
import { demand } from "../violation.ts";
import { trueMs } from "./clock-steps.ts";
import { show } from "./describe.ts";

const slotOf = ({ slot, nodeId }: Task): string => (slot === 0 ? nodeId : String(slot));
const nameOf = ({ spec, id }: Service): string => spec?.annotations?.name ?? id;

/**
 * A stepwise release never gives more slots the new specification than its share allows. It always makes progress, has
 * ended, or names what it waits for.
 */
export function checkReleases(events: readonly StoreEvent[], view: StoreView): void {
  for (const event of events) {
    if (event.kind === "service" && event.change !== ChangeKind.REMOVE) checkState(event.object);
    if (event.kind === "task" && event.change === ChangeKind.CREATE) checkShare(event.object, view);
  }
}

function checkState(service: Service): void {
  const { updateStatus: status } = service;
  if (!status?.release) return;
  const { state, message, release } = status;
  const runs = state === UpdateStatusState.UPDATING || state === UpdateStatusState.PAUSED;
  demand(runs, "release", () => `the release of ${nameOf(service)} is over, but has progress`);
  const steps = service.spec?.release?.steps ?? [];
  const isStep = release.step <= steps.length;
  demand(
    isStep,
    "release",
    () => `${nameOf(service)} is at step ${release.step} of ${steps.length}`,
  );
  if (!isWaiting(service)) return;
  const isNamed = steps[release.step]?.action === "wait" && message.includes("--continue");
  demand(isNamed, "release", () => `${nameOf(service)} waits, but not for a user: ${message}`);
}

function isOlder(task: Task, than: Task | undefined): boolean {
  return trueMs(task.meta?.createdAtMs) < trueMs(than?.meta?.createdAtMs);
}

function checkShare(made: Task, view: StoreView): void {
  const service = view.service.get(made.serviceId);
  if (!service || !releaseOf(service)) return;
  // No slot can keep a spec whose init steps have never succeeded.
  if (!hasPassed(service, service.previousSpec?.task)) return;
  // A user has changed the tasks back during the release, so the old ones count as new.
  const { spec, previousSpec } = service;
  if (spec && previousSpec && asksTheSame(previousSpec, spec)) return;
  const share = currentShare(service);
  // With another version, the plan was made before a user changed the service.
  if (share === 100 || made.specVersion?.index !== service.specVersion?.index) return;
  const isCurrent = upToDate(() => view);
  const slots = new Set<string>();
  const current = new Set<string>();
  let before: Task | undefined;
  for (const task of view.task.by("service", service.id)) {
    if (slotOf(task) === slotOf(made) && task.id !== made.id && !isOlder(task, before))
      before = task;
    slots.add(slotOf(task));
    if (task.desiredState <= TaskState.COMPLETE && isCurrent(task)) current.add(slotOf(task));
  }
  // It replaces a task of the same version, which an earlier release may have created.
  if (before && isCurrent(before)) return;
  const total = service.spec?.mode === "replicated" ? replicasOf(service) : slots.size;
  const most = slotsOf(share, total);
  demand(
    current.size <= most,
    "release",
    () => `${current.size} of ${total} slots have the new version at ${share}%: ${show(made)}`,
  );
}

import { placeOf } from "../api/task-place.ts";
import { capitalize, humanDuration } from "../render/ago.ts";
import type { Service } from "../../lib/docker-api/service-types.ts";
import type { Node, Task } from "../../lib/docker-api/types.ts";
import { quorumOf } from "../../lib/quorum.ts";
import { shellWord } from "../../lib/words.ts";
import { waitsForUser } from "./rollout.ts";
import {
  hasFailed,
  inStateSince,
  isUnplaced,
  isWanted,
  nodeName,
  reasonOf,
  restartsOf,
  serviceName,
  slotsOf,
  tasksByService,
  type Slot,
  type Swarm,
} from "./swarm.ts";
import { leftVolumesText, returnCommand, volumesLeftOn } from "./volumes.ts";

/** Something that is wrong now: what, why, and the command that helps or tells more. */
export interface Trouble {
  /** Stays the same while the trouble lasts. */
  readonly key: string;
  readonly level: "broken" | "warning";
  readonly what: string;
  readonly why: string;
  readonly next: string;
  /** The service that it is about. */
  readonly service?: string;
  /** A task that has failed, of which the last output may tell more. */
  readonly failed?: string;
  /** A task that waits, for which the scheduler knows the smallest change that would help. */
  readonly waiting?: string;
}

/** A slot whose last failure is older has recovered. */
const FAILURE_RECENT_MS = 5 * 60_000;

/** A task that runs for so long has recovered, whatever its predecessors did. */
const RECOVERED_MS = 60_000;

/** A failed task without a successor for so long gets none. */
const GIVEN_UP_MS = 30_000;

/** How long a completed rollback is reported. */
const ROLLBACK_NEWS_MS = 3_600_000;

/** Everything that is wrong, the worst first. `now` is in milliseconds since the epoch. */
export function findTroubles(swarm: Swarm, now: number): readonly Trouble[] {
  const tasks = tasksByService(swarm.tasks);
  const all = [
    ...quorumTroubles(swarm.nodes),
    ...swarm.nodes.flatMap(nodeTroubles),
    ...unreachedNodes(swarm.nodes),
    ...swarm.services.flatMap((service) => {
      const own = tasks.get(service.ID) ?? [];
      // Thousands of tasks are looked at again and again, and most of them just run.
      const isCalm = own.every(({ Status }) => Status.State === "running");
      return [
        ...serviceTroubles(service, isCalm ? [] : slotsOf(own), now),
        ...leftVolumes(service, own),
      ];
    }),
  ];
  const rank = ({ level }: Trouble): number => (level === "broken" ? 0 : 1);
  return all.toSorted((a, b) => rank(a) - rank(b));
}

/** How many managers there are, answer, and may still fail. */
export interface Quorum {
  readonly total: number;
  readonly up: number;
  /** Negative when the quorum is lost. */
  readonly spare: number;
  readonly isLed: boolean;
}

/** The quorum as the asked manager sees it. */
export function quorumNow(nodes: readonly Node[]): Quorum {
  const managers = nodes.flatMap(({ ManagerStatus }) => ManagerStatus ?? []);
  const up = managers.filter(({ Reachability }) => Reachability === "reachable").length;
  const isLed = managers.some(({ Leader }) => Leader);
  return { total: managers.length, up, spare: up - quorumOf(managers.length), isLed };
}

function quorumTroubles(nodes: readonly Node[]): readonly Trouble[] {
  const { total, up, spare, isLed } = quorumNow(nodes);
  const why = `${up} of ${total} managers answer, ${quorumOf(total)} are needed`;
  const next = "swarm doctor";
  if (total > 0 && (spare < 0 || !isLed))
    return [
      { key: "quorum", level: "broken", what: "Nothing can be changed: no leader", why, next },
    ];
  if (total < 3 || spare > 0) return [];
  const what = "No more manager may fail";
  return [{ key: "quorum", level: "warning", what, why, next }];
}

function nodeTroubles(node: Node): readonly Trouble[] {
  const { State, Message } = node.Status;
  if (State === "ready") return [];
  const name = nodeName(node);
  return [
    {
      key: `node ${node.ID}`,
      level: "broken",
      what: `Node ${name} is ${State}`,
      why: Message || "it does not answer its manager",
      next: `swarm node inspect --pretty ${shellWord(name)}`,
    },
  ];
}

/** Nodes that the managers reach, but other nodes do not. The managers say so in the message of the node. */
export function unreachedNodes(nodes: readonly Node[]): readonly Trouble[] {
  return nodes.flatMap((node): Trouble[] => {
    const { State, Message = "" } = node.Status;
    if (State !== "ready" || Message === "") return [];
    const name = nodeName(node);
    return [
      {
        key: `reach ${node.ID}`,
        level: "broken",
        what: `Other nodes do not reach node ${name}`,
        why: capitalize(Message),
        next: `swarm network doctor ${shellWord(name)}`,
      },
    ];
  });
}

/** A service with tasks that run away from their data. */
export function leftVolumes(service: Service, tasks: readonly Task[]): readonly Trouble[] {
  const away = tasks.filter((task) => volumesLeftOn(task) !== "");
  const [first] = away;
  if (!first) return [];
  const name = serviceName(service);
  const left = volumesLeftOn(first);
  const others = away.length > 1 ? ` and ${away.length - 1} more` : "";
  const isOnly = service.Spec.Mode?.Replicated?.Replicas === 1;
  return [
    {
      key: `volumes ${service.ID}`,
      level: "warning",
      what: `${name}.${placeOf(first)}${others} left local volumes behind`,
      why: capitalize(leftVolumesText(left)),
      next: isOnly ? returnCommand(name, left) : `swarm service ps ${shellWord(name)}`,
      service: name,
    },
  ];
}

function serviceTroubles(
  service: Service,
  slots: readonly Slot[],
  now: number,
): readonly Trouble[] {
  const failures = failing(service, slots, now);
  const updates = stuck(service, now);
  const [failure] = failures;
  const [update] = updates;
  if (!failure || update?.level !== "broken")
    return [...failures, ...waiting(service, slots), ...updates];
  // The update's own message has no more than the id of a task, which may be gone.
  const why = `Its tasks keep failing: ${failure.why}`;
  return [{ ...failure, ...update, why }, ...waiting(service, slots)];
}

/** Failures of a slot, as many as are known; undefined when it is well. */
function failuresIn({ tasks }: Slot, now: number): { times: number; last: Task } | undefined {
  const newest = tasks.at(-1);
  const failed = tasks.filter(hasFailed);
  const last = failed.at(-1);
  if (!newest || !last) return undefined;
  const found = { times: Math.max(failed.length, restartsOf(newest)), last };
  if (newest === last) {
    const isOver = now - inStateSince(last) > GIVEN_UP_MS;
    return found.times > 1 || isOver ? found : undefined;
  }
  const isWell = newest.Status.State === "running" && now - inStateSince(newest) > RECOVERED_MS;
  const isRecent = now - inStateSince(last) < FAILURE_RECENT_MS;
  return found.times > 1 && isRecent && !isWell && isWanted(newest) ? found : undefined;
}

function failing(service: Service, slots: readonly Slot[], now: number): readonly Trouble[] {
  const replicas = service.Spec.Mode?.Replicated?.Replicas ?? Number.POSITIVE_INFINITY;
  const found = slots
    .filter(({ place }) => !(Number(place) > replicas))
    .flatMap((slot) => failuresIn(slot, now) ?? []);
  const [worst] = found.toSorted((a, b) => b.times - a.times);
  if (!worst) return [];
  const name = serviceName(service);
  const where = found.length === 1 ? "" : ` in ${found.length} slots`;
  const last = humanDuration(Math.max(0, now - inStateSince(worst.last))).toLowerCase();
  const times = worst.times === 1 ? "once" : `${worst.times} times`;
  return [
    {
      key: `fails ${service.ID}`,
      level: "broken",
      what: `${name} keeps failing${where}`,
      why: `${reasonOf(worst.last) || "it gave no reason"} (${times}, last ${last} ago)`,
      next: `swarm logs --tail 20 ${shellWord(name)}`,
      service: name,
      failed: worst.last.ID,
    },
  ];
}

function waiting(service: Service, slots: readonly Slot[]): readonly Trouble[] {
  const tasks = slots.flatMap(({ tasks: all }) => {
    const newest = all.at(-1);
    return newest && isUnplaced(newest) && reasonOf(newest) !== "" ? [newest] : [];
  });
  const [first] = tasks;
  if (!first) return [];
  const name = serviceName(service);
  const count = tasks.length === 1 ? "1 task waits" : `${tasks.length} tasks wait`;
  return [
    {
      key: `waits ${service.ID}`,
      level: "broken",
      what: `${name}: ${count} for a node`,
      why: reasonOf(first),
      next: `swarm task why ${shellWord(name)}`,
      service: name,
      waiting: first.ID,
    },
  ];
}

/** A rollout that needs a decision, or was taken back. */
function stuck(service: Service, now: number): readonly Trouble[] {
  const { ID, UpdateStatus } = service;
  const { State = "", Message = "", CompletedAt = "" } = UpdateStatus ?? {};
  const name = serviceName(service);
  const word = shellWord(name);
  const trouble = (level: Trouble["level"], what: string, next: string): readonly Trouble[] => [
    { key: `update ${ID}`, level, what, why: capitalize(Message), next, service: name },
  ];
  const goOn = `swarm service update --continue ${word}`;
  if (waitsForUser(service)) return trouble("warning", `The update of ${name} waits for you`, goOn);
  if (State === "paused")
    return trouble(
      "broken",
      `The update of ${name} is stuck`,
      `swarm service update --abort ${word}`,
    );
  if (State === "rollback_paused")
    return trouble("broken", `The rollback of ${name} is stuck`, goOn);
  if (State === "rollback_completed" && now - Date.parse(CompletedAt) < ROLLBACK_NEWS_MS)
    return trouble(
      "warning",
      `The update of ${name} was rolled back`,
      `swarm service history ${word}`,
    );
  return [];
}

import { serviceName, tasksByService } from "../../contract/views/swarm.ts";
import { placeOf } from "../../contract/views/task-place.ts";
import {
  dataDirectories,
  directoriesLeftOn,
  leftDirectoriesText,
  leftVolumesText,
  STICKY,
  unpinnedVolumes,
  volumesLeftOn,
} from "../../contract/views/volumes.ts";
import { FILES_OF_LABEL, STACK_LABEL } from "../../contract/api/labels.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { KnownFinding } from "../../contract/api/skep-types.ts";
import type { Task } from "../../contract/api/types.ts";
import { shellWord } from "../../lib/words.ts";
import { aboutNode, aboutService, type Check } from "./check.ts";
import type { Facts } from "./facts.ts";
import { copyFindings, joiningAdvice } from "./copy-findings.ts";

/**
 * The fallback if the swarm has no volume records: only a label on a running task then shows that it has left its
 * volumes on another node.
 */
function leftVolumes(service: Service, tasks: readonly Task[]): KnownFinding | undefined {
  const away = tasks.filter((task) => volumesLeftOn(task) !== "");
  const [first] = away;
  if (!first) return undefined;
  const name = serviceName(service);
  const left = volumesLeftOn(first);
  const constraint = shellWord(`node.hostname==${left}`);
  return {
    Code: "volumes-left-behind",
    Level: "warning",
    Subject: aboutService(service),
    Cause: `${name}.${placeOf(first)}${away.length > 1 ? " and others" : ""} left local volumes behind`,
    Evidence: leftVolumesText(left),
    Next:
      service.Spec.Mode?.Replicated?.Replicas === 1
        ? `swarm service update --constraint-add ${constraint} ${shellWord(name)}`
        : `swarm service ps ${shellWord(name)}`,
  };
}

/** Reports a replica that has left a bind-mounted directory behind on another node. Its task's labels show that. */
function leftDirectory(
  service: Service,
  tasks: readonly Task[],
  facts: Facts,
): KnownFinding | undefined {
  const task = tasks.find((one) => directoriesLeftOn(one).length > 0);
  if (!task) return undefined;
  const replica = `${serviceName(service)}.${placeOf(task)}`;
  const choose = (node: string): string =>
    `swarm volume choose ${shellWord(dataDirectories(task)[0] ?? "")} --replica ${shellWord(replica)} --node ${shellWord(node)}`;
  const here = aboutNode(facts, task.NodeID ?? "").Name;
  return {
    Code: "directory-left-behind",
    Level: "warning",
    Subject: aboutService(service),
    Cause: `${replica} runs on ${here}, and has left a directory behind`,
    Evidence: `${leftDirectoriesText(task)}. To go back to it, and give up what the replica has written since: ${choose(directoriesLeftOn(task)[0] ?? "")}. To go on without it: ${choose(here)}. If all nodes see the same files there, set the label skep.volume=shared`,
    Next: `swarm service ps ${shellWord(serviceName(service))}`,
    TaskID: task.ID,
  };
}

/**
 * Reports replicas that have the same directory on different nodes. As with volumes, it advises keeping that of the
 * first replica.
 */
function dividedDirectory(service: Service): KnownFinding | undefined {
  const [main, ...rest] = service.ServiceStatus?.DividedDirectories ?? [];
  const other = rest.find(({ Path, Node }) => Path === main?.Path && Node !== main.Node);
  if (!main || !other) return undefined;
  const name = serviceName(service);
  const choose = `swarm volume choose ${shellWord(main.Path)} --node ${shellWord(main.Node)} --replica ${shellWord(`${name}.${other.Slot}`)}`;
  const advice = joiningAdvice(
    service.Spec,
    `Copy the files that you need from ${other.Node} to ${main.Node}`,
    `This then gives up the directory on ${other.Node}: ${choose}`,
  );
  return {
    Code: "directory-divided",
    Level: "warning",
    Subject: aboutService(service),
    Cause: `the replicas of ${name} have ${main.Path} on different nodes, and do not see each other's files`,
    Evidence: `${name}.${main.Slot} has it on ${main.Node}, and ${name}.${other.Slot} on ${other.Node}. ${advice}`,
    Next: `swarm service ps ${shellWord(name)}`,
  };
}

function unguarded(service: Service): KnownFinding | undefined {
  const shares = service.ServiceStatus?.UnguardedShares;
  return (
    shares && {
      Code: "shared-storage-unguarded",
      Level: "note",
      Subject: aboutService(service),
      Cause: `service ${serviceName(service)} can run twice on shared storage`,
      Evidence: `if its node is cut off, a second task starts while the first still writes to ${shares.join(", ")}. To guard only this service, set the label skep.replace-after=never`,
      Next: "swarm update --volume-policy wait",
    }
  );
}

function unpinned(service: Service): KnownFinding | undefined {
  const names = unpinnedVolumes(service.Spec);
  if (names.length === 0) return undefined;
  const name = serviceName(service);
  const own = service.Spec.Labels?.[STACK_LABEL]
    ? `add "${STICKY.key}: ${STICKY.value}" to its deploy.labels`
    : `run swarm service update --label-add ${STICKY.key}=${STICKY.value} ${shellWord(name)}`;
  return {
    Code: "volumes-unpinned",
    Level: "note",
    Subject: aboutService(service),
    Cause: `service ${name} is not pinned to the node with its data`,
    Evidence: `if that node is lost, it starts elsewhere without the data in ${names.join(", ")}. To pin only this service, ${own}`,
    Next: "swarm update --volume-policy wait",
  };
}

/** Finds volumes whose current copy is uncertain, and services that would leave their volumes if a node is lost. */
export const volumes: Check = (facts) => {
  const { services = [], nodes = [], tasks = [], swarm } = facts;
  const byService = tasksByService(tasks);
  const found = facts.volumes
    ? copyFindings(facts.volumes, facts)
    : services.flatMap((service) => leftVolumes(service, byService.get(service.ID) ?? []) ?? []);
  const named = new Set(found.map(({ Subject }) => Subject.ID));
  // A manager without a leader does not report the volume policy, so only an explicit `start-empty` counts.
  const mayLeave = swarm.VolumePolicy === "start-empty";
  // A one-off run never starts elsewhere.
  const notes = (nodes.length > 1 ? services : [])
    .filter(({ ID, Spec }) => !named.has(ID) && Spec.Labels?.[FILES_OF_LABEL] === undefined)
    .flatMap((one) => unguarded(one) ?? (mayLeave ? unpinned(one) : undefined) ?? []);
  const directories = services.flatMap(
    (service) =>
      leftDirectory(service, byService.get(service.ID) ?? [], facts) ??
      dividedDirectory(service) ??
      [],
  );
  return { passed: "", findings: [...found, ...directories, ...notes] };
};

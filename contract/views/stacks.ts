import { groupBy } from "../../lib/group-by.ts";
import { isOfThisRun, isPaused } from "./lifecycle.ts";
import { byName } from "../../lib/by-name.ts";
import { currentRun, type Run } from "./job-runs.ts";
import { releaseText } from "./rollout.ts";
import { inOrder } from "./dependencies.ts";
import { STACK_LABEL } from "../api/labels.ts";
import type { DependencyStatus, Service } from "../api/service-types.ts";
import type { Task } from "../api/types.ts";
import {
  countOf,
  isJob,
  isWanted,
  reasonOf,
  serviceName,
  tasksByService,
  type Count,
  type Swarm,
} from "./swarm.ts";
import { isStopped } from "./stopped.ts";

/** `Met` only says that tasks may start, and the replacement of a task waits for no job. So it does not tell a job's result. */
export interface Dependency extends DependencyStatus {
  /** Set if the other service has to complete, and its current run has not. */
  readonly unfinished?: Run["state"] | undefined;
}

export interface Member extends Count {
  /** The whole name, and the one within the stack. */
  readonly name: string;
  readonly shortName: string;
  readonly dependencies: readonly Dependency[];
  /** Why the service is not ready; empty when it runs, or has done its work. */
  readonly waits: string;
  /** Whether it is not ready because a dependency is not met. */
  readonly isHeld: boolean;
}

/** Services that were deployed together. */
export interface Stack {
  readonly name: string;
  /** Each step has the services that depend on the steps before. */
  readonly steps: readonly (readonly Member[])[];
  /** Names of the services that the deployment waits for; the others wait for these. */
  readonly waitsFor: readonly string[];
}

const WORDS: Readonly<Record<string, string>> = {
  started: "has started",
  healthy: "is healthy",
  completed: "has completed",
};

/** A dependency of a service of `stack` in words: `waits until db is healthy`. */
export function dependencyText(
  { Service, Condition, Met, unfinished }: Dependency,
  stack = "",
): string {
  const name = shortName(Service, stack);
  if (unfinished === "failed") return `${name} has failed`;
  if (Met && unfinished) return `${name} has not completed`;
  return `${Met ? "" : "waits until "}${name} ${WORDS[Condition] ?? Condition}`;
}

/** Why a service is not ready, dependencies aside; empty when it is. */
function waitsFor(service: Service, all: readonly Task[], swarm: Swarm): string {
  if (isStopped(service.Spec)) return "";
  const { State = "", Message = "" } = service.UpdateStatus ?? {};
  if (isPaused(service)) return Message || "its update is paused";
  const tasks = all.filter((task) => isOfThisRun(task, service));
  const { running, goal } = countOf(service, tasks, swarm);
  if (isJob(service) && currentRun(service, tasks)?.state !== "running") return "";
  const idle = tasks.filter((task) => isWanted(task) && task.Status.State !== "running");
  const reason = idle.map(reasonOf).find((text) => text !== "");
  if (running < goal) return reason ?? `${running} of ${goal} tasks run`;
  const unready = tasks.find((task) => isWanted(task) && task.NotReady);
  if (unready) return reasonOf(unready);
  if (isJob(service)) return "its run has not ended yet";
  if (State === "rollback_started") return "its rollback is in progress";
  return releaseText(service) ?? (State === "updating" ? "its update is in progress" : "");
}

type TasksOf = (service: Service) => readonly Task[];

function memberOf(service: Service, stack: string, tasksOf: TasksOf, swarm: Swarm): Member {
  const name = serviceName(service);
  const tasks = tasksOf(service);
  const dependencies = (service.ServiceStatus?.Dependencies ?? []).map((one): Dependency => {
    if (one.Condition !== "completed") return one;
    const wanted = one.Service.toLowerCase();
    const other = swarm.services.find((each) => serviceName(each).toLowerCase() === wanted);
    const state = other && currentRun(other, tasksOf(other))?.state;
    return state === "completed" ? one : { ...one, unfinished: state };
  });
  const waits = waitsFor(service, tasks, swarm);
  return {
    name,
    shortName: shortName(name, stack),
    dependencies,
    ...countOf(service, tasks, swarm),
    waits,
    // Tasks that run already are not affected by a dependency that is no longer met.
    isHeld: waits !== "" && dependencies.some(({ Met }) => !Met),
  };
}

export function shortName(name: string, stack: string): string {
  return name.startsWith(`${stack}_`) ? name.slice(stack.length + 1) : name;
}

/** The members in steps: each comes after all that it needs. */
function stepsOf(members: readonly Member[]): readonly (readonly Member[])[] {
  const steps: Member[][] = [];
  const stepOf = new Map<string, number>();
  for (const member of members) {
    const before = member.dependencies.map(
      ({ Service }) => stepOf.get(Service.toLowerCase()) ?? -1,
    );
    const step = Math.max(-1, ...before) + 1;
    stepOf.set(member.name.toLowerCase(), step);
    (steps[step] ??= []).push(member);
  }
  return steps;
}

/** The services that hold up a stack: those that are not held themselves, and those that no task is to run for. */
function blockers(members: readonly Member[], stack: string): readonly string[] {
  const waiting = members.filter(({ waits }) => waits !== "");
  const held = new Set(waiting.filter(({ isHeld }) => isHeld).map(({ shortName: name }) => name));
  const unmet = waiting.flatMap(({ dependencies }) => dependencies.filter(({ Met }) => !Met));
  const needed = unmet.map(({ Service }) => shortName(Service, stack));
  const all = [...waiting.map(({ shortName: name }) => name), ...needed];
  return [...new Set(all)].filter((name) => !held.has(name));
}

/** All stacks; those that wait for something come first. */
export function stacksOf(swarm: Swarm): readonly Stack[] {
  const { services, tasks } = swarm;
  const byService = tasksByService(tasks);
  const tasksOf: TasksOf = ({ ID }) => byService.get(ID) ?? [];
  const groups = groupBy(services, stackOf);
  groups.delete("");
  return [...groups]
    .map(([name, own]) => {
      const sorted = own.toSorted((a, b) => byName(serviceName(a), serviceName(b)));
      const members = inOrder(sorted, ({ Spec }) => Spec).map((service) =>
        memberOf(service, name, tasksOf, swarm),
      );
      return { name, steps: stepsOf(members), waitsFor: blockers(members, name) };
    })
    .toSorted(
      (a, b) =>
        Number(b.waitsFor.length > 0) - Number(a.waitsFor.length > 0) || byName(a.name, b.name),
    );
}

/** The stack that the service belongs to; empty if none. */
export function stackOf({ Spec }: Service): string {
  return Spec.Labels?.[STACK_LABEL] ?? "";
}

import { byName } from "../../lib/by-name.ts";
import { inOrder } from "./dependencies.ts";
import { STACK_LABEL } from "../api/labels.ts";
import type { DependencyStatus, Service } from "../api/service-types.ts";
import { serviceName } from "./swarm.ts";

const WORDS: Readonly<Record<string, string>> = {
  started: "has started",
  healthy: "is healthy",
  completed: "has completed",
};

/** A dependency of a service of `stack` in words: `waits until db is healthy`. */
export function dependencyText({ Service, Condition, Met }: DependencyStatus, stack = ""): string {
  const name = shortName(Service, stack);
  // `Met` only says that tasks may start, which is also true for a replacement task that skips the job. So it does not
  // mean that the job has completed.
  if (Met && Condition === "completed") return `no longer waits for ${name}`;
  return `${Met ? "" : "waits until "}${name} ${WORDS[Condition] ?? Condition}`;
}

export function shortName(name: string, stack: string): string {
  return name.startsWith(`${stack}_`) ? name.slice(stack.length + 1) : name;
}

/** The services of a stack in steps: each comes after all that it needs. */
export function startOrder(services: readonly Service[]): readonly (readonly Service[])[] {
  const steps: Service[][] = [];
  const stepOf = new Map<string, number>();
  const sorted = services.toSorted((a, b) => byName(serviceName(a), serviceName(b)));
  for (const service of inOrder(sorted, ({ Spec }) => Spec)) {
    const before = (service.ServiceStatus?.Dependencies ?? []).map(
      (one) => stepOf.get(one.Service.toLowerCase()) ?? -1,
    );
    const step = Math.max(-1, ...before) + 1;
    stepOf.set(serviceName(service).toLowerCase(), step);
    (steps[step] ??= []).push(service);
  }
  return steps;
}

/** The stack that the service belongs to; empty if none. */
export function stackOf({ Spec }: Service): string {
  return Spec.Labels?.[STACK_LABEL] ?? "";
}

/** Sidecars, init steps and hooks, as they are shown. */
import {
  containersIn,
  MAIN_CONTAINER,
  PRE_START_LABEL,
  SIDECARS_LABEL,
  type ExtraContainer,
} from "../api/extra-containers.ts";
import type { ContainerSpec, ServiceSpec, Mount } from "../api/service-types.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { HOOKS, type Hook } from "../options/hooks.ts";

export const HOOK_LABELS = { PostStart: "skep.post-start", PreStop: "skep.pre-stop" } as const;

const JSON_LABELS = new Set([SIDECARS_LABEL, PRE_START_LABEL, ...Object.values(HOOK_LABELS)]);

/** The labels without those that hold containers and hooks, whose JSON includes the values of environment variables. */
export function plainLabels({ Labels }: ServiceSpec): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(Labels ?? {}).filter(([key]) => !JSON_LABELS.has(key)));
}

export function containerSpecs(spec: ServiceSpec): readonly ContainerSpec[] {
  return [...containersIn(spec).values()].flatMap((one) => one.TaskTemplate.ContainerSpec ?? []);
}

/** The init steps and sidecars by name. Only a sidecar has the field `Name`. */
export function extrasIn(spec: ServiceSpec | undefined): ReadonlyMap<string, ExtraContainer> {
  return new Map([...containersIn(spec)].filter(([name]) => name !== MAIN_CONTAINER));
}

/** The sidecars in the order of their start. */
export function sidecarsIn(spec: ServiceSpec | undefined): readonly ExtraContainer[] {
  return [...extrasIn(spec).values()].filter(({ Name }) => Name !== undefined);
}

/** A container's hooks, as `PostStart.1` and so on. A malformed label, which the API refuses, has none. */
export function hooksIn({ Labels }: ServiceSpec): readonly (readonly [string, Hook])[] {
  return Object.entries(HOOK_LABELS).flatMap(([kind, label]) => {
    try {
      return HOOKS.parse(Labels?.[label] || "[]").map(
        (hook, at) => [`${kind}.${at + 1}`, hook] as const,
      );
    } catch (error) {
      if (isSwarmError(error, "invalid")) return [];
      throw error;
    }
  });
}

/** A command on one line, with quotes where its words need them. */
export function commandText(words: readonly string[]): string {
  return words.map((word) => (/^[^\s"]+$/.test(word) ? word : JSON.stringify(word))).join(" ");
}

/** The mounts of all containers of a service. */
export function mountsIn(spec: ServiceSpec): readonly Mount[] {
  return [...containersIn(spec).values()].flatMap(
    (one) => one.TaskTemplate.ContainerSpec?.Mounts ?? [],
  );
}

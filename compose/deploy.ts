import type {
  Placement,
  Resources,
  RestartPolicy,
  ServiceMode,
  UpdateConfig,
} from "../contract/api/service-types.ts";
import { parseCpus } from "../lib/units.ts";
import { childOf, fieldOf } from "./document.ts";
import { filled, pick } from "./present.ts";
import type { Section } from "./section.ts";

/** `deploy.resources`: limits and reservations. */
export function resourcesOf(section: Section | undefined): Resources {
  const limits = section?.section("limits");
  const reservations = section?.section("reservations");
  const cpus = (part: Section): number | undefined => part.parsed("cpus", parseCpus);
  const result: Resources = {
    ...(limits && {
      Limits: {
        ...pick("NanoCPUs", cpus(limits)),
        ...pick("MemoryBytes", limits.bytes("memory")),
        ...pick("Pids", limits.number("pids") === -1 ? undefined : limits.count("pids")),
      },
    }),
    ...(reservations && {
      Reservations: {
        ...pick("NanoCPUs", cpus(reservations)),
        ...pick("MemoryBytes", reservations.bytes("memory")),
        ...filled("GenericResources", genericOf(reservations)),
      },
    }),
  };
  // It is read in keys/devices.ts.
  reservations?.value("devices");
  limits?.finish();
  reservations?.finish();
  section?.finish();
  return result;
}

function genericOf(
  reservations: Section,
): readonly { readonly DiscreteResourceSpec: { readonly Kind: string; readonly Value: number } }[] {
  return reservations.list("generic_resources").flatMap((item) => {
    const spec = childOf(item, "discrete_resource_spec");
    const kind = fieldOf(spec, "kind");
    const value = fieldOf(spec, "value");
    if (kind && /^\d+$/.test(value ?? ""))
      return [{ DiscreteResourceSpec: { Kind: kind, Value: Number(value) } }];
    reservations.error(
      "generic_resources",
      "each entry needs a discrete_resource_spec with kind and value",
    );
    return [];
  });
}

/** Compose also takes the words of `restart` as a condition. */
export const RESTART_CONDITIONS: Readonly<Record<string, string>> = {
  none: "none",
  "on-failure": "on-failure",
  any: "any",
  no: "none",
  always: "any",
  "unless-stopped": "any",
};

/** `deploy.restart_policy`, or else the older `restart`. */
export function restartPolicy(service: Section, deploy: Section): RestartPolicy | undefined {
  const own = deploy.section("restart_policy");
  const old = service.text("restart");
  if (own) {
    const condition = own.word("condition", Object.keys(RESTART_CONDITIONS));
    const policy = {
      ...pick("Condition", condition && RESTART_CONDITIONS[condition]),
      ...pick("Delay", own.duration("delay")),
      ...pick("MaxAttempts", own.count("max_attempts")),
      ...pick("Window", own.duration("window")),
    };
    own.finish();
    return policy;
  }
  const [name = "", attempts] = (old ?? "").split(":");
  const most = attempts === undefined ? {} : { MaxAttempts: Number(attempts) };
  if (name === "" || name === "no") return undefined;
  if (name === "always" || name === "unless-stopped") return { Condition: "any", ...most };
  if (name === "on-failure") return { Condition: "on-failure", ...most };
  service.error("restart", `"${name}" is not valid: use no, always, on-failure, unless-stopped`);
  return undefined;
}

export function placementOf(section: Section | undefined): Placement {
  if (!section) return {};
  const preferences = section.list("preferences").flatMap((item) => {
    const spread = item.kind === "mapping" ? item.entries.get("spread")?.value : undefined;
    if (spread?.kind === "scalar") return [{ Spread: { SpreadDescriptor: spread.text } }];
    section.error("preferences", 'each entry must be a spread, such as "spread: node.labels.zone"');
    return [];
  });
  const placement = {
    ...filled("Constraints", section.texts("constraints")),
    ...filled("Preferences", preferences),
    ...pick("MaxReplicas", section.count("max_replicas_per_node")),
  };
  section.finish();
  return placement;
}

const MODES = ["replicated", "global", "replicated-job", "global-job"] as const;

/** `deploy.mode` with `deploy.replicas`. */
export function modeOf(deploy: Section): ServiceMode {
  const mode = deploy.word("mode", MODES) ?? "replicated";
  const replicas = deploy.count("replicas");
  if (replicas !== undefined && mode.startsWith("global"))
    deploy.error(
      "replicas",
      "a global service runs one task on each node and cannot have replicas",
    );
  const count = replicas === undefined ? {} : { Replicas: replicas };
  if (mode === "replicated") return { Replicated: count };
  if (mode === "global") return { Global: {} };
  if (mode === "global-job") return { GlobalJob: {} };
  const total =
    replicas === undefined ? {} : { MaxConcurrent: replicas, TotalCompletions: replicas };
  return { ReplicatedJob: total };
}

/** `deploy.update_config` or `deploy.rollback_config`. */
export function updateConfig(section: Section | undefined): UpdateConfig | undefined {
  if (!section) return undefined;
  const config: UpdateConfig = {
    Parallelism: section.count("parallelism") ?? 1,
    ...pick("Delay", section.duration("delay")),
    ...pick("FailureAction", section.word("failure_action", ["pause", "continue", "rollback"])),
    ...pick("Monitor", section.duration("monitor")),
    MaxFailureRatio: section.number("max_failure_ratio") ?? 0,
    ...pick("Order", section.word("order", ["stop-first", "start-first"])),
  };
  section.finish();
  return config;
}

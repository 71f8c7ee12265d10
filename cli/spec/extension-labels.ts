import { SCHEDULE_LABEL } from "../../lib/docker-api/labels.ts";
import { formatDuration } from "../../lib/units.ts";
import { given } from "./present.ts";

/** Flags for settings that Docker's spec has no field for. Empty strings and lists remove a setting. */
export interface ExtensionFlags {
  readonly affinity?: readonly string[];
  readonly antiAffinity?: readonly string[];
  readonly autoscale?: string;
  readonly dependsOn?: readonly string[];
  readonly device?: readonly string[];
  readonly externalPolicy?: string;
  readonly privileged?: boolean;
  readonly proxyProtocol?: string;
  readonly replaceAfter?: string;
  readonly schedule?: string;
  readonly scheduleConcurrency?: string;
  /** Nanoseconds. */
  readonly scheduleStartingDeadline?: number;
  readonly scheduleTimeZone?: string;
  /** Name of an external scheduler. */
  readonly scheduler?: string;
  readonly sessionAffinity?: string;
  readonly strategy?: string;
  /** Nanoseconds. */
  readonly updateDeadline?: number;
  readonly updateGateCommand?: string;
  readonly updateGateMetric?: string;
  readonly updateSteps?: string;
}

/** The label for the placement strategy, on services and on the swarm. */
export const STRATEGY_LABEL = "skep.strategy";

type Labels = Readonly<Record<string, string>>;

const NO_SCHEDULE: Labels = {
  [SCHEDULE_LABEL]: "",
  [`${SCHEDULE_LABEL}.concurrency`]: "",
  [`${SCHEDULE_LABEL}.starting-deadline`]: "",
  [`${SCHEDULE_LABEL}.time-zone`]: "",
};

/** Joins the values of a repeatable flag. Each may itself hold several, separated by commas. */
function joined(values: readonly string[] | undefined): string | undefined {
  return values?.filter((value) => value !== "").join(",");
}

function durationLabel(nanoseconds: number | undefined): string | undefined {
  if (nanoseconds === undefined) return undefined;
  return nanoseconds === 0 ? "" : formatDuration(nanoseconds);
}

/**
 * The labels for the flags that were given (docs/api.md). An empty value means that the label is removed.
 */
export function extensionLabels(flags: ExtensionFlags): Labels {
  const labels = given({
    "skep.affinity": joined(flags.affinity),
    "skep.anti-affinity": joined(flags.antiAffinity),
    "skep.autoscale": flags.autoscale,
    "skep.depends-on": joined(flags.dependsOn),
    "skep.devices": joined(flags.device),
    "skep.network.external-policy": flags.externalPolicy,
    "skep.network.proxy-protocol": flags.proxyProtocol,
    "skep.network.session-affinity": flags.sessionAffinity,
    "skep.privileged": flags.privileged === undefined ? undefined : flags.privileged ? "true" : "",
    "skep.replace-after": flags.replaceAfter,
    "skep.scheduler": flags.scheduler,
    [STRATEGY_LABEL]: flags.strategy,
    [SCHEDULE_LABEL]: flags.schedule,
    [`${SCHEDULE_LABEL}.concurrency`]: flags.scheduleConcurrency,
    [`${SCHEDULE_LABEL}.starting-deadline`]: durationLabel(flags.scheduleStartingDeadline),
    [`${SCHEDULE_LABEL}.time-zone`]: flags.scheduleTimeZone,
    "skep.update.deadline": durationLabel(flags.updateDeadline),
    "skep.update.gate.command": flags.updateGateCommand,
    "skep.update.gate.metric": flags.updateGateMetric,
    "skep.update.steps": flags.updateSteps,
  });
  const without = flags.schedule === "" ? NO_SCHEDULE : {};
  return { ...without, ...labels } as Labels;
}

/** Adds the labels for the flags to `labels`, or removes them. */
export function withExtensions(labels: Labels | null | undefined, flags: ExtensionFlags): Labels {
  const all = Object.entries({ ...labels, ...extensionLabels(flags) });
  return Object.fromEntries(all.filter(([key, text]) => text !== "" || !key.startsWith("skep.")));
}

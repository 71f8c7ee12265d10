import { isSwarmError } from "../../lib/errors.ts";
import { briefDuration, parseDuration } from "../../lib/units.ts";
import { stepsText } from "../../model/release.ts";
import { make } from "../../proto/codec.ts";
import {
  MetricGateComparison,
  type MetricGate,
  type Release,
  type ReleaseStep,
} from "../../proto/generated.ts";
import { badRequest } from "../request-error.ts";
import { Names } from "./names.ts";

const COMPARISONS = new Names<MetricGateComparison>("comparison in skep.update.gate.metric", {
  "<": MetricGateComparison.LESS,
  "<=": MetricGateComparison.AT_MOST,
  ">": MetricGateComparison.GREATER,
  ">=": MetricGateComparison.AT_LEAST,
});

/** The labels of a release without `skep.update.`, each empty if absent. */
export interface ReleaseLabels {
  readonly steps: string;
  readonly "gate.command": string;
  readonly "gate.metric": string;
  readonly deadline: string;
}

function durationOf(text: string, label: string): number {
  try {
    return parseDuration(text);
  } catch (error) {
    throw isSwarmError(error) ? badRequest(`skep.update.${label}: ${error.message}`) : error;
  }
}

function readStep(text: string): ReleaseStep {
  const [, share] = /^(\d{1,3})%$/.exec(text) ?? [];
  if (share) return make("ReleaseStep", { action: "perCent", perCent: Number(share) });
  const [, pause] = /^pause\s+(\S+)$/.exec(text) ?? [];
  if (pause) return make("ReleaseStep", { action: "pauseNs", pauseNs: durationOf(pause, "steps") });
  if (text === "wait") return make("ReleaseStep", { action: "wait", wait: {} });
  throw badRequest(`invalid skep.update.steps: "${text}" is none of "10%", "pause 5m" and "wait"`);
}

function readMetric(text: string): MetricGate {
  const [, url = "", sign = "", limit = ""] = /^(\S+)\s+([<>]=?)\s*(\S+)$/.exec(text.trim()) ?? [];
  if (url === "" || limit === "" || Number.isNaN(Number(limit)))
    throw badRequest(
      `invalid skep.update.gate.metric: "${text}" is not of the form "URL < NUMBER" (or <=, >, >=)`,
    );
  const comparison = COMPARISONS.parse(sign, MetricGateComparison.LESS);
  return make("MetricGate", { url, comparison, limit: Number(limit) });
}

/** The release that `labels` describe; null if all are empty. Throws 400. */
export function readRelease(labels: ReleaseLabels): Release | null {
  if (Object.values(labels).every((text) => text === "")) return null;
  const steps = labels.steps.split(",").map((step) => step.trim());
  return make("Release", {
    steps: labels.steps === "" ? [] : steps.map(readStep),
    gateCommand: labels["gate.command"],
    gateMetric: labels["gate.metric"] === "" ? null : readMetric(labels["gate.metric"]),
    deadlineNs: labels.deadline === "" ? 0 : durationOf(labels.deadline, "deadline"),
  });
}

/** The labels for `release`. */
export function releaseLabels(release: Release | null): ReleaseLabels {
  const { steps = [], gateCommand = "", gateMetric: metric = null, deadlineNs = 0 } = release ?? {};
  const gate = metric && `${metric.url} ${COMPARISONS.word(metric.comparison)} ${metric.limit}`;
  return {
    steps: stepsText(steps),
    "gate.command": gateCommand,
    "gate.metric": gate ?? "",
    deadline: deadlineNs === 0 ? "" : briefDuration(deadlineNs),
  };
}

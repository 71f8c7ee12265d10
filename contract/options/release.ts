/** The value types of `skep.update.steps` and `skep.update.gate.metric`. */
import { briefDuration, parseDuration } from "../../lib/units.ts";
import { choice, refuse, type ValueType } from "./values.ts";

type Step =
  | { readonly action: "perCent"; readonly perCent: number }
  | { readonly action: "pauseNs"; readonly pauseNs: number }
  | { readonly action?: "wait" | undefined; readonly wait?: object };

function parseStep(text: string): Step {
  const [, share] = /^(\d{1,3})%$/.exec(text) ?? [];
  if (share) return { action: "perCent", perCent: Number(share) };
  const [, pause] = /^pause\s+(\S+)$/.exec(text) ?? [];
  if (pause) return { action: "pauseNs", pauseNs: parseDuration(pause) };
  if (text === "wait") return { action: "wait", wait: {} };
  return refuse(`"${text}" is none of "10%", "pause 5m" and "wait"`);
}

/** A step as users write it: `10%`, `pause 5m` or `wait`. */
export function stepText(step: Step): string {
  if (step.action === "perCent") return `${step.perCent}%`;
  return step.action === "pauseNs" ? `pause ${briefDuration(step.pauseNs)}` : "wait";
}

export const STEPS: ValueType<readonly Step[]> = {
  kind: "string",
  parse: (text) => text.split(",").map((step) => parseStep(step.trim())),
  format: (steps) => steps.map(stepText).join(", "),
};

const COMPARISON = choice("<", "<=", ">", ">=");

export const METRIC_GATE: ValueType<{ url: string; comparison: number; limit: number }> = {
  kind: "string",
  parse(text) {
    const [, url = "", sign = "", limit] = /^(\S+)\s+([<>]=?)\s*(\S+)$/.exec(text.trim()) ?? [];
    if (Number.isNaN(Number(limit)))
      refuse(`"${text}" is not of the form "URL < NUMBER" (or <=, >, >=)`);
    return { url, comparison: COMPARISON.parse(sign), limit: Number(limit) };
  },
  format: ({ url, comparison, limit }) => `${url} ${COMPARISON.format(comparison)} ${limit}`,
};

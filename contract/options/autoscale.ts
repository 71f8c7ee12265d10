import { isSwarmError } from "../../lib/errors.ts";
import { briefDuration, parseDuration } from "../../lib/units.ts";
import { refuse, type ValueType } from "./values.ts";

const DEFAULTS = {
  replicasMin: 1,
  replicasMax: 0,
  cpuPerCent: 0,
  memoryPerCent: 0,
  dryRun: false,
  coolDownNs: 0,
  metric: null as { readonly url: string; readonly perTask: number } | null,
  connectionsPerTask: 0,
};
type Autoscale = Readonly<typeof DEFAULTS>;

/** Settings whose value is a number: the field that each is stored in, and the form of its value. */
const NUMBERS = {
  min: ["replicasMin", /^(\d{1,6})$/, "min=2"],
  max: ["replicasMax", /^(\d{1,6})$/, "max=20"],
  cpu: ["cpuPerCent", /^(\d{1,4})%$/, "cpu=70%"],
  memory: ["memoryPerCent", /^(\d{1,4})%$/, "memory=80%"],
  connections: ["connectionsPerTask", /^(\d{1,6})\/s$/, "connections=50/s"],
} as const;
const COOL_DOWN = "cool-down";
const DRY_RUN = "dry-run";
/** Comes last, because a URL may contain commas. */
const METRIC = /(?:^|,)\s*metric=(.*)$/s;
const METRIC_FORM = '"metric=URL / NUMBER"';

const isNumber = (name: string): name is keyof typeof NUMBERS => Object.hasOwn(NUMBERS, name);

function readCoolDown(value: string): number {
  try {
    const nanoseconds = parseDuration(value);
    if (nanoseconds > 0) return nanoseconds;
  } catch (error) {
    if (!isSwarmError(error)) throw error;
  }
  return refuse(`"${COOL_DOWN}=${value}" is not a duration like 5m or 90s`);
}

function readMetric(text: string): Autoscale["metric"] {
  const [, url = "", perTask = ""] = /^(\S+)\s+\/\s*(\S+)$/.exec(text.trim()) ?? [];
  if (url === "" || !(Number(perTask) > 0))
    refuse(
      `"metric=${text}" is not of the form ${METRIC_FORM}, with how much of the metric one task ` +
        "can take. It comes last",
    );
  return { url, perTask: Number(perTask) };
}

function parse(label: string): Autoscale | null {
  if (label.trim() === "") return null;
  const [metricText, metric] = METRIC.exec(label) ?? [];
  const read = { ...DEFAULTS, metric: metric === undefined ? null : readMetric(metric) };
  const others = label.slice(0, label.length - (metricText?.length ?? 0));
  const seen = new Set<string>();
  for (const part of others === "" ? [] : others.split(",").map((text) => text.trim())) {
    const [name = "", value] = part.split("=", 2);
    if (seen.has(name)) refuse(`"${name}" is given twice`);
    seen.add(name);
    if (name === DRY_RUN && value === undefined) read.dryRun = true;
    else if (name === COOL_DOWN) read.coolDownNs = readCoolDown(value ?? "");
    else if (isNumber(name)) {
      const [field, form, example] = NUMBERS[name];
      const [, digits] = form.exec(value ?? "") ?? [];
      if (digits === undefined) refuse(`"${part}" is not of the form ${example}`);
      read[field] = Number(digits);
    } else {
      const examples = Object.values(NUMBERS).map(([, , example]) => example);
      const known = [...examples, `${COOL_DOWN}=5m`, DRY_RUN, METRIC_FORM].join(", ");
      refuse(`"${part}" is not one of its settings: ${known}`);
    }
  }
  return read;
}

function format(autoscale: Autoscale): string {
  const { replicasMin, replicasMax, cpuPerCent, memoryPerCent } = autoscale;
  const { connectionsPerTask, coolDownNs, dryRun, metric } = autoscale;
  const parts = [`min=${replicasMin}`, `max=${replicasMax}`];
  if (cpuPerCent > 0) parts.push(`cpu=${cpuPerCent}%`);
  if (memoryPerCent > 0) parts.push(`memory=${memoryPerCent}%`);
  if (connectionsPerTask > 0) parts.push(`connections=${connectionsPerTask}/s`);
  if (coolDownNs > 0) parts.push(`${COOL_DOWN}=${briefDuration(coolDownNs)}`);
  if (dryRun) parts.push(DRY_RUN);
  if (metric) parts.push(`metric=${metric.url} / ${metric.perTask}`);
  return parts.join(",");
}

export const AUTOSCALE: ValueType<Autoscale | null> = { kind: "string", parse, format };

import { withTask } from "../../contract/api/extra-containers.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import { parseCpus } from "../../lib/units.ts";
import { pick } from "../present.ts";
import type { Section } from "../section.ts";
import { refuseOverruled, warnOverruled } from "./edit.ts";

/** The minimum that an engine accepts. */
const MEMORY_BYTES_MIN = 6 << 20;
const NANO_CPUS_MIN = 1e7;
/** The kernel's period for `cpu_quota`, in microseconds. */
const CPU_PERIOD_US = 100_000;
const SWAPPINESS_MAX = 100;

/** A key, and its value. 0 means no limit. */
type Given = readonly [key: string, value: number | undefined];

const isUnlimited = (service: Section, key: string): boolean => {
  const value = service.value(key);
  return value?.kind === "scalar" && value.text === "-1";
};

function atLeast(service: Section, given: Given, least: number, text: string): Given {
  const [key, value] = given;
  if (!value || value >= least) return given;
  service.error(key, `the least is ${text}`);
  return [key, undefined];
}

function memoryOf(service: Section, key: string): Given {
  const bytes = isUnlimited(service, key) ? 0 : service.bytes(key);
  return atLeast(service, [key, bytes], MEMORY_BYTES_MIN, "6MiB");
}

function cpusOf(service: Section): Given {
  const cpus = service.parsed("cpus", parseCpus);
  const quota = isUnlimited(service, "cpu_quota") ? 0 : service.count("cpu_quota");
  const period = service.count("cpu_period") || CPU_PERIOD_US;
  const share = quota && Math.round((quota / period) * 1e9);
  if (cpus && share && cpus !== share)
    (share < cpus ? refuseOverruled : warnOverruled)(service, "cpu_quota", "cpus");
  if (!quota) service.ignore({ cpu_period: "has no effect without cpu_quota" });
  return atLeast(service, cpus ? ["cpus", cpus] : ["cpu_quota", share], NANO_CPUS_MIN, "0.01 CPUs");
}

/** `memswap_limit` is memory and swap together; the result is swap alone. */
function swapOf(service: Section, memory: number | undefined): number | undefined {
  if (isUnlimited(service, "memswap_limit")) return memory ? -1 : undefined;
  const total = service.bytes("memswap_limit");
  if (!total) return undefined;
  if (memory && total >= memory) return total - memory;
  service.error(
    "memswap_limit",
    "it includes the memory, so it needs a mem_limit that is not higher",
  );
  return undefined;
}

function swappinessOf(service: Section): number | undefined {
  const value = isUnlimited(service, "mem_swappiness")
    ? undefined
    : service.count("mem_swappiness");
  if (value === undefined || value <= SWAPPINESS_MAX) return value;
  service.error("mem_swappiness", `the most is ${SWAPPINESS_MAX}`);
  return undefined;
}

/** `cpus`, `mem_limit`, `pids_limit` and related keys, unless `deploy.resources` sets them. */
export function withLimits(spec: ServiceSpec, service: Section): ServiceSpec {
  const { Resources: resources = {} } = spec.TaskTemplate;
  const { Limits: limits, Reservations: reservations } = resources;
  const unless = (
    known: number | undefined,
    field: string,
    [key, value]: Given,
  ): number | undefined => {
    if (known === undefined) return value || undefined;
    if (!value || value === known) return known;
    const isStricter = field.startsWith("limits.") && (known === 0 || value < known);
    (isStricter ? refuseOverruled : warnOverruled)(service, key, `deploy.resources.${field}`);
    return known;
  };
  const pids = isUnlimited(service, "pids_limit") ? 0 : service.count("pids_limit");
  const Limits = {
    ...pick("NanoCPUs", unless(limits?.NanoCPUs, "limits.cpus", cpusOf(service))),
    ...pick(
      "MemoryBytes",
      unless(limits?.MemoryBytes, "limits.memory", memoryOf(service, "mem_limit")),
    ),
    ...pick("Pids", unless(limits?.Pids, "limits.pids", ["pids_limit", pids])),
  };
  const reserved = unless(
    reservations?.MemoryBytes,
    "reservations.memory",
    memoryOf(service, "mem_reservation"),
  );
  return withTask(spec, {
    Resources: {
      ...resources,
      ...(Object.keys(Limits).length > 0 && { Limits }),
      ...(reserved !== undefined && { Reservations: { ...reservations, MemoryBytes: reserved } }),
      ...pick("SwapBytes", swapOf(service, Limits.MemoryBytes)),
      ...pick("MemorySwappiness", swappinessOf(service)),
    },
  });
}

/** Quotas of teams: their JSON, and how amounts are read and shown. */
import { failedPrecondition, invalid } from "../../lib/errors.ts";
import { formatBytes, parseBytes, parseCpus } from "../../lib/units.ts";

export type QuotaResource = "cpus" | "memory" | "tasks" | "ports" | "priority";

/** Each value is an amount, such as `1.5`, `4GiB` or `20`, or `none` for no limit. An absent one stays as it is. */
export type QuotaRequest = Partial<Record<QuotaResource, string>>;

/** Amounts are nano-CPUs, bytes or counts. For `priority`, the highest one of a service. */
export interface QuotaUse {
  readonly Resource: QuotaResource;
  readonly Used: number;
  /** Absent if there is none. */
  readonly Limit?: number;
}

/** What a change of a service does to a limited resource of its team. */
export interface QuotaChange extends Omit<QuotaUse, "Limit"> {
  readonly Limit: number;
  readonly Team: string;
  /** Negative for a reduction. */
  readonly Added: number;
}

export const QUOTA_RESOURCES: readonly QuotaResource[] = [
  "cpus",
  "memory",
  "tasks",
  "ports",
  "priority",
];

/** No task can have less, so a smaller quota other than 0 lacks its unit. */
const MEMORY_BYTES_MIN = 4 << 20;

function parseMemory(text: string): number {
  const bytes = parseBytes(text);
  if (bytes === 0 || bytes >= MEMORY_BYTES_MIN) return bytes;
  throw invalid(
    `the memory quota "${text}" means ${bytes} bytes, which is too little for any task: give at least ${formatBytes(MEMORY_BYTES_MIN)}, with a unit as in 8GiB`,
  );
}

/** Throws `invalid`. */
export function parseAmount(resource: QuotaResource, text: string): number {
  if (resource === "cpus") return parseCpus(text);
  if (resource === "memory") return parseMemory(text);
  if (/^\d{1,9}$/.test(text)) return Number(text);
  throw invalid(
    `invalid ${resource === "priority" ? "" : "number of "}${resource} "${text}": use a whole number, or none`,
  );
}

/** The reverse of {@link parseAmount}. */
export function amountText(resource: QuotaResource, amount: number): string {
  return resource === "memory"
    ? formatBytes(amount)
    : String(resource === "cpus" ? amount / 1e9 : amount);
}

/** Such as `3 of 5`. */
export function useText({ Resource, Used, Limit }: QuotaUse): string {
  const used = amountText(Resource, Used);
  if (Limit === undefined) return used;
  return `${used} of ${amountText(Resource, Limit)}${Used > Limit ? " (exceeded)" : ""}`;
}

/** Amounts add up, except priorities. */
export function combined(resource: QuotaResource, a: number, b: number): number {
  return resource === "priority" ? Math.max(a, b) : a + b;
}

/** The sum of the changes for each team and resource. */
export function totalChanges(changes: readonly QuotaChange[]): readonly QuotaChange[] {
  const totals = new Map<string, QuotaChange>();
  for (const change of changes) {
    const key = `${change.Team}/${change.Resource}`;
    totals.set(key, {
      ...change,
      Added: combined(change.Resource, change.Added, totals.get(key)?.Added ?? 0),
    });
  }
  return [...totals.values()];
}

/** For a plan: a line for each limited resource. */
export function quotaLines(changes: readonly QuotaChange[] = []): readonly string[] {
  return totalChanges(changes).map((one) => {
    const after = useText({ ...one, Used: one.Used + one.Added });
    return `quota of team ${one.Team}, ${one.Resource}: ${after} (now ${amountText(one.Resource, one.Used)})`;
  });
}

/**
 * Throws `failed-precondition` if the increases among `changes` do not fit together. Reductions are not set off against
 * them, so the changes can be made in any order.
 */
export function checkQuota(changes: readonly QuotaChange[]): void {
  const totals = totalChanges(changes.filter(({ Added }) => Added > 0));
  const over = totals.filter(({ Used, Added, Limit }) => Used + Added > Limit);
  const team = over[0]?.Team;
  if (team === undefined) return;
  const causes = over.map(
    (one) =>
      `of ${one.Resource}: it uses ${useText(one)}, and this needs ${amountText(one.Resource, one.Added)} more`,
  );
  const flags = over.map(
    ({ Resource, Used, Added }) => `--${Resource} ${amountText(Resource, Used + Added)}`,
  );
  throw failedPrecondition(
    `team ${team} would exceed its quota ${causes.join("; and ")}. Scale down or remove something first, or ask an ` +
      `admin for: swarm team update ${flags.join(" ")} ${team}`,
    { details: { reason: "quota-exceeded" } },
  );
}

import type { UsagePoint } from "../../contract/api/skep-types.ts";

/**
 * A point's CPU or memory usage; undefined without a measurement. The history has zeros then, which are recognisable
 * because every running task uses memory. A kernel without the memory controller measures only CPUs.
 */
export function measured(
  point: UsagePoint | undefined,
  field: "CPUs" | "MemoryBytes",
): number | undefined {
  return point?.MemoryBytes || point?.[field] ? point[field] : undefined;
}

/** What goes before a sum of `point` that lacks some running tasks; otherwise empty. */
export function partialMark(point: UsagePoint | undefined): string {
  return point?.Unmeasured ? "at least " : "";
}

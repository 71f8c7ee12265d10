import type { UsagePoint } from "../../contract/api/skep-types.ts";

/**
 * Undefined without a measurement. The history has zeros there, and every running task uses memory. A kernel without
 * the memory controller measures only CPUs.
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

import type { UsagePoint } from "../../contract/api/skep-types.ts";

/** Undefined for a point without a measurement. The history has zeros there, and every running task uses memory. */
export function measured(point: UsagePoint | undefined): UsagePoint | undefined {
  return point?.MemoryBytes ? point : undefined;
}

import type { Conversion } from "./conversion.ts";

/** In the order in which they run. */
export const CONVERSIONS: readonly Conversion[] = [];

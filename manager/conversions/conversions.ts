import type { Conversion } from "./conversion.ts";
import { previousOrigins } from "./previous-origins.ts";
import { stackConfigs } from "./stack-configs.ts";

/** In the order in which they run. */
export const CONVERSIONS: readonly Conversion[] = [stackConfigs, previousOrigins];

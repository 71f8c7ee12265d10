import { DEFAULTS } from "../../../contract/defaults.ts";
import { invalid } from "../../../lib/errors.ts";
import { formatDuration, NS_PER_MS } from "../../../lib/units.ts";
import type { Grace } from "../../../proto/generated.ts";

const GRACE_NS_MIN = DEFAULTS.statelessGraceMs * NS_PER_MS;

/** Checks how long a node may be away. `what` names the setting. */
export function checkGrace(grace: Grace | null | undefined, what: string): void {
  if (!grace || grace.forever || grace.durationNs >= GRACE_NS_MIN) return;
  const least = formatDuration(GRACE_NS_MIN);
  throw invalid(`${what} must be at least ${least}, or "never": no node counts as down sooner`);
}

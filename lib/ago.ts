const SECOND_MS = 1000;

const MINUTE_MS = 60 * SECOND_MS;

const HOUR_MS = 60 * MINUTE_MS;

const HOURS_PER_DAY = 24;

/** Clocks of machines may differ by this much. A time further in the future shows that a clock is or was wrong. */
const SKEW_MS_MAX = MINUTE_MS;

/** Formats a duration in docker's rounded words: `5 minutes`, `About an hour`. A negative one is `An unknown time`. */
export function humanDuration(ms: number): string {
  if (ms < -SKEW_MS_MAX) return "An unknown time";
  const seconds = Math.floor(ms / SECOND_MS);
  if (seconds < 1) return "Less than a second";
  if (seconds === 1) return "1 second";
  if (seconds < 60) return `${seconds} seconds`;
  const minutes = Math.floor(ms / MINUTE_MS);
  if (minutes === 1) return "About a minute";
  if (minutes < 60) return `${minutes} minutes`;
  const hours = Math.round(ms / HOUR_MS);
  if (hours === 1) return "About an hour";
  if (hours < 2 * HOURS_PER_DAY) return `${hours} hours`;
  const days = Math.floor(hours / HOURS_PER_DAY);
  if (days < 14) return `${days} days`;
  if (days < 60) return `${Math.floor(days / 7)} weeks`;
  if (days < 2 * 365) return `${Math.floor(days / 30)} months`;
  return `${Math.floor(days / 365)} years`;
}

/** Formats the time since an RFC 3339 time: `5 minutes ago`, `2 years in the future`. Empty without a time. */
export function ago(time: string | undefined, now: number): string {
  const at = Date.parse(time ?? "");
  if (at - now > SKEW_MS_MAX) return `${humanDuration(at - now)} in the future`;
  return Number.isNaN(at) ? "" : `${humanDuration(now - at)} ago`;
}

/** Converts the first letter to upper case, as states are printed. */
export function capitalize(word: string): string {
  return word.charAt(0).toUpperCase() + word.slice(1);
}

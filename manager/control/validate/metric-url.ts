import { invalid } from "../../../lib/errors.ts";

const URL_CHARS_MAX = 2_048;

/**
 * Checks the URL of a metric.
 * @param owner the name of the metric's reader, for error messages
 * @throws SwarmError `invalid`
 */
export function checkMetricUrl(url: string, owner: string): void {
  const parsed = url.length <= URL_CHARS_MAX && URL.canParse(url) ? new URL(url) : undefined;
  if (!parsed || !["http:", "https:"].includes(parsed.protocol))
    throw invalid(
      `the metric of ${owner} needs an http or https URL of ${URL_CHARS_MAX} characters at most`,
    );
  if (parsed.username !== "" || parsed.password !== "")
    throw invalid(
      `the URL of ${owner} must not contain credentials: everyone who sees the service sees it`,
    );
}

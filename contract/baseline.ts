/** The oldest release that a running swarm may contain, and the refusal of older programs (docs/decisions/0014). */
import { failedPrecondition, type SwarmError } from "../lib/errors.ts";

export const BASELINE_RELEASE = "0.6.0";

const BASELINE_MINOR = Number(BASELINE_RELEASE.split(".")[1]);

const UNSUPPORTED_REMEDY = `Upgrade it to ${BASELINE_RELEASE} first`;

/** Whether `version`, such as `0.5.0+1a2b3c4d`, is older than the baseline. False for a text that is no version. */
export function isUnsupportedVersion(version: string): boolean {
  const minor = /^0\.(\d+)\.\d/.exec(version)?.[1];
  return minor !== undefined && Number(minor) < BASELINE_MINOR;
}

/** The refusal of a `program` that is older than the baseline, such as "swarmd on node db1". */
export function unsupportedRelease(program: string): SwarmError {
  return failedPrecondition(`${program} is older than ${BASELINE_RELEASE}. ${UNSUPPORTED_REMEDY}`, {
    details: { reason: "unsupported-release" },
  });
}

/**
 * Whether a node's status message is the refusal of `unsupportedRelease`. It is matched by its text, because Docker's
 * node status has no field for a reason.
 */
export function isUnsupportedStatus(message: string): boolean {
  return message.endsWith(UNSUPPORTED_REMEDY);
}

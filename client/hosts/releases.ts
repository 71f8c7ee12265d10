/**
 * Finds the machines whose Skep is older than the baseline, the oldest release that this one can run beside. They must
 * be upgraded to the baseline first.
 */
import type { Node } from "../../contract/api/types.ts";
import {
  BASELINE_RELEASE,
  isUnsupportedVersion,
  unsupportedRelease,
} from "../../contract/baseline.ts";
import { nodeVersion, someNames } from "../../contract/views/node-versions.ts";
import type { Obstacle, RemoteHostFacts } from "./prerequisites.ts";

/** @throws SwarmError `failed-precondition` with the names of the nodes that last reported an unsupported version */
export function refuseUnsupportedNodes(nodes: readonly Node[]): void {
  const found = nodes.filter((node) => isUnsupportedVersion(nodeVersion(node)));
  if (found.length > 0)
    throw unsupportedRelease(`nothing was changed: Skep on ${someNames(found)}`);
}

/**
 * Refuses a new host with a Skep older than the baseline. An existing installation is not upgraded when the host joins,
 * so the leader would refuse its swarmd.
 */
export function releaseObstacles(
  Subject: string,
  { version }: RemoteHostFacts,
): readonly Obstacle[] {
  if (!isUnsupportedVersion(version)) return [];
  const Cause = `it has Skep ${version}, which is older than ${BASELINE_RELEASE}`;
  return [{ Subject, Cause, Remedy: `upgrade it to ${BASELINE_RELEASE} first` }];
}

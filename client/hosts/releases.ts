/** Finds the machines that must be upgraded to the baseline before this release may be installed beside them. */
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

/** An installation on a new host is used as it is, so the leader would refuse its swarmd. */
export function releaseObstacles(
  Subject: string,
  { version }: RemoteHostFacts,
): readonly Obstacle[] {
  if (!isUnsupportedVersion(version)) return [];
  const Cause = `it has Skep ${version}, which is older than ${BASELINE_RELEASE}`;
  return [{ Subject, Cause, Remedy: `upgrade it to ${BASELINE_RELEASE} first` }];
}

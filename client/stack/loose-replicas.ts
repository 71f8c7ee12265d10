/** Managers before 0.6.0 do not keep replicas that share data on one node, so each node would get a copy of its own. */
import { failedPrecondition } from "../../lib/errors.ts";
import type { Stack } from "../compose/load.ts";
import { hasLooseReplicas } from "../compose/project-paths.ts";
import { sourcesOf } from "./planner/storage.ts";

/**
 * Call it if a manager is that old.
 * @throws SwarmError `failed-precondition` if such replicas mount data of the project's folder
 */
export function checkLooseReplicas({ services, compose }: Stack): void {
  for (const spec of services.filter(hasLooseReplicas)) {
    const sources = sourcesOf([spec]);
    const shared = compose?.directories.find(({ volume }) => sources.has(volume));
    if (shared)
      throw failedPrecondition(
        `the replicas of ${spec.Name} cannot share ${shared.shown} while a manager runs a release before 0.6.0, so nothing was deployed: ` +
          'run "swarm upgrade", or add a constraint such as node.hostname==NAME',
      );
  }
}

/**
 * Decides whether a task's image volumes (those that only its image declares) persist for the next task. The leader
 * decides, since the node knows neither the service nor the swarm's policy.
 */
import { COMPOSE_LABEL } from "../../contract/api/labels.ts";
import { ORDER_FIELDS } from "../../contract/api/stack-record-types.ts";
import { ImageVolumeUse, type Cluster, type Service, type Stack } from "../../proto/generated.ts";
import { labelOf, nameOf } from "../owner.ts";
import { updateOptions } from "../update-options.ts";
import { imageOwnerOf } from "./image-volumes.ts";
import { hasWaitPolicy } from "./volume-policy.ts";

/**
 * Whether the user asked for `start-first`. A deployment in Compose mode may also infer that order, without knowing the
 * image's volumes. The stack's record lists the fields that were inferred.
 */
function asksToStartFirst(service: Service, stack: Stack | undefined): boolean {
  if (!updateOptions(service).startFirst) return false;
  if (labelOf(service.spec, COMPOSE_LABEL) !== "true") return true;
  const recorded = stack?.spec?.services.find(({ name }) => name === nameOf(service));
  return recorded !== undefined && !recorded.inferred.includes(ORDER_FIELDS.update);
}

/**
 * Two tasks never share a persistent image volume. So a service that may start empty and asks for `start-first` gets
 * new anonymous volumes for each task.
 */
export function imageVolumeUseOf(
  service: Service,
  cluster: Cluster | undefined,
  stack: Stack | undefined,
): ImageVolumeUse {
  const { spec } = service;
  const mayStartEmpty = spec?.task?.placement?.startsEmpty && !hasWaitPolicy(spec, cluster);
  const overlaps = mayStartEmpty && asksToStartFirst(service, stack);
  return overlaps || imageOwnerOf(service) === "" ? ImageVolumeUse.ANONYMOUS : ImageVolumeUse.KEPT;
}

/** Which tasks keep their image volumes. The leader tells the node, which knows neither the service nor the swarm's policy. */
import { COMPOSE_LABEL } from "../../contract/api/labels.ts";
import { ORDER_FIELDS } from "../../contract/api/stack-record-types.ts";
import { ImageVolumeUse, type Cluster, type Service, type Stack } from "../../proto/generated.ts";
import { labelOf, nameOf } from "../owner.ts";
import { updateOptions } from "../update-options.ts";
import { imageOwnerOf } from "./image-volumes.ts";
import { hasWaitPolicy } from "./volume-policy.ts";

/** Compose mode chooses `start-first` by itself, without knowing of the image's volumes. Only the stack's record tells the two apart. */
function asksToStartFirst(service: Service, stack: Stack | undefined): boolean {
  if (!updateOptions(service).startFirst) return false;
  if (labelOf(service.spec, COMPOSE_LABEL) !== "true") return true;
  const recorded = stack?.spec?.services.find(({ name }) => name === nameOf(service));
  return recorded !== undefined && !recorded.inferred.includes(ORDER_FIELDS.update);
}

/** Two tasks never share a kept volume. So a service that may start empty, and asks for `start-first`, gets new ones for each task. */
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

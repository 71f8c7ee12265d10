/** Which tasks keep their image volumes. The leader tells the node, which knows neither the service nor the swarm's policy. */
import { ImageVolumeUse, type Cluster, type Service } from "../../proto/generated.ts";
import { updateOptions } from "../update-options.ts";
import { imageOwnerOf } from "./image-volumes.ts";
import { hasWaitPolicy } from "./volume-policy.ts";

/** Two tasks never share a kept volume. So a service that may start empty, and is updated start-first, gets new ones for each task. */
export function imageVolumeUseOf(service: Service, cluster: Cluster | undefined): ImageVolumeUse {
  const { spec } = service;
  const mayStartEmpty = spec?.task?.placement?.startsEmpty && !hasWaitPolicy(spec, cluster);
  const overlaps = mayStartEmpty && updateOptions(service).startFirst;
  return overlaps || imageOwnerOf(service) === "" ? ImageVolumeUse.ANONYMOUS : ImageVolumeUse.KEPT;
}

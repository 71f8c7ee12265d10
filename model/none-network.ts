/** The predefined network `none`. Managers and nodes of every version treat it like `host` and `bridge`, by its label and name. */
import { NONE_NETWORK } from "../contract/api/host-access.ts";
import { PREDEFINED_LABEL } from "../contract/api/labels.ts";
import { make } from "../proto/codec.ts";
import type { Network } from "../proto/generated.ts";
import { specDigest } from "./spec-digest.ts";

/**
 * The network's ID is derived from the cluster's, because the upgrade conversion that may create it must be
 * deterministic.
 */
export function noneNetwork(clusterId: string): Network {
  const spec = make("NetworkSpec", {
    annotations: { name: NONE_NETWORK, labels: { [PREDEFINED_LABEL]: "true" } },
    driver: make("Driver", { name: "null" }),
  });
  return make("Network", { id: specDigest([clusterId, NONE_NETWORK]), spec });
}

/** Releases before 0.7.0 predefined only the networks `host` and `bridge`. */
import { NONE_NETWORK } from "../../contract/api/host-access.ts";
import { noneNetwork } from "../../model/none-network.ts";
import type { StoreView } from "../store/tables.ts";
import type { Conversion } from "./conversion.ts";

/** A user's network may have the name. Then the conversion waits until that is removed. */
function lacksIt({ network }: StoreView): boolean {
  return network.named("bridge").size > 0 && network.named(NONE_NETWORK).size === 0;
}

export const addNoneNetwork: Conversion = {
  name: "the network none",
  kind: "cluster",
  watches: "network",
  pending: (view) => (lacksIt(view) ? [...view.cluster.all()].map(({ id }) => id) : []),
  convert(tx, id) {
    if (lacksIt(tx.view)) tx.create("network", noneNetwork(id));
  },
};

import type { NetworkMapMessage, OverlayNetwork } from "../proto/generated.ts";
import type { SavedMaps } from "./network/maps-file.ts";
import { NodeNetwork, type NodeNetworkModules } from "./network/node-network.ts";

function note(networks: Map<string, OverlayNetwork>, message: NetworkMapMessage): void {
  if (message.complete) networks.clear();
  for (const id of message.removed) networks.delete(id);
  for (const { changes } of message.updates)
    for (const change of changes)
      if (change.item === "network") networks.set(change.network.id, change.network);
}

/** A node's networks, with a list of the overlays on its maps. */
export class ListingNetwork extends NodeNetwork {
  readonly #networks: Map<string, OverlayNetwork>;

  constructor(nodeId: string, modules: NodeNetworkModules, signal: AbortSignal) {
    const networks = new Map<string, OverlayNetwork>();
    const savedMaps: SavedMaps = {
      load: async () => {
        const maps = await modules.savedMaps.load();
        if (maps) note(networks, maps);
        return maps;
      },
      save: (maps) => modules.savedMaps.save(maps),
      remove: () => modules.savedMaps.remove(),
    };
    super(nodeId, { ...modules, savedMaps }, signal);
    this.#networks = networks;
  }

  /** The overlays that this node uses. */
  get networks(): readonly OverlayNetwork[] {
    return [...this.#networks.values()];
  }

  override async take(message: NetworkMapMessage): Promise<void> {
    await super.take(message);
    note(this.#networks, message);
  }
}

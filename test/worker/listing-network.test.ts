import assert from "node:assert/strict";
import { silentLog } from "../../lib/log.ts";
import { SeededRandom } from "../../lib/random.ts";
import { OverlayBook } from "../../manager/dispatcher/networks/overlay-book.ts";
import { make } from "../../proto/codec.ts";
import { ListingNetwork } from "../../worker/listing-network.ts";
import { FakeDataPlane, MemoryMaps } from "../fakes/data-plane.ts";
import { SimClock } from "../fakes/sim-clock.ts";

describe("the list of a node's overlays", () => {
  it("follows its maps, and is there after a restart without a manager", async () => {
    const savedMaps = new MemoryMaps();
    const open = (): ListingNetwork => {
      const given = { clock: new SimClock(), random: new SeededRandom(1), log: silentLog };
      const modules = { ...given, plane: new FakeDataPlane(), savedMaps };
      const opened = new ListingNetwork("n1", modules, new AbortController().signal);
      opened.open();
      return opened;
    };
    const networks = ["a", "b"].map((id) => make("OverlayNetwork", { id, labels: { k: id } }));
    const updates = networks.flatMap((one) => new OverlayBook(one, () => 1).since(undefined));
    const first = open();
    await first.take(make("NetworkMapMessage", { complete: true, updates }));
    assert.deepEqual(first.networks, networks);
    await first.close();
    const second = open();
    await second.take(make("NetworkMapMessage", { removed: ["a"] }));
    assert.deepEqual(second.networks, networks.slice(1));
    await second.close();
  });
});

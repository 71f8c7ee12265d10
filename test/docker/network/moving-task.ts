import assert from "node:assert/strict";
import type { WrittenOverlay } from "../../fakes/written-overlay.ts";
import type { NetworkFixture, Peer } from "./fixture.ts";
import type { Target } from "./peer-program.ts";

/** The task's number on the overlay. */
export const MOVING = 40;

/**
 * Moves a task from host to host. Clients of `target`, its address, must reach it at once.
 * @param askers tasks on other hosts
 */
export async function followMovingTask(
  fixture: NetworkFixture,
  overlays: readonly WrittenOverlay[],
  askers: readonly Peer[],
  target: Target,
): Promise<void> {
  const [overlay] = overlays;
  assert.ok(overlay);
  for (const node of [0, 1, 2, 0]) {
    const id = `moving${node}`;
    overlay.task(id, { node, address: MOVING });
    await fixture.tell(...overlays);
    await fixture.start(id, overlay);
    for (const asker of askers)
      assert.deepEqual(await asker.call("ask", { ...target, times: 1 }), { [id]: 1 });
    await fixture.kill(id);
    overlay.tasks.delete(id);
  }
}

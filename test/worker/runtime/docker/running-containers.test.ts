import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import type Docker from "dockerode";
import { TASK_ID_LABEL } from "../../../../contract/api/labels.ts";
import { silentLog } from "../../../../lib/log.ts";
import type { EventListener } from "../../../../worker/runtime/docker/engine-events.ts";
import { watchRunning } from "../../../../worker/runtime/docker/running-containers.ts";

describe("the running containers of a node", () => {
  it("are reported from start events, and listed when events may have been missed", async () => {
    const listeners = new Set<EventListener>();
    const subscribe = (_: string, listener: EventListener) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    };
    const listContainers = async () => [{ Labels: { [TASK_ID_LABEL]: "listed" } }];
    const docker = { listContainers } as unknown as Docker;
    const modules = { docker, events: { connected: true, subscribe }, log: silentLog };
    const told: string[] = [];
    const stop = watchRunning("n1", modules, (id) => told.push(id), new AbortController().signal);
    await setImmediate();
    for (const listener of listeners)
      for (const action of ["die", "start", null]) listener(action, action ?? "");
    await setImmediate();
    assert.deepEqual(told, ["listed", "start", "listed"]);
    stop();
    assert.equal(listeners.size, 0);
  });
});

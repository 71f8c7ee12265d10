import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { make } from "../../../../proto/codec.ts";
import { ContainerEnd, ENGINE_WAIT_MS } from "../../../../worker/runtime/docker/container-end.ts";
import { SimClock } from "../../../fakes/sim-clock.ts";

const { signal } = new AbortController();
const event = (Action: string, ID = "c1", number = "15") => ({
  Action,
  Actor: { ID, Attributes: { signal: number } },
});
const ended = (ExitCode: number) => ({ Id: "c1", Config: {}, State: { ExitCode } }) as never;

function open(kept: readonly object[], hasLiveRestore = false, pid = 0) {
  const events = { connected: true, connections: 1 };
  const health = {
    trouble: { reason: "engine-down" as "engine-down" | "engine-hung" },
    awayMs: 0,
    hasLiveRestore,
  };
  const docker = {
    getEvents: async () => Readable.from(kept.map((one) => `${JSON.stringify(one)}\n`)),
  } as never;
  const known = make("ContainerStatus", { pid, containerId: "not-in-its-cgroup" });
  return {
    events,
    health,
    end: new ContainerEnd(known, { docker, events, health, clock: new SimClock() }),
  };
}

describe("the exit of a container", () => {
  const others = Array.from({ length: 256 }, () => event("die", "c2"));
  for (const [what, kept, code, hasLiveRestore, expected] of [
    ["the engine has been restarted since", [event("die", "c2")], 0, false, true],
    ["the engine has seen it exit", [event("die")], 0, false, false],
    ["it was only told to reload", [event("kill", "c1", "1"), event("die")], 0, false, false],
    ["it was stopped", [event("kill"), event("die")], 0, false, true],
    ["a user has killed it", [event("kill", "c1", "9"), event("die")], 137, false, false],
    ["the engine has forgotten", others, 0, false, false],
    ["it outlived the engine", [], 0, true, false],
    ["the power has failed", [], 255, true, true],
  ] as const)
    it(`is attributed to ${expected ? "the engine" : "the container"} if swarmd was down and ${what}`, async () => {
      assert.equal(await open(kept, hasLiveRestore).end.isByEngine(ended(code), signal), expected);
    });

  for (const [what, kept, isWatched, expected] of [
    ["the engine has seen it exit", [event("die")], false, false],
    ["swarmd has seen it exit", others, true, false],
    ["it got another signal than its stop signal", [event("kill", "c1", "3")], true, true],
    ["the engine has forgotten how it ended", others, false, true],
    ["it ended while the engine was down, as in a reboot with live restore", [], false, true],
  ] as const)
    it(`${expected ? "may" : "does not"} answer a signal if ${what}`, async () => {
      const { end } = open(kept, true);
      if (isWatched) end.notEnded();
      assert.equal(await end.mayBeAskedFor(ended(0), signal), expected);
    });

  it("is attributed to the container while events arrive, unless it only obeyed a stop signal", async () => {
    const { end } = open([]);
    end.notEnded();
    assert.equal(await end.isByEngine(ended(0), signal), false);
    end.isSignalled = true;
    assert.equal(await end.isByEngine(ended(0), signal), true);
    assert.equal(await end.isByEngine(ended(137), signal), false);
  });

  it("is attributed to the engine if that crashed and kills the container on restart", async () => {
    const { end, events } = open([event("kill"), event("die")]);
    end.notEnded();
    events.connections++;
    assert.equal(await end.isByEngine(ended(143), signal), true);
  });

  it("is assumed after a wait if the engine is down and the process is not visible, but not if the engine hangs", () => {
    const { end, health } = open([], false, process.pid);
    assert.equal(end.loss(), undefined);
    health.awayMs = ENGINE_WAIT_MS;
    assert.equal(end.loss()?.message, "the Docker Engine of the node is down");
    health.trouble.reason = "engine-hung";
    assert.equal(end.loss(), undefined);
  });
});

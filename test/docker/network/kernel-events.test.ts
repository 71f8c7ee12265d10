import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { setTimeout as pause } from "node:timers/promises";
import { KernelEvents } from "../../../worker/network/kernel/kernel-events.ts";
import { eventually } from "../../fakes/eventually.ts";
import { needOverlays } from "./fixture.ts";

describe("the kernel's events", () => {
  const namespace = `skep-events-${process.pid}`;
  const ip = (...args: string[]) => execFileSync("ip", args, { encoding: "utf8" });
  const part = {};
  let nowMs: number;
  let events: KernelEvents;

  before(function () {
    return needOverlays(this);
  });
  beforeEach(() => {
    ip("netns", "add", namespace);
    const enter = ["nsenter", `--net=/run/netns/${namespace}`];
    nowMs = 0;
    events = new KernelEvents({ host: enter, fabric: enter }, { monotonic: () => nowMs });
  });
  afterEach(() => {
    events.close();
    ip("netns", "del", namespace);
  });

  /** Whether both monitors have subscribed: their netlink sockets are in groups. */
  const subscribed = () =>
    eventually("both monitors listen", () => {
      const sockets = ip("netns", "exec", namespace, "cat", "/proc/net/netlink");
      return sockets.match(/^\w+ +0 +\d+ +(?!0{8})\w{8} /gm)?.length === 2;
    });

  it("leave a comparison valid until something changes", async () => {
    await subscribed();
    events.noteCompared(part);
    assert.equal(events.isUnchanged(part), false, "the monitors have only just started");
    nowMs = 5_000;
    events.noteCompared(part);
    await pause(200);
    assert.equal(events.isUnchanged(part), true);
    ip("-n", namespace, "link", "set", "lo", "up");
    await eventually("the change is reported", () => !events.isUnchanged(part));
  });

  it("vouch for nothing once a monitor has ended", async () => {
    await subscribed();
    nowMs = 5_000;
    events.noteCompared(part);
    events.close();
    await eventually("the end is noticed", () => !events.isUnchanged(part));
    events.noteCompared(part);
    assert.equal(events.isUnchanged(part), false);
  });
});

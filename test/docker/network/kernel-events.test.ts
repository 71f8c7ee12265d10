import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { setTimeout as pause } from "node:timers/promises";
import { silentLog } from "../../../lib/log.ts";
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
    ip("-n", namespace, ..."link add vx type vxlan id 1 dstport 4789".split(" "));
    const enter = ["nsenter", `--net=/run/netns/${namespace}`];
    nowMs = 0;
    events = new KernelEvents(
      { host: enter, fabric: enter },
      { monotonic: () => nowMs },
      silentLog,
    );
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

  for (const change of [
    "ip rule add pref 10 fwmark 1 lookup 83",
    "ip route add blackhole 10.0.0.0/8 table 83",
    "ip neigh add 10.0.0.1 lladdr 02:00:00:00:00:01 dev vx nud permanent",
    "bridge fdb add 02:00:00:00:00:01 dev vx dst 192.0.2.1",
  ])
    it(`include ${change}`, async () => {
      await subscribed();
      nowMs = 5_000;
      events.noteCompared(part);
      assert.equal(events.isUnchanged(part), true);
      ip("netns", "exec", namespace, ...change.split(" "));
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

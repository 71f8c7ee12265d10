import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { systemClock } from "../../../lib/clock.ts";
import { deleteOpen, tallyEntries } from "../../../worker/network/kernel/conntrack/entries.ts";
import { IPV4, IPV6 } from "../../../worker/network/kernel/family.ts";
import { Tools } from "../../../worker/network/kernel/tools.ts";
import { Lan } from "../../lab/lan.ts";
import { needOverlays } from "./fixture.ts";
import { toolsPath } from "./tools-path.ts";

describe("deleting the tracked connections of tasks", () => {
  let lan: Lan;
  let tools: Tools;

  const conntrack = (line: string): string =>
    execFileSync("nsenter", [`--net=/run/netns/${lan.switch}`, "conntrack", ...line.split(" ")], {
      stdio: "pipe",
    }).toString();
  /** The entry of a connection from `port` of client 1 to node 2, which has routed it to `task`. */
  const track = (net: string, port: number, task: number, kind = "tcp --state TIME_WAIT") =>
    conntrack(
      `-I -t 100 -s ${net}1 -d ${net}2 -r ${net}${task} -q ${net}2 -p ${kind} --sport ${port} --dport 80 --reply-port-src 8000 --reply-port-dst ${port}`,
    );
  const ports = (family: string) =>
    [...conntrack(`-L -f ${family}`).matchAll(/(?:sport|id)=(\d+).*/g)].map(([, port]) =>
      Number(port),
    );

  before(async function () {
    await needOverlays(this);
  });
  beforeEach(async () => {
    lan = await Lan.open("ct");
    const enter = ["nsenter", `--net=/run/netns/${lan.switch}`, "env", `PATH=${toolsPath()}`];
    tools = new Tools(systemClock, enter);
  });
  afterEach(async () => {
    tools.close();
    await lan.close();
  });

  for (const [family, net, ping] of [
    [IPV4, "10.0.0.", "icmp --icmp-type 8 --icmp-code 0 --icmp-id 1004"],
    [IPV6, "fd00::", "icmpv6 --icmpv6-type 128 --icmpv6-code 0 --icmpv6-id 1004"],
  ] as const)
    it(`keeps the connections of other tasks: ${family.tracked}`, async () => {
      track(net, 1001, 11, "tcp --state ESTABLISHED");
      track(net, 1002, 12, "udp");
      track(net, 1003, 13, "tcp --state ESTABLISHED");
      conntrack(`-I -t 100 -s ${net}1 -d ${net}11 -p ${ping}`);
      for (const tally of await tallyEntries(tools, family))
        if (tally.address !== `${net}13`) await deleteOpen(tools, family, tally);
      assert.deepEqual(ports(family.tracked), [1003]);
    });

  it("counts open and closed connections per task", async () => {
    track("10.0.0.", 1001, 11);
    track("10.0.0.", 1002, 11, "tcp --state ESTABLISHED");
    track("10.0.0.", 1003, 11, "tcp --state ESTABLISHED");
    track("10.0.0.", 1004, 11, "tcp --state CLOSE_WAIT");
    track("10.0.0.", 1005, 11, "udp");
    track("10.0.0.", 1006, 12);
    const tallies = await tallyEntries(tools, IPV4, ["-p", "tcp"]);
    assert.deepEqual(
      tallies.map((one) => `${one.address} ${one.state} ${one.isClosed} ${one.count}`).toSorted(),
      [
        "10.0.0.11 CLOSE_WAIT false 1",
        "10.0.0.11 ESTABLISHED false 2",
        "10.0.0.11 TIME_WAIT true 1",
        "10.0.0.12 TIME_WAIT true 1",
      ],
    );
  });

  it("keeps closed connections, because the client may reuse its port at any time", async () => {
    track("10.0.0.", 1001, 11);
    track("10.0.0.", 1002, 11, "tcp --state CLOSE");
    track("10.0.0.", 1003, 11, "tcp --state ESTABLISHED");
    track("10.0.0.", 1004, 11);
    const tallies = await tallyEntries(tools, IPV4);
    conntrack("-D -p tcp --sport 1001");
    track("10.0.0.", 1001, 12, "tcp --state ESTABLISHED");
    for (const tally of tallies) await deleteOpen(tools, IPV4, tally);
    assert.deepEqual(new Set(ports("ipv4")), new Set([1001, 1002, 1004]));
  });
});

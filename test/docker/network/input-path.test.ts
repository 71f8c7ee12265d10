import assert from "node:assert/strict";
import { spawn, type ChildProcessWithoutNullStreams } from "node:child_process";
import { once } from "node:events";
import { make } from "../../../proto/codec.ts";
import { PublishMode } from "../../../proto/generated.ts";
import { IPV4, IPV6 } from "../../../worker/network/kernel/family.ts";
import {
  InputPath,
  type InputPathModules,
} from "../../../worker/network/kernel/firewall/input-path.ts";
import { Tools } from "../../../worker/network/kernel/tools.ts";
import { SimClock } from "../../fakes/sim-clock.ts";
import { needOverlays } from "./fixture.ts";

const PORTS = [make("PortConfig", { publishMode: PublishMode.HOST, publishedPort: 8_080 })];

/** Lets a test change the input of a program, or the kernel just before the program runs. */
class EditingTools extends Tools {
  edit: (input: string) => string | Promise<string> = (input) => input;

  override async try(
    program: string,
    args: readonly string[],
    input = "",
  ): ReturnType<Tools["try"]> {
    return super.try(program, args, await this.edit(input));
  }
}

describe("the way through the input chains, on a host with faults", function () {
  this.timeout(20_000);
  let holder: ChildProcessWithoutNullStreams;
  let tools: EditingTools;
  let own: Tools;
  let path: InputPath;
  const sh = (script: string) => own.run("sh", ["-ec", script]);

  before(async function () {
    await needOverlays(this);
  });
  beforeEach(async () => {
    holder = spawn("unshare", ["--net", "sh", "-c", "echo; exec cat"]);
    await once(holder.stdout, "data");
    const clock = new SimClock();
    const enter = ["nsenter", `--net=/proc/${holder.pid}/ns/net`];
    [tools, own] = [new EditingTools(clock, enter), new Tools(clock, enter)];
    const log = { error: () => {} } as unknown as InputPathModules["log"];
    path = new InputPath({ clock, log, families: [IPV6, IPV4] }, tools);
    await sh("ip link add eth0 type veth peer name eth1");
  });
  afterEach(async () => {
    await path.stop();
    own.close();
    holder.stdin.end();
  });

  it("closes the ports of a family that has no dup, and serves those of the other", async () => {
    tools.edit = (input) => input.replace("dup to ::1", "missing to ::1");
    await assert.rejects(path.setHostPorts(PORTS), /nft_dup_ipv6/);
    assert.match(await sh("nft list table ip skep-input"), /8080.*dup to/s);
    assert.match(await sh("nft list table ip6 skep-input"), /8080.*dnat to/s);
  });

  it("names an ingress qdisc on lo, and has a lasting failure from the second attempt until it is gone", async () => {
    await sh("tc qdisc add dev lo ingress");
    await assert.rejects(path.setHostPorts(PORTS), /qdisc ingress/);
    assert.equal(path.lastingFailure, "");
    await assert.rejects(path.setHostPorts(PORTS));
    assert.match(path.lastingFailure, /qdisc ingress/);
    await sh("tc qdisc delete dev lo ingress");
    await path.setHostPorts(PORTS);
    assert.equal(path.lastingFailure, "");
  });

  it("ignores an interface that vanishes, but no other failure of a filter", async () => {
    tools.edit = (input) => input.replaceAll("mirred", "missing");
    await assert.rejects(path.setHostPorts(PORTS), /act_mirred/);
    tools.edit = async (input) => {
      if (input.includes("mirred")) await sh("ip link delete eth0");
      return input;
    };
    await path.setHostPorts(PORTS);
  });

  it("removes the filters although no table was loaded", async () => {
    tools.edit = (input) => input.replaceAll("add set", "missing");
    await assert.rejects(path.setHostPorts(PORTS));
    assert.match(await sh("tc filter show dev lo egress"), /mirred/);
    await path.setHostPorts([]);
    assert.doesNotMatch(await sh("tc qdisc show dev lo"), /clsact/);
  });
});

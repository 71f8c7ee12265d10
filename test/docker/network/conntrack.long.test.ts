import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemClock } from "../../../lib/clock.ts";
import {
  deleteAnsweredBy,
  deleteClosed,
} from "../../../worker/network/kernel/conntrack/delete-entries.ts";
import { IPV4, IPV6 } from "../../../worker/network/kernel/family.ts";
import { Tools, type ToolResult } from "../../../worker/network/kernel/tools.ts";
import { Lan } from "../../lab/lan.ts";
import { needOverlays } from "./fixture.ts";

describe("deleting the tracked connections of tasks", () => {
  let lan: Lan;
  let tools: Tools;
  /** Programs in it take the place of the machine's. */
  let bin: string;
  let ran: string[];

  class OfSwitch extends Tools {
    override try(program: string, args: readonly string[], input?: string): Promise<ToolResult> {
      ran.push(program);
      const enter = [`--net=/run/netns/${lan.switch}`, "env", `PATH=${bin}:${process.env["PATH"]}`];
      return super.try("nsenter", [...enter, program, ...args], input);
    }
  }

  const conntrack = (line: string): string =>
    execFileSync("nsenter", [`--net=/run/netns/${lan.switch}`, "conntrack", ...line.split(" ")], {
      stdio: "pipe",
    }).toString();
  const replace = (program: string, script: string) =>
    writeFileSync(join(bin, program), `#!/bin/sh\n${script}\n`, { mode: 0o700 });
  /** The entry of a connection from `port` of the client 1 to the node 2, which has led it to `task`. */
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
    tools = new OfSwitch(systemClock);
    bin = mkdtempSync(join(tmpdir(), "skep-conntrack-"));
    ran = [];
  });
  afterEach(async () => {
    tools.close();
    rmSync(bin, { recursive: true });
    await lan.close();
  });

  for (const [family, net, ping] of [
    [IPV4, "10.0.0.", "icmp --icmp-type 8 --icmp-code 0 --icmp-id 1004"],
    [IPV6, "fd00::", "icmpv6 --icmpv6-type 128 --icmpv6-code 0 --icmpv6-id 1004"],
  ] as const)
    for (const hasPerl of [true, false])
      it(`leaves those of other tasks: ${family.tracked}, ${hasPerl ? "with" : "without"} Perl`, async () => {
        if (!hasPerl) replace("perl", "exit 127");
        track(net, 1001, 11);
        track(net, 1002, 12, "udp");
        track(net, 1003, 13);
        conntrack(`-I -t 100 -s ${net}1 -d ${net}11 -p ${ping}`);
        await deleteAnsweredBy(tools, family, [`${net}11`, `${net}12`]);
        assert.deepEqual(ports(family.tracked), [1003]);
        assert.equal(ran.includes("conntrack"), !hasPerl);
      });

  for (const hasPerl of [true, false])
    it(`leaves open ones before a stop, ${hasPerl ? "and counts them" : "also without Perl"}`, async () => {
      if (!hasPerl) replace("perl", "exit 127");
      track("10.0.0.", 1001, 11);
      track("10.0.0.", 1002, 11, "tcp --state ESTABLISHED");
      track("10.0.0.", 1003, 11, "tcp --state CLOSE_WAIT");
      track("10.0.0.", 1004, 11, "udp");
      track("10.0.0.", 1005, 12);
      assert.deepEqual(
        await deleteClosed(tools, IPV4, ["10.0.0.11"]),
        hasPerl ? [{ address: "10.0.0.11", closed: 1, open: 2 }] : [],
      );
      assert.deepEqual(new Set(ports("ipv4")), new Set([1002, 1003, 1004, 1005]));
    });

  it("leaves a connection whose client has used its port again since the table was listed", async () => {
    track("10.0.0.", 1001, 11);
    track("10.0.0.", 1002, 11);
    replace("conntrack", `echo '${conntrack("-L")}'`);
    conntrack("-D -p tcp --sport 1001");
    track("10.0.0.", 1001, 12, "tcp --state ESTABLISHED");
    await deleteAnsweredBy(tools, IPV4, ["10.0.0.11"]);
    assert.deepEqual(ports("ipv4"), [1001]);
  });
});

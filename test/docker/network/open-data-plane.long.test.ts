import assert from "node:assert/strict";
import type { NodeNetworking } from "../../../proto/generated.ts";
import { Lan } from "../../lab/lan.ts";
import { CallProcess } from "./call-process.ts";
import type { PlaneCalls } from "./plane-program.ts";
import { buildPrograms, type Programs } from "./programs.ts";
import { needOverlays } from "./fixture.ts";
import { assertMentions } from "../../assert-error.ts";

describe("the data plane of a node", () => {
  let lan: Lan;
  let programs: Programs;
  let host: string;
  const nodes: CallProcess<PlaneCalls>[] = [];

  const start = (): CallProcess<PlaneCalls> => {
    const node = new CallProcess<PlaneCalls>(programs.plane, host);
    nodes.push(node);
    return node;
  };
  const described = async (node: CallProcess<PlaneCalls>): Promise<NodeNetworking> => {
    const networking = await node.call("openFor", "auto");
    assert.ok(typeof networking !== "string");
    return networking;
  };

  before(async function () {
    await needOverlays(this);
    programs = await buildPrograms();
    lan = await Lan.open("kp");
    host = await lan.plug();
  });

  afterEach(() => Promise.all(nodes.splice(0).map((node) => node.kill())));

  after(async () => {
    await lan?.close();
    await programs?.remove();
  });

  it("uses the kernel when possible, and reports the address ranges in use", async () => {
    const { overlays, lacks, usedSubnets } = await described(start());
    assert.deepEqual({ overlays, lacks }, { overlays: true, lacks: "" });
    assert.deepEqual(
      usedSubnets.map(({ subnet, user }) => [subnet, user]),
      [["10.77.0.0/24", "eth0"]],
    );
  });

  it("allows one swarmd per network namespace, and a second one reports the owner", async () => {
    await described(start());
    const second = start();
    const { overlays, lacks } = await described(second);
    assert.equal(overlays, false);
    assert.match(lacks, /another swarmd \(process \d+\)/);
    const refusal = await second.call("openFor", "kernel");
    assert.ok(typeof refusal === "string");
    assertMentions(refusal, "--data-plane kernel", lacks);
  });

  it("can be opened again after an attempt has failed", async () => {
    const node = start();
    assert.match(JSON.stringify(await node.call("openImpatiently", "auto")), /did not end in time/);
    assert.equal((await described(node)).lacks, "");
  });

  it("can be taken over after the first swarmd exits", async () => {
    const first = start();
    await described(first);
    await first.kill();
    assert.equal((await described(start())).overlays, true);
  });
});

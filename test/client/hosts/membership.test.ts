import assert from "node:assert/strict";
import { removedNodeError } from "../../../ca/removed-node.ts";
import type { Api } from "../../../client/api.ts";
import { enter } from "../../../client/hosts/membership.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

describe("joining a host to a swarm", () => {
  it("says without waiting that a removed node must leave first", async () => {
    const Swarm = { LocalNodeState: "error", NodeID: "n1", Error: removedNodeError("n1").message };
    const api = { request: () => Promise.resolve({ Swarm }) } as unknown as Api;
    const { signal } = new AbortController();
    // This clock never advances, so any wait would last forever.
    const work = { clock: new SimClock(), signal, onStep: () => {}, onWarning: () => {} };
    await assert.rejects(
      enter(work, api, "join", () => assert.fail("nothing is sent")),
      /swarm leave --force/,
    );
  });
});

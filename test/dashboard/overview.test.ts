import assert from "node:assert/strict";
import type { Change } from "../../contract/api/skep-types.ts";
import { changeTitle } from "../../dashboard/core/names.ts";
import { fitsQuorum, lossText, nodeState, quorumState } from "../../dashboard/core/states.ts";
import { headingOf } from "../../dashboard/core/text.ts";
import { node, swarm } from "../fakes/lists.ts";

describe("the dashboard's overview", () => {
  it("shows a lost quorum as broken, and the managers that are missing as not ready", () => {
    const lost = quorumState({ total: 3, up: 1, spare: -1, isLed: false });
    assert.deepEqual(lost, { tone: "bad", text: "no leader" });
    const atRisk = quorumState({ total: 3, up: 2, spare: 0, isLed: true });
    assert.deepEqual(atRisk, { tone: "warn", text: "none may fail" });
    const missing = node("m3", "ready", { Reachability: "unreachable", Addr: "m3:2377" });
    assert.deepEqual(nodeState(missing), { tone: "warn", text: "unreachable" });
  });

  it("does not promise to replace tasks after a failure that loses the quorum", () => {
    assert.equal(lossText({ KeepsQuorum: true, Services: [] }), "its tasks can run elsewhere");
    assert.match(lossText({ KeepsQuorum: false, Services: [] }), /^the quorum is lost/);
  });

  it("shows no forecast that contradicts the managers beside it", () => {
    const manager = (name: string, Reachability: string, Leader = false) =>
      node(name, "ready", { Reachability, Leader, Addr: `${name}:2377` });
    const leader = manager("m1", "reachable", true);
    const second = manager("m2", "reachable");
    const returning = [leader, second, manager("m3", "unreachable")];
    const keeps = { KeepsQuorum: true, Services: [] };
    const loses = { KeepsQuorum: false, Services: [] };
    assert.equal(fitsQuorum(keeps, leader, returning), false);
    assert.equal(fitsQuorum(loses, leader, returning), true);
    assert.equal(fitsQuorum(keeps, node("w1"), returning), true);
    assert.equal(fitsQuorum(keeps, leader, [leader, second, manager("m3", "reachable")]), true);
    assert.equal(fitsQuorum(loses, second, returning.slice(1)), false);
  });

  it("keeps the case of a name that begins a finding", () => {
    for (const name of ["https://notes.test", "notes_web.1", "node-1", "alpha", "swarmd"])
      assert.equal(headingOf(`${name} is away`), `${name} is away`);
    assert.equal(headingOf("node m2 is down"), "Node m2 is down");
    assert.equal(headingOf("replica db.1 stays stopped"), "Replica db.1 stays stopped");
  });
});

describe("the dashboard's history", () => {
  it("says in words what earlier versions kept in configs", () => {
    const titles = ["helpdesk.previous.3", "helpdesk.compose.4", "nginx.conf.2"].map((Name) =>
      changeTitle({ Action: "create", Kind: "config", Name } as Change, swarm({})),
    );
    assert.deepEqual(titles, [
      "create the rollback point of stack helpdesk",
      "create the kept files of stack helpdesk",
      "create config nginx.conf.2",
    ]);
  });
});

import assert from "node:assert/strict";
import { actionText } from "../../api/access/action-text.ts";
import { findRoute } from "../../api/router.ts";

describe("a refusal", () => {
  it("names the action and its object", () => {
    for (const [method, path, text] of [
      ["DELETE", "/services/web", "remove service web"],
      ["POST", "/nodes/n1/update", "update node n1"],
      ["GET", "/tasks/t/logs", "read the logs of task t"],
      ["GET", "/containers/json", "list containers"],
      ["POST", "/swarm/leave", "leave the swarm"],
      ["GET", "/swarm/unlockkey", "read the unlock key"],
      ["POST", "/skep/v1/stacks/shop", "deploy stack (shop)"],
      ["POST", "/build", "send POST /build"],
    ] as const)
      assert.equal(actionText(findRoute(method, path), `${method} ${path}`), text);
  });
});

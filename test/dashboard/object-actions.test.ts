import assert from "node:assert/strict";
import type { Swarm } from "../../contract/views/swarm.ts";
import { objectActions } from "../../dashboard/actions/objects.ts";
import type { SecretOrConfig } from "../../contract/api/types.ts";

describe("the actions for a shared secret", () => {
  it("are offered to its team and to admins, and not to other teams", () => {
    const Spec: SecretOrConfig["Spec"] = {
      Name: "tls",
      Labels: { "skep.team": "red", "skep.shared": "true" },
    };
    const secret = { ID: "s", Spec } as SecretOrConfig;
    const swarm: Swarm = { nodes: [], services: [], tasks: [] };
    const offered = ["skep.team=red", "", "skep.team=blue"].map((own) =>
      objectActions("secret", secret, swarm, own).map(({ label }) => label),
    );
    assert.deepEqual(offered, [["Remove"], ["Remove"], []]);
  });
});

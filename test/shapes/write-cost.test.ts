/** The leader's work for one write must not grow with the number of objects that are already stored. */
import assert from "node:assert/strict";
import { mock } from "node:test";
import { send } from "../../client/api.ts";
import { story } from "./story.ts";

const LARGE = ["config", "secret", "stack", "service", "task"] as const;

describe("the leader's controllers", () => {
  for (const kind of ["config", "secret"] as const)
    story(`list no large table when a ${kind} is created`, async ({ api, cluster }) => {
      await cluster.sleep(3_000);
      const spies = LARGE.map((table) => [table, mock.method(cluster.view[table], "all")] as const);
      await send(api, `POST /${kind}s/create`, { body: { Name: "one", Data: "eA==" } });
      await cluster.sleep(100);
      assert.equal(cluster.view[kind].named("one").size, 1);
      const listed = spies.filter(([, all]) => all.mock.callCount() > 0).map(([table]) => table);
      assert.deepEqual(listed, []);
    });
});

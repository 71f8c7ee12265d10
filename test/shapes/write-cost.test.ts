/** The leader's work for one write must not grow with the number of objects that are already stored. */
import assert from "node:assert/strict";
import { mock } from "node:test";
import { send } from "../../client/api.ts";
import { Table } from "../../manager/store/table.ts";
import { story } from "./story.ts";

describe("the leader's controllers", () => {
  afterEach(() => mock.restoreAll());

  for (const kind of ["config", "secret"] as const)
    story(`do not list all ${kind}s when one is created`, async ({ api, cluster }) => {
      await cluster.sleep(3_000);
      // The tests' views are proxies, so a spy on one of their tables would see no call.
      const all = mock.method(Table.prototype, "all");
      await send(api, `POST /${kind}s/create`, { body: { Name: "one", Data: "eA==" } });
      await cluster.sleep(100);
      const lists = (): number =>
        all.mock.calls.filter((call) => (call.this as Table<never>).named("one").size > 0).length;
      assert.equal(lists(), 0);
      await send(api, `GET /${kind}s`, {});
      assert.ok(lists() > 0, "the spy sees a list");
    });
});

import assert from "node:assert/strict";
import type { Call } from "../../client/api.ts";
import { Mirror } from "../../client/follow/mirror.ts";

describe("the client's cache of a swarm", () => {
  /** The queries for tasks in one refresh. */
  async function asked(mirror: Mirror, calls: Call[]) {
    calls.length = 0;
    const { loads } = await mirror.refresh();
    const queries = calls.filter(({ path }) => path === "/tasks").map(({ query }) => query);
    return { loads, tasks: queries.map((query) => [query?.["filters"], query?.["limit"]]) };
  }

  it("asks whether tasks are up to date only during an update, and once for each version", async () => {
    const calls: Call[] = [];
    const service = { ID: "s", Version: { Index: 1 }, UpdateStatus: { State: "completed" } };
    const task = { ID: "t", ServiceID: "s", Version: { Index: 1 }, Status: {} };
    const request = async (call: Call) => {
      calls.push(call);
      return ({ "/services": [service], "/tasks": [task] }[call.path] ?? []) as never;
    };
    const mirror = new Mirror({ request });
    assert.deepEqual((await asked(mirror, calls)).tasks, [[undefined, undefined]]);
    for (const State of ["updating", "rollback_started"]) {
      service.UpdateStatus = { State };
      service.Version.Index++;
      const filters = '{"id":{"t":true},"_up-to-date":{"true":true}}';
      assert.deepEqual((await asked(mirror, calls)).tasks, [[filters, undefined]]);
      assert.deepEqual((await asked(mirror, calls)).tasks, []);
    }
  });

  it("has only the troubled tasks and those in focus while the swarm is large", async () => {
    const calls: Call[] = [];
    const ServiceStatus = { DesiredTasks: 10_001 };
    const request = async (call: Call) => {
      calls.push(call);
      return (call.path === "/services" ? [{ ID: "s", Spec: {}, ServiceStatus }] : []) as never;
    };
    const mirror = new Mirror({ request }, () => ({ kind: "node", id: "n" }));
    assert.deepEqual(await asked(mirror, calls), {
      loads: [],
      tasks: [
        ['{"skep.troubled":{"true":true}}', 1_000],
        ['{"node":{"n":true}}', 1_000],
      ],
    });
    ServiceStatus.DesiredTasks = 10_000;
    const all = { loads: undefined, tasks: [[undefined, undefined]] };
    assert.deepEqual(await asked(mirror, calls), all);
  });
});

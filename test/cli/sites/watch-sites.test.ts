import assert from "node:assert/strict";
import type { Context } from "../../../cli/context.ts";
import { QuietExit } from "../../../cli/exit.ts";
import { watchSites } from "../../../cli/sites/watch-sites.ts";
import type { Api, Call } from "../../../client/api.ts";
import { service } from "../../fakes/lists.ts";

describe("the wait for a stack's sites", () => {
  /** What is printed while the site goes through `states`. */
  async function printedFor(...states: object[]): Promise<readonly string[]> {
    const web = service("web", {
      Spec: { ...service("web").Spec, Labels: { "skep.https": "a.test:80" } },
    });
    const request = async ({ path }: Call) =>
      path === "/services"
        ? [web]
        : [{ URL: "https://a.test", ServiceID: web.ID, ...states.shift() }];
    const after = (_: number, wake: () => void) => {
      queueMicrotask(wake);
      return () => {};
    };
    const printed: string[] = [];
    const out = { write: (text: string) => printed.push(text) };
    const context = {
      out,
      err: out,
      clock: { monotonic: () => 0, after },
      signal: new AbortController().signal,
    };
    await watchSites({ request } as unknown as Api, "shop", context as unknown as Context);
    return printed;
  }

  it("goes on while a site lacks its certificate, or is down", async () => {
    const printed = await printedFor(
      { State: "pending", WaitsFor: "its certificate" },
      { State: "down", WaitsFor: "a ready task" },
      { State: "ready" },
    );
    assert.deepEqual(printed, ["Waiting for the sites\n", "https://a.test ready\n"]);
  });

  it("waits quietly for the test request of a release, and fails with it", async () => {
    const awaited = { State: "ready", WaitsFor: "a test request" };
    assert.deepEqual(await printedFor(awaited, { State: "ready" }), ["https://a.test ready\n"]);
    await assert.rejects(printedFor(awaited, { State: "failing" }), QuietExit);
  });
});

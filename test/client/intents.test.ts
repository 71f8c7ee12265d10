import assert from "node:assert/strict";
import type { Call, Requests } from "../../client/api.ts";
import { runIntent } from "../../client/stack/intents.ts";

const ID = 7;

/** Stops a chain of services, of which the managers finish one for each read. Returns the steps, and how many services were read. */
async function stopChain(length: number): Promise<{ steps: string[]; read: number }> {
  const names = Array.from({ length }, (_, at) => String(at));
  let [done, read] = [0, 0];
  function answer({ method, query }: Call): unknown {
    const Targets = names.map((Name) => ({ Kind: "service", ID: Name, Name }));
    if (method === "POST") return { ID, Targets, Warnings: [], Leftovers: [] };
    const ids = Object.keys(JSON.parse(String(query?.["filters"])).id);
    done += 1;
    read += ids.length;
    return ids.map((id) => ({
      ID: id,
      Version: { Index: ID + 1 },
      Intent: { ID, Action: "stop", Phase: Number(id) < done ? "done" : "waiting" },
    }));
  }
  const api = { request: async (call: Call) => answer(call) } as Requests;
  const clock = {
    monotonic: () => 0,
    after(_: number, fire: () => void) {
      queueMicrotask(fire);
      return () => {};
    },
  };
  const steps: string[] = [];
  const work = { api, clock, signal: new AbortController().signal, onWarning: assert.fail };
  await runIntent(work, { Action: "stop", Stack: "app" }, ({ Name }, word) =>
    steps.push(`${word} ${Name}`),
  );
  return { steps, read };
}

describe("a client that watches a stop", () => {
  it("reports each step of a long chain, and reads in proportion to its length", async () => {
    const [short, long] = [await stopChain(100), await stopChain(400)];
    const steps = Array.from({ length: 400 }, (_, at) => [`Stopping ${at}`, `Stopped ${at}`]);
    assert.deepEqual(long.steps, steps.flat());
    assert.ok(long.read < 5 * short.read, `${short.read} and ${long.read}`);
  });
});

import assert from "node:assert/strict";
import { once } from "node:events";
import type { Duplex } from "node:stream";
import { StackThreads, type StackJob } from "../../api/stacks/stack-thread.ts";
import { linked } from "../../lib/abort.ts";
import { systemClock, type Clock } from "../../lib/clock.ts";
import { duplexPair } from "../../lib/duplex-pair.ts";
import { decodedRequest } from "./stack-request.ts";

function jobOf(text: string): StackJob {
  const body = { Files: [{ Path: "c.yml", Data: btoa(text) }], ComposeFiles: ["c.yml"] };
  return { action: "plan", name: "app", body: decodedRequest(body), wantsProblems: true };
}

const VALID = jobOf("services: {a: {image: x}}");
const NEVER = new AbortController().signal;
const silent = (): Duplex => duplexPair()[0];

describe("the thread of a stack", () => {
  it("reports where the file exceeds a limit", async () => {
    const json = await new StackThreads(systemClock).run(
      jobOf(`a: ${"[".repeat(9_000)}`),
      silent,
      NEVER,
    );
    assert.match(
      Buffer.from(json).toString(),
      /^\{"Problems":\[\{"File":"c.yml","Line":1,.*nested more than 100/,
    );
  });

  it("ends when its caller disconnects, and closes its connections", async () => {
    const [client, server] = duplexPair();
    const [caller, reason] = [new AbortController(), new Error("gone")];
    const running = new StackThreads(systemClock).run(VALID, () => client, caller.signal);
    await once(server, "data");
    const closed = once(server.resume(), "end");
    caller.abort(reason);
    await assert.rejects(running, reason);
    await closed;
  });

  it("is stopped when reading takes too long", async () => {
    const clock: Clock = { ...systemClock, after: (_ms, call) => systemClock.after(0, call) };
    await assert.rejects(new StackThreads(clock).run(VALID, silent, NEVER), {
      status: 400,
      message: /took more than 120 s/,
    });
  });

  it("is refused while 36 others run or wait, and accepted after they have ended", async () => {
    const threads = new StackThreads(systemClock);
    using callers = linked(NEVER);
    const run = (): Promise<unknown> => threads.run(VALID, silent, callers.signal);
    const others = Promise.allSettled(Array.from({ length: 36 }, run));
    await assert.rejects(run(), { status: 503, message: /busy with 36 other requests/ });
    callers.abort();
    await others;
    await assert.rejects(run(), { code: "cancelled" });
  });
});

import assert from "node:assert/strict";
import { PlannerThreads } from "../../api/stacks/planner-threads.ts";
import { ProblemsError } from "../../compose/problems.ts";
import { linked } from "../../lib/abort.ts";
import { systemClock, type Clock } from "../../lib/clock.ts";
import { decodedRequest } from "./stack-request.ts";

const VALID = "services: {a: {image: x}}";
const NEVER = new AbortController().signal;

describe("the planner's threads", () => {
  let threads: PlannerThreads;
  beforeEach(() => (threads = new PlannerThreads(systemClock)));
  afterEach(() => threads.close());

  function read(text: string, signal = NEVER) {
    const body = decodedRequest({ Files: [{ Path: "c", Data: btoa(text) }], ComposeFiles: ["c"] });
    return threads.call("readDeployment", [{ name: "app", body, isPlan: true }, undefined], signal);
  }

  it("report where a file exceeds a limit, and go on", async () => {
    await assert.rejects(read(`a: ${"[".repeat(9_000)}`), (error) => {
      assert(error instanceof ProblemsError);
      return /^c:1:.*nested more than 100/.test(error.message);
    });
    assert.deepEqual((await read(VALID)).names.networks, ["app_default"]);
  });

  it("refuse files of which none is a Compose file", async () => {
    const call = { name: "app", body: decodedRequest({ Files: [{}] }), isPlan: true };
    await assert.rejects(threads.call("readDeployment", [call, undefined], NEVER), {
      code: "invalid",
      message: /ComposeFiles is required/,
    });
  });

  it("end a call when its caller disconnects", async () => {
    const [caller, reason] = [new AbortController(), new Error("gone")];
    const running = read(VALID, caller.signal);
    await systemClock.turn();
    caller.abort(reason);
    await assert.rejects(running, reason);
  });

  it("end a call that takes too long", async () => {
    const clock: Clock = { ...systemClock, after: (_ms, call) => systemClock.after(0, call) };
    threads = new PlannerThreads(clock);
    await assert.rejects(read(VALID), { code: "invalid", message: /took more than 120 s/ });
  });

  it("refuse a call while 256 others run or wait, and accept it after they have ended", async () => {
    using callers = linked(NEVER);
    const others = Promise.allSettled(
      Array.from({ length: 256 }, () => read(VALID, callers.signal)),
    );
    await assert.rejects(read(VALID), { status: 429, message: /busy with 256 other/ });
    callers.abort();
    await others;
    await read(VALID);
  });
});

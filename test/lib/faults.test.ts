import assert from "node:assert/strict";
import { errorText } from "../../lib/error-text.ts";
import { SwarmError, type ErrorCode } from "../../lib/errors.ts";
import { Faults, FAULTS_MAX, type Work } from "../../lib/faults.ts";
import { SimClock } from "../fakes/sim-clock.ts";

const WORK = { loop: "gates" };
const BUG = new TypeError("x is not iterable");

describe("the record of faults", () => {
  let clock: SimClock;
  let faults: Faults;
  beforeEach(() => {
    clock = new SimClock();
    faults = new Faults(clock);
  });

  async function fail(
    times: number,
    error: unknown,
    apartMs = 1_000,
    work: Work = WORK,
  ): Promise<void> {
    for (let count = 0; count < times; count++) {
      await clock.advance(apartMs);
      faults.failed(work, error);
    }
  }

  it("shows the third failure in a row, until the next success, and has no timer", async () => {
    const sinceMs = clock.now() + 1_000;
    await fail(2, BUG);
    assert.deepEqual(faults.list, []);
    await fail(1, BUG);
    const error = "TypeError: x is not iterable";
    assert.deepEqual(faults.list, [{ ...WORK, kind: "", id: "", sinceMs, times: 3, error }]);
    assert.equal(clock.pending, 0);
    faults.passed(WORK);
    await fail(2, BUG);
    assert.deepEqual(faults.list, []);
  });

  it("does not flap between the attempts of a slow loop, and ends a fault that is not repeated", async () => {
    const everyMs = 6 * 3_600_000;
    await fail(3, BUG, everyMs + 5, { ...WORK, everyMs });
    await clock.advance(everyMs + 5);
    assert.equal(faults.list.length, 1);
    await clock.advance(everyMs + 60_000);
    assert.deepEqual(faults.list, []);
  });

  it("does not add up failures that are hours apart", async () => {
    await fail(10, BUG, 3_600_000);
    assert.deepEqual(faults.list, []);
  });

  it("does not count a lost leadership, a silent node or a full disk", async () => {
    const codes: ErrorCode[] = [
      "not-leader",
      "no-leader",
      "aborted",
      "unavailable",
      "deadline",
      "exhausted",
    ];
    for (const code of codes) await fail(40, new SwarmError(code, code));
    await fail(40, Object.assign(new Error("no space"), { code: "ENOSPC", errno: -28 }));
    assert.deepEqual(faults.list, []);
  });

  it("counts conflicts only if they never end", async () => {
    const conflict = new SwarmError("out-of-sequence", "update out of sequence");
    await fail(100, conflict, 11_000);
    await fail(20, conflict);
    assert.deepEqual(faults.list, []);
    await fail(10, conflict);
    assert.equal(faults.list.length, 1);
  });

  it("does not count refusals where they are expected", () => {
    for (let count = 0; count < 3; count++) {
      faults.caught({ loop: "refused" }, new SwarmError("failed-precondition", "no"));
      for (const code of ["ECONNRESET", "ERR_STREAM_PREMATURE_CLOSE", "ABORT_ERR"])
        faults.caught({ loop: code }, Object.assign(new Error("cut off"), { code }));
      faults.caught({ loop: "remote bug" }, new SwarmError("internal", "x is undefined"));
    }
    assert.deepEqual(
      faults.list.map(({ loop }) => loop),
      ["remote bug"],
    );
  });

  it("is bounded, and still shows faults when every object fails", () => {
    for (let round = 0; round < 3; round++)
      for (let id = 0; id < 5 * FAULTS_MAX; id++) faults.failed({ ...WORK, id: String(id) }, BUG);
    assert.equal(faults.list.length, FAULTS_MAX);
  });

  it("keeps no data that an error quotes", () => {
    const errors = [
      new SyntaxError(`Unexpected token 'h', "hunter2" is not valid JSON`),
      new TypeError("The argument must be a number. Received type string ('hunter2')"),
      new SwarmError("internal", "https://me:hunter2@example.com/x does not answer"),
      new Error("the check has failed\nhunter2"),
    ];
    for (const error of errors) assert.doesNotMatch(errorText(error), /hunter2/);
    const plain = "Cannot read properties of undefined (reading 'name')";
    assert.equal(errorText(new TypeError(plain)), `TypeError: ${plain}`);
  });
});

import assert from "node:assert/strict";
import { SwarmError, type ErrorCode } from "../../../../lib/errors.ts";
import { fromEngine, isShortage } from "../../../../worker/runtime/docker/engine-client.ts";

const errno = (code: string): Error => Object.assign(new Error(`connect ${code}`), { code });
const status = (statusCode: number): Error => Object.assign(new Error("no"), { statusCode });

describe("an error of the engine's client", () => {
  it("is temporary if it is a connection error", () => {
    for (const code of ["EAGAIN", "EMFILE", "ENFILE", "EHOSTUNREACH", "ENETUNREACH", "ECONNRESET"])
      assert.equal(fromEngine(errno(code)).code, "unavailable", code);
    assert.equal(fromEngine(errno("HPE_INVALID_CONSTANT")).code, "unavailable");
    assert.equal(fromEngine(errno("ERR_INVALID_ARG_TYPE")).code, "internal");
  });

  it("is classified by the response status", () => {
    const cases: readonly (readonly [number, ErrorCode])[] = [
      [403, "denied"],
      [404, "not-found"],
      [429, "exhausted"],
      [500, "internal"],
      [502, "unavailable"],
      [504, "unavailable"],
    ];
    for (const [number, code] of cases) assert.equal(fromEngine(status(number)).code, code);
  });

  it("is recognised when the engine runs out of resources", () => {
    const said = (text: string): SwarmError => new SwarmError("internal", text);
    assert.ok(isShortage(said("open /var/lib/docker/x: too many open files")));
    assert.ok(!isShortage(said("no such file or directory")));
    assert.ok(isShortage(said("fork/exec /x: resource temporarily unavailable: unknown")));
    assert.ok(!isShortage(said("mount /srv/too many open files: not a directory")));
  });
});

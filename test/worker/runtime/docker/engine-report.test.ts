import assert from "node:assert/strict";
import { Readable } from "node:stream";
import type Docker from "dockerode";
import { systemClock } from "../../../../lib/clock.ts";
import { probeEngine } from "../../../../worker/runtime/docker/engine-probe.ts";
import { pullImage } from "../../../../worker/runtime/docker/images/pull.ts";

describe("an error in the engine's report", () => {
  const { signal } = new AbortController();
  const forms = {
    '{"errorDetail":{"message":"refused"}}': /refused/,
    '{"error":"refused"}': /refused/,
    '{"errorDetail":{"code":500}}': /no reason/,
  };

  for (const [line, reason] of Object.entries(forms))
    it(`fails a pull and an import: ${line}`, async () => {
      const report = async () =>
        Readable.from([Buffer.from(`{"status":"Waiting"}\r\n${line}\r\n`)]);
      const removable = () => ({ remove: async () => {} });
      const engine = {
        pull: report,
        importImage: report,
        getContainer: removable,
        getImage: removable,
      };
      const docker = engine as unknown as Docker;
      await assert.rejects(pullImage("app", "", { docker, clock: systemClock }, signal), reason);
      assert.match(await probeEngine(docker, "n1", signal), reason);
    });
});

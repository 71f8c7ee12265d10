import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type Docker from "dockerode";
import { silentLog } from "../../../../lib/log.ts";
import {
  runImageCollector,
  type CollectorModules,
} from "../../../../worker/runtime/docker/images/image-collector.ts";
import { ImageRecords } from "../../../../worker/runtime/docker/images/image-records.ts";
import { SimClock } from "../../../fakes/sim-clock.ts";

const DAY_MS = 86_400_000;

describe("the image garbage collector", () => {
  for (const days of [-365, 365])
    it(`keeps the age of an image when the clock jumps by ${days} days`, async () => {
      const dir = await mkdtemp(join(tmpdir(), "skep-collector-"));
      const clock = new SimClock();
      const records = new ImageRecords(join(dir, "images.json"), silentLog);
      records.pulled("sha256:1", "web:1", clock.now());
      const docker = { listContainers: () => Promise.resolve([]) } as unknown as Docker;
      const diskUse = () => Promise.resolve(0);
      const modules = {
        docker,
        clock,
        records,
        diskUse,
        log: silentLog,
      } as unknown as CollectorModules;
      const abort = new AbortController();
      const run = runImageCollector({ unusedMs: DAY_MS, diskPercent: 90 }, modules, abort.signal);
      clock.set(days * DAY_MS);
      await clock.advance(900_000);
      abort.abort(new Error("over"));
      await assert.rejects(run, /over/);
      await rm(dir, { recursive: true });
      assert.deepEqual(
        records.all().map(({ usedAtMs }) => clock.now() - usedAtMs),
        [900_000],
      );
    });
});

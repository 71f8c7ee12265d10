import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import http from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Docker from "dockerode";
import { systemClock } from "../../../../../lib/clock.ts";
import { silentLog } from "../../../../../lib/log.ts";
import { EngineImages } from "../../../../../worker/runtime/docker/images/engine-images.ts";
import { ImageRecords } from "../../../../../worker/runtime/docker/images/image-records.ts";
import { Images } from "../../../../../worker/runtime/docker/images/images.ts";

const { signal } = new AbortController();
const ID = `sha256:${"a".repeat(64)}`;

describe("local images", () => {
  let dir: string;
  let server: http.Server;
  let questions: string[];
  let images: Images;

  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-images-"));
    questions = [];
    server = http.createServer((request, response) => {
      questions.push(request.url ?? "");
      response.setHeader("Content-Type", "application/json");
      response.end(JSON.stringify({ Id: ID }));
    });
    const socketPath = join(dir, "docker.sock");
    await new Promise<void>((resolve) => server.listen(socketPath, resolve));
    const docker = new Docker({ socketPath });
    const records = new ImageRecords(join(dir, "images.json"), silentLog);
    images = new Images(
      { preferLocal: false },
      {
        docker,
        records,
        engine: new EngineImages({ docker, records }),
        clock: systemClock,
        log: silentLog,
      },
    );
  });

  afterEach(async () => {
    server.closeAllConnections();
    await new Promise((resolve) => server.close(resolve));
    await rm(dir, { recursive: true });
  });

  const ensure = () => images.ensure(ID, "", signal);

  it("are looked up once for concurrent tasks, and again for a later task", async () => {
    await Promise.all([ensure(), ensure(), ensure()]);
    assert.equal(questions.length, 1);
    await ensure();
    assert.equal(questions.length, 2);
  });

  it("are still found by waiting tasks when the first caller has aborted", async () => {
    const leave = new AbortController();
    const first = images.ensure(ID, "", leave.signal);
    const second = ensure();
    leave.abort(new Error("enough"));
    await assert.rejects(first, /enough/);
    await second;
    assert.equal(questions.length, 1);
  });
});

import assert from "node:assert/strict";
import http from "node:http";
import type { AddressInfo } from "node:net";
import { readMetric } from "../../../manager/metric/read-metric.ts";

describe("reading a metric", () => {
  let server: http.Server;
  let base: string;
  const asked: string[] = [];
  before(async () => {
    server = http.createServer((request, response) => {
      asked.push(request.url ?? "");
      if (request.url === "/value") response.end("0.5");
      else if (request.url === "/moved") response.writeHead(302, { location: "/value" }).end();
      else if (request.url === "/large") response.end("1".repeat((64 << 10) + 1));
      else if (request.url !== "/silent") response.writeHead(503).end("secret details");
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    base = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  });
  after(() => {
    server.closeAllConnections();
    server.close();
  });
  const { signal } = new AbortController();

  it("returns the text of a reply", async () => {
    assert.equal(await readMetric(`${base}/value`, signal), "0.5");
  });

  it("rejects redirects, unexpected statuses and oversized replies", async () => {
    asked.length = 0;
    await assert.rejects(readMetric(`${base}/moved`, signal), /status 302 instead of 200/);
    assert.deepEqual(asked, ["/moved"]);
    await assert.rejects(readMetric(`${base}/down`, signal), /status 503 instead of 200$/);
    await assert.rejects(readMetric(`${base}/large`, signal), /larger than 65536 bytes/);
  });

  it("times out", async () => {
    const controller = new AbortController();
    const reading = readMetric(`${base}/silent`, controller.signal);
    controller.abort(new Error("too late"));
    await assert.rejects(reading, /too late/);
  });
});

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { openLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { readTraceparent, traceparentOf, type Span } from "../../../lib/tracer.ts";
import { SPANS_MAX, TraceExporter } from "../../../node/traces/exporter.ts";
import { isSampled } from "../../../node/traces/sampler.ts";
import { readTraceSettings } from "../../../node/traces/settings.ts";
import { Collector } from "../../fakes/collector.ts";
import { eventually } from "../../fakes/eventually.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

/** Longer than spans are collected before a request. */
const PERIOD_MS = 1_000;

const CLIENT = { traceId: "0af7651916cd43dd8448eb211c80319c", spanId: "b7ad6b7169203331" };

const aSpan = (name: string, more: Partial<Span> = {}): Span => ({
  traceparent: traceparentOf(CLIENT),
  subject: name,
  name,
  startMs: 1_000,
  endMs: 1_005,
  attributes: { "swarm.service.name": "web" },
  ...more,
});

describe("the exporter of traces", () => {
  let collector: Collector;
  let clock: SimClock;
  let exporter: TraceExporter;
  let logged: string[];

  beforeEach(async () => {
    collector = new Collector();
    clock = new SimClock();
    logged = [];
    const log = openLog({ destination: { write: (line) => void logged.push(line) } });
    const settings = readTraceSettings({
      OTEL_EXPORTER_OTLP_ENDPOINT: `${await collector.open()}/`,
      OTEL_EXPORTER_OTLP_HEADERS: "authorization=Bearer%20abc,x-tenant=7",
    });
    assert.ok(settings);
    exporter = new TraceExporter(settings, {
      clock,
      random: new SeededRandom("traces"),
      log,
      version: "1.2.3",
      hostname: "n1",
    });
  });
  afterEach(async () => {
    await exporter.close();
    await collector.close();
  });

  it("sends spans as OTLP JSON", async () => {
    const clientSpanId = "00f067aa0ba902b7";
    const attributes = { "swarm.node.id": "n1", size: 7 };
    exporter.add(aSpan("root", { subject: "", clientSpanId, isServer: true, attributes }));
    exporter.add(aSpan("child", { isFailed: true }));
    await clock.advance(PERIOD_MS);
    await eventually("both have arrived", () => exporter.counts.sent === 2);
    const times = { startTimeUnixNano: "1000000000", endTimeUnixNano: "1005000000" };
    const text = (key: string, stringValue: string): object => ({ key, value: { stringValue } });
    assert.deepEqual(JSON.parse(collector.bodies[0] ?? ""), {
      resourceSpans: [
        {
          resource: {
            attributes: [
              text("service.version", "1.2.3"),
              text("host.name", "n1"),
              text("service.name", "swarmd"),
            ],
          },
          scopeSpans: [
            {
              scope: { name: "skep" },
              spans: [
                {
                  ...CLIENT,
                  parentSpanId: clientSpanId,
                  name: "root",
                  kind: 2,
                  ...times,
                  attributes: [
                    text("swarm.node.id", "n1"),
                    { key: "size", value: { intValue: "7" } },
                  ],
                  status: {},
                },
                {
                  traceId: CLIENT.traceId,
                  // The start of the SHA-256 of the traceparent, a space and "child".
                  spanId: "9473687c93527579",
                  parentSpanId: CLIENT.spanId,
                  name: "child",
                  kind: 1,
                  ...times,
                  attributes: [text("swarm.service.name", "web")],
                  status: { code: 2 },
                },
              ],
            },
          ],
        },
      ],
    });
    const [request] = collector.requests;
    assert.equal(request?.url, "/v1/traces");
    assert.equal(request?.headers["content-type"], "application/json");
    assert.equal(request?.headers.authorization, "Bearer abc");
    assert.equal(request?.headers["x-tenant"], "7");
  });

  it("retries after the delay that a busy collector requests", async () => {
    collector.status = 503;
    collector.headers = { "retry-after": "30" };
    exporter.add(aSpan("a"));
    await clock.advance(PERIOD_MS);
    await eventually("it was asked", () => collector.bodies.length === 1);
    assert.deepEqual(exporter.counts, { sent: 0, dropped: 0 });
    collector.status = 200;
    const from = clock.now();
    await eventually("it was asked again", async () => {
      await clock.advance(PERIOD_MS);
      return exporter.counts.sent === 1;
    });
    assert.ok(clock.now() - from >= 30_000);
  });

  it("backs off while the collector is unreachable, and logs the outage once", async () => {
    await collector.close();
    const pauses: number[] = [];
    let [last, outages] = [clock.now(), 0];
    const wait = clock.after.bind(clock);
    clock.after = (ms, fire) => {
      // Each request has a limit of its own.
      if (ms === 10_000) {
        pauses.push(clock.now() - last);
        last = clock.now();
        outages++;
      }
      return wait(ms, fire);
    };
    exporter.add(aSpan("a"));
    await eventually("it has tried ten times", async () => {
      await clock.advance(PERIOD_MS);
      return outages === 10;
    });
    assert.ok(Math.max(...pauses) > 30_000 && Math.max(...pauses) <= 61_000, pauses.join());
    assert.equal(logged.length, 1, logged.join());
    collector = new Collector();
    await collector.open();
  });

  it("counts spans that the collector rejects", async () => {
    const afterwards = (dropped: number): Promise<unknown> =>
      eventually(`${dropped} are counted`, async () => {
        await clock.advance(PERIOD_MS);
        return exporter.counts.dropped === dropped;
      });
    collector.status = 400;
    exporter.add(aSpan("a"));
    await afterwards(1);
    collector.status = 200;
    collector.reply = { partialSuccess: { rejectedSpans: "2", errorMessage: "too old" } };
    for (const name of ["b", "c", "d"]) exporter.add(aSpan(name));
    await afterwards(3);
    assert.equal(exporter.counts.sent, 1);
  });

  it("continues the client's trace, or begins one", () => {
    const client = traceparentOf(CLIENT);
    const continued = exporter.begin(client);
    assert.equal(continued?.clientSpanId, CLIENT.spanId);
    const own = readTraceparent(continued.traceparent);
    assert.equal(own?.traceId, CLIENT.traceId);
    assert.notEqual(own.spanId, CLIENT.spanId);
    assert.equal(exporter.begin(client.replace(/01$/, "00")), undefined, "the client records none");
    for (const text of [undefined, "nonsense", client.replace(CLIENT.traceId, "0".repeat(32))]) {
      const begun = exporter.begin(text);
      assert.ok(begun && readTraceparent(begun.traceparent));
      assert.equal(begun.clientSpanId, undefined);
      assert.ok(!begun.traceparent.includes(CLIENT.traceId));
    }
  });

  it("drops spans when the queue is full, and flushes on close", async () => {
    for (let i = 0; i < SPANS_MAX + 3; i++) exporter.add(aSpan(`s${i}`));
    assert.deepEqual(exporter.counts, { sent: 0, dropped: 3 });
    await exporter.close();
    assert.deepEqual(exporter.counts, { sent: SPANS_MAX, dropped: 3 });
    assert.equal(collector.spans.length, SPANS_MAX);
  });
});

describe("OpenTelemetry's variables", () => {
  const endpoint = "OTEL_EXPORTER_OTLP_ENDPOINT";

  it("set the endpoint, headers, sampling ratio and resource attributes", () => {
    const found = readTraceSettings({
      [endpoint]: "http://127.0.0.1:1",
      OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: "https://example.test/own",
      OTEL_EXPORTER_OTLP_HEADERS: "a=1",
      OTEL_EXPORTER_OTLP_TRACES_HEADERS: "b=2=3",
      OTEL_EXPORTER_OTLP_PROTOCOL: "http/json",
      OTEL_TRACES_SAMPLER: "parentbased_traceidratio",
      OTEL_TRACES_SAMPLER_ARG: "0.25",
      OTEL_RESOURCE_ATTRIBUTES: "service.name=other,deployment.environment.name=east%201",
      OTEL_SERVICE_NAME: "swarm-east",
    });
    assert.deepEqual(found, {
      url: "https://example.test/own",
      headers: { b: "2=3" },
      sampler: { share: 0.25, followsClient: true },
      resource: { "service.name": "swarm-east", "deployment.environment.name": "east 1" },
    });
  });

  it("count as unset when empty", () => {
    const found = readTraceSettings({
      [endpoint]: "http://127.0.0.1:1/all/?tenant=7",
      OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: "",
      OTEL_EXPORTER_OTLP_PROTOCOL: "",
      OTEL_TRACES_SAMPLER: "",
      OTEL_SERVICE_NAME: "",
    });
    assert.deepEqual(found, {
      url: "http://127.0.0.1:1/all/v1/traces?tenant=7",
      headers: {},
      sampler: { share: 1, followsClient: true },
      resource: { "service.name": "swarmd" },
    });
  });

  it("turn traces off", () => {
    const url = { [endpoint]: "http://127.0.0.1:1" };
    assert.equal(readTraceSettings({ ...url, OTEL_SDK_DISABLED: "true" }), undefined);
    assert.equal(readTraceSettings({ ...url, OTEL_TRACES_EXPORTER: "none" }), undefined);
  });

  it("are rejected with an error that names the variable and omits secrets", () => {
    const refused = (env: Record<string, string>, text: RegExp): void =>
      assert.throws(
        () => readTraceSettings({ [endpoint]: "http://127.0.0.1:1", ...env }),
        (error: Error) => text.test(error.message) && !error.message.includes("hunter2"),
      );
    refused({ [endpoint]: "127.0.0.1:4318" }, /OTLP_ENDPOINT is not an http/);
    refused({ [endpoint]: "http://me:hunter2@127.0.0.1:1" }, /use OTEL_EXPORTER_OTLP_HEADERS/);
    refused({ OTEL_EXPORTER_OTLP_PROTOCOL: "grpc" }, /OTLP_PROTOCOL is not http\/json/);
    const own = { OTEL_EXPORTER_OTLP_TRACES_PROTOCOL: "http/protobuf" };
    refused(own, /OTLP_TRACES_PROTOCOL is not http\/json/);
    refused({ OTEL_TRACES_EXPORTER: "zipkin" }, /OTEL_TRACES_EXPORTER is neither otlp nor none/);
    refused({ OTEL_TRACES_SAMPLER: "toString" }, /OTEL_TRACES_SAMPLER is none of always_on, /);
    const ratio = { OTEL_TRACES_SAMPLER: "traceidratio", OTEL_TRACES_SAMPLER_ARG: "25%" };
    refused(ratio, /SAMPLER_ARG is not a number from 0 to 1/);
    refused({ OTEL_EXPORTER_OTLP_HEADERS: "hunter2" }, /OTLP_HEADERS is not of the form/);
    refused({ OTEL_EXPORTER_OTLP_HEADERS: "a=%hunter2" }, /OTLP_HEADERS is not of the form/);
    refused({ OTEL_EXPORTER_OTLP_HEADERS: "a=hunter2%0Ab" }, /OTLP_HEADERS has a key or value/);
  });
});

describe("the sampler of traces", () => {
  const traces = Array.from({ length: 1_000 }, (_, i) =>
    createHash("md5").update(String(i)).digest("hex"),
  );
  const sampled = (share: number): readonly string[] =>
    traces.filter((traceId) => isSampled({ share, followsClient: true }, traceId, undefined));

  it("samples the given ratio, and a higher ratio includes the traces of a lower one", () => {
    assert.deepEqual([sampled(0).length, sampled(1).length], [0, traces.length]);
    const [some, more] = [sampled(0.25), sampled(0.5)];
    assert.ok(some.length > 200 && some.length < 300, String(some.length));
    assert.ok(some.every((traceId) => more.includes(traceId)));
  });

  it("follows the client's sampling decision unless configured otherwise", () => {
    const client = { ...CLIENT, isSampled: true };
    const decide = (share: number, followsClient: boolean, isClientsSampled: boolean): boolean =>
      isSampled({ share, followsClient }, CLIENT.traceId, {
        ...client,
        isSampled: isClientsSampled,
      });
    assert.deepEqual([decide(0, true, true), decide(1, true, false)], [true, false]);
    assert.deepEqual([decide(0, false, true), decide(1, false, false)], [false, true]);
  });
});

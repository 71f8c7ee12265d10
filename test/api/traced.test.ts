import assert from "node:assert/strict";
import { traceparentOf, type RequestTracer, type Span } from "../../lib/tracer.ts";
import { Rig } from "./rig.ts";

const TRACE = "1".repeat(32);
const CLIENT = traceparentOf({ traceId: TRACE, spanId: "1".repeat(16) });
const OWN = traceparentOf({ traceId: TRACE, spanId: "2".repeat(16) });
const SPEC = { Name: "web", TaskTemplate: { ContainerSpec: { Image: "nginx" } } };

describe("a traced request", () => {
  let rig: Rig;
  let spans: Span[];
  let asked: (string | undefined)[];
  /** Records the traces of clients only. */
  const tracer: RequestTracer = {
    begin(traceparent) {
      return traceparent
        ? { traceparent: OWN, clientSpanId: traceparent.slice(36, 52) }
        : undefined;
    },
    add: (span) => void spans.push(span),
  };
  const create = (body: object, headers: Record<string, string> = {}) =>
    rig.request("POST", "/services/create", body, headers);

  beforeEach(async () => {
    [spans, asked] = [[], []];
    rig = await Rig.open({ tracer });
    rig.node.activate();
    const { createService } = rig.control;
    rig.control.createService = (request, call) => {
      asked.push(call.caller.traceparent);
      return createService(request, call);
    };
  });
  afterEach(() => rig.close());

  it("is a child of the client's span, and the parent of the resulting spans", async () => {
    assert.equal((await create(SPEC, { traceparent: CLIENT })).status, 201);
    assert.deepEqual(asked, [OWN]);
    const [span] = spans;
    assert.equal(span?.name, "POST /services/create");
    const { traceparent, subject, clientSpanId, isServer, isFailed, attributes } = span;
    assert.deepEqual([traceparent, subject, clientSpanId], [OWN, "", "1".repeat(16)]);
    assert.deepEqual([isServer, isFailed], [true, false]);
    assert.equal(attributes["http.response.status_code"], 201);
  });

  it("has the status of a refusal", async () => {
    await create(SPEC);
    assert.equal((await create(SPEC, { traceparent: CLIENT })).status, 409);
    assert.deepEqual(
      spans.map(({ attributes }) => attributes["http.response.status_code"]),
      [409],
    );
  });

  it("leaves no trace if it is not sampled", async () => {
    assert.equal((await create(SPEC)).status, 201);
    assert.deepEqual([asked, spans], [[undefined], []]);
  });
});

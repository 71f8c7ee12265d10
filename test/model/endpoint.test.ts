import assert from "node:assert/strict";
import { isAllocated, plainEndpoint } from "../../model/endpoint.ts";
import { codec, make } from "../../proto/codec.ts";

describe("the endpoint of a service without ports", () => {
  it("stays allocated when the service is stored and read again", () => {
    const spec = make("ServiceSpec");
    const service = make("Service", { spec, endpoint: plainEndpoint(spec) });
    const wire = codec("Service");
    assert.equal(isAllocated(wire.decode(wire.encode(service))), true);
    assert.equal(isAllocated({ ...service, endpoint: null }), false);
  });
});
